/** Examines the servers that run, but that nodes cannot reach. Pure. */
import type { FabricProblem, FabricStatus } from "../../api/index.ts";
import type { UnreachableServer } from "../../daemon/process/index.ts";
import { earliest, type Findings, nodesNamed } from "./findings.ts";

type Reports = readonly (UnreachableServer & { readonly node: string })[];

/** `unreached` has the learned addresses that a node has never reached. These are no problem, because NAT may hide them. */
export function examineStandby(
  servers: readonly Pick<FabricStatus["servers"][number], "name" | "address" | "state">[],
  reports: Reports,
  unreached: Reports = [],
): Findings<never> {
  const problems: FabricProblem[] = [];
  const unobserved: FabricStatus["unobserved"] = [];
  for (const [address, misses] of Map.groupBy(reports, (report) => report.address)) {
    const server = servers.find((each) => each.address === address);
    const cause = `${nodesOf(misses)} cannot connect (${misses[0]?.reason})`;
    // An address behind NAT looks like that of a retired server.
    if (!server)
      unobserved.push({
        subject: `the server at ${address}`,
        reason: `${cause}, and no server has this address; repair the network to it, or remove it from --server`,
      });
    // A missing server is a problem already.
    else if (server.state === "present")
      problems.push({
        code: "server-unreachable",
        kind: "server",
        subject: address,
        summary: `server ${server.name} at ${address} is not available for failover: ${cause}`,
        fix: "check that it runs, and let the nodes reach that port; `heddle doctor` checks its host's firewall",
        ...earliest(misses),
      });
  }
  for (const [address, misses] of Map.groupBy(unreached, (report) => report.address))
    unobserved.push({
      subject: `failover to the server at ${address}`,
      reason: `${nodesOf(misses)} never reached it (${misses[0]?.reason}); open that port, set the server's --grpc-advertise, or start the agents with --no-learn-servers`,
    });
  return { problems, unobserved };
}

/** A node reports a server twice if it has a name of that server in `--server`, and has learned its address too. */
function nodesOf(reports: Reports): string {
  return nodesNamed([...new Set(reports.map(({ node }) => node))]);
}
