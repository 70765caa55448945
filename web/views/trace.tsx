/** The form for `heddle trace`. A link may fill it in, but only the user starts it, because it sends a probe. */
import { traceByNames, traceEndText, traceVerdict } from "../../api/answers/index.ts";
import type { Trace, TraceHop } from "../../api/index.ts";
import { shellOperands } from "../../base/text/index.ts";
import { route, setQuery } from "../frame/route.ts";
import { useAnswer } from "../live/answer.ts";
import { inquire } from "../live/request.ts";
import { sources } from "../live/sources.ts";
import { Heading, Notice, Section } from "../widgets/layout.tsx";
import { Loaded } from "../widgets/loaded.tsx";
import { type Column, Table } from "../widgets/table.tsx";
import { Fix, LinkTo, State } from "../widgets/text.tsx";

export function TraceView() {
  const { from = "", to = "" } = route.value.query;
  const ends = [from.trim(), to.trim()] as const;
  const answer = useAnswer(JSON.stringify(ends), () => inquire((client) => traceByNames(client, ...ends)));
  const isAsked = answer.askedAtMs.value !== undefined;
  const isRunning = isAsked && !answer.isCurrent.value;
  const isServer =
    sources.process.value.value?.mode === "server" || answer.failure.value?.code === "API_NO_AGENT";
  const field = (name: string, value: string) => ({
    name,
    value,
    spellcheck: false,
    onInput: ({ currentTarget }: { currentTarget: HTMLInputElement }) =>
      setQuery({ [name]: currentTarget.value }),
  });
  return (
    <>
      <Heading
        title="Trace"
        note="Follows one connection through both nodes, and names the hop that breaks it"
      />
      <form
        class="fields"
        onSubmit={(event) => {
          event.preventDefault();
          void answer.ask();
        }}
      >
        <label class="field">
          From
          <input
            {...field("from", from)}
            placeholder="Container, node, name or address"
            autocapitalize="none"
            required
          />
        </label>
        <label class="field">
          To
          <input
            {...field("to", to)}
            placeholder="The same, with a TCP port: db:5432"
            autocapitalize="none"
            required
          />
        </label>
        <button type="submit" class="primary" disabled={isServer || isRunning}>
          {isRunning ? "Tracing…" : "Trace"}
        </button>
      </form>
      {isServer ? (
        <Notice tone="idle">
          <strong>A server cannot trace, because it is on no container network.</strong> Open this page on any
          node, or run there: <code>{`heddle trace ${shellOperands(from || "FROM", to || "TO")}`}</code>
        </Notice>
      ) : (
        isAsked && (
          <Loaded feed={answer} what="trace" isQuiet>
            {(found) => <Hops {...found} />}
          </Loaded>
        )
      )}
    </>
  );
}

const columns: readonly Column<TraceHop & { readonly at: number }>[] = [
  {
    title: "Result",
    cell: ({ state, unchecked }) => (unchecked ? <State is="not checked" /> : <State is={state} />),
  },
  { title: "Node", cell: ({ node }) => <LinkTo view="nodes" name={node} /> },
  { title: "Hop", cell: ({ hop }) => hop },
  {
    title: "Finding",
    cell: ({ text, cure }) => (
      <>
        {text}
        {cure && (
          <div class="muted">
            <Fix text={cure} />
          </div>
        )}
      </>
    ),
    class: "wide",
  },
];

function Hops(found: Trace) {
  const { from, to, port, hops, broken, undecided } = found;
  const isComplete = !undecided && !hops.some(({ unchecked }) => unchecked);
  return (
    <Section
      title={`${traceEndText(from)} → ${to ? traceEndText(to) : "no address"}`}
      note={port && `port ${port}`}
    >
      {broken ? (
        <Notice tone="bad">
          <strong>
            Broken at {broken.hop} on {broken.node}.
          </strong>{" "}
          {broken.text}
          {broken.cure && <Fix text={`; ${broken.cure}`} />}
        </Notice>
      ) : (
        <Notice tone={isComplete ? "good" : "idle"}>
          <strong>{traceVerdict(found)}</strong>
        </Notice>
      )}
      <Table
        label="Hops"
        rows={hops.map((hop, at) => ({ ...hop, at }))}
        columns={columns}
        keyOf={({ at }) => String(at)}
        empty="No hop was checked."
      />
    </Section>
  );
}
