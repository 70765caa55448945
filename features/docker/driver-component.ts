/** The Docker driver in `heddle status`: it is degraded while engines cannot find it or containers wait for it. */

import { existsSync, statSync } from "node:fs";
import { type ComponentStatus, statusRow } from "../../api/index.ts";
import { type Problem, problemOfError } from "../../base/problems/index.ts";
import { count } from "../../base/text/index.ts";
import { type DockerJournal, type RestarterStatus, specPath } from "../../plugins/index.ts";
import type { PluginSocket } from "./plugin-socket.ts";

/** The default directory of `heddle docker install`. */
const specDir = "/etc/docker/plugins";

export interface DriverFacts extends RestarterStatus {
  readonly journal: Pick<DockerJournal, "networks" | "endpoints">;
  /** The socket in the run directory. */
  readonly ownSocket: string;
  readonly pluginSocket: Pick<PluginSocket, "path" | "state">;
  readonly canAllocate: boolean;
}

export function driverComponent(facts: DriverFacts): ComponentStatus {
  const { journal, ownSocket, pluginSocket, waiting } = facts;
  const networks = journal.networks.list();
  const endpoints = journal.endpoints.list().length;
  const sockets = pluginSocket.state.kind === "listening" ? [ownSocket, pluginSocket.path] : [ownSocket];
  const problem = socketProblem(pluginSocket) ?? waitingProblem(facts);
  return statusRow("docker-driver", problem ? [problem] : [], {
    ok: `${count(networks.length, "Docker network")}, ${count(endpoints, "endpoint")}; ${sockets.join(", ")}`,
    details: { sockets, networks, endpoints, ...(waiting.length > 0 && { waiting }) },
  });
}

/** A socket of another agent is no problem: engines of this host use that one. */
function socketProblem({ path, state }: DriverFacts["pluginSocket"]): Problem | undefined {
  if (state.kind !== "failed" || isSocket(path) || existsSync(specPath(specDir))) return undefined;
  const summary = `Docker cannot find the plugin (${state.reason})`;
  return { code: "docker-plugin-missing", summary, fix: "run `heddle docker install`" };
}

function waitingProblem({ waiting, canAllocate }: DriverFacts): Problem | undefined {
  const [first] = waiting;
  if (!first) return undefined;
  const names = waiting.length === 1 ? first.name : `${first.name} and ${waiting.length - 1} more`;
  const code = "docker-containers-waiting";
  if (canAllocate)
    return problemOfError(code, `containers cannot start (${names}), the agent retries: ${first.error}`);
  const summary = `containers wait for an address (${names}); they start when the agent reaches a server`;
  return { code, summary, fix: "see the row `server`" };
}

function isSocket(path: string): boolean {
  return existsSync(path) && statSync(path).isSocket();
}
