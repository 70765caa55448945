/**
 * The first view: everything that is broken now. It claims health only from a current status of the whole fabric. Without
 * one, it shows the status of the serving process and the failing checks that the token may read.
 */
import type { FabricProblem, FabricStatus, ProcessStatus } from "../../../api/index.ts";
import { count } from "../../../base/text/index.ts";
import { sources } from "../../live/sources.ts";
import { standingOf } from "../../live/standing.ts";
import { Heading, Notice, Section } from "../../widgets/layout.tsx";
import { hiddenKinds, Loaded } from "../../widgets/loaded.tsx";
import { type Column, Table } from "../../widgets/table.tsx";
import { Fix, LinkTo, State, Time } from "../../widgets/text.tsx";
import { isRefusing, Refusals } from "../flows/refusals.tsx";
import { CheckTable } from "../node.tsx";
import { Overview } from "./overview.tsx";
import { Problems } from "./problems.tsx";

export function problemCount({ problemCounts }: FabricStatus): number {
  return Object.values(problemCounts).reduce((sum, each) => sum + each, 0);
}

export function Now() {
  const { value, failure } = sources.fabric;
  const status = value.value;
  const standing = standingOf(sources.fabric);
  const isPartial = failure.value !== undefined || status?.state === "unknown";
  const observed = status && (
    <>
      seen by {status.observedBy}, <Time atMs={status.observedAtMs} />
    </>
  );
  const title =
    status && !isPartial && standing === "live" ? (
      <Verdict {...status} />
    ) : (
      <State is="unknown">{standing === "updating" ? "Looking…" : "State unknown"}</State>
    );
  return (
    <>
      <Heading title={title} note={observed} />
      <Loaded feed={sources.fabric} what="the status of the fabric">
        {(fabric) => <Fabric {...fabric} />}
      </Loaded>
      {isPartial && <Fallback />}
      {!isPartial && <Refusals />}
      {status && <Remarks {...status} />}
    </>
  );
}

function Verdict(status: FabricStatus) {
  if (status.state !== "ok") return <State is="failed">{count(problemCount(status), "problem")}</State>;
  if (isRefusing.value) return <State is="warning">No fault, but connections are being refused</State>;
  return (
    <State is="ok">{status.unobserved.length > 0 ? "No problem observed" : "The fabric is healthy"}</State>
  );
}

function Fabric(status: FabricStatus) {
  const unlisted = problemCount(status) - status.problems.length;
  return (
    <>
      {status.state !== "unknown" && <Overview status={status} />}
      <Problems problems={status.problems} />
      {unlisted > 0 && (
        <Notice tone="idle">
          {count(unlisted, "further problem is", "further problems are")} not listed.
        </Notice>
      )}
    </>
  );
}

function Fallback() {
  const process = sources.process.value.value;
  const none = hiddenKinds("service", "node").length > 0 ? "No failing check is visible." : "No check fails.";
  return (
    <>
      {process && (
        <Section title={`This ${process.mode === "server" ? "server" : "node"}`} note={process.node}>
          <Problems problems={problemsOf(process)} />
          {problemsOf(process).length === 0 && <p class="empty">All its components are ok.</p>}
        </Section>
      )}
      <Section title="Failing checks">
        <Loaded feed={sources.failingChecks} what="checks">
          {(checks) => <CheckTable checks={checks} empty={none} />}
        </Loaded>
      </Section>
    </>
  );
}

function problemsOf({ components, node }: ProcessStatus): FabricProblem[] {
  return components.flatMap(({ name, problems = [] }) =>
    problems.map((problem) => ({
      ...problem,
      kind: "component",
      subject: name,
      node,
      summary: `${name}: ${problem.summary}`,
    })),
  );
}

const maintenanceColumns: readonly Column<FabricStatus["maintenance"][number]>[] = [
  { title: "Node", cell: ({ node }) => <LinkTo view="nodes" name={node} /> },
  { title: "Service", cell: ({ service }) => (service ? <LinkTo view="services" name={service} /> : "all") },
  { title: "Since", cell: ({ sinceMs }) => <Time atMs={sinceMs} /> },
  { title: "Reason", cell: ({ reason }) => reason, class: "wide" },
];

const unobservedColumns: readonly Column<FabricStatus["unobserved"][number]>[] = [
  { title: "Facts", cell: ({ subject }) => subject },
  {
    title: "Reason",
    cell: ({ reason, nodes = [] }) => (
      <>
        <Fix text={reason} /> <span class="muted">{nodes.join(", ")}</span>
      </>
    ),
    class: "wide",
  },
];

function Remarks({ maintenance, unobserved }: FabricStatus) {
  const keyOf = (row: object) => JSON.stringify(row);
  return (
    <>
      {unobserved.length > 0 && (
        <Section title="Not observed">
          <Table
            label="Not observed"
            rows={unobserved}
            columns={unobservedColumns}
            keyOf={keyOf}
            empty=""
            pageRows={10}
          />
        </Section>
      )}
      {maintenance.length > 0 && (
        <Section title="In maintenance">
          <Table
            label="In maintenance"
            rows={maintenance}
            columns={maintenanceColumns}
            keyOf={keyOf}
            empty=""
            pageRows={10}
          />
        </Section>
      )}
    </>
  );
}
