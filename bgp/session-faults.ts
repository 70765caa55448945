/**
 * The faults of BGP sessions, and their fixes. Pure. A cause is named only if BIRD or the kernel has seen it; a
 * silent peer gets a list of things to check. test/long/frr.test.ts carries out the advice.
 */
import { type Cidr, cidrFamily } from "../base/addr/index.ts";
import type { Advice, Problem, ProblemCode } from "../base/problems/index.ts";
import { shellWord } from "../base/text/index.ts";
import { bgpLimits } from "./limits.ts";
import type { Peering } from "./peering.ts";
import { type BgpSession, bgpPort, lacksPort } from "./sessions.ts";

/** The default of RFC 4271, and that of most routers. A refusal does not tell the router's minimum. */
const usualHoldTimesSeconds = [90, 180];

function ofSession(code: ProblemCode, { peer, address }: BgpSession, { summary, fix }: Advice): Problem {
  return { code, summary: `${peer} (${address}): ${summary}`, fix };
}

export function sessionProblem(session: BgpSession, peering: Peering): Problem | undefined {
  if (!session.isEstablished) return ofSession("bgp-session-down", session, whyDown(session, peering));
  if (session.families.some(({ learned }) => learned >= bgpLimits.learnedRoutesMax))
    return ofSession("bgp-routes-ignored", session, {
      summary: `routes beyond ${bgpLimits.learnedRoutesMax} are ignored`,
      fix: "let the peer announce fewer",
    });
  if (!session.lacksBfd) return undefined;
  const ways = "turn BFD on for this node at the peer, and allow UDP port 3784";
  return ofSession("bgp-bfd-down", session, {
    summary: `BFD is not up, so a dead node is noticed only after ${session.holdTimeSeconds} s`,
    fix: `${ways}; or run \`heddle bgp peer update ${shellWord(peering.name.split(" ")[0] ?? "")} --no-bfd\``,
  });
}

/** Explains why an established session does not carry the prefix. */
export function familyProblem(session: BgpSession, prefix: Cidr): Problem {
  const family = cidrFamily(prefix);
  const lost = `so ${prefix} is not announced`;
  if (session.families.some((each) => each.family === family))
    return ofSession("bgp-family-missing", session, {
      summary: `this node has no IPv${family} address on the link to the peer, ${lost}`,
      fix: "add one to that link",
    });
  return ofSession("bgp-family-missing", session, {
    summary: `the peer has not agreed to IPv${family}, ${lost}`,
    fix: `let the peer activate this neighbour in \`address-family ipv${family} unicast\``,
  });
}

function whyDown(session: BgpSession, peering: Peering): Advice {
  if (lacksPort(session))
    return { summary: `another program has TCP port ${bgpPort}`, fix: "run `heddle doctor`, which names it" };
  const { name, as, localAs, holdTimeSeconds, ttlSecurity } = peering;
  const { state, lastError } = session;
  const cause = lastError ?? `no answer in state ${state}`;
  const reachable = `check that the peer runs, knows this node, and is reachable at TCP ${bgpPort}`;
  // The name of a session in a mesh also has the node. Both ends of it have the same settings.
  if (name.includes(" ")) return { summary: cause, fix: reachable };
  const update = (option: string) => `run \`heddle bgp peer update ${shellWord(name)} ${option}\``;
  const declare = (field: string) => `or set ${field} if a declaration has the peer`;
  switch (cause) {
    case "Received: Unacceptable hold time": {
      const longer = usualHoldTimesSeconds.find((each) => each > holdTimeSeconds) ?? 2 * holdTimeSeconds;
      return {
        summary: `the router refuses a hold time of ${holdTimeSeconds} s`,
        fix: `${update(`--hold-time ${longer}s`)}, ${declare("holdTimeSeconds")}`,
      };
    }
    case "Received: Bad peer AS":
      return {
        summary: `the router does not expect AS ${localAs} of this node`,
        fix: `${update("--local-as NUMBER")} with the number that it expects, ${declare("localAs")}`,
      };
    case "BGP Error: Bad peer AS":
      return {
        summary: `the router is not in AS ${as}`,
        fix: `${update("--as NUMBER")} with its number, ${declare("as")}`,
      };
    default: {
      // A message of the router shows that it is reachable and accepts this node's packets, unless it reports their absence.
      if (cause.startsWith("Received: ") && cause !== "Received: Hold timer expired")
        return { summary: cause, fix: "see the router's log and its settings for this node" };
      const ttl = ttlSecurity
        ? `If it does not use TTL security, ${update("--no-ttl-security")}`
        : `If it uses TTL security, ${update("--ttl-security")}`;
      return { summary: cause, fix: `${reachable} with the same password. ${ttl}` };
    }
  }
}
