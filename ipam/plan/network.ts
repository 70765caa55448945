/**
 * Networks: named pools with a policy, and the rules for a new one.
 *
 * Invariants of a stored network:
 * - No two pools of the fabric overlap, so an address identifies one pool.
 * - No pool overlaps a range with a special meaning.
 * - A block fits into its pool.
 * - A network belongs to the same tenant, or to none, for all its life. A tenant's network is separate and never open.
 *
 * The default block size is 64 addresses (/26, /122, like Calico), but at most a sixteenth of the pool, so that
 * nodes can share a small one: /24 → /28, /28 and smaller → single addresses. Small blocks cost more claims and
 * more routes; large ones leave free addresses on nodes that do not need them.
 */
import { isDeepStrictEqual } from "node:util";
import {
  type Cidr,
  cidrContains,
  cidrContainsCidr,
  cidrFamily,
  cidrOverlaps,
  cidrPrefix,
  type Family,
  familyBits,
  type Ip,
  parseCidr,
  parseIp,
} from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { firstGeneration, tenantLabel, tenantOfNetwork } from "../../base/tenancy/index.ts";
import type { Labels } from "../../policy/index.ts";
import { type AllowanceChanges, type AllowanceFields, changeAllowance } from "./allowed-ranges.ts";
import { changeDenial, type DenialChanges, type DenialFields } from "./denied-ranges.ts";
import { changeLabels, type LabelChanges } from "./network-labels.ts";
import { type RoutedClientFields, type RoutedClients, withRoutedClients } from "./routed-clients.ts";

/**
 * Which peers its containers can reach: their own network and the outside; also all open networks; only their
 * own network. A `shared` network is like an isolated one, but isolated and open networks may connect to it.
 */
export const isolations = ["isolated", "open", "internal", "shared"] as const;
export type Isolation = (typeof isolations)[number];

export interface PoolRecord {
  readonly cidr: Cidr;
  readonly blockPrefix: number;
  /** Never allocated. Routed networks need none: a container's gateway is link-local. */
  readonly gateway?: Ip;
  /** Parts of the pool that are used outside Heddle: never allocated, not even on request. */
  readonly exclude?: readonly Cidr[];
}

/** Stored at `ipam/networks/<name>`. */
export interface NetworkRecord extends RoutedClientFields, DenialFields, AllowanceFields {
  readonly name: string;
  readonly pools: readonly PoolRecord[];
  /** How its nodes reach each other. Overlay defines the names, so the address plan stores any. */
  readonly backend: string;
  readonly mtu?: number;
  readonly masquerade: boolean;
  readonly policy: Isolation;
  /** Its containers and those on the hosts' own bridges do not reach each other. Stored only if the operator has chosen. */
  readonly separate?: boolean;
  /** Never stored: see closed-defaults.ts. */
  readonly closedByDefault?: true;
  /** Each agent keeps a Docker network of the same name for it. */
  readonly docker?: true;
  /** Each Swarm whose nodes run agents has a network of the same name for it, in place of those Docker networks. */
  readonly swarm?: true;
  /** BGP peers learn its blocks, as they do with backend `bgp`. */
  readonly advertise?: true;
  readonly labels?: Labels;
  /** Increases with every created network, which distinguishes two with the same name and pools. */
  readonly createdAtMs: number;
  /** The network is being deleted: no further claim succeeds. */
  readonly deleting?: true;
}

/** A tenant's network as earlier releases cached it (control/agent/suspended-networks.ts). */
export interface SuspendedNetwork extends NetworkRecord {
  readonly suspendedBy: "server" | "cache";
  /** The JSON of the real record. */
  readonly original: string;
}

/** The operator's definition of a network. Its text is parsed here, at the edge. */
export interface NetworkSpec extends Omit<DenialChanges, "removeDeny">, Pick<AllowanceChanges, "allow"> {
  readonly name: string;
  readonly pools: readonly {
    readonly cidr: string;
    readonly blockPrefix?: number;
    readonly gateway?: string;
    readonly exclude?: readonly string[];
  }[];
  /** Whether a server draws an IPv6 pool; see `familiesToDraw`. It is not stored. */
  readonly ipv6?: boolean;
  /** Default `auto`. */
  readonly backend?: string;
  readonly mtu?: number;
  /** Default true. */
  readonly masquerade?: boolean;
  /** Default `isolated`. */
  readonly policy?: Isolation;
  readonly separate?: boolean;
  readonly docker?: boolean;
  readonly swarm?: boolean;
  /** Default `auto`. */
  readonly routedClients?: RoutedClients;
  readonly advertise?: boolean;
  readonly labels?: Labels;
}

