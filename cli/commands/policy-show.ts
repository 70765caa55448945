/**
 * `heddle policy show NAME`: a policy in words, its containers and refused packets, and its YAML. All but the YAML are
 * comments, so `heddle policy apply` takes the whole output. Nodes that did not answer are named, never counted as empty.
 */
import type { ApiClient, ContainerList, Flows } from "../../api/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { printable } from "../../base/files/index.ts";
import { count, shellWord } from "../../base/text/index.ts";
import {
  auditWarnings,
  type ListedPolicy,
  loadPolicyWriter,
  policyOf,
  policyWarnings,
} from "../../policy/index.ts";
import { connect } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { nameOf, policiesPath, qualified, warn } from "./policy.ts";

/** An answer, or why there is none. */
type Observed<T> = T | { readonly unknown: string };

interface Refused {
  readonly ingress: number;
  readonly egress: number;
  readonly unobserved: Flows["unobserved"];
  readonly unaskedNodes: number;
}

/** Containers and unobserved nodes that the text names; the JSON has all. */
const namedMax = 10;

export async function show(given: string, options: RemoteOptions): Promise<void> {
  const client = connect(options);
  const policies = await client.json<readonly ListedPolicy[]>("GET", policiesPath);
  const policy = find(policies, given, await qualified(client, given));
  const model = policyOf(policy);
  const { origin, ...written } = policy;
  const query = new URLSearchParams(
    origin ? { policy: nameOf(policy) } : { network: model.network, policy: model.name },
  );
  const [networks, selected, refused, { policyWords, policyYaml }] = await Promise.all([
    client.networks(),
    observed(client.json<ContainerList>("GET", `/v1/heddle/containers?${query}`)),
    observed(refusedBy(client, nameOf(policy), model.isAudit)),
    loadPolicyWriter(),
  ]);
  warn([...policyWarnings(policy, networks), ...auditWarnings(model, policies.map(policyOf))]);
  const words = policyWords(model);
  print(options, { policy, ...words, selected, [model.isAudit ? "audited" : "refused"]: refused }, () =>
    [
      ...comment("policy", [nameOf(policy)]),
      ...comment(
        "origin",
        origin
          ? [
              `Kubernetes cluster ${origin.cluster}; change it there with \`kubectl --namespace ${shellWord(origin.namespace)} edit networkpolicy ${shellWord(model.name)}\``,
            ]
          : [],
      ),
      ...comment("mode", words.mode ? [words.mode] : []),
      ...comment("selects", [words.selects, ...selectedLines(selected, origin ? "pod" : "container")]),
      ...comment("ingress", words.ingress),
      ...comment("egress", words.egress),
      ...comment("dns", words.dns ? [words.dns] : []),
      ...comment(
        model.isAudit ? "audited" : "refused",
        refusedLines(refused, model.isAudit ? "--audit" : "--dropped"),
      ),
      policyYaml(written).trimEnd(),
    ].join("\n"),
  );
}

/** @throws POLICY_NOT_FOUND */
function find(policies: readonly ListedPolicy[], given: string, name: string): ListedPolicy {
  const policy = policies.find((each) => nameOf(each) === name);
  if (policy) return policy;
  const other = policies.find(
    ({ metadata, origin }) =>
      metadata.name === given || (origin && `${origin.namespace}/${metadata.name}` === name),
  );
  const advice = other ? `did you mean ${nameOf(other)}?` : "`heddle policy ls` lists them";
  throw new FabricError("POLICY_NOT_FOUND", `show policy ${JSON.stringify(name)}: no such policy; ${advice}`);
}

/** For a policy in audit mode, counts the packets that it would refuse. */
async function refusedBy(client: ApiClient, name: string, isAudit = false): Promise<Refused> {
  const {
    refusals,
    audits = [],
    unobserved,
    unaskedNodes,
  } = await client.json<Flows>("GET", "/v1/heddle/flows?limit=0");
  const packets = (direction: string) =>
    (isAudit ? audits : refusals)
      .filter(({ policy, rule }) => policy === name && rule === direction)
      .reduce((sum, each) => sum + each.packets, 0);
  return { ingress: packets("ingress"), egress: packets("egress"), unobserved, unaskedNodes };
}

/** The policy is worth showing also if this question fails. */
function observed<T>(answer: Promise<T>): Promise<Observed<T>> {
  return answer.catch((error: unknown) => {
    if (isFabricError(error)) return { unknown: error.message };
    throw error;
  });
}

function selectedLines(selected: Observed<ContainerList>, noun: string): readonly string[] {
  if ("unknown" in selected) return [`${noun}s not observed: ${selected.unknown}`];
  const { containers, unobserved } = selected;
  const names = containers.map(
    ({ container, node, addresses }) =>
      `  ${container?.name ?? "unnamed"} on ${node} (${addresses.join(", ")})`,
  );
  return [`now ${count(containers.length, noun)}`, ...first(names), ...unobservedLines(unobserved)];
}

function refusedLines(refused: Observed<Refused>, flag: string): readonly string[] {
  if ("unknown" in refused) return [`not observed: ${refused.unknown}`];
  const { ingress, egress, unobserved, unaskedNodes } = refused;
  return [
    `${count(ingress, "packet")} in, ${count(egress, "packet")} out${ingress + egress > 0 ? `; \`heddle flows ${flag}\` lists them` : ""}`,
    ...unobservedLines(unobserved),
    ...(unaskedNodes > 0 ? [`${count(unaskedNodes, "node")} not asked`] : []),
  ];
}

function unobservedLines(nodes: ContainerList["unobserved"]): readonly string[] {
  return first(nodes.map(({ node, reason }) => `${node} not observed: ${reason}`));
}

function first(lines: readonly string[]): readonly string[] {
  const more = lines.length - namedMax;
  return more > 0 ? [...lines.slice(0, namedMax), `  … and ${more} more in --json`] : lines;
}

function comment(label: string, lines: readonly string[]): readonly string[] {
  return lines.map((line, at) => `# ${(at === 0 ? label : "").padEnd(9)}${printable(line)}`);
}
