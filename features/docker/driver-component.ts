/** The Docker driver in `heddle status`: it is degraded while engines cannot find it, containers wait, or an option has no effect. */

import { existsSync, statSync } from "node:fs";
import { type ComponentStatus, statusRow } from "../../api/index.ts";
import type { Problem } from "../../base/problems/index.ts";
import { count, someOf } from "../../base/text/index.ts";
import { unfollowedOptions } from "./driver/bridge-options.ts";
import type { FabricPlan } from "./driver/fabric-plan.ts";
import { specPath } from "./driver/install.ts";
import type { DockerJournal } from "./driver/journal.ts";
import type { PluginSocket } from "./plugin-socket.ts";
import type { RestarterStatus } from "./restarter/restarter.ts";

/** The default directory of `heddle docker install`. */
const specDir = "/etc/docker/plugins";

export interface DriverFacts extends RestarterStatus {
  readonly journal: Pick<DockerJournal, "networks" | "endpoints" | "kept">;
  /** The socket in the run directory. */
  readonly ownSocket: string;
  readonly pluginSocket: Pick<PluginSocket, "path" | "state">;
  readonly canAllocate: boolean;
  readonly fabricNetwork: FabricPlan["network"];
  readonly isReadingOptions: boolean;
}

export function driverComponent(facts: DriverFacts): ComponentStatus {
  const { journal, ownSocket, pluginSocket, waiting } = facts;
  const networks = journal.networks.list();
  const endpoints = journal.endpoints.list().length;
  const sockets = pluginSocket.state.kind === "listening" ? [ownSocket, pluginSocket.path] : [ownSocket];
  const problem = socketProblem(pluginSocket) ?? waitingProblem(facts);
  const moved = movedContainers(journal);
  const remark =
    moved.length > 0
      ? `. Also, containers got new addresses at their last start: ${someOf(moved)}; restart programs that remember the previous ones`
      : "";
  return statusRow("docker-driver", [...(problem ? [problem] : []), ...optionProblems(facts)], {
    ok: `${count(networks.length, "Docker network")}, ${count(endpoints, "endpoint")}; ${sockets.join(", ")}${remark}`,
    details: {
      sockets,
      networks,
      endpoints,
      ...(waiting.length > 0 && { waiting }),
      ...(moved.length > 0 && { moved }),
    },
  });
}

/** This is no problem, because nothing shows whether a client remembers an address, and plain Docker may change it too. */
function movedContainers({ endpoints, kept }: DriverFacts["journal"]): readonly string[] {
  const records = endpoints.list().flatMap(({ addresses }) => addresses.flatMap((ip) => kept.get(ip) ?? []));
  return [...new Set(records.filter(({ former }) => former).map(({ name }) => name))].sort();
}

/** Releases up to 0.7.0 accepted every option of Docker's bridge driver, and followed none. */
function optionProblems({ journal, fabricNetwork, isReadingOptions }: DriverFacts): readonly Problem[] {
  const code = "configuration-ignored";
  return journal.networks.list().flatMap(({ id, network, bridgeOptions }): Problem[] => {
    if (bridgeOptions)
      return unfollowedOptions(bridgeOptions, fabricNetwork(network) ?? {}).map((option) => ({
        code,
        facts: { kind: "dockerOption", id, network, ...option },
      }));
    if (isReadingOptions || !journal.endpoints.list().some(({ networkId }) => networkId === id)) return [];
    return [{ code, facts: { kind: "dockerOptionsUnread", id, network } }];
  });
}

/** A socket of another agent is no problem: engines of this host use that one. */
function socketProblem({ path, state }: DriverFacts["pluginSocket"]): Problem | undefined {
  if (state.kind !== "failed" || isSocket(path) || existsSync(specPath(specDir))) return undefined;
  return { code: "docker-plugin-missing", facts: { reason: state.reason } };
}

function waitingProblem({ waiting, canAllocate }: DriverFacts): Problem | undefined {
  const [first] = waiting;
  const kind = canAllocate ? "failed" : "unallocated";
  return first && { code: "docker-containers-waiting", facts: { kind, ...first, more: waiting.length - 1 } };
}

function isSocket(path: string): boolean {
  return existsSync(path) && statSync(path).isSocket();
}
