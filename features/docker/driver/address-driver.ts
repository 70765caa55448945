/**
 * The addresses of Docker's IpamDriver, from the node's allocator. They belong to the fabric network of the
 * pool, so Docker, CNI and the command line share one allocator. A pool may not belong to a network yet. Its
 * addresses (`--gateway`, `--aux-address`) are then recorded for the network that CreateNetwork creates from
 * it.
 */
import {
  type Cidr,
  cidrContains,
  cidrFamily,
  cidrNth,
  cidrPrefix,
  familyOf,
  hostCidr,
  type Ip,
  parseIp,
} from "../../../base/addr/index.ts";
import { FabricError, faultOfMessage, isFabricError } from "../../../base/errors/index.ts";
import { gatewayOf, hasSegment, isGateway } from "../../../overlay/index.ts";
import { drawnOwner, isDockerOwner, namedOwner } from "../../../plugins/index.ts";
import type { DockerAddresses, FabricPlan, OwnedLease } from "./fabric-plan.ts";
import type { DockerJournal } from "./journal.ts";
import type { KeptAddresses, PreviousAddress } from "./kept-addresses.ts";
import type { AddressMessage } from "./messages.ts";
import { candidateCount } from "./pool-draw.ts";
import { gatewayKey, poolInvalid } from "./pool-driver.ts";
import type { DockerEndpoint, DockerPool } from "./records.ts";
import { singleAddresses } from "./subnets.ts";

const addressTypeKey = "RequestAddressType";
/** The container's name, which Docker sends since version 29 (moby, `createEndpoint` in daemon/libnetwork/network.go). */
const containerNameKey = "com.docker.network.endpoint.name";
/** Maximum number of addresses of an `--ip-range` to try for one container. */
const rangeTriesMax = 32;

export interface AddressDriverOptions {
  readonly journal: DockerJournal;
  readonly plan: FabricPlan;
  readonly addresses: DockerAddresses;
  readonly random: (size: number) => Uint8Array;
  /** Removes the endpoint and frees its addresses if its interface is gone; returns true if so. */
  readonly buryIfDead: (endpoint: DockerEndpoint) => Promise<boolean>;
  /** Removes the endpoint; its addresses stay leased. */
  readonly forget: (endpoint: DockerEndpoint) => Promise<void>;
  /** Absent if no engine is followed: each start then gets a new address. */
  readonly kept?: KeptAddresses;
}

export class AddressDriver {
  readonly #options: AddressDriverOptions;
  /** Number of unreleased requests per address, where there is more than one. */
  readonly #holds = new Map<Ip, number>();

  constructor(options: AddressDriverOptions) {
    this.#options = options;
  }

