/** The routes to outside ranges, as a section of the networks' views. It appears only if there is a route that the reader may see. */
import type { ShownRoute } from "../../features/index.ts";
import { sources } from "../live/sources.ts";
import { useFeed } from "../live/stream.ts";
import { Section } from "../widgets/layout.tsx";
import { Loaded } from "../widgets/loaded.tsx";
import { type Column, Table } from "../widgets/table.tsx";
import { Nothing, Tags } from "../widgets/text.tsx";

const gatewayText = ({
  node,
  state,
  seenAs,
  furtherSources = [],
  problem,
}: ShownRoute["gateways"][number]) =>
  state === "ready"
    ? [node, [seenAs, ...furtherSources].filter(Boolean).join(", ")].filter(Boolean).join(" as ")
    : `${node}: ${problem ?? state}`;

const columns: readonly Column<ShownRoute>[] = [
  { title: "Range", cell: ({ range }) => <span class="address">{range}</span>, order: ({ range }) => range },
  { title: "Gateways", cell: ({ gateways }) => gateways.map(gatewayText).join("; "), class: "wide" },
  {
    title: "Networks",
    cell: ({ networks }) => (networks.length > 0 ? <Tags tags={networks} max={8} /> : <Nothing />),
  },
  { title: "Hosts", cell: ({ nodes }) => (nodes ? "yes" : "no"), class: "optional" },
  {
    title: "Nodes without a gateway",
    cell: ({ unserved }) => (unserved.length > 0 ? <Tags tags={unserved} max={8} /> : <Nothing />),
  },
];

/** Without `network`, it shows all routes. */
export function Routes({ network }: { network?: string }) {
  const rights = sources.rights.value.value;
  return rights && !rights.tenant ? <RouteTable network={network} /> : null;
}

function RouteTable({ network }: { network: string | undefined }) {
  useFeed(sources.routes);
  const shown = (all: readonly ShownRoute[]) =>
    all.filter(({ networks }) => network === undefined || networks.includes(network));
  if (shown(sources.routes.value.value ?? []).length === 0) return null;
  return (
    <Section title="Routes">
      <Loaded feed={sources.routes} what="routes">
        {(all) => (
          <Table label="Routes" rows={shown(all)} columns={columns} keyOf={({ range }) => range} empty="" />
        )}
      </Loaded>
    </Section>
  );
}
