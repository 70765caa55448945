/** Examines the servers that run, but that nodes cannot reach. Pure. */
import type { FabricProblem, FabricStatus } from "../../api/index.ts";
import { addressesOfServer } from "../../control/index.ts";
import type { UnreachableServer } from "../../daemon/process/index.ts";
import { earliest, type Findings, nodesNamed } from "./findings.ts";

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

/** No firewall and no list of addresses helps a node that shares no address family with the server. */
function unreachedFix(misses: Reports): string {
  const fixes = misses.map(({ onlyFamily }) =>
    onlyFamily
      ? `give each server an IPv${onlyFamily} address, set \`grpc: "[::]:8502"\` without \`advertise\` there, and restart it`
      : "open that TCP port, and set `public-address` on each server behind NAT; or list the servers in `server` on the node, and set `no-learn-servers: true`",
  );
  return [...new Set(fixes)].join("; ");
}

function oneServerProblem(misses: Reports): FabricProblem {
  const servers = [...Map.groupBy(misses, ({ address }) => address)].map(
    ([address, [first]]) => `${address} (${first?.reason})`,
  );
  const nodes = new Set(misses.map(({ node }) => node));
  return {
    code: "node-one-server",
    kind: "node",
    subject: [...nodes].sort()[0] ?? "",
    summary: `${nodesOf(misses)} ${nodes.size === 1 ? "reaches" : "reach"} only one server, and not ${servers.sort().join(", ")}`,
    fix: unreachedFix(misses),
    ...earliest(misses),
  };
}

/** A node reports a server twice if it has a name of that server in `--server`, and has learned its address too. */
function nodesOf(reports: Reports): string {
  return nodesNamed([...new Set(reports.map(({ node }) => node))]);
}
