/** The routes to outside ranges, as a section of the networks' views. It appears only if there is a route that the reader may see. */
import { someOf } from "../../base/text/index.ts";
import type { ShownRoute } from "../../features/index.ts";
import { sources } from "../live/sources.ts";
import { isOperator } from "../live/standing.ts";
import { useFeed } from "../live/stream.ts";
import { Section } from "../widgets/layout.tsx";
import { Loaded } from "../widgets/loaded.tsx";
import { type Column, Table } from "../widgets/table.tsx";
import { Nothing, State, Tags, type Tone } from "../widgets/text.tsx";

type Gateway = ShownRoute["gateways"][number];

const tones: Readonly<Record<Gateway["state"], Tone>> = {
  ready: "good",
  pending: "idle",
  blocked: "warn",
  failed: "bad",
  unobserved: "bad",
};

function GatewayState({ node, state, seenAs, furtherSources = [], problem }: Gateway) {
  const addresses = [seenAs, ...furtherSources].filter(Boolean).join(", ");
  return (
    <div>
      <State is={state} tone={tones[state]}>
        {state === "ready" ? `${node}${addresses && ` as ${addresses}`}` : `${node}: ${problem ?? state}`}
      </State>
    </div>
  );
}

const columns: readonly Column<ShownRoute>[] = [
  { title: "Range", cell: ({ range }) => <span class="address">{range}</span>, order: ({ range }) => range },
  {
    title: "Gateways",
    cell: ({ gateways }) => gateways.map((each) => <GatewayState key={each.node} {...each} />),
    class: "wide",
  },
  {
    title: "Networks",
    cell: ({ networks }) => (networks.length > 0 ? <Tags tags={networks} max={8} /> : <Nothing />),
  },
  { title: "Hosts", cell: ({ nodes }) => (nodes ? "yes" : "no"), class: "optional" },
  {
    title: "Nodes without a gateway",
    cell: ({ unserved }) =>
      unserved.length > 0 ? <State is="failed">{someOf(unserved)}</State> : <Nothing />,
    class: "labelled",
  },
];

export function RouteTable({ routes }: { routes: readonly ShownRoute[] }) {
  return <Table label="Routes" rows={routes} columns={columns} keyOf={({ range }) => range} empty="" />;
}

/** Without `network`, it shows all routes. */
export function Routes({ network }: { network?: string }) {
  const all = useFeed(isOperator.value ? sources.routes : undefined)?.value.value ?? [];
  const shown = all.filter(({ networks }) => network === undefined || networks.includes(network));
  if (shown.length === 0) return null;
  return (
    <Section title="Routes">
      <Loaded feed={sources.routes} what="routes">
        {() => <RouteTable routes={shown} />}
      </Loaded>
    </Section>
  );
}
