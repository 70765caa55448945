/** The containers of a node or of a network, with their addresses. */
import type { ContainerFilter, ContainerList } from "../../api/index.ts";
import { route } from "../frame/route.ts";
import { sources } from "../live/sources.ts";
import { Filter, matcher, Notice, Section } from "../widgets/layout.tsx";
import { Loaded } from "../widgets/loaded.tsx";
import { type Column, Table } from "../widgets/table.tsx";
import { Address, LinkTo, Nothing, Time } from "../widgets/text.tsx";
import { nodeNotes } from "./flows/flow-table.tsx";

type Attached = ContainerList["containers"][number];

const nameOf = ({ container }: Attached) => container?.name ?? "(starting)";

const columns: readonly Column<Attached>[] = [
  { title: "Container", cell: (each) => <bdi>{nameOf(each)}</bdi>, order: nameOf },
  { title: "Node", cell: ({ node }) => <LinkTo view="nodes" name={node} />, order: ({ node }) => node },
  {
    title: "Network",
    cell: ({ network }) => <LinkTo view="networks" name={network} />,
    order: ({ network }) => network,
  },
  {
    title: "Addresses",
    cell: ({ addresses }) => (
      <span class="list">
        {addresses.map((ip) => (
          <Address key={ip} ip={ip} />
        ))}
      </span>
    ),
    order: ({ addresses }) => addresses.join(),
  },
  {
    title: "Attached",
    cell: ({ sinceMs }) => <Time atMs={sinceMs} />,
    order: ({ sinceMs }) => -sinceMs,
    class: "age optional",
  },
  {
    title: "Services",
    cell: ({ services }) =>
      services.length === 0 ? (
        <Nothing />
      ) : (
        <span class="list">
          {services.map((name) => (
            <LinkTo key={name} view="services" name={name} />
          ))}
        </span>
      ),
    class: "wide optional",
  },
];

interface ContainerTableProps {
  readonly containers: readonly Attached[];
  /** Title of a column to leave out. */
  readonly without?: string;
  readonly empty: string;
}

export function ContainerTable({ containers, without, empty }: ContainerTableProps) {
  const keyOf = ({ network, addresses }: Attached) => `${network} ${addresses.join()}`;
  const shown = columns.filter(({ title }) => title !== without);
  return (
    <Table label="Containers" rows={containers} columns={shown} keyOf={keyOf} empty={empty} pageRows={20} />
  );
}

export function Containers(filter: ContainerFilter) {
  const matches = matcher(route.value.query["filter"]);
  return (
    <Section title="Containers" actions={<Filter label="Filter containers" />}>
      <Loaded feed={sources.containers(filter)} what="containers">
        {({ containers, unobserved }) => (
          <>
            {nodeNotes("Not observed", unobserved).map((note) => (
              <Notice key={note} tone="idle">
                {note}
              </Notice>
            ))}
            <ContainerTable
              containers={containers.filter((each) =>
                matches([nameOf(each), each.node, ...each.addresses, ...each.services]),
              )}
              without={filter.node === undefined ? "Network" : "Node"}
              empty={containers.length > 0 ? "No container matches." : "No container was found."}
            />
          </>
        )}
      </Loaded>
    </Section>
  );
}