  /** @throws DOCKER_POOL_NOT_FOUND, DOCKER_GATEWAY_INVALID, and what `ipam` throws */
  async requestAddress(message: AddressMessage<"RequestAddress">): Promise<object> {
    const pool = this.#pool(message.PoolID);
    const ip = message.Address === "" ? undefined : parseIp(message.Address);
    if (message.Options[addressTypeKey] === gatewayKey) return answer(await this.#gateway(pool, ip));
    if (pool.network === undefined) return answer(await this.#reserve(pool, ip));
    if (ip !== undefined && pool.takenBy === undefined && this.#isSetAside(pool, ip)) return answer(ip);
    const given =
      ip === undefined
        ? ((await this.#previous(pool, message.Options[containerNameKey])) ??
          (await this.#any(pool, pool.network)))
        : await this.#named(pool.network, ip);
    return answer(given, this.#segmentOf(pool.network, given));
  }

  /**
   * Keeps an address whose endpoint still exists. Docker releases it even after a failed removal of the
   * endpoint; the collector finds out whether Docker still knows the endpoint.
   */
  async releaseAddress({ PoolID, Address }: AddressMessage<"ReleaseAddress">): Promise<object> {
    const { journal, addresses } = this.#options;
    const ip = parseIp(Address);
    const pool = journal.pools.get(PoolID);
    if (pool?.reserved.includes(ip) || pool?.gateway === ip) await this.#unreserve(pool, ip);
    const lease = addresses.leaseAt(ip);
    if (!lease || !isDockerOwner(lease.owner)) return {};
    const holds = this.#holds.get(ip) ?? 1;
    if (holds > 1) {
      this.#holds.set(ip, holds - 1);
      return {};
    }
    const endpoint = journal.endpointOf(ip);
    if (endpoint) await journal.endpoints.put({ ...endpoint, isForsaken: true });
    else await this.free(lease);
    await this.#options.kept?.released(ip, lease.owner);
    return {};
  }

  /** Releases an address that has no kernel entry left. */
  async free({ ip, network, owner }: OwnedLease): Promise<void> {
    this.#holds.delete(ip);
    await this.#options.addresses.release(network, owner);
  }

  /** The pool of an address that is on the link with the others; undefined where containers are routed. */
  #segmentOf(name: string, ip: Ip): Cidr | undefined {
    const network = this.#options.plan.network(name);
    if (!network || !hasSegment(network)) return undefined;
    return network.pools.find(({ cidr }) => cidrContains(cidr, ip))?.cidr;
  }

  #pool(id: string): DockerPool {
    const pool = this.#options.journal.pools.get(id);
    if (pool) return pool;
    throw new FabricError(
      "DOCKER_POOL_NOT_FOUND",
      `use the pool ${JSON.stringify(id)} of Docker: the pool is unknown on this node; recreate the Docker network`,
      { details: { pool: id } },
    );
  }

  /**
   * Returns the gateway for Docker. Containers use a link-local one; a requested address of the pool is only
   * kept free.
   */
  async #gateway(pool: DockerPool, ip: Ip | undefined): Promise<Ip> {
    if (ip === undefined || isGateway(ip)) return gatewayOf(cidrFamily(pool.cidr));
    requireInside(pool, ip);
    if (pool.network === undefined) {
      await this.#options.journal.pools.put({ ...pool, gateway: ip });
      return ip;
    }
    if (this.#isSetAside(pool, ip)) return ip;
    throw new FabricError(
      "DOCKER_GATEWAY_INVALID",
      `use ${ip} as gateway of network "${pool.network}": the network may assign that address to a container; omit --gateway, containers use ${gatewayOf(familyOf(ip))}`,
      { details: { network: pool.network, ip } },
    );
  }

  /** True for the gateway and excluded ranges of the fabric network, which no container gets. */
  #isSetAside(pool: DockerPool, ip: Ip): boolean {
    const record = this.#options.plan
      .network(pool.network ?? "")
      ?.pools.find(({ cidr }) => cidrContains(cidr, ip));
    return record?.gateway === ip || record?.exclude?.some((range) => cidrContains(range, ip)) === true;
  }

  /** Records an `--aux-address` for a network that does not exist yet. */
  async #reserve(pool: DockerPool, ip: Ip | undefined): Promise<Ip> {
    if (ip === undefined)
      throw new FabricError(
        "DOCKER_NETWORK_NOT_FOUND",
        `take an address of ${pool.cidr}: no network has that pool; create the Docker network with --driver heddle, or run heddle network create`,
      );
    requireInside(pool, ip);
    if (!pool.reserved.includes(ip))
      await this.#options.journal.pools.put({ ...pool, reserved: [...pool.reserved, ip] });
    return ip;
  }

  async #unreserve(pool: DockerPool, ip: Ip): Promise<void> {
    const { gateway, ...rest } = pool;
    const reserved = pool.reserved.filter((each) => each !== ip);
    await this.#options.journal.pools.put({
      ...rest,
      reserved,
      ...(gateway !== undefined && gateway !== ip && { gateway }),
    });
  }

  /** Returns the address that the requester had before, if it is to be had. @throws DOCKER_ENGINE_STARTING */
  async #previous(pool: DockerPool, name: string | undefined): Promise<Ip | undefined> {
    const { addresses, kept, random } = this.#options;
    const previous = await kept?.previous(pool, name);
    if (!previous || !(await this.#endFormerLease(pool, previous))) return undefined;
    const { id: ip, network, owner: formerOwner } = previous.record;
    const owner = drawnOwner(random);
    try {
      await addresses.allocate({ network, owner, formerOwner, addresses: [ip], families: [familyOf(ip)] });
    } catch (error) {
      // An address outside of the node's blocks needs a server, while a new one may not.
      if (isFabricError(error) && /^IPAM_(ADDRESS_|UNAVAILABLE)/.test(error.code)) return undefined;
      throw error;
    }
    await kept?.returned(previous, owner);
    return ip;
  }

  /** After a crash or a reboot, the engine may not have released the address. Returns false if it is still in use. */
  async #endFormerLease(pool: DockerPool, { record, container }: PreviousAddress): Promise<boolean> {
    const { addresses, journal, buryIfDead, forget } = this.#options;
    const lease = addresses.leaseAt(record.id);
    if (lease && lease.owner.containerId !== record.owner.containerId) return false;
    const endpoint = journal.endpointOf(record.id);
    // A container has one endpoint per network, so its former one is obsolete even if the interface still exists.
    if (lease && endpoint && container === record.container && endpoint.networkId === pool.takenBy)
      await forget(endpoint);
    else if (endpoint && !(await buryIfDead(endpoint))) return false;
    if (lease) await this.free(lease);
    return true;
  }

