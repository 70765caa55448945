/** A list of problems, each with its kind, cause, age and fix, and a link to the view that shows more. */
import type { FabricProblem, ProblemKind } from "../../../api/index.ts";
import { count, splitHeadline } from "../../../base/text/index.ts";
import { href, route, setQuery } from "../../frame/route.ts";
import { sources } from "../../live/sources.ts";
import { Fix, Output, State, Time } from "../../widgets/text.tsx";

/** `view` shows the subject if `isNamed`, and otherwise a list that contains it. Without a title, the subject is one. */
const kinds: Readonly<Record<ProblemKind, { title?: string; view?: string; isNamed?: true }>> = {
  store: { title: "Store", view: "nodes" },
  server: { title: "Server", view: "nodes" },
  certificate: { title: "Certificate", view: "nodes" },
  node: { title: "Node", view: "nodes", isNamed: true },
  bgp: { title: "BGP session", view: "nodes" },
  path: { title: "Cut path", view: "nodes" },
  mtu: { title: "Small MTU", view: "nodes" },
  link: { title: "Link", view: "datacenters" },
  pool: { title: "Full pool", view: "networks" },
  names: { title: "DNS" },
  backup: { title: "Backup" },
  component: {},
  check: { title: "Failing check", view: "services", isNamed: true },
};

const ofRoutes: (typeof kinds)[ProblemKind] = { title: "Route", view: "networks" };

/** Number of problems of one kind that are shown at first, so that one outage does not hide another. */
const shownPerKind = 5;

export function Problems({ problems }: { problems: readonly FabricProblem[] }) {
  const groups = [...Map.groupBy(problems, ({ kind }) => kind)];
  if (groups.length === 0) return null;
  return (
    <ul class="problems" aria-label="Problems">
      {groups.map(([kind, group]) => (
        <Group key={kind} name={`${kind}.problems`} problems={group} />
      ))}
    </ul>
  );
}

function Group({ name, problems }: { name: string; problems: readonly FabricProblem[] }) {
  const shown = route.value.query[name] ? problems : problems.slice(0, shownPerKind);
  return (
    <>
      {shown.map((problem) => (
        <Problem key={`${problem.node} ${problem.subject} ${problem.summary}`} {...problem} />
      ))}
      {shown.length < problems.length && (
        <li>
          <button type="button" class="link" onClick={() => setQuery({ [name]: "all" })}>
            Show {count(problems.length - shown.length, "more problem")} of this kind
          </button>
        </li>
      )}
    </>
  );
}

function Problem({ code, kind, subject, node, summary, fix, sinceMs, output }: FabricProblem) {
  // A newer server may know more kinds.
  const known = /^route-/.test(code) ? ofRoutes : kinds[kind];
  const { title = subject.replace(/^./, (first) => first.toUpperCase()), view, isNamed } = known ?? {};
  const checks = sources.fabric.value.value?.checks.failing;
  // The subject of a node's own check is no service.
  const hasView =
    view !== undefined && (kind !== "check" || checks?.some(({ service }) => service === subject));
  const link = hasView ? href(view, isNamed ? subject : "") : node && href("nodes", node);
  const { headline, details } = splitHeadline(summary);
  return (
    <li>
      <div class="kind">
        <State is="failed">{title}</State>
        {sinceMs !== undefined && (
          <span class="muted">
            <Time atMs={sinceMs} as="for" />
          </span>
        )}
      </div>
      <div class="cause">
        <strong>{headline}</strong>
        {details && <p>{details}</p>}
        <Output text={output} />
        {fix && (
          <p>
            <span class="muted">Fix: </span>
            <Fix text={fix} />
          </p>
        )}
      </div>
      {link && <a href={link}>Details</a>}
    </li>
  );
}
