/** The answer of this node's DNS server for a name, with the reason for each instance: `heddle explain`. */
import { computed } from "@preact/signals";
import { useLayoutEffect } from "preact/hooks";
import { formatDuration } from "../../../base/text/index.ts";
import type { ExplainedInstance, Explanation } from "../../../dns/index.ts";
import { route, visits } from "../../frame/route.ts";
import { useAnswer } from "../../live/answer.ts";
import { request } from "../../live/request.ts";
import { keyOnNode, sources } from "../../live/sources.ts";
import { isOperator } from "../../live/standing.ts";
import { Choices, Notice, Section } from "../../widgets/layout.tsx";
import { Loaded } from "../../widgets/loaded.tsx";
import { type Column, Table } from "../../widgets/table.tsx";
import { Address, LinkTo, Output, State, type Tone } from "../../widgets/text.tsx";

const verdicts: Readonly<Record<ExplainedInstance["verdict"], readonly [Tone, string]>> = {
  named: ["good", "in the answer"],
  panic: ["warn", "in the answer, because too few instances are healthy"],
  subset: ["idle", "in the answers to other clients"],
  "other-tag": ["idle", "left out: it lacks the tag"],
  "other-zone": ["idle", "left out: this zone has a healthy instance"],
  "other-network": ["idle", "left out: it is in a network that is closed to the client"],
  "other-port": ["idle", "left out: it lacks the port"],
  unreachable: ["idle", "left out: the client cannot reach its network"],
  maintenance: ["idle", "left out: in maintenance"],
  "node-down": ["bad", "left out: its node is down"],
  critical: ["bad", "left out: a check is critical"],
  warning: ["warn", "left out: a check warns"],
  damped: ["warn", "left out: its health changed too often"],
};

const columns: readonly Column<ExplainedInstance>[] = [
  { title: "Instance", cell: ({ id }) => <bdi>{id}</bdi> },
  { title: "Node", cell: ({ node }) => <LinkTo view="nodes" name={node} /> },
  { title: "Address", cell: ({ address, port }) => <Address ip={address} port={port} /> },
  {
    title: "Verdict",
    cell: ({ verdict, failing }) => (
      <>
        <State is={verdicts[verdict][1]} tone={verdicts[verdict][0]} />{" "}
        <span class="muted">
          {failing.length > 0 && `(${failing.map(({ name, id }) => name || id).join(", ")})`}
        </span>
      </>
    ),
    class: "wide",
  },
];

const types = ["A", "AAAA", "SRV", "TXT"].map((title, at) => ({ title, value: at === 0 ? "" : title }));

/** An explanation needs an agent, and the same right as its status. */
export const mayExplain = computed(
  () => isOperator.value && (sources.process.value.value?.mode ?? "server") !== "server",
);

/** Asks at each search instead of following the route, because a name outside Heddle's domains goes to other DNS servers. */
export function DnsAnswer({ name }: { name: string }) {
  const path = `/v1/heddle/explain?${new URLSearchParams({ name, type: route.value.query["type"] || "A" })}`;
  const answer = useAnswer(path, () => request<Explanation>("GET", path));
  useLayoutEffect(() => void answer.ask(), [answer, visits.value]);
  return (
    <Section title="DNS" note={name} actions={<Choices name="type" choices={types} />}>
      {answer.failure.value?.code === "API_NO_AGENT" ? (
        <Notice tone="idle">
          A server answers no DNS queries. Open this page on any node to have names explained.
        </Notice>
      ) : (
        <Loaded feed={answer} what="explain this name">
          {(body) => <Explained {...body} />}
        </Loaded>
      )}
    </Section>
  );
}

function Explained({ reply, choices, ttl, staleForMs, hidden = [] }: Explanation) {
  const instances = choices.flatMap((choice, at) =>
    choice.instances.map((instance) => ({ ...instance, at })),
  );
  const keyOf = (row: (typeof instances)[number]) => `${row.at} ${keyOnNode(row)}`;
  return (
    <>
      <Notice tone={reply.outcome === "answer" ? "good" : "warn"}>
        <strong>{reply.rcode}:</strong> {[reply.meaning, ...hidden].join("; ")}
        <div class="muted">
          TTL {ttl.seconds} s: {ttl.reason}
          {staleForMs !== undefined && `. No contact with a server for ${formatDuration(staleForMs)}`}
        </div>
        <Output text={[...reply.answers, ...reply.additionals].join("\n")} />
      </Notice>
      {instances.length > 0 && (
        <Table label="Candidates" rows={instances} columns={columns} keyOf={keyOf} empty="" pageRows={10} />
      )}
    </>
  );
}
