/**
 * How a table refuses a packet so that `heddle flows` shows it. The refusing rule writes its cause into the packet's mark
 * and goes to the chain `refuse`, which calls the chain `record` and then drops. Accepted packets meet none of this.
 *
 * `record` counts every packet by its mark, and passes samples to nflog. A source has a rate of its own. A new source is
 * charged to its link instead, so forged sources neither fill the sets nor use up the samples of another link. The
 * node's own packets come by no link and count as one source: nft cannot load a saved ruleset with an empty link name.
 *
 * The rules of `record` have no verdict. They are text, because nft before 1.0.6 silently skips the JSON form of a limit per element.
 */
import { hash } from "node:crypto";
import { families, namedSet, type Part, regularChain } from "../tables/table.ts";
import { sourceTable } from "./source-table.ts";
import { counter, drop, type NftObject, place } from "./syntax.ts";

export const refusalLogGroup = 7272;
const refuseChain = "refuse";
export const recordChain = "record";
export const refusalCountsSet = "record_counts";

export const samplingLimits = {
  /** Refused packets of one source that are recorded per second, after a burst of ten times as many. */
  sourceSamplesPerSecond: 10,
  /** The same for all sources together. The first packet of a source does not count. */
  repeatedSamplesPerSecond: 500,
  /** New sources of one link that are recorded per second, after a burst of ten times as many. */
  linkSourcesPerSecond: 20,
  /** Maximum number of sources with refused packets within ten seconds, per table and family. */
  sampledSourcesMax: 4096,
} as const;

/** The time in which a rate regains its burst; an older element has nothing to remember. */
const burstSeconds = 10;

/** The causes of refusals other than policies by label. */
const reasons = {
  isolated: "one of the two networks is not open",
  internal: "the client's network is internal",
  separate: "the network is separate from the bridges of the host",
  denied: "the client's network denies the destination",
  tenant: "a tenant reaches no other network of a tenant",
  "tenant-node": "on a node, a tenant reaches only DNS, the HTTPS API and its own published ports",
  "tenant-site": "a tenant reaches no range of the site that the operator has not opened",
  machine: "a tenant's machine reaches only the tenant's networks, shared ones and published ports",
  "machine-source": "a tenant's machine sends only from its own addresses",
  revoked: "the sender's node is revoked",
  "not-router": "the host forwards only for containers",
  "routed-client": "the network is closed to machines outside of the fabric",
  route: "no route admits the client to this range",
  "route-inbound": "a route carries no connections from its range",
  "route-exit": "the packet of a route would leave under another address than its gateway's",
  "outside-query": "the name server of containers does not serve other machines",
  "lease-ended": "the node lease has ended",
  unencrypted: "no encrypted path",
  "vxlan-sender": "the sender is no node that uses VXLAN with this one",
  unlabelled: "the container's labels are not known yet",
  ended: "the flow began while the rules were missing or different, and they refuse it",
  conntrack: "the network fills the node's connection tracking table",
  unchecked: "policies cannot check this frame",
} as const;

/** `source:NAME` is a row of source-table.ts. */
type RefusalRule = keyof typeof reasons | `source:${string}`;

/** Returns those causes by their marks. */
export function fixedRefusals(): ReadonlyMap<number, { readonly rule: string; readonly reason: string }> {
  const rows = sourceTable.map(({ name }) => [`source:${name}`, `source rule ${name}`] as const);
  return new Map(
    [...Object.entries(reasons), ...rows].map(([rule, reason]) => [refusalMark(rule), { rule, reason }]),
  );
}

/** The same in every release, because the kernel's counts outlive the agent. */
export function refusalMark(cause: string): number {
  return hash("sha256", cause, "buffer").readUInt32BE() >>> 1;
}

/** Returns the statements that end a refusing rule. */
export function refuse(rule: RefusalRule): readonly NftObject[] {
  const mark = { mangle: { key: { meta: { key: "mark" } }, value: refusalMark(rule) } };
  return [counter, mark, { goto: { target: refuseChain } }];
}

/** The same as text. */
export function refuseText(cause: string): string {
  return `counter meta mark set ${refusalMark(cause)} goto ${refuseChain}`;
}

/** Must precede the refusing rules of the table. */
export function refusalChains(at: { readonly family: string; readonly table: string } = place): NftObject[] {
  return [
    ...[recordChain, refuseChain].map((name) => ({ chain: { ...at, name } })),
    ...[{ jump: { target: recordChain } }, drop].map((each) => ({
      rule: { ...at, chain: refuseChain, expr: [each] },
    })),
  ];
}

/** The same as text. */
export const refusalChainsText: readonly Part[] = [
  regularChain(recordChain),
  regularChain(refuseChain, [`jump ${recordChain}`, "drop"]),
];

/** Returns the statement that limits samples. */
export function sampleRate(perSecond: number, burst = perSecond * burstSeconds): string {
  return `limit rate ${perSecond}/second burst ${burst} packets`;
}

/** Returns a set whose elements each have a rate of samples. */
export function rateSet(name: string, type: string): Part {
  return namedSet(
    name,
    `${type}; size ${samplingLimits.sampledSourcesMax}; flags dynamic, timeout; timeout ${burstSeconds}s`,
  );
}

/** The `recording` of a table with these chains. It knows links by name, so that a saved ruleset loads while they do not exist. */
export const refusalRecording: readonly Part[] = [
  namedSet(refusalCountsSet, "mark; flags dynamic"),
  rateSet("record_links", "ifname"),
  ...families.map(({ family, type }) => rateSet(`record_sources${family}`, `ifname . ${type}`)),
  regularChain(recordChain, recordRules()),
];

function recordRules(): readonly string[] {
  const { sourceSamplesPerSecond, repeatedSamplesPerSecond, linkSourcesPerSecond } = samplingLimits;
  const log = `log group ${refusalLogGroup}`;
  return [
    `add @${refusalCountsSet} { meta mark counter }`,
    `iif 0 ${sampleRate(sourceSamplesPerSecond)} ${log}`,
    ...families.flatMap(({ family, ip }) => {
      const set = `record_sources${family}`;
      const source = `iifname . ${ip} saddr`;
      const ofSource = `update @${set} { ${source} ${sampleRate(sourceSamplesPerSecond)} }`;
      return [
        `${source} @${set} ${ofSource} ${sampleRate(repeatedSamplesPerSecond, repeatedSamplesPerSecond)} ${log}`,
        `iif != 0 ${source} != @${set} update @record_links { iifname ${sampleRate(linkSourcesPerSecond)} } ${ofSource} ${log}`,
      ];
    }),
  ];
}
