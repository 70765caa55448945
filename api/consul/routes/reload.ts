/** Reads the definition files of the node again. */
import type { AgentBackend, SelfInfo } from "../../agent/agent-backend.ts";
import { empty } from "../../http/request.ts";
import type { Call, Route } from "../../http/route.ts";

export function reloadRoute(
  agentOf: (call: Call) => Pick<AgentBackend, "reload">,
  { node }: SelfInfo,
): Route {
  const reload = async (call: Call) => {
    call.rights().assert("agent", node, "write");
    await agentOf(call).reload?.();
    return empty();
  };
  return { path: "/v1/agent/reload", methods: { PUT: reload } };
}
