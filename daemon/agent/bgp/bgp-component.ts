/** BGP in `heddle status`. Its details are the output of `heddle bgp status`. Pure. */

import type { ComponentStatus } from "../../../api/index.ts";
import type { Cidr } from "../../../base/addr/index.ts";
import { count } from "../../../base/text/index.ts";
import { type BgpSession, bgpLimits, bgpPort, lacksPort, type SpeakerStatus } from "../../../bgp/index.ts";

/** The node's blocks in advertised networks. */
export interface OwnPrefixes {
  readonly announced: readonly Cidr[];
  readonly withdrawn?: WithdrawnPrefixes;
}

export interface WithdrawnPrefixes {
  readonly prefixes: readonly Cidr[];
  readonly reason: string;
}

export function bgpComponent(status: SpeakerStatus, { announced, withdrawn }: OwnPrefixes): ComponentStatus {
  const { sessions, ignored, problem } = status;
  const established = sessions.filter(({ isEstablished }) => isEstablished);
  const learned = sessions.flatMap(({ families }) => families).reduce((sum, each) => sum + each.learned, 0);
  const counts = [
    `${established.length} of ${sessions.length} sessions established`,
    `${count(announced.length, "prefix")} announced`,
    ...(withdrawn ? [`${withdrawn.prefixes.length} withdrawn (${withdrawn.reason})`] : []),
    `${count(learned, "route")} learned`,
    ...(ignored.length > 0 ? [`${ignored.length} not installed`] : []),
  ].join(", ");
  const unresolved = ignored.filter(({ reason }) => reason === "unresolved");
  const [fault] = [
    ...sessions.flatMap(faultOf),
    ...unresolved
      .slice(0, 1)
      .map(
        ({ to, peer }) =>
          `${peer}: the next hop of ${to} is unreachable; add a route to it, or let the peer announce another one`,
      ),
  ];
  const listed = [...unresolved, ...ignored.filter(({ reason }) => reason !== "unresolved")];
  return {
    name: "bgp",
    state: problem === undefined && fault === undefined ? "ok" : "degraded",
    summary: problem ?? (fault === undefined ? counts : `${counts}; ${fault}`),
    details: {
      sessions,
      announced,
      ...(withdrawn && { withdrawn }),
      ignored: listed.slice(0, bgpLimits.ignoredListedMax),
      ...(problem !== undefined && { problem }),
    },
  };
}

function faultOf(session: BgpSession): readonly string[] {
  const { peer, address, isEstablished, lastError, state, families } = session;
  const name = `${peer} (${address})`;
  if (lacksPort(session))
    return [`${name}: another program has TCP port ${bgpPort}; \`heddle doctor\` names it`];
  if (!isEstablished)
    return [
      `${name}: ${lastError ?? state}; check that the peer runs, knows this node, and is reachable at TCP ${bgpPort}`,
    ];
  if (families.some(({ learned }) => learned >= bgpLimits.learnedRoutesMax))
    return [`${name}: routes beyond ${bgpLimits.learnedRoutesMax} are ignored; let the peer announce fewer`];
  return [];
}
