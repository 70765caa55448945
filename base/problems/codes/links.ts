/** Links to other datacenters. */
import type { ProblemDeclarations } from "../declaration.ts";
import { byKind, type Counted, type Listed, type Maybe, type Named } from "../wording.ts";

const seeLinks = "see `heddle link ls`";

export const linkProblems = {
  /** The link to another datacenter is stale, unreachable or refused. */
  "link-broken": byKind({
    states: ({ links }: { links: readonly Named<"name" | "state">[] }) => ({
      summary: links.map(({ name, state }) => `${name} ${state}`).join(", "),
      fix: seeLinks,
    }),
    one: (link: Named<"name" | "state"> & Maybe<"error"> & Listed<"servers">) => ({
      summary: `the link to datacenter ${link.name} is ${link.state}${link.error ? `: ${link.error}` : ""}`,
      fix:
        link.state === "refused"
          ? "remove the link, and add it again with a new token of that datacenter"
          : `check its servers (${link.servers.join(", ")}) and the network to them; see \`heddle link ls\``,
    }),
  }),
  /** A link reaches only one of the other datacenter's servers, so it depends on that one. */
  "link-one-server": ({ datacenter, unreached }: Named<"datacenter"> & Listed<"unreached">) => ({
    summary: `the link reaches only one server of datacenter ${datacenter}, and not ${unreached.join(", ")}`,
    fix: `in datacenter ${datacenter}, give each server its \`public-address\`, and open that TCP port`,
  }),
  /** Instances of another datacenter are left out, because their addresses collide with local ones. */
  "link-collision": (facts: Named<"name"> & Listed<"leftOut"> & Counted<"leftOutCount">) => ({
    summary: `instances of datacenter ${facts.name} are left out, because their addresses collide with local ones: ${facts.leftOut.slice(0, 3).join(", ")}${facts.leftOutCount > 3 ? ` and ${facts.leftOutCount - 3} more` : ""}`,
    fix: seeLinks,
  }),
  /** A service names a failover target that does not exist. */
  "failover-unknown": {
    forOwner: {
      summary: (names) => `the metadata heddle-failover names an unknown target (${names})`,
      fix: "correct the metadata, or ask the operator for a link to that datacenter",
    },
    words: ({ target }: Named<"target">) => ({
      summary: `unknown target in heddle-failover of service ${target}`,
      fix: seeLinks,
    }),
  },
} satisfies ProblemDeclarations;
