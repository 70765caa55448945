/** The faults of BGP sessions. Pure. */
import { type Cidr, cidrFamily } from "../base/addr/index.ts";
import type { Problem } from "../base/problems/index.ts";
import { bgpLimits } from "./limits.ts";
import type { Peering } from "./peering.ts";
import { type BgpSession, bgpPort, lacksPort } from "./sessions.ts";

export function sessionProblem(session: BgpSession, peering: Peering): Problem | undefined {
  if (!session.isEstablished)
    return {
      code: "bgp-session-down",
      facts: { kind: "own", ...session, peering, bgpPort, lacksPort: lacksPort(session) },
    };
  const max = bgpLimits.learnedRoutesMax;
  if (session.families.some(({ learned }) => learned >= max))
    return { code: "bgp-routes-ignored", facts: { kind: "tooMany", ...session, max } };
  return session.lacksBfd ? { code: "bgp-bfd-down", facts: { ...session, name: peering.name } } : undefined;
}

/** Explains why an established session does not carry the prefix. */
export function familyProblem(session: BgpSession, prefix: Cidr): Problem {
  const family = cidrFamily(prefix);
  const isAgreed = session.families.some((each) => each.family === family);
  return { code: "bgp-family-missing", facts: { ...session, prefix, family, isAgreed } };
}
