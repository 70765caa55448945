/**
 * Docker's NetworkDriver. Docker networks are views of fabric networks, and endpoints are handed-over
 * interfaces.
 *
 * - CreateEndpoint stores the values that Docker does not send again.
 * - Join creates the pair and returns the peer's name; Docker moves the peer into the sandbox.
 * - Leave removes the kernel entries.
 * - DeleteEndpoint deletes the record.
 *
 * Each call may be repeated, late, or missing.
 *
 * Interfaces of one sandbox have different gateways (169.254.1.1, .2, …), because Docker adds a route to each
 * and Linux accepts a destination once. Every interface has routes to its own network's pools. So replies leave
 * by the interface on which the request arrived, whichever one Docker chooses for the default route.
 */
import {
  type Cidr,
  cidrFamily,
  familyOf,
  hostCidr,
  type Ip,
  parseIpWithPrefix,
  parseMac,
} from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { FabricError, isFabricError } from "../../../base/errors/index.ts";
import { Slots } from "../../../base/queue/index.ts";
import {
  containerMac,
  gatewaysMax,
  hasSegment,
  numberedGateway,
  type PublishedPort,
} from "../../../overlay/index.ts";
import type { EndpointRef, EndpointService } from "../../../plugins/index.ts";
import { collides, isDockerOwner, isLeftOver, leftOverRefusal } from "../../../plugins/index.ts";
import { ifnameOption } from "../registrar/facts.ts";
import { type BridgeOptions, defaultHostIp } from "./bridge-options.ts";
import type { DockerAddresses, FabricPlan } from "./fabric-plan.ts";
import type { DockerJournal } from "./journal.ts";
import type { NetworkMessage } from "./messages.ts";
import { isMadeName } from "./network-options.ts";
import { recordedMark } from "./recorded-mark.ts";
import type { DockerEndpoint, DockerNetwork } from "./records.ts";

export interface NetworkDriverOptions {
  readonly journal: DockerJournal;
  readonly plan: FabricPlan;
  readonly addresses: DockerAddresses;
  readonly endpoints: EndpointService;
  readonly clock: Clock;
  readonly bridgeDefaults: () => BridgeOptions;
  /** True when the endpoint's interface is gone. */
  readonly isDead: (endpoint: DockerEndpoint) => Promise<boolean>;
  /** Resolves when the packet filter contains the current result of `published`. */
  readonly onPublished: () => Promise<void>;
}

/** Prefix of interface names in the container; Docker appends a number. */
const ifnamePrefix = "eth";
/** Route types of libnetwork: over a next hop, or on the interface itself. */
const nextHopRoute = 0;
const connectedRoute = 1;

/** The key of a Docker endpoint's single interface in the endpoint service. */
export function endpointRef(id: string): EndpointRef {
  return { containerId: id, ifname: ifnamePrefix };
}

export class NetworkDriver {
  readonly #options: NetworkDriverOptions;
  /** Ports are chosen for one endpoint at a time, because each choice checks the ports of all others. */
  readonly #portChoices = new Slots(1);

  constructor(options: NetworkDriverOptions) {
    this.#options = options;
  }