  async #any(pool: DockerPool, network: string): Promise<Ip> {
    const { addresses, plan, random } = this.#options;
    const { range } = pool;
    const record = plan.network(network)?.pools.find(({ cidr }) => cidr === pool.cidr);
    if (range && record && cidrPrefix(range) > record.blockPrefix) return this.#byName(range, network);
    if (pool.mayHaveFixed && record) {
      const turn = Buffer.from(random(2)).readUInt16BE();
      const singles = singleAddresses(pool.cidr, record.blockPrefix, plan.blocksIn(pool.cidr), turn);
      if (singles.length > 0) return this.#byName(pool.cidr, network, singles);
    }
    const request = { network, owner: drawnOwner(random), families: [cidrFamily(pool.cidr)] };
    return only(await addresses.allocate(range ? { ...request, within: range } : request));
  }

  /**
   * Requests single addresses, one after the other, from a range smaller than a block: other nodes may hold a
   * part of that block.
   */
  async #byName(
    range: Cidr,
    network: string,
    candidates: readonly Ip[] = Array.from({ length: candidateCount(range) }, (_, at) => cidrNth(range, at)),
  ): Promise<Ip> {
    const { addresses, plan, journal } = this.#options;
    const free = candidates.filter((ip) => !addresses.leaseAt(ip) && !plan.isClaimed(ip));
    const { kept = [], other = [] } = Object.groupBy(free, (ip) => (journal.kept.get(ip) ? "kept" : "other"));
    for (const ip of [...other, ...kept].slice(0, rangeTriesMax)) {
      try {
        const family = familyOf(ip);
        const owner = drawnOwner(this.#options.random);
        return only(await addresses.allocate({ network, owner, addresses: [ip], families: [family] }));
      } catch (error) {
        if (!isFabricError(error, "IPAM_ADDRESS_IN_USE") && !isFabricError(error, "IPAM_ADDRESS_RESERVED"))
          throw error;
      }
    }
    throw new FabricError(
      "IPAM_POOL_EXHAUSTED",
      `take an address of range ${range} in network "${network}": the range has no free address; stop containers, or recreate the Docker network with a larger --ip-range`,
      { details: { network, range } },
    );
  }

  async #named(network: string, ip: Ip): Promise<Ip> {
    const { addresses, journal, buryIfDead } = this.#options;
    const endpoint = journal.endpointOf(ip);
    if (endpoint) await buryIfDead(endpoint);
    const lease = addresses.leaseAt(ip);
    if (lease && isDockerOwner(lease.owner) && !journal.endpointOf(ip)) {
      // Requested again before an endpoint uses it: a retry, or swarm's leader and worker on one node. The lease
      // may also be from before a reboot, so the allocator must confirm that the node is not fenced.
      await addresses.allocate({ network, owner: lease.owner, addresses: [ip], families: [familyOf(ip)] });
      this.#holds.set(ip, (this.#holds.get(ip) ?? 1) + 1);
      return ip;
    }
    if (lease)
      throw new FabricError(
        "IPAM_ADDRESS_IN_USE",
        `take address ${ip} of network "${network}": a container on this node uses the address; choose another`,
        { details: { network, ip } },
      );
    const request = { network, owner: namedOwner(ip), addresses: [ip], families: [familyOf(ip)] };
    return only(await addresses.allocate(request).catch(adviseOnBlocks));
  }
}

function adviseOnBlocks(cause: unknown): never {
  if (!isFabricError(cause, "IPAM_ADDRESS_IN_USE") || !cause.details?.["block"]) throw cause;
  throw new FabricError(cause.code, faultOfMessage(cause).summary, {
    fix: "choose another address; to keep blocks away from fixed addresses, create the Docker network with an ip_range, or a small one with the option heddle.fixed-addresses=true",
    cause,
    details: cause.details,
  });
}

function answer(ip: Ip, segment: Cidr = hostCidr(ip)): object {
  return { Address: `${ip}/${cidrPrefix(segment)}`, Data: {} };
}

function only([lease]: readonly OwnedLease[]): Ip {
  if (lease) return lease.ip;
  throw new FabricError("IPAM_UNAVAILABLE", "take an address: the allocator returned no address; try again");
}

function requireInside(pool: DockerPool, ip: Ip): void {
  if (!cidrContains(pool.cidr, ip) || (familyOf(ip) === 4 && cidrPrefix(pool.cidr) === 0))
    throw poolInvalid(pool.cidr, `${ip} is not in it`);
}
