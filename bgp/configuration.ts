/**
 * BIRD's configuration for a node. Pure: the same input gives the same text, so an unchanged text needs no reload.
 *
 * - `own4` and `own6` are the routes that this node announces. Heddle writes them to a kernel table that no rule uses.
 *   Their preference is above that of BGP; otherwise a node that learns its own block from another one would stop
 *   announcing it.
 * - The metric of such a route becomes the MED (RFC 4271 section 5.1.4): of two nodes that announce the same block, the
 *   one with the newer claim has the lower one. So a node whose agent stopped long ago loses to the block's new owner.
 * - Learned routes go to the main table with a metric above all of Heddle's own routes. They remain while BIRD restarts
 *   (`persist`), and until its peers have sent them again (`graceful restart`).
 * - A route of the host has a higher preference than a learned one to the same prefix, whatever its metric.
 *   precedence.ts has the rule for other prefixes.
 * - Next hops are resolved in `hops4` and `hops6`. These tables have no route that is itself resolved, because BIRD
 *   declares a next hop unreachable if such a route covers it (BIRD user's guide, BGP, `gateway recursive`).
 * - Routes are rejected while a withdrawal file of watchdog.ts exists. A pattern may match no file, unlike a name.
 *
 * Timers are shorter than BIRD's defaults, with which a peer may stay away for minutes after a failure.
 */
import type { Cidr, Family, Ip, Ipv4 } from "../base/addr/index.ts";
import { cidrFamily } from "../base/addr/index.ts";
import type { Address } from "../kernel/index.ts";
import { bgpLimits } from "./limits.ts";
import type { Peering } from "./peering.ts";
import { installCondition, type Precedence } from "./precedence.ts";
import { learnedMetric } from "./route-marks.ts";

/** The kernel routes that are announced. */
export interface AnnouncedTable {
  readonly table: number;
  readonly protocol: number;
}

export interface SpeakerDesired {
  readonly routerId: Ipv4;
  /** Families that this kernel has. */
  readonly families: readonly Family[];
  readonly peerings: readonly Peering[];
  /** The node's own addresses, from which next hops are chosen. */
  readonly addresses: readonly Address[];
  /** Ranges in which no route is learned: pools whose nodes reach each other without BGP. */
  readonly refused: readonly Cidr[];
  readonly precedence: Precedence;
  /**
   * The node announces no blocks, only addresses that other nodes can serve too. Peers then keep its routes for less than
   * the hold time after BIRD was killed, instead of two minutes.
   */
  readonly isReplaceable?: boolean;
}

export interface ConfigurationPlace {
  readonly announced: AnnouncedTable;
  readonly logFile: string;
  /** The files with statements that reject routes. */
  readonly withdrawalFiles: readonly string[];
}

/** Replaces BIRD's choice of the next hop for one family of a session. Without an address, nothing is announced there. */
export interface NextHopOverride {
  /** Address of the peer. */
  readonly peer: string;
  readonly family: Family;
  readonly address: Ip | undefined;
}

/** In seconds. */
const shortRestart = 8;
const connectDelay = 1;
const connectRetry = 5;
const errorWaitMin = 1;
const errorWaitMax = 5;
const recoveryWait = 15;

const bfdIntervalMs = 300;
const bfdMultiplier = 3;
/** BGP's preference is 100. */
const preference = { host: 150, announced: 200 };

/**
 * Makes BIRD read the host's routes now instead of a second after its start. A recovery that ends sooner would find
 * next hops unreachable, and delete their routes for a moment. BIRD 2 knows only the first command, and BIRD 3 only
 * the second.
 */
export const scanHostRoutes = ['reload in "learned*"', 'reload filters in "learned*"'];

/** Returns the command that lists the learned routes that are not installed. */
export function showIgnored(family: Family): string {
  return `show route table master${family} filter ignored${family}`;
}

export function birdConfiguration(
  desired: SpeakerDesired,
  place: ConfigurationPlace,
  overrides: readonly NextHopOverride[] = [],
): string {
  const { routerId, families, peerings } = desired;
  const byPeer = Map.groupBy(overrides, ({ peer }) => peer);
  const usesBfd = peerings.some(({ bfd }) => bfd);
  return [
    "# Written by Heddle. Changes are lost.",
    `log "${place.logFile}" ${bgpLimits.birdLogBytesMax} "${place.logFile}.1" all;`,
    `router id ${routerId};`,
    'timeformat protocol "%s";',
    `graceful restart wait ${recoveryWait};`,
    "protocol device { }",
    `protocol direct { ${families.map((family) => `ipv${family};`).join(" ")} }`,
    ...(usesBfd ? [bfdOfLinks] : []),
    ...families.flatMap((family) => familyTables(family, place, desired)),
    ...peerings.map((peering) => session(peering, desired, place, byPeer.get(peering.address))),
    "",
  ].join("\n");
}

