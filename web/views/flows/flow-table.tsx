/** Conversations as a table, and the notes about nodes whose flows are missing from it. */
import type { Flow, FlowEnd, Flows } from "../../../api/index.ts";
import { joinHostPort } from "../../../base/addr/index.ts";
import { count, formatNumber } from "../../../base/text/index.ts";
import { href } from "../../frame/route.ts";
import { Notice } from "../../widgets/layout.tsx";
import { type Column, Table } from "../../widgets/table.tsx";
import { State, Time } from "../../widgets/text.tsx";
import {
  type Conversation,
  destinationOf,
  nameOf,
  outcomeOf,
  outcomes,
  outcomeWords,
} from "./conversations.ts";

/** `ends`: the same end of every flow of a conversation. */
function End({ ends }: { ends: readonly FlowEnd[] }) {
  const distinct = [...new Map(ends.map((end) => [end.container ?? end.address, end])).values()];
  const [end] = distinct;
  if (!end) return null;
  const { service, address } = end;
  const link = service ? href("services", service) : href("search", "", { q: address });
  return (
    <>
      <a href={link}>
        <bdi>{nameOf(end)}</bdi>
      </a>{" "}
      <span class="muted">({placeOf(end, distinct.length)})</span>
    </>
  );
}

function Destination({ flows, latest: { query } }: Conversation) {
  if (query === undefined) return <End ends={flows.map(({ to }) => to)} />;
  return (
    <>
      <bdi>{query}</bdi> <span class="muted">(DNS query)</span>
    </>
  );
}

function placeOf({ kind, address, service, container, node, names }: FlowEnd, instances: number): string {
  if (kind === "node") return "host";
  if (kind === "outside" && !names) return "outside";
  if (kind === "outside") return instances > 1 ? count(instances, "address", "addresses") : address;
  if (instances > 1) return count(instances, "instance");
  return [service && container, `on ${node ?? "an unknown node"}`].filter(Boolean).join(" ");
}

function Decision(flow: Flow) {
  const { verdict, audit, query, from, to, protocol, port } = flow;
  const { policies = [], reason } = audit ?? flow;
  if (verdict === "allowed" && !audit) {
    const notes = [
      policies.length > 0 && `policy ${policies.join(", ")}`,
      flow.gateway && `via gateway ${flow.gateway}`,
    ].filter(Boolean);
    return notes.length > 0 ? <span class="muted">{notes.join(" · ")}</span> : null;
  }
  const trace = {
    from: from.address,
    to: protocol === "tcp" && port ? joinHostPort(to.address, port) : to.address,
  };
  return (
    <>
      {policies[0] !== undefined && (
        <strong>
          {audit && "audit "}policy{" "}
          <a href={href("networks", policies[0].split("/")[0])}>{policies.join(", ")}</a>:{" "}
        </strong>
      )}
      {reason ?? ""}
      {query === undefined && (
        <>
          {" · "}
          <a href={href("trace", "", trace)}>Trace</a>
        </>
      )}
    </>
  );
}

const columns: readonly Column<Conversation>[] = [
  {
    title: "Verdict",
    cell: ({ latest }) => <State is={outcomeWords[outcomeOf(latest)]} />,
    order: ({ latest }) => outcomes.indexOf(outcomeOf(latest)),
  },
  {
    title: "From",
    cell: ({ flows }) => <End ends={flows.map(({ from }) => from)} />,
    order: ({ latest }) => nameOf(latest.from),
  },
  {
    title: "To",
    cell: (conversation) => <Destination {...conversation} />,
    order: ({ latest }) => destinationOf(latest),
  },
  {
    title: "Port",
    cell: ({ latest: { port, protocol } }) => (port === undefined ? protocol : `${port}/${protocol}`),
    order: ({ latest }) => latest.port ?? 0,
  },
  { title: "Count", cell: (each) => formatNumber(each.count), order: (each) => each.count, class: "number" },
  {
    title: "Last seen",
    cell: ({ latest }) => <Time atMs={latest.atMs} />,
    order: ({ latest }) => -latest.atMs,
    class: "age",
  },
  { title: "Decided by", cell: ({ latest }) => <Decision {...latest} />, class: "wide" },
];

interface FlowTableProps {
  readonly label: string;
  readonly conversations: readonly Conversation[];
  readonly empty: string;
  readonly pageRows: number;
}

export function FlowTable({ conversations, ...rest }: FlowTableProps) {
  return <Table {...rest} rows={conversations} columns={columns} keyOf={({ key }) => key} />;
}

export function FlowGaps({ unobserved, incomplete, unaskedNodes, omitted }: Flows) {
  const gaps = [
    ...nodeNotes("Not observed", unobserved),
    ...nodeNotes("Incomplete", incomplete),
    ...(unaskedNodes > 0
      ? [`${count(unaskedNodes, "node was", "nodes were")} not asked; filter the flows by node`]
      : []),
    ...(omitted > 0
      ? [`${count(omitted, "older flow is", "older flows are")} left out; use the filters of the flows`]
      : []),
  ];
  if (gaps.length === 0) return null;
  return (
    <Notice tone="idle">
      {gaps.map((gap) => (
        <div key={gap}>{gap}</div>
      ))}
    </Notice>
  );
}

const namedNodesMax = 5;

export function nodeNotes(title: string, notes: readonly { node: string; reason: string }[]): string[] {
  return [...Map.groupBy(notes, ({ reason }) => reason)].slice(0, namedNodesMax).map(([reason, own]) => {
    const names = own.slice(0, namedNodesMax).map(({ node }) => node);
    const more = own.length > names.length ? ` and ${formatNumber(own.length - names.length)} more` : "";
    return `${title} on ${names.join(", ")}${more}: ${reason}`;
  });
}
