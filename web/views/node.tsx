/** One node: its facts, problems, services and checks. The node that serves the page also shows its components. */
import type { AddressHolder, CheckShape, ComponentStatus } from "../../api/index.ts";
import { href } from "../frame/route.ts";
import { keyOnNode, sources } from "../live/sources.ts";
import { Facts, Heading, Section } from "../widgets/layout.tsx";
import { hiddenKinds, Loaded, RightsNote } from "../widgets/loaded.tsx";
import { type Column, Table } from "../widgets/table.tsx";
import { Address, LinkTo, Nothing, Output, pairsOf, State, Tags } from "../widgets/text.tsx";
import { Containers } from "./containers.tsx";
import { nodeRows, PathTable, StateSince } from "./nodes.tsx";
import { Problems } from "./now/problems.tsx";
import { worstFirst } from "./service.tsx";

export const instanceColumns: readonly Column<AddressHolder["services"][number]>[] = [
  { title: "Service", cell: ({ name }) => <LinkTo view="services" name={name} />, order: ({ name }) => name },
  { title: "Health", cell: ({ status }) => <State is={status} /> },
  { title: "Address", cell: ({ address, port }) => <Address ip={address} port={port} /> },
  { title: "Instance", cell: ({ id }) => <bdi>{id}</bdi>, class: "wide optional" },
];

const checkColumns: readonly Column<CheckShape>[] = [
  { title: "Check", cell: ({ name, id }) => <bdi>{name || id}</bdi> },
  { title: "Status", cell: ({ status, changedAtMs }) => <StateSince state={status} sinceMs={changedAtMs} /> },
  { title: "Service", cell: ({ serviceName }) => <LinkTo view="services" name={serviceName} /> },
  { title: "Node", cell: ({ node }) => <LinkTo view="nodes" name={node} />, class: "optional" },
  {
    title: "Output",
    cell: ({ output }) => (output.trim() ? <Output text={output} /> : <Nothing />),
    class: "wide",
  },
];

export function CheckTable({ checks, empty }: { checks: readonly CheckShape[]; empty: string }) {
  return (
    <Table
      label="Checks"
      rows={worstFirst(checks)}
      columns={checkColumns}
      keyOf={keyOnNode}
      empty={empty}
      pageRows={20}
    />
  );
}

const componentColumns: readonly Column<ComponentStatus>[] = [
  { title: "Component", cell: ({ name }) => name },
  { title: "State", cell: ({ state }) => <State is={state} /> },
  { title: "Summary", cell: ({ summary }) => summary, class: "wide" },
];

export function NodeView({ name }: { name: string }) {
  const isThis = (other: string | undefined) => other?.toLowerCase() === name.toLowerCase();
  const [node] = nodeRows(sources.nodes.value.value?.filter((each) => isThis(each.name)) ?? []);
  const fabric = sources.fabric.value.value;
  const process = sources.process.value.value;
  const paths = fabric?.paths.failing.filter(({ from, to }) => isThis(from) || isThis(to)) ?? [];
  const hidden = hiddenKinds("node", "service");
  const none = (what: string) => `No ${what} is ${hidden.length > 0 ? "visible" : "registered"} here.`;
  return (
    <>
      <Heading title={<bdi>{name}</bdi>} note={node && <StateSince {...node} />}>
        <a href={href("flows", "", { node: name })}>Its flows</a>
        <a href={href("trace", "", { to: name })}>Trace to it</a>
      </Heading>
      <RightsNote kinds={hidden} />
      <Loaded feed={sources.nodes} what="nodes">
        {() =>
          node ? (
            <Facts
              facts={{
                Address: <Address ip={node.address} />,
                Underlay: node.underlay.join(", "),
                Version: node.version,
                Zone: node.zone,
                ID: node.id,
                Metadata: pairsOf(node.meta).length > 0 && <Tags tags={pairsOf(node.meta)} max={64} />,
              }}
            />
          ) : (
            <p class="empty">
              No node of this name is {hidden.includes("node") ? "visible" : "in the catalog"}.
            </p>
          )
        }
      </Loaded>
      <Problems
        problems={fabric?.problems.filter((each) => each.kind !== "check" && isThis(each.node)) ?? []}
      />
      {paths.length > 0 && (
        <Section title="Failing paths">
          <PathTable paths={paths} empty="" />
        </Section>
      )}
      {node?.epoch !== undefined && <Containers node={node.name} />}
      <Section title="Services">
        <Loaded feed={sources.instances} what="services">
          {(all) => (
            <Table
              label="Services"
              rows={worstFirst(all.filter((instance) => isThis(instance.node)))}
              columns={instanceColumns}
              keyOf={keyOnNode}
              empty={none("service")}
              pageRows={20}
            />
          )}
        </Loaded>
      </Section>
      <Section title="Checks">
        <Loaded feed={sources.checksOfNode(name)} what="checks">
          {(checks) => <CheckTable checks={checks} empty={none("check")} />}
        </Loaded>
      </Section>
      {process && isThis(process.node) && (
        <Section title="Components" note="of the process that serves this page">
          <Table
            label="Components"
            rows={process.components}
            columns={componentColumns}
            keyOf={(each) => each.name}
            empty=""
          />
        </Section>
      )}
    </>
  );
}
