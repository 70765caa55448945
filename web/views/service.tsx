/** One service: its instances, each with its checks and their output. */
import type { InstanceShape } from "../../api/index.ts";
import { count } from "../../base/text/index.ts";
import { href, route } from "../frame/route.ts";
import { keyOnNode, sources } from "../live/sources.ts";
import { Filter, Heading, matcher } from "../widgets/layout.tsx";
import { hiddenKinds, Loaded, RightsNote } from "../widgets/loaded.tsx";
import { type Column, compareNames, Table } from "../widgets/table.tsx";
import { Address, LinkTo, Output, pairsOf, rankOf, State, Tags, Time } from "../widgets/text.tsx";
import { mayExplain } from "./search/dns-answer.tsx";
import { Health, summaryOf } from "./services.tsx";

export function worstFirst<T extends { status: string; node: string; id: string }>(rows: readonly T[]): T[] {
  return rows.toSorted(
    (a, b) => rankOf(a.status) - rankOf(b.status) || compareNames(keyOnNode(a), keyOnNode(b)),
  );
}

function Checks({ checks }: Pick<InstanceShape, "checks">) {
  const failing = checks.filter(({ status }) => status !== "passing");
  const passing = checks.filter(({ status }) => status === "passing");
  const entries = (list: typeof checks) =>
    list.map(({ id, name, status, output, changedAtMs }) => (
      <div key={id} class="check">
        <State is={status}>{name || id}</State>{" "}
        <span class="muted">
          {status} {changedAtMs !== undefined && <Time atMs={changedAtMs} as="for" />}
        </span>
        <Output text={output} />
      </div>
    ));
  if (checks.length === 0) return <span class="muted">no checks</span>;
  return (
    <>
      {entries(failing)}
      {passing.length > 0 && (
        <details>
          <summary>{count(passing.length, "passing check")}</summary>
          {entries(passing)}
        </details>
      )}
    </>
  );
}

const columns: readonly Column<InstanceShape>[] = [
  {
    title: "Instance",
    cell: ({ id, tags, meta }) => (
      <>
        <bdi>{id}</bdi>
        {tags.length + pairsOf(meta).length > 0 && (
          <div class="below">
            <Tags tags={[...tags, ...pairsOf(meta)]} max={24} />
          </div>
        )}
      </>
    ),
    order: ({ id }) => id,
  },
  { title: "Health", cell: ({ status }) => <State is={status} />, order: ({ status }) => rankOf(status) },
  { title: "Node", cell: ({ node }) => <LinkTo view="nodes" name={node} />, order: ({ node }) => node },
  {
    title: "Address",
    cell: ({ address, port, ports = [] }) => (
      <>
        <Address ip={address} port={port} />
        {ports.length > 0 && (
          <div class="muted">{ports.map((each) => `${each.name} ${each.port}`).join(", ")}</div>
        )}
      </>
    ),
    order: ({ address }) => address,
  },
  { title: "Checks", cell: ({ checks }) => <Checks checks={checks} />, class: "wide" },
];

export function ServiceView({ name }: { name: string }) {
  const feed = sources.service(name);
  const instances = feed.value.value ?? [];
  const matches = matcher(route.value.query["filter"]);
  const found = instances.filter(({ id, node, address, tags }) => matches([id, node, address, ...tags]));
  const hidden = hiddenKinds("service", "node");
  const none = hidden.length > 0 ? "No instance is visible." : "This service has no instances.";
  return (
    <>
      <Heading title={<bdi>{name}</bdi>} note={instances.length > 0 && <Health of={summaryOf(instances)} />}>
        {mayExplain.value && <a href={href("search", "", { q: name })}>Explain its name</a>}
        <a href={href("flows", "", { to: name })}>Flows to it</a>
        <Filter label="Filter instances" />
      </Heading>
      <RightsNote kinds={hidden} />
      <Loaded feed={feed} what="this service">
        {() => (
          <Table
            label="Instances"
            rows={worstFirst(found)}
            columns={columns}
            keyOf={keyOnNode}
            empty={instances.length === 0 ? none : "No instance matches."}
          />
        )}
      </Loaded>
    </>
  );
}