const bfdOfLinks = `protocol bfd {
  interface "*" { min rx interval ${bfdIntervalMs} ms; min tx interval ${bfdIntervalMs} ms; multiplier ${bfdMultiplier}; };
  multihop { min rx interval ${bfdIntervalMs} ms; min tx interval ${bfdIntervalMs} ms; multiplier ${bfdMultiplier}; };
}`;

function familyTables(
  family: Family,
  place: ConfigurationPlace,
  { refused, precedence, peerings }: SpeakerDesired,
): readonly string[] {
  const { table, protocol } = place.announced;
  const installs = installCondition(family, precedence);
  const direct = peerings.filter((peering) => !isRecursive(peering)).map(({ id }) => `proto = "${id}"`);
  const directHops = direct.length === 0 ? "" : ` || ((${direct.join(" || ")}) && ${installs})`;
  const ranges = refused.filter((range) => cidrFamily(range) === family).toSorted();
  const refusal =
    ranges.length === 0 ? "" : `if net ~ [ ${ranges.map((each) => `${each}+`).join(", ")} ] then reject; `;
  return [
    `ipv${family} table own${family};`,
    `protocol kernel announced${family} {
  learn; kernel table ${table};
  ipv${family} { table own${family}; preference ${preference.announced}; import where krt_source = ${protocol}; export none; };
}`,
    `protocol pipe { table own${family}; peer table master${family}; export all; import none; }`,
    `filter host_routes${family} { if krt_source = ${protocol} then reject; if dest = RTD_UNICAST || net.len > 0 then preference = ${preference.host}; accept; }`,
    `protocol kernel learned${family} {
  learn; persist; graceful restart; metric ${learnedMetric};
  ipv${family} { import filter host_routes${family}; export where source = RTS_BGP && ${installs}; };
}`,
    `filter ignored${family} { if source = RTS_BGP && !(${installs}) then accept; reject; }`,
    `ipv${family} table hops${family};`,
    `protocol pipe resolving${family} {
  table master${family}; peer table hops${family}; import none;
  export where source = RTS_DEVICE || proto = "learned${family}"${directHops};
}`,
    `filter accepted${family} { ${refusal}accept; }`,
    `filter own_blocks${family} ${ownRoutes(family, place)}`,
  ];
}

/** Returns the body of an export filter. BIRD reads `include` only on a line of its own. */
function ownRoutes(family: Family, { withdrawalFiles }: ConfigurationPlace, nextHop?: Ip): string {
  return `{ if proto != "announced${family}" then reject;
${withdrawalFiles.map((file) => `include "${file}*";`).join("\n")}
  bgp_med = krt_metric;${nextHop === undefined ? "" : ` bgp_next_hop = ${nextHop};`} accept; }`;
}

/** A reload applies each of these forms to a session without closing it. */
function exported(family: Family, place: ConfigurationPlace, override: NextHopOverride | undefined): string {
  if (!override) return `export filter own_blocks${family}; next hop self;`;
  return override.address ? `export filter ${ownRoutes(family, place, override.address)};` : "export none;";
}

/** The next hop of such a peer's route may be a third machine, which is not on a link of this node. */
function isRecursive({ as, localAs, isOnLink }: Peering): boolean {
  return as === localAs || !isOnLink;
}

function session(
  peering: Peering,
  { families, isReplaceable }: SpeakerDesired,
  place: ConfigurationPlace,
  overrides: readonly NextHopOverride[] = [],
): string {
  const { id, name, address, source, as, localAs, password, bfd, isOnLink, holdTimeSeconds, ttlSecurity } =
    peering;
  const isInternal = as === localAs;
  const channels = families.map((family) => {
    // An IPv4 route may have an IPv6 next hop (RFC 8950).
    const tables = families.filter((each) => each >= family).map((each) => `igp table hops${each};`);
    const options = [
      `import filter accepted${family}; import limit ${bgpLimits.learnedRoutesMax} action block;`,
      exported(
        family,
        place,
        overrides.find((each) => each.family === family),
      ),
      ...(isRecursive(peering) ? ["gateway recursive;", ...tables] : []),
      ...(family === 4 ? ["extended next hop on;"] : []),
    ];
    return `  ipv${family} { ${options.join(" ")} };`;
  });
  return [
    `protocol bgp '${id}' {`,
    `  description "${name.replaceAll(/[^\w .-]/g, "")}";`,
    `  local ${source === undefined ? "" : `${source} `}as ${localAs}; neighbor ${address} as ${as}; ${isOnLink ? "direct" : "multihop"};`,
    // All nodes have one AS number, so a route from another node contains it.
    ...(isInternal ? [] : ["  allow local as 1;"]),
    `  hold time ${holdTimeSeconds}; connect delay time ${connectDelay}; connect retry time ${connectRetry}; error wait time ${errorWaitMin}, ${errorWaitMax};`,
    `  graceful restart on;${isReplaceable ? ` graceful restart time ${shortRestart};` : ""}${bfd ? " bfd on;" : ""}`,
    ...(ttlSecurity ? ["  ttl security on;"] : []),
    ...(password === undefined ? [] : [`  password "${password}";`]),
    ...channels,
    "}",
  ].join("\n");
}
