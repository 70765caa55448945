/** The policies behind `heddle acl token create --for`. They are ordinary policies, which the operator can read and change. */
import { hash } from "node:crypto";
import type { ApiClient } from "../../api/index.ts";
import { FabricError } from "../../base/errors/index.ts";

const reads = (resource: string, prefix = "") =>
  `${resource}_prefix ${JSON.stringify(prefix)} { policy = "read" }\n`;
const catalog = reads("service") + reads("node");

/** Prometheus asks the agent for its datacenter, and scrapes its metrics. */
const rulesByClient = new Map([
  ["dns", catalog + reads("query")],
  ["traefik", catalog],
  ["prometheus", catalog + reads("agent")],
  ["consul-template", catalog],
]);

/** Returns the name of the policy for `PROGRAM` or `consul-template:PREFIX`, which it creates if needed. @throws CLI_USAGE */
export async function policyFor(client: ApiClient, text: string): Promise<string> {
  const [, program = "", keys] = /^([^:]*)(?::(.+))?$/s.exec(text) ?? [];
  const rules = rulesByClient.get(program);
  if (rules === undefined || (keys !== undefined && program !== "consul-template"))
    throw new FabricError(
      "CLI_USAGE",
      `read --for ${JSON.stringify(text)}: expected ${[...rulesByClient.keys()].join(", ")} or consul-template:KEY-PREFIX`,
    );
  const Name = `heddle-${program}${keys ? `-${hash("sha256", keys).slice(0, 8)}` : ""}`;
  const Rules = rules + (keys ? reads("key", keys) : "");
  if (!(await client.find("GET", `/v1/acl/policy/name/${Name}`)))
    await client.json("PUT", "/v1/acl/policy", { Name, Description: `Reads what ${text} needs`, Rules });
  return Name;
}
