/** `/v1/agent/token/KIND` sets one of the tokens that an agent uses itself. */
import { BodyFields } from "../../../http/body-fields.ts";
import { badRequest } from "../../../http/query.ts";
import { empty, plainText } from "../../../http/request.ts";
import type { Call, Route } from "../../../http/route.ts";

type AgentTokenKind = "default" | "dns" | "recovery";

export interface AgentTokenBackend {
  /** Returns false if ACLs are disabled. @throws API_NO_SERVER */
  isEnabled(): Promise<boolean>;
  /** Sets a token until the agent stops; "" removes it. */
  set(kind: AgentTokenKind, secret: string): void;
}

/** Consul's names, old and new. Some tokens are unused, because a node's certificate authorises its own writes. */
const kinds = new Map<string, AgentTokenKind | "unused">([
  ["default", "default"],
  ["acl_token", "default"],
  ["dns", "dns"],
  ["agent_recovery", "recovery"],
  ["agent_master", "recovery"],
  ["acl_agent_master_token", "recovery"],
  ["agent", "unused"],
  ["acl_agent_token", "unused"],
  ["replication", "unused"],
  ["acl_replication_token", "unused"],
  ["config_file_service_registration", "unused"],
]);

export function agentTokenRoute(tokens: AgentTokenBackend): Route {
  const set = async (call: Call) => {
    call.rights().assert("agent", call.node, "write");
    if (!(await tokens.isEnabled())) return plainText(401, "ACL support disabled");
    const kind = kinds.get(call.rest);
    if (!kind) return plainText(404, `Token ${JSON.stringify(call.rest)} is unknown`);
    const secret = BodyFields.parse(call.request.body).text("token") ?? "";
    if (!/^[\x21-\x7e]{0,128}$/.test(secret))
      throw badRequest("Invalid Token: expected at most 128 ASCII characters without spaces");
    if (kind !== "unused") tokens.set(kind, secret);
    return empty();
  };
  return { path: "/v1/agent/token/*", methods: { PUT: set } };
}