/** Pools per network. */
export const poolsMax = 8;
/** Excluded ranges per pool. */
export const excludesMax = 64;
/** Maximum size of a block. It is small because a node copies a block's map on each change. */
export const blockAddressesMax = 4096;
const mtuMin = 1280;
const mtuMax = 65_535;
const reservedByDocker = ["default", "bridge", "host", "none"];
const nameGrammar = /^[A-Za-z0-9][A-Za-z0-9_.-]{0,62}$/;

/** Ranges that no pool may touch, and their meaning. */
export const reservedRanges: readonly (readonly [Cidr, string])[] = (
  [
    ["0.0.0.0/8", '"this network" (RFC 1122)'],
    ["127.0.0.0/8", "loopback"],
    ["169.254.0.0/16", "link-local (RFC 3927), where the containers' gateway is"],
    ["224.0.0.0/4", "multicast"],
    ["240.0.0.0/4", "reserved and broadcast (RFC 1112)"],
    ["::/8", "loopback, IPv4-mapped and reserved (RFC 4291)"],
    ["fe80::/10", "link-local (RFC 4291)"],
    ["ff00::/8", "multicast"],
  ] as const
).map(([cidr, meaning]) => [parseCidr(cidr), meaning] as const);

/** A change of a network. */
export interface NetworkChanges extends DenialChanges, AllowanceChanges {
  readonly labels?: LabelChanges;
  /** `null` returns to the default. */
  readonly separate?: boolean | null;
  readonly docker?: boolean;
  readonly swarm?: boolean;
  readonly routedClients?: RoutedClients | null;
  /** Pools to add. */
  readonly pools?: NetworkSpec["pools"];
}

/** Checks the operator's definition and fills in defaults. @throws IPAM_NETWORK_INVALID */
export function defineNetwork(spec: NetworkSpec, createdAtMs: number): NetworkRecord {
  const fail = (why: string, cause?: unknown) =>
    new FabricError("IPAM_NETWORK_INVALID", `create network ${JSON.stringify(spec.name)}: ${why}`, { cause });
  if (!nameGrammar.test(spec.name)) {
    throw fail(
      "the name must be 1-63 letters, digits, dots, hyphens or underscores, beginning with a letter or digit",
    );
  }
  if (spec.pools.length < 1 || spec.pools.length > poolsMax) throw fail(`give 1-${poolsMax} pools`);
  if (spec.mtu !== undefined && !isWithin(spec.mtu, mtuMin, mtuMax)) {
    throw fail(`the MTU must be ${mtuMin}-${mtuMax}`);
  }
  const pools = spec.pools.map((pool) => definePool(pool, fail));
  assertDisjoint(pools, fail);
  if (spec.docker) assertSuitsDocker(spec.name, fail);
  if (spec.swarm) assertSuitsSwarm(spec.name, pools, fail);
  const tenant = tenantOfNetwork(spec);
  if (tenant !== undefined) assertSuitsTenant(spec, tenant, fail);
  return {
    name: spec.name,
    pools,
    // An internal network stays in the tunnel by default, because other machines on the link could use a direct path.
    backend: spec.backend ?? (spec.policy === "internal" ? "vxlan" : "auto"),
    ...(spec.mtu === undefined ? {} : { mtu: spec.mtu }),
    masquerade: spec.masquerade ?? true,
    policy: spec.policy ?? "isolated",
    ...separation(spec.separate, tenant, fail),
    ...(spec.docker && { docker: true }),
    ...(spec.swarm && { swarm: true }),
    ...(spec.routedClients && spec.routedClients !== "auto" && { routedClients: spec.routedClients }),
    ...changeDenial({}, spec, fail),
    ...(spec.advertise && { advertise: spec.advertise }),
    ...changeAllowance([], spec, tenant, fail),
    ...(spec.labels && { labels: changeLabels({}, spec.labels, fail) }),
    generation: firstGeneration,
    createdAtMs,
  };
}

/**
 * Returns the network with the changes. A pool that it already has changes nothing, so a request can be repeated.
 * @throws IPAM_NETWORK_INVALID
 */
