/**
 * The pools of Docker's IpamDriver: a pool is Docker's name for a block.
 *
 * RequestPool never changes the fabric. CreateNetwork creates a missing network, because only that call has its
 * id, its options and both families.
 */

import {
  type Cidr,
  cidrContainsCidr,
  cidrFamily,
  cidrFromIp,
  cidrOverlaps,
  cidrPrefix,
  type Family,
  hostCidr,
  parseIpWithPrefix,
} from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { FabricError, messageOf } from "../../../base/errors/index.ts";
import { gatewayOf } from "../../../overlay/index.ts";
import type { FabricPlan, PlannedNetwork } from "./fabric-plan.ts";
import type { DockerJournal } from "./journal.ts";
import type { AddressMessage } from "./messages.ts";
import { networkOption } from "./network-options.ts";
import { drawPool } from "./pool-draw.ts";
import type { DockerPool } from "./records.ts";
import { subnetProblem } from "./subnets.ts";

/** Name of Heddle's address space. Docker checks pools for overlaps only in its local space. */
export const addressSpace = "heddle";
export const gatewayKey = "com.docker.network.gateway";

/** Time within which an engine repeats RequestPool for a block that it has declined. */
const askAgainMs = 10_000;

export interface PoolDriverOptions {
  readonly journal: DockerJournal;
  readonly plan: FabricPlan;
  readonly clock: Clock;
  readonly random: (size: number) => Uint8Array;
}

export class PoolDriver {
  readonly #options: PoolDriverOptions;

  constructor(options: PoolDriverOptions) {
    this.#options = options;
  }

  /** @throws DOCKER_POOL_INVALID, DOCKER_LIMIT */
  async requestPool(message: AddressMessage<"RequestPool">): Promise<object> {
    const { journal, plan, clock, random } = this.#options;
    if (message.AddressSpace !== addressSpace)
      throw poolInvalid(
        message.Pool,
        `the address space is ${JSON.stringify(message.AddressSpace)}, not "${addressSpace}"`,
      );
    const unknown = Object.keys(message.Options).find((key) => key !== networkOption);
    if (unknown !== undefined)
      throw poolInvalid(
        message.Pool,
        `--ipam-opt ${JSON.stringify(unknown)} has no effect in Heddle; omit it`,
      );
    const family: Family = message.V6 ? 6 : 4;
    const requestedNetwork = message.Options[networkOption];
    const named = requestedNetwork === undefined ? undefined : plan.network(requestedNetwork);
    const { block, prefix } = subnetIn(message.Pool);
    const requestedBlock = block ?? (named && this.#offer(named, family, prefix));
    const problem = named && subnetProblem(named, requestedBlock);
    if (problem !== undefined) throw poolInvalid(message.Pool, problem);
    const cidr = requestedBlock ?? this.#draw(family, prefix);
    if (cidrFamily(cidr) !== family) throw poolInvalid(message.Pool, `it is not IPv${family}`);
    const range = message.SubPool === "" ? undefined : blockIn(message.SubPool);
    if (range && !cidrContainsCidr(cidr, range))
      throw poolInvalid(message.Pool, `the range ${range} is not in it`);
    const network = this.#networkOf(cidr);
    if (requestedNetwork !== undefined && network !== undefined && requestedNetwork !== network)
      throw poolInvalid(message.Pool, `it belongs to network "${network}", not "${requestedNetwork}"`);
    const id = `${cidr}#${Buffer.from(random(6)).toString("hex")}`;
    await journal.pools.put({
      id,
      cidr,
      ...(range && range !== cidr && { range }),
      ...(requestedNetwork !== undefined && { wanted: requestedNetwork }),
      ...(requestedNetwork !== undefined && block && !range && { mayHaveFixed: true }),
      ...(network !== undefined && { network }),
      reserved: [],
      createdAtMs: clock.wallMs(),
    });
    return { PoolID: id, Pool: cidr, Data: { [gatewayKey]: hostCidr(gatewayOf(family)) } };
  }

  /** Releases a pool. The pool of an existing network is removed with the network. */
  async releasePool({ PoolID }: AddressMessage<"ReleasePool">): Promise<object> {
    const { journal } = this.#options;
    const pool = journal.pools.get(PoolID);
    if (pool && (pool.takenBy === undefined || !journal.networks.get(pool.takenBy)))
      await journal.pools.delete(PoolID);
    return {};
  }

  /**
   * Returns the network's pool for a request without a subnet, unless Docker has just declined it. Docker declines
   * a block that overlaps a route of a link, such as that to a running container, and asks again while it holds the block.
   */
  #offer({ name, pools }: PlannedNetwork, family: Family, prefix: number | undefined): Cidr | undefined {
    const { journal, clock } = this.#options;
    const cidr = pools
      .map((pool) => pool.cidr)
      .find((each) => cidrFamily(each) === family && (prefix === undefined || cidrPrefix(each) === prefix));
    const isHeld = (pool: DockerPool) =>
      pool.wanted === name &&
      pool.cidr === cidr &&
      pool.takenBy === undefined &&
      clock.wallMs() - pool.createdAtMs < askAgainMs;
    return journal.pools.list().some(isHeld) ? undefined : cidr;
  }

  #draw(family: Family, prefix: number | undefined): Cidr {
    const { journal, plan, random } = this.#options;
    const taken = [
      ...plan.networks().flatMap(({ pools }) => pools.map(({ cidr }) => cidr)),
      ...journal.pools.list().map(({ cidr }) => cidr),
    ];
    const drawn = drawPool(family, taken, random, prefix);
    if (drawn) return drawn;
    throw poolInvalid("", `no IPv${family} block of that size is free; choose one with --subnet`);
  }

  /**
   * Returns the fabric network that has the block as a pool. @throws DOCKER_POOL_INVALID when the block
   * conflicts with a network
   */
  #networkOf(cidr: Cidr): string | undefined {
    for (const { name, pools } of this.#options.plan.networks()) {
      if (pools.some((pool) => pool.cidr === cidr)) return name;
      const clash = pools.find((pool) => cidrOverlaps(pool.cidr, cidr));
      if (clash)
        throw poolInvalid(cidr, `it overlaps ${clash.cidr} of network "${name}"; use that block, or another`);
    }
    return undefined;
  }
}

/** Since Docker 29, a subnet at the unspecified address, such as 0.0.0.0/24, asks for any block of that size; /0 for any size. */
function subnetIn(text: string): { readonly block?: Cidr; readonly prefix?: number } {
  if (text === "") return {};
  const block = blockIn(text);
  if (!/^(0\.0\.0\.0|::)\//.test(block)) return { block };
  return cidrPrefix(block) === 0 ? {} : { prefix: cidrPrefix(block) };
}

/** Parses the user's text, which Docker passes unchanged; it may have bits set beyond the prefix. */
function blockIn(text: string): Cidr {
  try {
    const { ip, prefix } = parseIpWithPrefix(text);
    return cidrFromIp(ip, prefix);
  } catch (cause) {
    throw poolInvalid(text, messageOf(cause), cause);
  }
}

export function poolInvalid(pool: string, why: string, cause?: unknown): FabricError {
  return new FabricError(
    "DOCKER_POOL_INVALID",
    `request the pool ${JSON.stringify(pool)} for Docker: ${why}`,
    {
      cause,
      details: { pool },
    },
  );
}
