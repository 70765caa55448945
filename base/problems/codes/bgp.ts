/** BGP sessions. */
import { shellWord, someOf } from "../../text/index.ts";
import type { Advice, ProblemDeclarations } from "../declaration.ts";
import { byKind, type Counted, type Listed, type Maybe, type Named } from "../wording.ts";

/** The default of RFC 4271, and that of most routers. A refusal does not tell the router's minimum. */
const usualHoldTimesSeconds = [90, 180];

export interface Session extends Named<"state"> {
  readonly lastError?: string | undefined;
  readonly peering: Named<"name"> & Counted<"as" | "localAs" | "holdTimeSeconds"> & { ttlSecurity?: boolean };
  readonly bgpPort: number;
  readonly lacksPort: boolean;
}

export const bgpProblems = {
  /** A BGP session is not established. */
  "bgp-session-down": byKind({
    own: ofSession(whyDown),
    fabric: (
      facts: { first: Named<"node" | "peer" | "address" | "state"> & Maybe<"fix"> } & Listed<"nodes">,
    ) => ({
      summary: `BGP peer ${facts.first.peer} (${facts.first.address}) has no session with ${someOf(facts.nodes)}: ${facts.first.state}`,
      fix:
        facts.first.fix ??
        `check the peer's configuration and TCP port 179; \`heddle bgp status\` on ${facts.first.node} has the details`,
    }),
  }),
  /** A peer has `--bfd`, and its session runs without BFD. */
  "bgp-bfd-down": ofSession(
    ({ name, holdTimeSeconds }: { name: string; holdTimeSeconds?: number | undefined }) => ({
      summary: `BFD is not up, so a dead node is noticed only after ${holdTimeSeconds} s`,
      fix: `turn BFD on for this node at the peer, and allow UDP port 3784; or run \`heddle bgp peer update ${shellWord(name.split(" ")[0] ?? "")} --no-bfd\``,
    }),
  ),
  /** A BGP session lacks an address family, so that a prefix is not announced. */
  "bgp-family-missing": ofSession(
    ({ prefix, family, isAgreed }: { prefix: string; family: number; isAgreed: boolean }) =>
      isAgreed
        ? {
            summary: `this node has no IPv${family} address on the link to the peer, so ${prefix} is not announced`,
            fix: "add one to that link",
          }
        : {
            summary: `the peer has not agreed to IPv${family}, so ${prefix} is not announced`,
            fix: `let the peer activate this neighbour in \`address-family ipv${family} unicast\``,
          },
  ),
  /** Routes of a BGP peer are ignored, because they are too many, or their next hop is unreachable. */
  "bgp-routes-ignored": byKind({
    tooMany: ofSession(({ max }: Counted<"max">) => ({
      summary: `routes beyond ${max} are ignored`,
      fix: "let the peer announce fewer",
    })),
    unresolved: ({ peer, to }: Named<"peer" | "to">) => ({
      summary: `${peer}: the next hop of ${to} is unreachable`,
      fix: "add a route to it, or let the peer announce another one",
    }),
  }),
} satisfies ProblemDeclarations;

function ofSession<Facts>(words: (facts: Facts) => Advice) {
  return (facts: NoInfer<Facts> & Named<"peer" | "address">): Advice => {
    const { summary, fix } = words(facts);
    return { summary: `${facts.peer} (${facts.address}): ${summary}`, fix };
  };
}

/** Names a cause only if BIRD or the kernel has seen it. test/long/frr.test.ts carries out the advice. */
function whyDown({ state, lastError, peering, bgpPort, lacksPort }: Session): Advice {
  if (lacksPort)
    return { summary: `another program has TCP port ${bgpPort}`, fix: "run `heddle doctor`, which names it" };
  const { name, as, localAs, holdTimeSeconds, ttlSecurity } = peering;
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
