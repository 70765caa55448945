/**
 * Rules for the probes of monitor/. The kernel answers a probe with a TCP reset, so it also answers while no agent runs.
 * A probe meets the source rules like a container's packet. Probes and answers end before routing, so they reach no container
 * and no policy, and their addresses need not be in use.
 */
import type { NodeDesired } from "../desired.ts";
import { answerLogGroup, probeBytesMax, probeMarks, probePorts } from "../path/index.ts";
import { chain, drop, field, match, type NftObject, protocols, rule } from "./syntax.ts";

/** After the chain `sources`, and before conntrack. */
const priorities = { arriving: -80, leaving: -300 } as const;

const tcp = (name: string, value: unknown) => match("==", field("tcp", name), value);
const isProbe = [tcp("sport", probePorts.sourcePort), tcp("dport", probePorts.port)];
const isAnswer = [tcp("sport", probePorts.port), tcp("dport", probePorts.sourcePort)];

/** Uses the chain `antispoof` and the sets `pools…` of the node's table. */
export function probeObjects({ pathProbes }: Pick<NodeDesired, "pathProbes">): NftObject[] {
  if (!pathProbes) return [];
  const { window, ackBase } = probeMarks(pathProbes.node);
  const fromPools = protocols.map(([family, ip]) => match("==", field(ip, "saddr"), `@pools${family}`));
  const log = pathProbes.readsAnswers ? [{ log: { group: answerLogGroup } }] : [];
  const isOwn = tcp("ackseq", { range: [ackBase, ackBase + probeBytesMax] });
  return [
    chain("probes", "filter", "prerouting", priorities.arriving),
    ...fromPools.flatMap((fromPool) => [
      rule("probes", ...isProbe, tcp("window", window), fromPool, { reject: { type: "tcp reset" } }),
      // Conntrack would call an answer invalid, and a host's firewall might drop it for that.
      rule("antispoof", ...isAnswer, isOwn, fromPool, ...log, drop),
    ]),
    // Otherwise each probe would be a new connection for those who follow conntrack.
    chain("probes_output", "filter", "output", priorities.leaving),
    rule("probes_output", ...isProbe, { notrack: null }),
  ];
}
