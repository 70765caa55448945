/** `heddle policy apply | ls | rm`. */
import { text as readAll } from "node:stream/consumers";
import type { ApiClient } from "../../api/index.ts";
import { printableLines, readText } from "../../files/index.ts";
import {
  defaultPolicyNetwork,
  type KubernetesPolicy,
  loadPolicyReader,
  policyOf,
  policyWarnings,
} from "../../policy/index.ts";
import { connect } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { table } from "../table.ts";

const path = "/v1/heddle/policies";
/** Half of what a request may have, and more than the largest policy. */
const partBytesMax = 512 * 1024;

export async function apply(file: string, options: RemoteOptions): Promise<void> {
  const isInput = file === "-";
  const text = isInput ? await readAll(process.stdin) : readText("the policies from", file);
  const { readPolicies } = await loadPolicyReader();
  const policies = readPolicies(isInput ? "standard input" : file, text);
  const agent = connect(options);
  for (const part of parts(policies)) await agent.send("POST", path, `[${part.join()}]`);
  const names = policies.map(nameOf);
  warn(await warningsOf(agent, policies));
  print(options, { applied: names }, () => names.map((name) => `applied policy ${name}`).join("\n"));
}

export async function list(options: RemoteOptions): Promise<void> {
  const agent = connect(options);
  const policies = await agent.json<readonly KubernetesPolicy[]>("GET", path);
  warn(await warningsOf(agent, policies));
  print(options, policies, () =>
    table(
      ["NETWORK", "NAME", "SELECTS", "INGRESS", "EGRESS"],
      policies.map((policy) => {
        const { network, name, endpoints, ingress, egress } = policyOf(policy);
        const selector = endpoints.map(({ key, operator, values }) =>
          `${key} ${operator} ${values.join("|")}`.trim(),
        );
        return [network, name, selector.join(", ") || "all", rules(ingress), rules(egress)];
      }),
    ),
  );
}

export async function remove(name: string, options: RemoteOptions): Promise<void> {
  const whole = name.includes("/") ? name : `${defaultPolicyNetwork}/${name}`;
  await connect(options).send("DELETE", `${path}/${whole.split("/").map(encodeURIComponent).join("/")}`);
  print(options, { removed: whole }, () => `deleted policy ${whole}`);
}

async function warningsOf(agent: ApiClient, policies: readonly KubernetesPolicy[]): Promise<string[]> {
  const networks = await agent.networks();
  return policies.flatMap((policy) => policyWarnings(policy, networks));
}

function warn(warnings: readonly string[]): void {
  for (const warning of warnings) process.stderr.write(`heddle: ${printableLines(warning)}\n`);
}

/** JSON of the policies, in parts that fit into a request. */
function parts(policies: readonly KubernetesPolicy[]): readonly (readonly string[])[] {
  const result: string[][] = [];
  let bytes = partBytesMax;
  for (const text of policies.map((policy) => JSON.stringify(policy))) {
    bytes += Buffer.byteLength(text) + 1;
    if (bytes > partBytesMax) {
      result.push([]);
      bytes = Buffer.byteLength(text);
    }
    result.at(-1)?.push(text);
  }
  return result;
}

function nameOf({ metadata: { name, namespace = defaultPolicyNetwork } }: KubernetesPolicy): string {
  return `${namespace}/${name}`;
}

function rules(of: readonly unknown[] | undefined): string {
  if (!of) return "open";
  return of.length === 0 ? "closed" : `${of.length} rule${of.length === 1 ? "" : "s"}`;
}
