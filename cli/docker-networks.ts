/** The wait of a command that has changed which networks the agents keep in Docker, so that `docker run` may follow at once. */
import type { BarrierResult, FabricStatus } from "../api/index.ts";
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

/** The change is stored already, so this only warns: of nodes that lag, and of those whose Docker lacks a network. */
export async function awaitDockerNetworks(options: RemoteOptions): Promise<void> {
  const warn = (line: string) => process.stderr.write(`heddle: ${printable(line)}\n`);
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
}
