/** The wait of a command that has changed which networks the agents keep in Docker, so that `docker run` may follow at once. */
import type { BarrierResult, FabricStatus, ProcessStatus } from "../api/index.ts";
import { cidrOverlaps, parseCidr } from "../base/addr/index.ts";
import { printable } from "../base/files/index.ts";
import { describeProblem, type ProblemCode } from "../base/problems/index.ts";
import { someOf } from "../base/text/index.ts";
import { connect } from "./connection.ts";
import type { RemoteOptions } from "./options.ts";

/** A node that is slow or has just failed delays the command no longer. */
const waitSeconds = 10;
const warningsMax = 5;
const causes: readonly ProblemCode[] = [
  "docker-network-missing",
  "docker-network-refused",
  "docker-subnet-taken",
  "docker-lost",
  "docker-plugin-missing",
];

/** Docker's `default-address-pools`, unless its daemon.json names others. */
const poolsOfDocker = [
  "172.17.0.0/16",
  "172.18.0.0/15",
  "172.20.0.0/14",
  "172.24.0.0/13",
  "192.168.0.0/16",
].map(parseCidr);

/** Docker avoids only the ranges of its own bridges and of the host's interfaces. */
export function warnOfDockersPools(pools: readonly string[]): void {
  for (const pool of pools)
    if (poolsOfDocker.some((own) => cidrOverlaps(own, parseCidr(pool))))
      warn(
        `Docker may give ${pool} to a new bridge, which would cut that host off from the network; to prevent that, set \`default-address-pools\` in daemon.json on each host`,
      );
}

function warn(line: string): void {
  process.stderr.write(`heddle: ${printable(line)}\n`);
}

/** The change is stored already, so this only warns: of nodes that lag, and of those whose Docker lacks a network. */
export async function awaitDockerNetworks(options: RemoteOptions): Promise<void> {
  const client = connect({ ...options, timeoutMs: 2000 * waitSeconds });
  const result = await client
    .json<BarrierResult>("GET", `/v1/heddle/wait?timeout=${waitSeconds}s`)
    .catch(() => undefined);
  if (!result?.complete) {
    const nodes = someOf(result?.lagging.map(({ node }) => node) ?? []) || "some nodes";
    warn(`Docker on ${nodes} may not have the change yet; \`heddle wait\` waits for it`);
  }
  const status = await client.json<FabricStatus>("GET", "/v1/heddle/status/fabric").catch(() => undefined);
  const problems = status?.problems.filter(({ code }) => causes.includes(code)) ?? [];
  for (const problem of problems.slice(0, warningsMax))
    warn(`on ${problem.node ?? problem.subject}: ${describeProblem(problem)}`);
  if (problems.length > warningsMax) warn("`heddle status --fabric` lists further problems of Docker");
  const own = await client.json<ProcessStatus>("GET", "/v1/heddle/status").catch(() => undefined);
  const warning = own?.components.find(({ name }) => name === "docker networks")?.details?.["warning"];
  if (typeof warning === "string") warn(warning);
}
