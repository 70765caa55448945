/** BGP in `heddle status`. Its details are the output of `heddle bgp status`. Pure. */

import { type ComponentStatus, statusRow } from "../../../api/index.ts";
import { type Cidr, cidrFamily } from "../../../base/addr/index.ts";
import { faultOfMessage } from "../../../base/errors/index.ts";
import { describeProblem, type Problem, wordsOf } from "../../../base/problems/index.ts";
import { count } from "../../../base/text/index.ts";
import { bgpLimits, carries, familyProblem, type SpeakerStatus, sessionProblem } from "../../../bgp/index.ts";
import type { ShownSession } from "../../../daemon/agent/index.ts";

/** The node's blocks in advertised networks, and its public addresses. */
export interface OwnPrefixes {
  /** The prefixes that BIRD has. One for outside clients needs a router, if the node has any; a mesh is not enough. */
  readonly offered: readonly { readonly cidr: Cidr; readonly needsRouter: boolean }[];
  /** Addresses of the peers that are no nodes. */
  readonly routers: readonly string[];
  readonly withdrawn?: WithdrawnPrefixes;
}

export interface WithdrawnPrefixes {
  readonly prefixes: readonly Cidr[];
  readonly reason: string;
}

export function bgpComponent(status: SpeakerStatus, own: OwnPrefixes): ComponentStatus {
  const { sessions, peerings, ignored, problem, fix } = status;
  const { withdrawn } = own;
  const { announced, unannounced, familyFaults } = coverageOf(sessions, own);
  const established = sessions.filter(({ isEstablished }) => isEstablished);
  const learned = sessions.flatMap(({ families }) => families).reduce((sum, each) => sum + each.learned, 0);
  const counts = [
    `${established.length} of ${sessions.length} sessions established`,
    `${count(announced.length, "prefix")} announced`,
    ...(unannounced.length > 0 ? [`${unannounced.length} not announced`] : []),
    ...(withdrawn ? [`${withdrawn.prefixes.length} withdrawn (${withdrawn.reason})`] : []),
    `${count(learned, "route")} learned`,
    ...(ignored.length > 0 ? [`${ignored.length} not installed`] : []),
  ].join(", ");
  const unresolved = ignored.filter(({ reason }) => reason === "unresolved");
  const judged = sessions.map((session, i) => ({
    session,
    fault: peerings[i] && sessionProblem(session, peerings[i]),
  }));
  const faults = [
    ...judged.flatMap(({ fault }) => fault ?? []),
    ...familyFaults,
    ...unresolved
      .slice(0, 1)
      .map((route): Problem => ({ code: "bgp-routes-ignored", facts: { kind: "unresolved", ...route } })),
  ];
  const [fault] = faults;
  const listed = [...unresolved, ...ignored.filter(({ reason }) => reason !== "unresolved")];
  const problems: Problem[] =
    problem === undefined
      ? faults.slice(0, 1)
      : [{ code: "bgp-failing", facts: faultOfMessage({ message: problem, fix }) }];
  return statusRow("bgp", problems, {
    ...(problem === undefined && { lead: counts }),
    details: {
      sessions: judged.map(
        ({ session, fault }): ShownSession => ({ ...session, ...(fault && { fix: wordsOf(fault).fix }) }),
      ),
      announced,
      ...(unannounced.length > 0 && { unannounced }),
      // Without BIRD no session works, and the peers are not to blame.
      ...(problem === undefined &&
        fault !== undefined && { faults: faults.slice(0, bgpLimits.faultsListedMax).map(describeProblem) }),
      ...(withdrawn && { withdrawn }),
      ignored: listed.slice(0, bgpLimits.ignoredListedMax),
      ...(problem !== undefined && { problem }),
    },
  });
}

/** Sorts the prefixes by whether a session carries them. A session that is down has a fault of its own. */
function coverageOf(sessions: SpeakerStatus["sessions"], { offered, routers }: OwnPrefixes) {
  const ofRouters = sessions.filter(({ address }) => routers.includes(address));
  const announced: Cidr[] = [];
  const unannounced: Cidr[] = [];
  const faults = new Map<string, Problem>();
  for (const { cidr, needsRouter } of offered) {
    const family = cidrFamily(cidr);
    const candidates = needsRouter && ofRouters.length > 0 ? ofRouters : sessions;
    const isCarried = candidates.some((session) => carries(session, family));
    (isCarried ? announced : unannounced).push(cidr);
    const session = isCarried ? undefined : candidates.find(({ isEstablished }) => isEstablished);
    if (!session) continue;
    const key = `${session.address} ${family}`;
    if (!faults.has(key)) faults.set(key, familyProblem(session, cidr));
  }
  return { announced, unannounced, familyFaults: [...faults.values()] };
}
