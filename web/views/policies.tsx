/** The policies of a network, as they were applied. */

import type { KubernetesPolicy } from "../../policy/index.ts";
import { sources } from "../live/sources.ts";
import { Section } from "../widgets/layout.tsx";
import { Loaded } from "../widgets/loaded.tsx";
import { type Column, Table } from "../widgets/table.tsx";

/** Returns JSON without its quotes, which reads like YAML's flow style. */
function compact(value: unknown): string {
  return JSON.stringify(value, null, 1)
    .replaceAll(/\s*\n\s*/g, " ")
    .replaceAll('"', "");
}

function Rules({ policy: { spec }, type }: { policy: KubernetesPolicy; type: "Ingress" | "Egress" }) {
  const rules: readonly unknown[] = (type === "Ingress" ? spec.ingress : spec.egress) ?? [];
  // Without policyTypes a policy always restricts ingress, and egress if it has a rule for it.
  const isRestricted = spec.policyTypes?.length
    ? spec.policyTypes.includes(type)
    : type === "Ingress" || rules.length > 0;
  if (!isRestricted) return <span class="muted">not restricted</span>;
  if (rules.length === 0) return <>nothing</>;
  return <pre class="output">{rules.map(compact).join("\n")}</pre>;
}

const columns: readonly Column<KubernetesPolicy>[] = [
  { title: "Policy", cell: ({ metadata }) => <bdi>{metadata.name}</bdi> },
  { title: "Selects", cell: ({ spec }) => <pre class="output">{compact(spec.podSelector ?? {})}</pre> },
  { title: "Allows in", cell: (policy) => <Rules policy={policy} type="Ingress" />, class: "wide" },
  { title: "Allows out", cell: (policy) => <Rules policy={policy} type="Egress" /> },
];

export function Policies({ network }: { network: string }) {
  return (
    <Section title="Policies">
      <Loaded feed={sources.policies} what="policies">
        {(all) => (
          <Table
            label="Policies"
            rows={all.filter(({ metadata }) => metadata.namespace === network)}
            columns={columns}
            keyOf={({ metadata }) => metadata.name}
            empty="No policy restricts its containers."
          />
        )}
      </Loaded>
    </Section>
  );
}
