/** Tenants, with their use, limits and problems. For the token of a tenant, its own takes the place of the first view. */

import { quotaAmount } from "../../api/answers/index.ts";
import type { QuotaName, TenantOverview } from "../../base/tenancy/index.ts";
import { count, formatNumber } from "../../base/text/index.ts";
import { sources } from "../live/sources.ts";
import { Heading, Section } from "../widgets/layout.tsx";
import { Loaded } from "../widgets/loaded.tsx";
import { type Column, Table } from "../widgets/table.tsx";
import { Fix, LinkTo, State, Tags } from "../widgets/text.tsx";
import { percentOf } from "./networks.tsx";

type Quota = TenantOverview["quotas"]["services"];
type Network = TenantOverview["networks"][number];

const shareOf = ({ used, max }: Quota) => (used === 0 ? 0 : used / Math.max(max, 1));
const fullestOf = ({ quotas }: TenantOverview) => Math.max(...Object.values(quotas).map(shareOf));
const containersOf = ({ networks }: TenantOverview) =>
  networks.reduce((sum, each) => sum + each.containers, 0);
const byName = ({ name }: { name: string }) => name;

function Verdict({ problems }: TenantOverview) {
  return problems.length === 0 ? (
    <State is="ok">No problems</State>
  ) : (
    <State is="warning">{count(problems.length, "problem")}</State>
  );
}

const listColumns: readonly Column<TenantOverview>[] = [
  { title: "Tenant", cell: ({ name }) => <LinkTo view="tenants" name={name} />, order: byName },
  { title: "State", cell: (tenant) => <Verdict {...tenant} />, order: ({ problems }) => -problems.length },
  {
    title: "Containers",
    cell: (tenant) => formatNumber(containersOf(tenant)),
    order: containersOf,
    class: "number",
  },
  {
    title: "Fullest quota",
    cell: (tenant) => percentOf(fullestOf(tenant)),
    order: fullestOf,
    class: "number",
  },
  {
    title: "Networks",
    cell: ({ networks }) => <Tags tags={networks.map(byName)} max={8} />,
    class: "wide optional",
  },
];

export function Tenants() {
  const hint = (
    <>
      The fabric has no tenants. See <code>heddle tenant add --help</code>.
    </>
  );
  return (
    <>
      <Heading title="Tenants" />
      <Loaded feed={sources.tenants} what="tenants">
        {(rows) => <Table label="Tenants" rows={rows} columns={listColumns} keyOf={byName} empty={hint} />}
      </Loaded>
    </>
  );
}

const networkColumns: readonly Column<Network>[] = [
  { title: "Network", cell: ({ name }) => <LinkTo view="networks" name={name} /> },
  { title: "Containers", cell: ({ containers }) => formatNumber(containers), class: "number" },
  { title: "Pools", cell: ({ pools }) => <Tags tags={pools} max={8} />, class: "wide" },
];

const machineColumns: readonly Column<TenantOverview["machines"][number]>[] = [
  { title: "Machine", cell: ({ name }) => <LinkTo view="nodes" name={name} /> },
  { title: "State", cell: ({ alive }) => <State is={alive ? "alive" : "down"} />, class: "wide" },
];

const quotaColumns: readonly Column<Quota & { readonly name: QuotaName }>[] = [
  { title: "Quota", cell: ({ title }) => title },
  { title: "Used", cell: ({ name, used }) => quotaAmount(name, used), class: "number" },
  { title: "Maximum", cell: ({ name, max }) => quotaAmount(name, max), class: "number" },
  { title: "Usage", cell: (quota) => percentOf(shareOf(quota)), class: "wide" },
];

export function TenantView({ name }: { name: string }) {
  const feed = sources.tenant(name);
  const shown = feed.value.value;
  return (
    <>
      <Heading title={name} note={shown ? <Verdict {...shown} /> : "tenant"} />
      <Loaded feed={feed} what="the tenant" missing={<p class="empty">No tenant has this name.</p>}>
        {({ problems, networks, machines, quotas }) => (
          <>
            <TenantProblems problems={problems} />
            <Section title="Networks">
              <Table
                label="Networks"
                rows={networks}
                columns={networkColumns}
                keyOf={byName}
                empty="It has no network."
              />
            </Section>
            {machines.length > 0 && (
              <Section title="Machines">
                <Table label="Machines" rows={machines} columns={machineColumns} keyOf={byName} empty="" />
              </Section>
            )}
            <Section title="Quotas">
              <Table
                label="Quotas"
                rows={Object.entries(quotas).map(([quota, use]) => ({ ...use, name: quota as QuotaName }))}
                columns={quotaColumns}
                keyOf={({ title }) => title}
                empty=""
              />
            </Section>
          </>
        )}
      </Loaded>
    </>
  );
}

function TenantProblems({ problems }: Pick<TenantOverview, "problems">) {
  if (problems.length === 0) return null;
  return (
    <ul class="problems" aria-label="Problems">
      {problems.map(({ summary, fix }) => (
        <li key={summary}>
          <div class="kind">
            <State is="warning">Problem</State>
          </div>
          <div class="cause">
            <strong>{summary}</strong>
            <p>
              <span class="muted">Fix: </span>
              <Fix text={fix} />
            </p>
          </div>
        </li>
      ))}
    </ul>
  );
}
