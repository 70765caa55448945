/** The machines of the fabric: nodes, the paths between them, servers, store members, BGP sessions and certificates. */
import type { FabricNode, FabricStatus } from "../../api/index.ts";
import { count, formatNumber } from "../../base/text/index.ts";
import { href, route } from "../frame/route.ts";
import { sources } from "../live/sources.ts";
import { Choices, Filter, Heading, matcher, Section } from "../widgets/layout.tsx";
import { hiddenKinds, Loaded, RightsNote } from "../widgets/loaded.tsx";
import { type Column, compareNames, Table } from "../widgets/table.tsx";
import { Address, LinkTo, Nothing, pairsOf, rankOf, State, Tags, Time } from "../widgets/text.tsx";

export interface NodeRow extends FabricNode {
  readonly state: string;
  readonly sinceMs: number | undefined;
}

/** Returns the nodes of the catalog with their state in the fabric's status, the worst first. */
export function nodeRows(nodes: readonly FabricNode[]): NodeRow[] {
  const observed = new Map(sources.fabric.value.value?.nodes.map((node) => [node.name, node]));
  const rows = nodes.map((node) => {
    const own = node.epoch === undefined ? "external" : node.alive ? "alive" : "down";
    const { state = own, sinceMs } = observed.get(node.name) ?? {};
    return { ...node, state, sinceMs };
  });
  const rank = ({ state }: NodeRow) => Math.min(rankOf(state), 2);
  return rows.sort((a, b) => rank(a) - rank(b) || compareNames(a.name, b.name));
}

export function StateSince({ state, sinceMs }: { state: string; sinceMs?: number | undefined }) {
  return (
    <>
      <State is={state} />{" "}
      {sinceMs !== undefined && (
        <span class="muted">
          <Time atMs={sinceMs} as="for" />
        </span>
      )}
    </>
  );
}

export const nodeColumns: readonly Column<NodeRow>[] = [
  { title: "Node", cell: ({ name }) => <LinkTo view="nodes" name={name} />, order: ({ name }) => name },
  { title: "State", cell: (node) => <StateSince {...node} />, order: ({ state }) => rankOf(state) },
  { title: "Address", cell: ({ address }) => <Address ip={address} />, order: ({ address }) => address },
  {
    title: "Version",
    cell: ({ version }) => version ?? <Nothing />,
    order: ({ version = "" }) => version,
    class: "optional",
  },
  {
    title: "Zone",
    cell: ({ zone }) => zone || <Nothing />,
    order: ({ zone = "" }) => zone,
    class: "optional",
  },
  { title: "Metadata", cell: ({ meta }) => <Tags tags={pairsOf(meta)} max={4} />, class: "wide optional" },
];

export function Nodes() {
  const nodes = sources.nodes.value.value;
  const { filter, show } = route.value.query;
  const matches = matcher(filter);
  const found = nodeRows(nodes ?? []).filter(({ name, address, version, zone, meta }) =>
    matches([name, address, version, zone, ...pairsOf(meta)]),
  );
  const failing = found.filter(({ state }) => rankOf(state) < 2);
  const hidden = hiddenKinds("node");
  const none = hidden.length > 0 ? "No node is visible." : "No node has joined yet.";
  return (
    <>
      <Heading title="Nodes" note={nodes && count(nodes.length, "node")}>
        <Choices
          name="show"
          choices={[
            { value: "", title: "All" },
            { value: "failing", title: "Failing", count: failing.length },
          ]}
        />
        <Filter label="Filter nodes" />
      </Heading>
      <RightsNote kinds={hidden} />
      <Loaded feed={sources.nodes} what="nodes">
        {(all) => (
          <Table
            label="Nodes"
            rows={show === "failing" ? failing : found}
            columns={nodeColumns}
            keyOf={({ name }) => name}
            empty={all.length === 0 ? none : "No node matches."}
            pageRows={20}
          />
        )}
      </Loaded>
      <Loaded feed={sources.fabric} what="paths and servers">
        {(status) => <Infrastructure {...status} />}
      </Loaded>
    </>
  );
}

type Path = FabricStatus["paths"]["failing"][number];

/** All failing paths from one node to another that have the same cause. */
type PathRow = Path & { readonly ways: string };