export function changeNetwork(network: NetworkRecord, changes: NetworkChanges): NetworkRecord {
  const fail = (why: string, cause?: unknown) =>
    new FabricError("IPAM_NETWORK_INVALID", `update network ${JSON.stringify(network.name)}: ${why}`, {
      cause,
    });
  const pools = [...network.pools];
  for (const spec of changes.pools ?? []) {
    const pool = definePool(spec, fail);
    const known = pools.find(({ cidr }) => cidr === pool.cidr);
    if (!known) pools.push(pool);
    else if (!isDeepStrictEqual(known, definePool({ ...known, ...spec }, fail)))
      throw fail(`pool ${pool.cidr} exists with other settings, which cannot change; add another range`);
  }
  if (pools.length > poolsMax) throw fail(`a network has at most ${poolsMax} pools; create another network`);
  assertDisjoint(pools, fail);
  const labels = changeLabels(network.labels ?? {}, changes.labels ?? {}, fail);
  const {
    separate: wasSeparate,
    docker: wasInDocker,
    swarm: wasInSwarm,
    allow,
    deny: _,
    allowMetadata: __,
    ...kept
  } = withRoutedClients(network, changes.routedClients);
  const docker = changes.docker ?? wasInDocker;
  if (docker) assertSuitsDocker(network.name, fail);
  const swarm = changes.swarm ?? wasInSwarm;
  if (swarm) assertSuitsSwarm(network.name, pools, fail);
  const tenant = tenantOfNetwork(network);
  const isOrdinaryLabel = tenant === undefined && network.labels?.[tenantLabel] !== undefined;
  if (!isOrdinaryLabel && labels[tenantLabel] !== tenant)
    throw fail(`its label ${tenantLabel} cannot change; remove the network, and create it again`);
  // The setting `auto` is stored as the generation of a new network.
  if (tenantOfNetwork({ ...kept, labels }) !== tenant)
    throw fail(
      `with --routed-clients auto, its label ${tenantLabel} would give it to a tenant; remove the label first`,
    );
  return {
    ...kept,
    pools,
    ...separation(changes.separate === undefined ? wasSeparate : changes.separate, tenant, fail),
    ...(docker && { docker }),
    ...(swarm && { swarm }),
    ...changeDenial(network, changes, fail),
    ...changeAllowance(allow, changes, tenant, fail),
    ...(!isDeepStrictEqual(labels, network.labels ?? {}) && { labels }),
  };
}

function separation(chosen: boolean | null | undefined, tenant: string | undefined, fail: Fail) {
  if (tenant === undefined) return typeof chosen === "boolean" && { separate: chosen };
  if (chosen === false) throw fail("the network of a tenant is always separate; omit --no-separate");
  return { separate: true };
}

function assertSuitsDocker(name: string, fail: Fail): void {
  if (reservedByDocker.includes(name))
    throw fail("Docker reserves this name; use --docker for a network with another name");
}

/** The grammar is that of `isValidDNSName` in swarmkit, manager/controlapi/common.go. */
function assertSuitsSwarm(name: string, pools: readonly PoolRecord[], fail: Fail): void {
  if ([...reservedByDocker, "ingress", "docker_gwbridge"].includes(name))
    throw fail("Docker reserves this name; use --swarm for a network with another name");
  if (/\.|[-_]$/.test(name))
    throw fail("Swarm accepts no name with a dot, or with a hyphen or underscore at its end; choose another");
  if (!pools.some(({ cidr }) => cidrFamily(cidr) === 4))
    throw fail("Swarm needs IPv4; add such a pool with --pool");
}

function assertSuitsTenant({ name, policy = "isolated" }: NetworkSpec, tenant: string, fail: Fail): void {
  if (name !== tenant && !name.startsWith(`${tenant}-`))
    throw fail(
      `a network of tenant ${JSON.stringify(tenant)} has its name, or begins with it and a hyphen; rename it`,
    );
  if (policy !== "isolated" && policy !== "internal")
    throw fail(
      `the network of a tenant cannot be ${policy}; put common services into a network with --policy shared`,
    );
}

function assertDisjoint(pools: readonly PoolRecord[], fail: Fail): void {
  for (const [i, pool] of pools.entries()) {
    const other = pools.slice(0, i).find((earlier) => cidrOverlaps(earlier.cidr, pool.cidr));
    if (other) throw fail(`its pools ${other.cidr} and ${pool.cidr} overlap; choose another range`);
  }
}

