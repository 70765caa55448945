/** The list of services. Every count is a count of instances. */
import { useMemo } from "preact/hooks";
import type { InstanceShape } from "../../api/index.ts";
import { count, formatNumber } from "../../base/text/index.ts";
import { route } from "../frame/route.ts";
import { sources } from "../live/sources.ts";
import { Choices, Filter, Heading, matcher } from "../widgets/layout.tsx";
import { hiddenKinds, Loaded, RightsNote } from "../widgets/loaded.tsx";
import { type Column, compareNames, Table } from "../widgets/table.tsx";
import { LinkTo, Nothing, State, Tags } from "../widgets/text.tsx";

export interface Service {
  readonly name: string;
  readonly instances: number;
  readonly critical: number;
  readonly warning: number;
  readonly nodes: readonly string[];
  readonly ports: readonly number[];
  readonly tags: readonly string[];
}

/** Returns the services by name. */
export function servicesOf(instances: readonly InstanceShape[]): readonly Service[] {
  const groups = Map.groupBy(instances, ({ name }) => name.toLowerCase());
  return [...groups.values()].map(summaryOf).sort((a, b) => compareNames(a.name, b.name));
}

export function summaryOf(instances: readonly InstanceShape[]): Service {
  return {
    name: instances[0]?.name ?? "",
    instances: instances.length,
    critical: instances.filter(({ status }) => status === "critical").length,
    warning: instances.filter(({ status }) => status === "warning").length,
    nodes: [...new Set(instances.map(({ node }) => node))],
    ports: [...new Set(instances.flatMap(({ port }) => port || []))],
    tags: [...new Set(instances.flatMap(({ tags }) => tags))],
  };
}

export function Health({ of: { instances, critical, warning } }: { of: Service }) {
  if (critical + warning === 0) return <State is="passing" />;
  const status = critical > 0 ? "critical" : "warning";
  return (
    <State is={status}>
      {formatNumber(critical || warning)} of {formatNumber(instances)} {status}
    </State>
  );
}

const rank = ({ instances, critical, warning }: Service) =>
  critical > 0 ? -1 - critical / instances : -Math.sign(warning);

export const serviceColumns: readonly Column<Service>[] = [
  { title: "Service", cell: ({ name }) => <LinkTo view="services" name={name} />, order: ({ name }) => name },
  { title: "Health", cell: (service) => <Health of={service} />, order: rank },
  {
    title: "Instances",
    cell: ({ instances }) => formatNumber(instances),
    order: ({ instances }) => instances,
    class: "number",
  },
  {
    title: "Nodes",
    cell: ({ nodes }) => formatNumber(nodes.length),
    order: ({ nodes }) => nodes.length,
    class: "number optional",
  },
  {
    title: "Ports",
    cell: ({ ports }) =>
      ports.length === 0 ? <Nothing /> : `${ports.slice(0, 3).join(", ")}${ports.length > 3 ? ", …" : ""}`,
    class: "optional",
  },
  { title: "Tags", cell: ({ tags }) => <Tags tags={tags} />, class: "wide optional" },
];

export function Services() {
  const instances = sources.instances.value.value;
  const all = useMemo(() => servicesOf(instances ?? []).toSorted((a, b) => rank(a) - rank(b)), [instances]);
  const { filter, show } = route.value.query;
  const matches = matcher(filter);
  const found = all.filter(({ name, tags, nodes }) => matches([name, ...tags, ...nodes]));
  const failing = found.filter((service) => rank(service) < 0);
  const hidden = hiddenKinds("service", "node");
  const none =
    hidden.length > 0 ? (
      "No service is visible."
    ) : (
      <>
        No service is registered yet. See <code>heddle service --help</code>.
      </>
    );
  return (
    <>
      <Heading
        title="Services"
        note={instances && `${count(all.length, "service")}, ${count(instances.length, "instance")}`}
      >
        <Choices
          name="show"
          choices={[
            { value: "", title: "All" },
            { value: "failing", title: "Failing", count: failing.length },
          ]}
        />
        <Filter label="Filter by name, tag or node" />
      </Heading>
      <RightsNote kinds={hidden} />
      <Loaded feed={sources.instances} what="services">
        {() => (
          <Table
            label="Services"
            rows={show === "failing" ? failing : found}
            columns={serviceColumns}
            keyOf={({ name }) => name}
            empty={all.length === 0 ? none : "No service matches."}
          />
        )}
      </Loaded>
    </>
  );
}
