/**
 * Rules for the probes of monitor/. The kernel answers a probe with a TCP reset, so it also answers while no agent runs.
 * A probe meets the source rules like a container's packet. Probes and answers end before routing, so they reach no container
 * and no policy, and their addresses need not be in use. Both are detours, as a base chain would cost every packet.
 */

import { probePorts } from "../path/path-prober.ts";
import { answerLogGroup, probeBytesMax, probeMarks } from "../path/probe-marks.ts";
import { type ProbeInput, probeLogs } from "./container-probes.ts";
import type { Detour } from "./source-rules.ts";
import { chain, drop, field, match, type NftObject, protocols, rule } from "./syntax.ts";

/** Before conntrack. */
const outputPriority = -300;

/** The place of the ports in an ICMP error: after its own header and the quoted IP header. */
const quotedPortsBits = { icmp: (8 + 20) * 8, icmpv6: (8 + 40) * 8 };

const tcp = (name: string, value: unknown) => match("==", field("tcp", name), value);
const isProbe = [tcp("sport", probePorts.sourcePort), tcp("dport", probePorts.port)];
const isAnswer = [tcp("sport", probePorts.port), tcp("dport", probePorts.sourcePort)];

/** Uses the sets `pools…` of the node's table. */
export function probeDetours({ pathProbes }: ProbeInput): Detour[] {
  if (!pathProbes) return [];
  const { window, ackBase } = probeMarks(pathProbes.node);
  const fromPools = (...statements: readonly unknown[]) =>
    protocols.map(([family, ip]) => [match("==", field(ip, "saddr"), `@pools${family}`), ...statements]);
  const log = pathProbes.readsAnswers ? [{ log: { group: answerLogGroup } }] : [];
  const logs = pathProbes.readsAnswers
    ? [probeLogs.arrival, ...fromPools(tcp("window", window), ...probeLogs.invitation)]
    : [];
  const isOwn = tcp("ackseq", { range: [ackBase, ackBase + probeBytesMax] });
  return [
    {
      stage: "translated",
      name: "probes",
      matches: isProbe,
      rules: [...logs, ...fromPools(tcp("window", window), { reject: { type: "tcp reset" } })],
    },
    // Conntrack would call an answer invalid, and a host's firewall might drop it for that.
    {
      stage: "raw",
      name: "probe_answers",
      matches: isAnswer,
      rules: fromPools(isOwn, ...log, drop),
    },
  ];
}

/**
 * Otherwise each probe would be a new connection for those who follow conntrack. The chain also drops what would leave by
 * the default route: the last probes of a removed network, and ICMP errors about probes, whose addresses are not in use.
 */
export function untrackedProbes({ pathProbes }: ProbeInput): NftObject[] {
  if (!pathProbes) return [];
  return [
    chain("probes_output", "filter", "output", outputPriority),
    ...protocols.map(([family, ip]) =>
      rule("probes_output", ...isProbe, match("!=", field(ip, "daddr"), `@pools${family}`), drop),
    ),
    rule("probes_output", ...isProbe, { notrack: null }),
    ...Object.entries(quotedPortsBits).flatMap(([icmp, offset]) =>
      [quoted(probePorts.sourcePort, probePorts.port), quoted(probePorts.port, probePorts.sourcePort)].map(
        (ports) =>
          rule(
            "probes_output",
            match("==", field(icmp, "type"), "destination-unreachable"),
            match("==", { payload: { base: "th", offset, len: 32 } }, ports),
            drop,
          ),
      ),
    ),
  ];
}

function quoted(source: number, destination: number): number {
  return source * 0x1_0000 + destination;
}
