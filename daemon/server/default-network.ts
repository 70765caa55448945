/**
 * The network of a new fabric, so that the first container needs no preparation. The network `default` has an IPv4 pool
 * that this host does not use (see ipam's `drawPool`) and an IPv6 pool from a random unique local prefix (RFC 4193), or
 * the pools set by the operator.
 */
import { randomBytes, randomInt } from "node:crypto";
import type { Cidr } from "../../base/addr/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { uniqueLocalBlock, usedRanges } from "../../host/index.ts";
import {
  drawPool,
  ipamKeys,
  newFabricLeaseLengths,
  type PoolAuthority,
  type UsedRange,
  usesOf,
} from "../../ipam/index.ts";
import { encryptionKey, writeEncryption } from "../../registry/index.ts";
import { levelItem, levelKey, levels, type Store } from "../../store/index.ts";
import type { Log } from "../process/log.ts";

const name = "default";
const foundingKeys = [encryptionKey, ipamKeys.leaseLengths, levelKey];

export interface DefaultNetworkOptions {
  readonly store: Store;
  readonly pools: Pick<PoolAuthority, "createNetwork" | "networks">;
  /** Pools set by the operator. An empty list creates no network; if absent, free pools are selected. */
  readonly desired?: readonly Cidr[];
  /** Pools of other networks, which a selected pool avoids. */
  readonly reserved?: readonly Cidr[];
  readonly log: Pick<Log, "info" | "warn">;
  /** Default: the ranges used by this host. */
  readonly used?: () => readonly UsedRange[];
}

/**
 * Creates the network in a store that was never written to, so it does not return after an operator has deleted it.
 * Such a store also gets encryption between sites, long node leases and the top level. They come first, so that no crash leaves a new
 * fabric without them.
 * Returns the network's current pools.
 * @throws DAEMON_OPTION_INVALID, IPAM_NETWORK_INVALID
 */
export async function createDefaultNetwork(options: DefaultNetworkOptions): Promise<readonly Cidr[]> {
  const { store, pools, desired, reserved = [], log, used = usedRanges } = options;
  const { items } = await store.range("", { limit: foundingKeys.length + 1, keysOnly: true });
  if (items.every(({ key }) => foundingKeys.includes(key))) {
    const others = reserved.map((cidr): UsedRange => ({ cidr, kind: "route", use: `pool ${cidr}` }));
    const cidrs = desired === undefined ? drawn([...used(), ...others], log) : checked(desired, used(), log);
    await store.seal?.(levels.own);
    await store.txn({
      compare: [{ key: encryptionKey, modRevision: 0 }],
      success: [writeEncryption("on"), newFabricLeaseLengths(), { op: "put", ...levelItem(levels.own) }],
    });
    if (cidrs.length > 0) await create(pools, cidrs);
  }
  const network = (await pools.networks()).find((each) => each.name === name);
  const now = network?.pools.map(({ cidr }) => cidr) ?? [];
  if (desired && (desired.length === 0 ? now.length > 0 : desired.some((pool) => !now.includes(pool))))
    log.warn(
      { wanted: desired, now },
      "--default-pool has no effect on an existing fabric; add a pool with `heddle network update default --pool CIDR`",
    );
  return now;
}

/** Creates the network, unless another server was faster. */
async function create(pools: DefaultNetworkOptions["pools"], cidrs: readonly Cidr[]): Promise<void> {
  try {
    await pools.createNetwork({ name, pools: cidrs.map((cidr) => ({ cidr })) });
  } catch (error) {
    if (!isFabricError(error, "IPAM_NETWORK_EXISTS")) throw error;
  }
}

function drawn(used: readonly UsedRange[], log: DefaultNetworkOptions["log"]): readonly Cidr[] {
  const ipv4 = drawPool(used, (count) => randomInt(count));
  if (ipv4 === undefined)
    log.warn(
      {},
      "this host has routes to all private IPv4 ranges, so containers get only IPv6; set a free range with --default-pool",
    );
  return [...(ipv4 ? [ipv4] : []), uniqueLocalBlock(randomBytes(5))];
}

/**
 * Refuses pools that include an address in use. Overlapping routes are allowed, because they may lead to a range
 * reserved for containers.
 */
function checked(
  desired: readonly Cidr[],
  used: readonly UsedRange[],
  log: DefaultNetworkOptions["log"],
): readonly Cidr[] {
  for (const pool of desired) {
    const uses = usesOf(pool, used);
    const lost = uses.find(({ kind }) => kind !== "route");
    if (lost)
      throw new FabricError(
        "DAEMON_OPTION_INVALID",
        `read --default-pool ${pool}: the range includes ${lost.use}; choose an unused range, or omit the option`,
        { details: { pool, uses: uses.map(({ use }) => use).slice(0, usesShownMax) } },
      );
    const [route] = uses;
    if (route)
      log.warn(
        { pool },
        `${route.use} overlaps --default-pool ${pool}: make sure that the range is reserved for containers`,
      );
  }
  return desired;
}

const usesShownMax = 8;
