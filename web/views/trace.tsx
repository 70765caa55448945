/** The form for `heddle trace`. A link may fill it in, but only the user starts it, because it sends a probe. */
import { useSignal } from "@preact/signals";
import type { ContainerList, Trace, TraceHop } from "../../api/index.ts";
import { shellOperands } from "../../base/text/index.ts";
import { route, setQuery } from "../frame/route.ts";
import { type Outcome, request } from "../live/request.ts";
import { sources } from "../live/sources.ts";
import { Heading, Notice, Section } from "../widgets/layout.tsx";
import { Failure } from "../widgets/loaded.tsx";
import { type Column, Table } from "../widgets/table.tsx";
import { Fix, LinkTo, State } from "../widgets/text.tsx";
import { readAddress } from "./search/read-address.ts";

export function TraceView() {
  const outcome = useSignal<Outcome<Trace> | "running" | undefined>(undefined);
  const { from = "", to = "", port = "" } = route.value.query;
  const run = async () => {
    outcome.value = "running";
    const ends = await withAddresses({ from: from.trim(), to: to.trim() });
    const body = JSON.stringify({ ...ends, ...(port && { port: Number(port) }) });
    outcome.value = await request<Trace>("POST", "/v1/heddle/trace", { body });
  };
  const found = outcome.value === "running" ? undefined : outcome.value;
  const isServer = sources.process.value.value?.mode === "server" || found?.failure?.code === "API_NO_AGENT";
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
          void run();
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
            placeholder="Container, node, name or address"
            autocapitalize="none"
            required
          />
        </label>
        <label class="field short">
          TCP port
          <input {...field("port", port)} type="number" min={1} max={65535} placeholder="optional" />
        </label>
        <button type="submit" class="primary" disabled={isServer || outcome.value === "running"}>
          {outcome.value === "running" ? "Tracing…" : "Trace"}
        </button>
      </form>
      {isServer ? (
        <Notice tone="idle">
          <strong>A server cannot trace, because it is on no container network.</strong> Open this page on any
          node, or run there:{" "}
          <code>{`heddle trace ${shellOperands(from || "FROM", targetOf(to || "TO", port))}`}</code>
        </Notice>
      ) : (
        found &&
        (found.failure ? <Failure failure={found.failure} action="trace" /> : <Hops {...found.body} />)
      )}
    </>
  );
}

/** A node knows only its own containers by name. The page shows those of all nodes, so it accepts all their names. */
async function withAddresses({ from, to }: { from: string; to: string }) {
  if (readAddress(from) && readAddress(to)) return { from, to };
  const { body } = await request<ContainerList>("GET", "/v1/heddle/containers");
  const addressOf = (name: string) => {
    const [only, ...others] = body?.containers.filter(({ container }) => container?.name === name) ?? [];
    return others.length === 0 ? only?.addresses.toSorted(ipv4First)[0] : undefined;
  };
  return { from: addressOf(from) ?? from, to: addressOf(to) ?? to };
}

const ipv4First = (a: string, b: string) => Number(a.includes(":")) - Number(b.includes(":"));

function targetOf(to: string, port: string): string {
  if (port === "") return to;
  return `${to.includes(":") ? `[${to}]` : to}:${port}`;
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

function Hops({ from, to, port, hops, broken }: Trace) {
  const isComplete = !hops.some(({ unchecked }) => unchecked);
  const success =
    port === undefined ? "Pings pass. Add a port to try a connection." : "The connection works.";
  return (
    <Section title={`${nameOf(from)} → ${to ? nameOf(to) : "no address"}`} note={port && `port ${port}`}>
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
          <strong>{isComplete ? success : "No hop is broken, but some were not checked."}</strong>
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

function nameOf({ kind, address, container, node }: Trace["from"]): string {
  const name = kind === "node" ? node : container;
  return name === undefined ? address : `${name} (${address})`;
}