function definePool(spec: NetworkSpec["pools"][number], fail: Fail): PoolRecord {
  const cidr = parsed(spec.cidr, parseCidr, fail);
  const family = cidrFamily(cidr);
  const clash = reservedRanges.find(([range]) => cidrOverlaps(range, cidr));
  if (clash) throw fail(`pool ${cidr} touches ${clash[0]}: ${clash[1]}; choose another range`);
  const blockPrefix = spec.blockPrefix ?? defaultBlockPrefix(cidr);
  const largest = Math.max(cidrPrefix(cidr), familyBits(family) - Math.log2(blockAddressesMax));
  if (!isWithin(blockPrefix, largest, familyBits(family))) {
    throw fail(
      `blocks of /${blockPrefix} do not fit pool ${cidr}; blockPrefix must be ${largest}-${familyBits(family)}`,
    );
  }
  return {
    cidr,
    blockPrefix,
    ...(spec.gateway === undefined ? {} : { gateway: gatewayOf(cidr, spec.gateway, fail) }),
    ...(spec.exclude === undefined ? {} : { exclude: excludesOf(cidr, spec.exclude, fail) }),
  };
}

function gatewayOf(pool: Cidr, text: string, fail: Fail): Ip {
  const gateway = parsed(text, parseIp, fail);
  if (!cidrContains(pool, gateway)) throw fail(`gateway ${gateway} is outside of pool ${pool}`);
  return gateway;
}

/** Drops parts that lie inside another one, so that the rest can be counted. */
function excludesOf(pool: Cidr, texts: readonly string[], fail: Fail): readonly Cidr[] {
  if (texts.length > excludesMax) throw fail(`exclude at most ${excludesMax} ranges of pool ${pool}`);
  const ranges = [...new Set(texts.map((text) => parsed(text, parseCidr, fail)))];
  const stray = ranges.find((range) => !cidrContainsCidr(pool, range));
  if (stray) throw fail(`excluded range ${stray} is outside of pool ${pool}`);
  return ranges.filter((range) => !ranges.some((other) => other !== range && cidrContainsCidr(other, range)));
}

/** See the module's header. */
export function defaultBlockPrefix(pool: Cidr): number {
  const bits = familyBits(cidrFamily(pool));
  return Math.max(bits - 6, Math.min(cidrPrefix(pool) + 4, bits));
}

/** @throws IPAM_NETWORK_INVALID if a pool of `network` overlaps one of `others` */
export function checkPlan(network: NetworkRecord, others: readonly NetworkRecord[], verb = "create"): void {
  for (const other of others) {
    for (const pool of network.pools) {
      const clash = other.pools.find((taken) => cidrOverlaps(taken.cidr, pool.cidr));
      if (!clash) continue;
      throw new FabricError(
        "IPAM_NETWORK_INVALID",
        `${verb} network "${network.name}": pool ${pool.cidr} overlaps ${clash.cidr} of network "${other.name}"; choose another range`,
        { details: { network: network.name, pool: pool.cidr, other: other.name, otherPool: clash.cidr } },
      );
    }
  }
}

export function familiesOf(network: NetworkRecord): readonly Family[] {
  return [...new Set(network.pools.map((pool) => cidrFamily(pool.cidr)))];
}

export function poolsOfFamily(network: NetworkRecord, family: Family): readonly PoolRecord[] {
  return network.pools.filter((pool) => cidrFamily(pool.cidr) === family);
}

/** Returns the pool of the network that contains `ip`. @throws IPAM_ADDRESS_OUTSIDE */
export function poolOf(network: NetworkRecord, ip: Ip): PoolRecord {
  const pool = network.pools.find((candidate) => cidrContains(candidate.cidr, ip));
  if (pool) return pool;
  throw new FabricError(
    "IPAM_ADDRESS_OUTSIDE",
    `take address ${ip} of network "${network.name}": it is in none of its pools (${network.pools
      .map((candidate) => candidate.cidr)
      .join(", ")}); ask for one of those`,
    { details: { network: network.name, ip } },
  );
}

type Fail = (why: string, cause?: unknown) => FabricError;

function parsed<T>(text: string, parse: (text: string) => T, fail: Fail): T {
  try {
    return parse(text);
  } catch (cause) {
    throw fail(cause instanceof FabricError ? cause.message : "it cannot be parsed", cause);
  }
}

function isWithin(value: number, min: number, max: number): boolean {
  return Number.isInteger(value) && value >= min && value <= max;
}
