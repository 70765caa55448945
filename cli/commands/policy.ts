/** `heddle policy apply | ls`. */

import type { ApiClient } from "../../api/index.ts";
import { printable } from "../../base/files/index.ts";
import { count } from "../../base/text/index.ts";
import {
  assertEffective,
  assertNetworksExist,
  auditWarnings,
  defaultPolicyNetwork,
  inAuditMode,
  type KubernetesPolicy,
  type ListedPolicy,
  loadPolicyReader,
  namesakeScope,
  policyBytesMax,
  policyOf,
  policyWarnings,
} from "../../policy/index.ts";
import { type ConfirmFlags, confirm, listing } from "../confirm.ts";
import { connect } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { fileOrInput } from "../standard-input.ts";
import { table } from "../table.ts";
import { tenantOfToken } from "../token-tenant.ts";

export const policiesPath = "/v1/heddle/policies";

interface ApplyOptions extends RemoteOptions, ConfirmFlags {
  readonly network?: string;
  readonly audit?: boolean;
}

export async function apply(paths: readonly string[], options: ApplyOptions): Promise<void> {
  const files = await Promise.all([...new Set(paths)].map((file) => fileOrInput("the policies from", file)));
  const { readPolicies } = await loadPolicyReader();
  const agent = connect(options);
  const network = options.network ?? (await tenantOfToken(agent));
  const { policies: written, skipped } = readPolicies(files, network, "apply");
  for (const policy of written) assertEffective(policy);
  const policies = options.audit ? written.map(inAuditMode) : written;
  const networks = await agent.networks();
  const listed = await agent.json<readonly ListedPolicy[]>("GET", policiesPath);
  const ofClusters = listed.filter(({ origin }) => origin);
  // The server checks this too, but only for one part at a time.
  assertNetworksExist(policies, networks, ofClusters);
  const audited = policies.filter(isAudit).map(nameOf);
  const facts = { applied: policies.map(nameOf), ...(audited.length > 0 && { audited }) };
  const ended = endedEnforcement(policies, listed);
  const text = ended ?? listing("This applies the policies:", facts.applied);
  const isConfirmed = await confirm(options, {
    action: "apply the policies",
    text,
    facts,
    needsYes: !!ended,
  });
  if (isConfirmed)
    for (const part of parts(policies)) await agent.send("POST", policiesPath, `[${part.join()}]`);
  warn([...skipped, ...applyWarnings(policies, listed, networks)]);
  if (!isConfirmed) return;
  print(options, facts, () =>
    policies
      .map((policy) => `applied policy ${nameOf(policy)}${isAudit(policy) ? " in audit mode" : ""}`)
      .join("\n"),
  );
}

function isAudit(policy: KubernetesPolicy): boolean {
  return policyOf(policy).isAudit === true;
}

export async function list(options: RemoteOptions): Promise<void> {
  const agent = connect(options);
  const policies = await agent.json<readonly ListedPolicy[]>("GET", policiesPath);
  const networks = await agent.networks();
  warn(policies.flatMap((policy) => policyWarnings(policy, networks)));
  const hasClusters = policies.some(({ origin }) => origin);
  const hasAudit = policies.some(isAudit);
  print(options, policies, () =>
    table(
      [
        hasClusters ? "SCOPE" : "NETWORK",
        "NAME",
        "SELECTS",
        "INGRESS",
        "EGRESS",
        ...(hasAudit ? ["MODE"] : []),
        ...(hasClusters ? ["ORIGIN"] : []),
      ],
      policies.map((policy) => {
        const { network, name, endpoints, ingress, egress, limitsQueries } = policyOf(policy);
        const selector = endpoints.map(({ key, operator, values }) =>
          `${key} ${operator} ${values.join("|")}`.trim(),
        );
        const origin = hasClusters ? [policy.origin ? "kubernetes" : "heddle"] : [];
        const mode = hasAudit ? [isAudit(policy) ? "audit" : "enforce"] : [];
        const out = `${rules(egress)}${limitsQueries ? ", limited DNS" : ""}`;
        return [network, name, selector.join(", ") || "all", rules(ingress), out, ...mode, ...origin];
      }),
    ),
  );
}

/** A tenant's main network has the tenant's name. */
export async function qualified(client: ApiClient, name: string): Promise<string> {
  return name.includes("/") ? name : `${(await tenantOfToken(client)) ?? defaultPolicyNetwork}/${name}`;
}

export function warn(warnings: readonly string[]): void {
  for (const warning of warnings) process.stderr.write(`heddle: ${printable(warning)}\n`);
}

/** `before` are the stored policies before the apply. */
export function applyWarnings(
  applied: readonly KubernetesPolicy[],
  before: readonly ListedPolicy[],
  networks: Parameters<typeof policyWarnings>[1],
): readonly string[] {
  const ofClusters = before.filter(({ origin }) => origin);
  return [
    ...modeWarnings(applied, before),
    ...applied.flatMap((policy) => [
      ...namesakeWarnings(policy, ofClusters),
      ...policyWarnings(policy, networks),
    ]),
  ];
}

/** Lists the enforced policies that the apply would put into audit mode, which opens their containers. */
export function endedEnforcement(
  applied: readonly KubernetesPolicy[],
  before: readonly ListedPolicy[],
): string | undefined {
  const enforced = new Set(before.filter((policy) => !isAudit(policy)).map(nameOf));
  const names = applied.filter((policy) => isAudit(policy) && enforced.has(nameOf(policy))).map(nameOf);
  return names.length > 0
    ? listing("In audit mode, these policies would no longer be enforced:", names)
    : undefined;
}

function modeWarnings(
  applied: readonly KubernetesPolicy[],
  before: readonly ListedPolicy[],
): readonly string[] {
  const audited = applied.filter(isAudit);
  if (audited.length === 0) return [];
  const all = [
    ...new Map([...before, ...applied].map((policy) => [nameOf(policy), policyOf(policy)])).values(),
  ];
  return audited.flatMap((policy) => auditWarnings(policyOf(policy), all));
}

function namesakeWarnings(policy: KubernetesPolicy, listed: readonly ListedPolicy[]): readonly string[] {
  const { name, namespace = defaultPolicyNetwork } = policy.metadata;
  const scope = namesakeScope(listed, namespace, name);
  return scope === undefined
    ? []
    : [
        `policy ${nameOf(policy)} applies to the network ${namespace}; to change ${scope}/${name}, use kubectl`,
      ];
}

/** JSON of the policies, in parts that fit into a request. */
function parts(policies: readonly KubernetesPolicy[]): readonly (readonly string[])[] {
  const result: string[][] = [];
  let bytes = policyBytesMax;
  for (const text of policies.map((policy) => JSON.stringify(policy))) {
    bytes += Buffer.byteLength(text) + 1;
    if (bytes > policyBytesMax) {
      result.push([]);
      bytes = Buffer.byteLength(text);
    }
    result.at(-1)?.push(text);
  }
  return result;
}

export function nameOf({ metadata: { name, namespace = defaultPolicyNetwork } }: KubernetesPolicy): string {
  return `${namespace}/${name}`;
}

function rules(of: readonly unknown[] | undefined): string {
  if (!of) return "open";
  return of.length === 0 ? "closed" : count(of.length, "rule");
}
