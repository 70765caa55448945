/**
 * Records the packets that policies in audit mode would refuse, in the same counts and nflog group as refused ones
 * (nft/refusals.ts). These packets travel on, and other programs route or translate by their mark. So no rule writes it:
 * each cause has a chain that names its mark as a constant, for the count and in the prefix of the log.
 *
 * Samples are limited per kind of connection, not per source. Nothing refuses these connections, so a source may open
 * thousands of one kind, and they must not hide the rare one that enforcing would break.
 */
import {
  families,
  type Part,
  rateSet,
  refusalCountsSet,
  refusalLogGroup,
  refusalMark,
  regularChain,
  sampleRate,
  samplingLimits,
} from "../../../overlay/index.ts";

/** Returns to its caller for a packet that is a sample, and accepts the others. */
const samplingChain = "record_audit";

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

/** Returns the `recording` that fills the chains of these marks. It needs that of refusals. */
export function auditRecording(marks: readonly number[]): readonly Part[] {
  if (marks.length === 0) return [];
  const ofMark = (mark: number) =>
    regularChain(chainOf(mark), [
      counting(mark),
      `jump ${samplingChain}`,
      `log prefix "mark ${mark}" group ${refusalLogGroup}`,
    ]);
  return [...sampling(), ...marks.map(ofMark)];
}

/** nft cannot read its own listing of a plain constant as a key. */
function counting(mark: number): string {
  return `add @${refusalCountsSet} { meta mark & 0 | ${mark} counter }`;
}

function sampling(): readonly Part[] {
  const { sourceSamplesPerSecond, repeatedSamplesPerSecond, linkSourcesPerSecond } = samplingLimits;
  const links = `${samplingChain}_links`;
  const kindsOf = (family: number) => `${samplingChain}_kinds${family}`;
  const rules = families.flatMap(({ family, ip }) => {
    const kinds = kindsOf(family);
    const kind = `${ip} saddr . ${ip} daddr . meta l4proto . th dport`;
    const ofKind = `update @${kinds} { ${kind} ${sampleRate(sourceSamplesPerSecond)} }`;
    return [
      `${kind} @${kinds} ${ofKind} ${sampleRate(repeatedSamplesPerSecond, repeatedSamplesPerSecond)} return`,
      `${kind} != @${kinds} update @${links} { iifname ${sampleRate(linkSourcesPerSecond)} } ${ofKind} return`,
      `${kind} != @${kinds} ${counting(unsampledAuditMark)}`,
    ];
  });
  return [
    rateSet(links, "ifname"),
    ...families.map(({ family, type }) =>
      rateSet(kindsOf(family), `${type} . ${type} . inet_proto . inet_service`),
    ),
    regularChain(samplingChain, [...rules, "accept"]),
  ];
}