  /** @throws DOCKER_NETWORK_INVALID, DOCKER_OPTION_INVALID, and the fabric's errors for a new network */
  async createNetwork(message: NetworkMessage<"CreateNetwork">): Promise<object> {
    const { makeNetwork } = await import("./network-make.ts");
    await makeNetwork(this.#options, message);
    return {};
  }

  async deleteNetwork({ NetworkID }: NetworkMessage<"DeleteNetwork">): Promise<object> {
    await this.forgetNetwork(NetworkID);
    return {};
  }

  /** Gives the networks of earlier releases their mark. @throws errors of the journal */
  async addMarks(): Promise<void> {
    const { journal, plan } = this.#options;
    for (const { id } of journal.networks.list()) {
      const record = journal.networks.get(id);
      if (!record || record.mark !== undefined) continue;
      const mark = recordedMark(journal, record, plan.network(record.network));
      if (mark !== undefined) await journal.networks.put({ ...record, mark });
    }
  }

  /** Also removes endpoints that Docker has not deleted. The collector handles the fabric network. */
  async forgetNetwork(id: string): Promise<void> {
    const { journal } = this.#options;
    for (const endpoint of journal.endpoints.list()) {
      if (endpoint.networkId === id) await this.forget(endpoint.id);
    }
    const record = journal.networks.get(id);
    if (record && isMadeName(record.network)) await journal.retired.put({ id: record.network });
    await journal.networks.delete(id);
    for (const pool of journal.pools.list()) if (pool.takenBy === id) await journal.pools.delete(pool.id);
  }

  /** @throws DOCKER_NETWORK_NOT_FOUND, DOCKER_ADDRESS_INVALID, DOCKER_ENDPOINT_EXISTS, ENDPOINT_TENANT_CONFLICT */
  async createEndpoint(message: NetworkMessage<"CreateEndpoint">): Promise<object> {
    const { journal, plan, clock } = this.#options;
    const network = this.#network(message.NetworkID);
    const current = plan.network(network.network);
    if (isLeftOver(recordedMark(journal, network, current), current))
      throw leftOverRefusal("docker", short(network.id), network.network);
    const { Address, AddressIPv6, MacAddress } = message.Interface;
    const addresses = [Address, AddressIPv6].filter((text) => text !== "").map(ipIn);
    const [first] = addresses;
    if (first === undefined) throw addressInvalid(message.EndpointID, "the engine sent none");
    const mac = MacAddress === "" ? containerMac(first) : parseMac(MacAddress);
    for (const ip of addresses) this.#requireLeased(message.EndpointID, network, ip);
    const existing = journal.endpoints.get(message.EndpointID);
    if (existing && String(existing.addresses) !== String(addresses)) {
      throw new FabricError(
        "DOCKER_ENDPOINT_EXISTS",
        `create endpoint ${short(message.EndpointID)}: the endpoint exists with ${existing.addresses.join(", ")}; delete it first`,
      );
    }
    const ifname = message.Options[ifnameOption];
    if (!existing) {
      await journal.endpoints.put({
        id: message.EndpointID,
        networkId: network.id,
        network: network.network,
        addresses,
        mac,
        ...(typeof ifname === "string" && ifname !== "" && { ifname }),
        ports: [],
        createdAtMs: clock.wallMs(),
      });
    }
    return { Interface: MacAddress === "" ? { MacAddress: mac } : {} };
  }

  /** @throws DOCKER_ENDPOINT_NOT_FOUND, and what attaching throws */
  async join(message: NetworkMessage<"Join">): Promise<object> {
    const { journal, endpoints } = this.#options;
    const endpoint = this.#endpoint(message.EndpointID);
    const network = this.#network(message.NetworkID);
    const sandbox = endpoint.sandbox?.key === message.SandboxKey ? endpoint.sandbox : this.#sandbox(message);
    await journal.endpoints.put({ ...endpoint, sandbox });
    const gateways = familiesOf(endpoint).map((family) => numberedGateway(family, sandbox.gatewayNumber));
    const { link } = await endpoints.attach({
      ...endpointRef(endpoint.id),
      network: endpoint.network,
      origin: { plugin: "docker", name: endpoint.networkId },
      form: {
        kind: "handover",
        netns: message.SandboxKey,
        mac: endpoint.mac,
        gateways,
        ...(network.mtu !== undefined && { mtu: network.mtu }),
      },
      addresses: endpoint.addresses,
    });
    const gatewayFor = (family: number) => gateways.find((ip) => familyOf(ip) === family) ?? "";
    return {
      InterfaceName: {
        SrcName: link?.handover?.peerIfname ?? "",
        DstPrefix: ifnamePrefix,
        ...(endpoint.ifname && { DstName: endpoint.ifname }),
      },
      Gateway: network.internal ? "" : gatewayFor(4),
      GatewayIPv6: network.internal ? "" : gatewayFor(6),
      StaticRoutes: this.#routes(endpoint, sandbox.key, gateways, link?.handover?.ranges),
      DisableGatewayService: true,
    };
  }

  async leave({ EndpointID }: NetworkMessage<"Leave">): Promise<object> {
    const { journal, endpoints } = this.#options;
    await endpoints.detach(endpointRef(EndpointID));
    const endpoint = journal.endpoints.get(EndpointID);
    if (endpoint) await this.#left(endpoint);
    return {};
  }

  async deleteEndpoint({ EndpointID }: NetworkMessage<"DeleteEndpoint">): Promise<object> {
    await this.forget(EndpointID);
    return {};
  }

  /** Removes the kernel entries, then the journal entry: afterwards the address may be released. */
  async forget(id: string): Promise<void> {
    const { journal, endpoints, onPublished } = this.#options;
    await endpoints.detach(endpointRef(id));
    const ports = journal.endpoints.get(id)?.ports ?? [];
    await journal.endpoints.delete(id);
    if (ports.length > 0) await onPublished();
  }

  endpointInfo({ EndpointID }: NetworkMessage<"EndpointOperInfo">): object {
    const endpoint = this.#endpoint(EndpointID);
    const ports = endpoint.ports.map(({ protocol, hostIp = "", hostPort, ip, port }) => {
      return `${hostIp}:${hostPort}->${ip}:${port}/${protocol}`;
    });
    return {
      Value: {
        "com.docker.network.endpoint.macaddress": endpoint.mac,
        "heddle.network": endpoint.network,
        ...(ports.length > 0 && { "heddle.ports": ports }),
      },
    };
  }

  /**
   * Publishes nothing for an internal network, like Docker's own driver. @throws DOCKER_PORT_TAKEN,
   * DOCKER_PORT_INVALID, TENANT_QUOTA
   */
  async publish(message: NetworkMessage<"ProgramExternalConnectivity">): Promise<object> {
    let isChanged = false;
    await this.#portChoices.run(async () => {
      // The search for dead endpoints costs a request per container with ports, so it follows only a refusal.
      isChanged = await this.#choosePorts(message).catch(async (error: unknown) => {
        if (!isFabricError(error, "DOCKER_PORT_TAKEN") && !isFabricError(error, "TENANT_QUOTA")) throw error;
        await this.freeDeadPorts();
        return this.#choosePorts(message);
      });
    });
    // Outside of the turn, so that containers that start together share the runs of nft.
    if (isChanged) await this.#options.onPublished();
    return {};
  }

  /** Returns true if the endpoint has or had ports. */
  async #choosePorts(message: NetworkMessage<"ProgramExternalConnectivity">): Promise<boolean> {
    const { journal, endpoints } = this.#options;
    const { bindingsIn, probePort, publish } = await import("./port-bindings.ts");
    const endpoint = this.#endpoint(message.EndpointID);
    const { internal, bridgeOptions } = this.#network(message.NetworkID);
    if (internal) return false;
    const bindings = bindingsIn(message.Options);
    const claimant = { network: endpoint.network, containerId: endpoint.id };
    const reserved = bindings.length > 0 ? await endpoints.reservedPorts(claimant) : undefined;
    const elsewhere = this.published((id) => id !== endpoint.id);
    const ports = await publish(bindings, {
      addresses: endpoint.addresses,
      defaultIp: defaultHostIp(bridgeOptions),
      others: [...elsewhere, ...endpoints.published()],
      async probe(port) {
        if (reserved?.(port)) return undefined;
        // In a repeated call, the agent holds the endpoint's own ports.
        return endpoint.ports.some((own) => collides(own, port)) ? port.hostPort : probePort(port);
      },
      reserved,
    });
    if (ports.length === 0 && endpoint.ports.length === 0) return false;
    endpoints.assertPortQuota("publish ports", { network: endpoint.network, ports, elsewhere });
    await journal.endpoints.put({ ...endpoint, ports });
    return true;
  }

  async revoke({ EndpointID }: NetworkMessage<"RevokeExternalConnectivity">): Promise<object> {
    const { journal, onPublished } = this.#options;
    const endpoint = journal.endpoints.get(EndpointID);
    if (!endpoint || endpoint.ports.length === 0) return {};
    await journal.endpoints.put({ ...endpoint, ports: [] });
    await onPublished();
    return {};
  }

  /** Removes endpoints that have published ports but no interface. The collector frees their addresses. */
  async freeDeadPorts(): Promise<void> {
    const { journal, isDead } = this.#options;
    for (const endpoint of journal.endpoints.list())
      if (endpoint.ports.length > 0 && (await isDead(endpoint))) await this.forget(endpoint.id);
  }

  /** Host ports published for containers. */
  published(where: (endpointId: string) => boolean = () => true): readonly PublishedPort[] {
    return this.#options.journal.endpoints.list().flatMap(({ id, ports }) => (where(id) ? ports : []));
  }

  async #left(endpoint: DockerEndpoint): Promise<void> {
    const { journal, onPublished } = this.#options;
    const { sandbox: _, ...rest } = endpoint;
    await journal.endpoints.put({ ...rest, ports: [] });
    if (endpoint.ports.length > 0) await onPublished();
  }

  /** Chooses the lowest gateway number that no other interface of the sandbox has. */
  #sandbox({ EndpointID, SandboxKey }: NetworkMessage<"Join">): NonNullable<DockerEndpoint["sandbox"]> {
    const taken = new Set(
      this.#inSandbox(SandboxKey, EndpointID).map(({ sandbox }) => sandbox?.gatewayNumber),
    );
    for (let gatewayNumber = 1; gatewayNumber <= gatewaysMax; gatewayNumber++) {
      if (!taken.has(gatewayNumber)) return { key: SandboxKey, gatewayNumber };
    }
    throw new FabricError(
      "DOCKER_LIMIT",
      `join endpoint ${short(EndpointID)}: its container already has ${gatewaysMax} interfaces`,
      { details: { limit: gatewaysMax } },
    );
  }

  #inSandbox(key: string, except: string): readonly DockerEndpoint[] {
    return this.#options.journal.endpoints
      .list()
      .filter(({ id, sandbox }) => id !== except && sandbox?.key === key);
  }

  #routes(
    endpoint: DockerEndpoint,
    sandboxKey: string,
    gateways: readonly Ip[],
    ranges: readonly Cidr[] = [],
  ): readonly object[] {
    const connected = gateways.map((ip) => ({
      Destination: hostCidr(ip),
      RouteType: connectedRoute,
      NextHop: "",
    }));
    const isDuplicate = this.#inSandbox(sandboxKey, endpoint.id).some(
      ({ network }) => network === endpoint.network,
    );
    const network = this.#options.plan.network(endpoint.network);
    // The address and its prefix lead to the containers of a segment.
    const pools = network && !hasSegment(network) && !isDuplicate ? network.pools : [];
    const byGateway = [...pools.map(({ cidr }) => cidr), ...ranges].flatMap((cidr) => {
      const gateway = gateways.find((ip) => familyOf(ip) === cidrFamily(cidr));
      return gateway === undefined ? [] : [{ Destination: cidr, RouteType: nextHopRoute, NextHop: gateway }];
    });
    return [...connected, ...byGateway];
  }

  #requireLeased(id: string, network: DockerNetwork, ip: Ip): void {
    const { addresses, journal } = this.#options;
    const lease = addresses.leaseAt(ip);
    if (!lease || !isDockerOwner(lease.owner) || lease.network !== network.network)
      throw addressInvalid(
        id,
        `${ip} was not requested of Heddle's IPAM driver; create the network with --ipam-driver heddle`,
      );
    const holder = journal.endpointOf(ip);
    if (holder && holder.id !== id) throw addressInvalid(id, `endpoint ${short(holder.id)} has ${ip}`);
  }

  #network(id: string): DockerNetwork {
    const network = this.#options.journal.networks.get(id);
    if (network) return network;
    throw new FabricError(
      "DOCKER_NETWORK_NOT_FOUND",
      `use the Docker network ${short(id)}: the network is unknown on this node; recreate the Docker network`,
      { details: { network: id } },
    );
  }

  #endpoint(id: string): DockerEndpoint {
    const endpoint = this.#options.journal.endpoints.get(id);
    if (endpoint) return endpoint;
    throw new FabricError(
      "DOCKER_ENDPOINT_NOT_FOUND",
      `use the endpoint ${short(id)}: the endpoint is unknown on this node; disconnect the container and connect it again`,
      { details: { endpoint: id } },
    );
  }
}

export function short(id: string): string {
  return id.slice(0, 12);
}

function familiesOf({ addresses }: DockerEndpoint): readonly (4 | 6)[] {
  return [...new Set(addresses.map(familyOf))];
}

function ipIn(text: string): Ip {
  return parseIpWithPrefix(text.includes("/") ? text : `${text}/${text.includes(":") ? 128 : 32}`).ip;
}

function addressInvalid(endpointId: string, why: string): FabricError {
  return new FabricError("DOCKER_ADDRESS_INVALID", `create endpoint ${short(endpointId)}: ${why}`);
}
