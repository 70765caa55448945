/** The policies of a network as they were applied, and the copies of Kubernetes' own. */

import type { ListedPolicy } from "../../policy/index.ts";
import { href } from "../frame/route.ts";
import { sources } from "../live/sources.ts";
import { Section } from "../widgets/layout.tsx";
import { Loaded } from "../widgets/loaded.tsx";
import { type Column, Table } from "../widgets/table.tsx";
import { LinkTo, State } from "../widgets/text.tsx";

/** Returns JSON without its quotes, which reads like YAML's flow style. */
function compact(value: unknown): string {
  return JSON.stringify(value, null, 1)
    .replaceAll(/\s*\n\s*/g, " ")
    .replaceAll('"', "");
}

function Name(policy: ListedPolicy) {
  const { name, annotations } = policy.metadata;
  const audited = href("flows", "", { verdict: "audit", policy: keyOf(policy) });
  return (
    <>
      <bdi>{name}</bdi>
      {annotations?.["heddle.io/mode"] === "audit" && (
        <div>
          <State is="audit mode" tone="warn" />
          <div>
            <a href={audited}>What it would refuse</a>
          </div>
        </div>
      )}
    </>
  );
}

function Egress(policy: ListedPolicy) {
  const limitsQueries = policy.metadata.annotations?.["heddle.io/dns"] === "allowed-names";
  return (
    <>
      <Rules policy={policy} type="Egress" />
      {limitsQueries && <div class="muted">DNS queries only for allowed names</div>}
    </>
  );
}

/** Kubernetes drops unknown fields, so its policies have their rules by name in an annotation. */
function egressRules({ metadata, spec: { egress = [] }, origin }: ListedPolicy): readonly unknown[] {
  const json = origin?.problem === undefined ? metadata.annotations?.["heddle.io/egress"] : undefined;
  return [...egress, ...(JSON.parse(json ?? "[]") as unknown[])];
}

function Rules({ policy, type }: { policy: ListedPolicy; type: "Ingress" | "Egress" }) {
  const { spec, origin } = policy;
  const rules = type === "Ingress" ? (spec.ingress ?? []) : egressRules(policy);
  // Without policyTypes a policy always restricts ingress, and egress if it has a rule for it.
  const isRestricted = spec.policyTypes?.length
    ? spec.policyTypes.includes(type)
    : type === "Ingress" || rules.length > 0;
  if (!isRestricted) return <span class="muted">not restricted</span>;
  if (origin?.problem !== undefined) return <Unreadable problem={origin.problem} />;
  if (rules.length === 0) return <>nothing</>;
  return <pre class="output">{rules.map(compact).join("\n")}</pre>;
}

function Unreadable({ problem }: { problem: string }) {
  return (
    <>
      nothing, as it is <State is="unreadable" tone="bad" />
      <div class="muted">{problem}</div>
    </>
  );
}

const columns: readonly Column<ListedPolicy>[] = [
  { title: "Policy", cell: (policy) => <Name {...policy} /> },
  { title: "Selects", cell: ({ spec }) => <pre class="output">{compact(spec.podSelector ?? {})}</pre> },
  { title: "Allows in", cell: (policy) => <Rules policy={policy} type="Ingress" />, class: "wide" },
  { title: "Allows out", cell: (policy) => <Egress {...policy} /> },
];

const namespaceColumn: Column<ListedPolicy> = {
  title: "Namespace",
  cell: ({ metadata: { namespace = "" } }) => <LinkTo view="networks" name={namespace} />,
  order: ({ metadata: { namespace = "" } }) => namespace,
};

const keyOf = ({ metadata }: ListedPolicy) => `${metadata.namespace}/${metadata.name}`;

/** `scope` is a network, or `CLUSTER:NAMESPACE`. */
export function Policies({ scope, empty }: { scope: string; empty: string }) {
  return (
    <Section title="Policies">
      <Loaded feed={sources.policies} what="policies">
        {(all) => (
          <Table
            label="Policies"
            rows={all.filter(({ metadata }) => metadata.namespace === scope)}
            columns={columns}
            keyOf={keyOf}
            empty={empty}
          />
        )}
      </Loaded>
    </Section>
  );
}

/** Returns Kubernetes' policies for the namespaces that have a pod in the network. */
export function podPoliciesIn(network: string): readonly ListedPolicy[] {
  const { containers = [] } = sources.containers({ network }).value.value ?? {};
  const namespaces = new Set(containers.map(({ container }) => /^(.+)\//.exec(container?.name ?? "")?.[1]));
  return (
    sources.policies.value.value?.filter(({ origin }) => origin && namespaces.has(origin.namespace)) ?? []
  );
}

export function PodPolicies({ policies }: { policies: readonly ListedPolicy[] }) {
  const title = "Policies of Kubernetes";
  return (
    <Section title={title} note="for its pods; change them with kubectl">
      <Table
        label={title}
        rows={policies}
        columns={[namespaceColumn, ...columns]}
        keyOf={keyOf}
        empty=""
        pageRows={20}
      />
    </Section>
  );
}