const pathColumns: readonly Column<PathRow>[] = [
  {
    title: "From",
    cell: ({ from }) => <LinkTo view="nodes" name={from} />,
    order: ({ from }) => from,
    class: "labelled",
  },
  {
    title: "To",
    cell: ({ to }) => <LinkTo view="nodes" name={to} />,
    order: ({ to }) => to,
  },
  { title: "Backend", cell: ({ ways }) => ways, class: "optional" },
  { title: "Since", cell: ({ sinceMs }) => <Time atMs={sinceMs} />, order: ({ sinceMs = 0 }) => sinceMs },
  {
    title: "Fault",
    cell: ({ cause, sizeBytes }) => (
      <State is="failed">
        {cause === "silent"
          ? "all packets are lost"
          : `${sizeBytes ? `packets above ${formatNumber(sizeBytes)} bytes` : "large packets"} are lost`}
      </State>
    ),
    class: "wide",
  },
  {
    title: "Action",
    cell: ({ from, to }) => <a href={href("trace", "", { from, to })}>Trace</a>,
    class: "optional",
  },
];

export function PathTable({ paths, empty }: { paths: readonly Path[]; empty: string }) {
  const keyOf = ({ from, to, cause }: Path) => `${from} ${to} ${cause}`;
  const rows = [...Map.groupBy(paths, keyOf).values()].map((group) => {
    const oldest = group.reduce((a, b) => ((b.sinceMs ?? 0) < (a.sinceMs ?? 0) ? b : a));
    const ways = new Set([
      ...group.map(({ backend }) => backend),
      ...group.map(({ family }) => `IPv${family}`).sort(),
    ]);
    return { ...oldest, ways: [...ways].join(", ") };
  });
  return (
    <Table
      label="Failing paths"
      rows={rows}
      columns={pathColumns}
      keyOf={keyOf}
      empty={empty}
      pageRows={10}
    />
  );
}

const serverColumns: readonly Column<FabricStatus["servers"][number]>[] = [
  { title: "Server", cell: ({ name }) => name },
  { title: "State", cell: (server) => <StateSince {...server} /> },
  {
    title: "Address",
    cell: ({ address }) => (address ? <span class="address">{address}</span> : <Nothing />),
  },
  { title: "Version", cell: ({ version }) => version || <Nothing />, class: "wide optional" },
];

const memberColumns: readonly Column<FabricStatus["store"]["members"][number]>[] = [
  { title: "Member", cell: ({ address }) => <span class="address">{address}</span> },
  { title: "State", cell: (member) => <StateSince {...member} />, class: "wide" },
];

const sessionColumns: readonly Column<FabricStatus["bgp"]["failing"][number]>[] = [
  { title: "Node", cell: ({ node }) => <LinkTo view="nodes" name={node} /> },
  { title: "Peer", cell: ({ peer, address }) => `${peer} (${address})` },
  { title: "Since", cell: ({ sinceMs }) => <Time atMs={sinceMs} /> },
  { title: "State", cell: ({ state }) => <State is="failed">{state}</State>, class: "wide" },
];

const certificateColumns: readonly Column<FabricStatus["certificates"][number]>[] = [
  { title: "Kind", cell: ({ kind }) => kind },
  { title: "State", cell: ({ state }) => <State is={state} /> },
  { title: "Ends", cell: ({ expiresAtMs }) => <Time atMs={expiresAtMs} as="in" /> },
  { title: "Subject", cell: ({ subject }) => subject, class: "wide" },
];

function Infrastructure({ paths, servers, store, bgp, certificates }: FabricStatus) {
  const keyOf = (row: object) => JSON.stringify(row);
  const unprobed = paths.unprobed > 0 ? `, ${formatNumber(paths.unprobed)} not yet` : "";
  return (
    <>
      <Section
        title="Paths"
        note={`${formatNumber(paths.probed)} probed${unprobed}, ${formatNumber(paths.failingCount)} failing`}
      >
        <PathTable
          paths={paths.failing}
          empty={
            paths.probed === 0
              ? "No path has been probed."
              : "Every probed path carries packets of full size."
          }
        />
      </Section>
      <Section title="Servers" note={store.engine && `store: ${store.engine}, ${store.state}`}>
        <Table
          label="Servers"
          rows={servers}
          columns={serverColumns}
          keyOf={({ id }) => id}
          empty="No server was observed."
        />
      </Section>
      {store.members.length > 0 && (
        <Section title="Store members">
          <Table label="Store members" rows={store.members} columns={memberColumns} keyOf={keyOf} empty="" />
        </Section>
      )}
      {bgp.sessions > 0 && (
        <Section
          title="BGP sessions"
          note={`${formatNumber(bgp.established)} of ${formatNumber(bgp.sessions)} established`}
        >
          <Table
            label="BGP sessions"
            rows={bgp.failing}
            columns={sessionColumns}
            keyOf={keyOf}
            empty="No session fails."
            pageRows={10}
          />
        </Section>
      )}
      {certificates.length > 0 && (
        <Section title="Certificates" note="those of nodes only near their end">
          <Table
            label="Certificates"
            rows={certificates}
            columns={certificateColumns}
            keyOf={keyOf}
            empty=""
            pageRows={10}
          />
        </Section>
      )}
    </>
  );
}
