/**
 * Records the packets that policies in audit mode would refuse, in the same counts and nflog group as refused ones
 * (nft/refusals.ts). These packets travel on, and other programs route or translate by their mark. So no rule writes it:
 * each cause has a chain that names its mark as a constant, for the count and in the prefix of the log.
 *
 * Samples are limited per kind of connection, not per source. Nothing refuses these connections, so a source may open
 * thousands of one kind, and they must not hide the rare one that enforcing would break.
 *
 * The chains are empty in the table's own transaction. So a kernel that lacks nft_log or nft_limit still filters.
 */
import { refusalCountsSet, refusalLogGroup, refusalMark, samplingLimits } from "../nft/refusals.ts";
import { families, type Script, packetTable as table } from "./script.ts";

/** Returns to its caller for a packet that is a sample, and accepts the others. */
const samplingChain = "record_audit";
const burstSeconds = 10;

/** Counts the packets of a kind of connection that has no sample, because there were too many kinds. */
export const unsampledAuditMark = refusalMark("audit unsampled");

const chainOf = (mark: number) => `${samplingChain}_${mark}`;

/** Returns the chains that must exist for `auditRules`. */
export function auditChains(mark: number): readonly string[] {
  return [samplingChain, chainOf(mark)];
}

/** Returns the rules that end a chain in audit mode. */
export function auditRules(mark: number): readonly string[] {
  return [`counter jump ${chainOf(mark)}`, "accept"];
}

/** Fills the chains of these marks. The table must be recording refusals. */
export function auditRecording(marks: readonly number[]): Script {
  return [
    ...sampling(),
    ...marks.flatMap((mark) =>
      [counting(mark), `jump ${samplingChain}`, `log prefix "mark ${mark}" group ${refusalLogGroup}`].map(
        (rule) => `add rule ${table} ${chainOf(mark)} ${rule}`,
      ),
    ),
  ];
}

/** nft cannot read its own listing of a plain constant as a key. */
function counting(mark: number): string {
  return `add @${refusalCountsSet} { meta mark & 0 | ${mark} counter }`;
}

function sampling(): Script {
  const { sourceSamplesPerSecond, repeatedSamplesPerSecond, linkSourcesPerSecond } = samplingLimits;
  const rate = (perSecond: number) =>
    `limit rate ${perSecond}/second burst ${perSecond * burstSeconds} packets`;
  const expiring = `size ${samplingLimits.sampledSourcesMax}; flags dynamic, timeout; timeout ${burstSeconds}s;`;
  const rule = `add rule ${table} ${samplingChain}`;
  const links = `${samplingChain}_links`;
  return [
    `flush chain ${table} ${samplingChain}`,
    `add set ${table} ${links} { type ifname; ${expiring} }`,
    ...families.flatMap(({ family, ip, type }) => {
      const kinds = `${samplingChain}_kinds${family}`;
      const kind = `${ip} saddr . ${ip} daddr . meta l4proto . th dport`;
      const ofKind = `update @${kinds} { ${kind} ${rate(sourceSamplesPerSecond)} }`;
      return [
        `add set ${table} ${kinds} { type ${type} . ${type} . inet_proto . inet_service; ${expiring} }`,
        `${rule} ${kind} @${kinds} ${ofKind} limit rate ${repeatedSamplesPerSecond}/second burst ${repeatedSamplesPerSecond} packets return`,
        `${rule} ${kind} != @${kinds} update @${links} { iifname ${rate(linkSourcesPerSecond)} } ${ofKind} return`,
        `${rule} ${kind} != @${kinds} ${counting(unsampledAuditMark)}`,
      ];
    }),
    `${rule} accept`,
  ];
}
