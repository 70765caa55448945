/** Examines the servers that run, but that nodes cannot reach. Pure. */
import type { FabricProblem, FabricStatus } from "../../api/index.ts";
import { addressesOfServer } from "../../control/index.ts";
import { fabricProblem, type UnreachableServer } from "../../daemon/process/index.ts";
import { earliest, type Findings } from "./findings.ts";
import { cannotConnect, nodesOf, unreachedFix } from "./problems.ts";

type Reports = readonly (UnreachableServer & { readonly node: string })[];

type Server = Pick<FabricStatus["servers"][number], "name" | "address" | "state"> & {
  readonly publicAddress?: string;
  readonly otherAddresses?: readonly string[];
};

/**
 * `servers` may list a server twice, with different addresses. `unreached` has the learned servers that a node has never
 * reached. These are a problem only if they leave the node with one server, because NAT may hide some on purpose.
 */
export function examineStandby(
  servers: readonly Server[],
  reports: Reports,
  unreached: Reports = [],
  serverCount = servers.length,
): Findings<never> {
  const problems: FabricProblem[] = [];
  const unobserved: FabricStatus["unobserved"] = [];
  for (const [address, misses] of Map.groupBy(reports, (report) => report.address)) {
    const having = servers.filter((each) => addressesOfServer(each).includes(address));
    // Servers at two sites may have the same private address, and the missing one explains the report.
    const server =
      having.find(({ state, publicAddress }) => state === "missing" && publicAddress) ?? having[0];
    // An address behind NAT looks like that of a retired server.
    if (!server)
      unobserved.push({
        subject: `the server at ${address}`,
        reason: `${cannotConnect(misses)}, and no server has this address; repair the network to it, or remove it from --server`,
      });
    // A missing server is a problem already.
    else if (server.state === "present")
      problems.push(
        fabricProblem({
          code: "server-unreachable",
          facts: { name: server.name, address, misses },
          kind: "server",
          subject: address,
          ...earliest(misses),
        }),
      );
  }
  const byNode = [...Map.groupBy(unreached, ({ node }) => node).values()];
  const isDependent = (misses: Reports) => serverCount > 1 && misses.length >= serverCount - 1;
  const dependent = byNode.filter(isDependent).flat();
  if (dependent.length > 0) problems.push(oneServerProblem(dependent));
  const others = byNode.filter((misses) => !isDependent(misses)).flat();
  for (const [address, misses] of Map.groupBy(others, (report) => report.address))
    unobserved.push({
      subject: `failover to the server at ${address}`,
      reason: `${nodesOf(misses)} never reached it (${misses[0]?.reason}); ${unreachedFix(misses)}`,
    });
  return { problems, unobserved };
}

function oneServerProblem(misses: Reports): FabricProblem {
  const [subject = ""] = misses.map(({ node }) => node).sort();
  const facts = { misses };
  return fabricProblem({ code: "node-one-server", facts, kind: "node", subject, ...earliest(misses) });
}
