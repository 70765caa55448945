/**
 * How a table refuses a packet so that `heddle flows` shows it. The refusing rule writes its cause into the packet's mark
 * and goes to the chain `refuse`, which calls the chain `record` and then drops. Accepted packets meet none of this.
 *
 * `record` counts every packet by its mark, and passes samples to nflog. A source has a rate of its own. A new source is
 * charged to its link instead, so forged sources neither fill the sets nor use up the samples of another link. The
 * node's own packets come by no link and count as one source: nft cannot load a saved ruleset with an empty link name.
 *
 * The rules of `record` have no verdict and are loaded in a transaction of their own. So a kernel that lacks nft_log or
 * nft_limit still filters. They are text, because nft before 1.0.6 silently skips the JSON form of a limit per element.
 */
import { hash } from "node:crypto";
import type { Kernel } from "../../kernel/index.ts";
import { type KernelFailure, problemOf } from "../problem.ts";
import { sourceTable } from "./source-table.ts";
import { counter, drop, type NftObject, place } from "./syntax.ts";

export const refusalLogGroup = 7272;
export const refuseChain = "refuse";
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
export function refusalChainsText(table: string): readonly string[] {
  return [
    ...[recordChain, refuseChain].map((name) => `add chain ${table} ${name}`),
    `add rule ${table} ${refuseChain} jump ${recordChain}`,
    `add rule ${table} ${refuseChain} drop`,
  ];
}

export function isRecordSet(name: string): boolean {
  return name.startsWith(`${recordChain}_`);
}

interface Listed {
  readonly chain?: { readonly name?: unknown };
  readonly set?: { readonly name?: unknown };
  readonly rule?: { readonly chain?: unknown; readonly expr?: readonly unknown[] };
}

const verdicts = ["accept", "drop", "return", "jump", "goto", "vmap", "queue", "reject"];

/** True for the objects of `startRecording`. A rule with a verdict is not one of them, and counts as damage. */
export function isRecording({ set, rule }: Listed): boolean {
  if (set) return isRecordSet(String(set.name));
  const hasVerdict = (statement: unknown) => verdicts.some((verdict) => verdict in Object(statement));
  return rule?.chain === recordChain && !rule.expr?.some(hasVerdict);
}

/** Fills the chain `record` of `FAMILY TABLE`. Counts that exist stay. */
export async function startRecording(
  kernel: Pick<Kernel, "nftApply">,
  table: string,
): Promise<KernelFailure | undefined> {
  try {
    await kernel.nftApply(`${recordingScript(table).join("\n")}\n`);
    return undefined;
  } catch (error) {
    return problemOf(`nft chain ${table} ${recordChain}`, error);
  }
}

function recordingScript(table: string): readonly string[] {
  const { sourceSamplesPerSecond, repeatedSamplesPerSecond, linkSourcesPerSecond } = samplingLimits;
  const rate = (perSecond: number) =>
    `limit rate ${perSecond}/second burst ${perSecond * burstSeconds} packets`;
  const expiring = `size ${samplingLimits.sampledSourcesMax}; flags dynamic, timeout; timeout ${burstSeconds}s;`;
  const rule = `add rule ${table} ${recordChain}`;
  const log = `log group ${refusalLogGroup}`;
  // Links by name, so that a saved ruleset loads while they do not exist.
  const families = [
    ["record_sources4", "ipv4_addr", "iifname . ip saddr"],
    ["record_sources6", "ipv6_addr", "iifname . ip6 saddr"],
  ];
  return [
    `flush chain ${table} ${recordChain}`,
    `add set ${table} ${refusalCountsSet} { type mark; flags dynamic; }`,
    `add set ${table} record_links { type ifname; ${expiring} }`,
    `${rule} add @${refusalCountsSet} { meta mark counter }`,
    `${rule} iif 0 ${rate(sourceSamplesPerSecond)} ${log}`,
    ...families.flatMap(([set, type, source]) => {
      const ofSource = `update @${set} { ${source} ${rate(sourceSamplesPerSecond)} }`;
      return [
        `add set ${table} ${set} { type ifname . ${type}; ${expiring} }`,
        `${rule} ${source} @${set} ${ofSource} limit rate ${repeatedSamplesPerSecond}/second burst ${repeatedSamplesPerSecond} packets ${log}`,
        `${rule} iif != 0 ${source} != @${set} update @record_links { iifname ${rate(linkSourcesPerSecond)} } ${ofSource} ${log}`,
      ];
    }),
  ];
}

/** True if a table has the chain `record` without all of its rules. */
export function lacksRecording(objects: readonly unknown[]): boolean {
  const listed = objects as readonly Listed[];
  const rules = listed.filter(({ rule }) => rule?.chain === recordChain);
  const loaded = recordingScript("").filter((line) => line.startsWith("add rule"));
  return listed.some(({ chain }) => chain?.name === recordChain) && rules.length !== loaded.length;
}
