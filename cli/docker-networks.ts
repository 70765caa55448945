/** The wait of a command that has changed which networks the agents keep in Docker, so that `docker run` may follow at once. */
import type { BarrierResult } from "../api/index.ts";
import { printable } from "../base/files/index.ts";
import { describeProblem } from "../base/problems/index.ts";
import { someOf } from "../base/text/index.ts";
import { connect, isLocal } from "./connection.ts";
import type { RemoteOptions } from "./options.ts";

/** A node that is slow or has just failed delays the command no longer. */
const waitSeconds = 10;

/** The change is stored already, so this only warns: of nodes that lag, and of the problems of this host. */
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
  const status = isLocal(options) ? await client.status().catch(() => undefined) : undefined;
  const row = status?.components.find(({ name }) => name === "docker networks");
  for (const problem of row?.problems ?? []) warn(describeProblem(problem));
}
