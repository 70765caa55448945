/**
 * `GET /v1/heddle/flows` on a server without an agent. Servers do not connect to each other, so one of this server's agents
 * passes on a question for a node that is connected to another server.
 */
import type { LocalBackend } from "../../api/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { type ControlServer, offers, releaseOfNode } from "../../control/index.ts";
import type { NodeRecord } from "../../registry/index.ts";
import { lazyCollector } from "../process/flows/lazy-collector.ts";

export function serverFlows(
  control: Pick<ControlServer, "askNode" | "isConnected">,
  registry: { nodes(): readonly NodeRecord[]; isLive(node: string): boolean },
  clock: Clock,
): NonNullable<LocalBackend["flows"]> {
  const canRelay = ({ name, fabric }: NodeRecord) =>
    control.isConnected(name) && fabric !== undefined && offers(releaseOfNode(fabric), "flows");
  let turn = 0;
  return lazyCollector({
    clock,
    nodes: () => registry.nodes().flatMap(({ name, fabric }) => (fabric ? name : [])),
    ask: async (target, json) => {
      if (control.isConnected(target) || !registry.isLive(target)) return control.askNode(target, json);
      const relays = registry.nodes().filter(canRelay);
      const relay = relays[turn++ % relays.length];
      if (relay)
        return control.askNode(
          relay.name,
          JSON.stringify({ kind: "flows-relay", target, question: JSON.parse(json) }),
        );
      throw new FabricError(
        "CONTROL_NODE_UNREACHED",
        `ask node "${target}": no agent of this server can reach it; ask an agent or another server`,
      );
    },
  });
}
