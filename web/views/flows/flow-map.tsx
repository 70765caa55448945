/**
 * The map of which service talks to which: clients on the left, servers on the right. A service that is both stands on both
 * sides, so that no line passes behind a box and cycles need no special case.
 */
import { useSignal } from "@preact/signals";
import { useLayoutEffect, useRef } from "preact/hooks";
import { count } from "../../../base/text/index.ts";
import { href, route } from "../../frame/route.ts";
import { type Conversation, type Edge, graphOf, outcomeWords } from "./conversations.ts";

const edgesMax = 30;
const rowPx = 40;
const boxPx = 28;
/** Generous width of a character. */
const charPx = 7.6;

/** A pair may be allowed on one port and refused on another, so each outcome has a track of its own. */
const tracks = {
  refused: { tone: "bad", shiftPx: 5 },
  audit: { tone: "warn", shiftPx: -5 },
  allowed: { tone: "", shiftPx: 0 },
};

type Side = "from" | "to";

export function FlowMap({ conversations }: { conversations: readonly Conversation[] }) {
  const frame = useRef<SVGSVGElement>(null);
  const width = useSignal(0);
  const pointed = useSignal<{ readonly side: Side; readonly name: string } | undefined>(undefined);
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) => (width.value = entry?.contentRect.width ?? 0));
    if (frame.current) observer.observe(frame.current);
    return () => observer.disconnect();
  }, []);

  const { clients, servers, edges, omitted } = graphOf(conversations, edgesMax);
  const height = rowPx * Math.max(clients.length, servers.length);
  const boxWidth = Math.min(220, width.value * 0.36);
  const left = { from: 1, to: width.value - boxWidth - 1 };
  const middleOf = (names: readonly string[], name: string) =>
    ((names.indexOf(name) + 0.5) * height) / names.length;

  const line = (edge: Edge) => {
    const { tone, shiftPx: shift } = tracks[edge.outcome];
    const start = `${left.from + boxWidth} ${middleOf(clients, edge.from) + shift}`;
    const endY = middleOf(servers, edge.to) + shift;
    const bend = width.value / 2;
    const isFaint = pointed.value && edge[pointed.value.side] !== pointed.value.name;
    return (
      <path
        key={JSON.stringify([edge.from, edge.to, edge.outcome])}
        class={`${tone} ${isFaint ? "faint" : ""}`}
        stroke-width={edge.outcome === "allowed" ? Math.min(4, 1.5 + Math.log10(edge.count)) : 2}
        d={`M${start} C${bend} ${middleOf(clients, edge.from) + shift} ${bend} ${endY} ${left.to} ${endY}`}
      >
        <title>{`${edge.from} → ${edge.to}: ${outcomeWords[edge.outcome]}`}</title>
      </path>
    );
  };
  const box = (side: Side, names: readonly string[], name: string) => {
    const y = middleOf(names, name);
    const charsMax = Math.floor((boxWidth - 16) / charPx);
    const point = () => (pointed.value = { side, name });
    const leave = () => (pointed.value = undefined);
    const link = href("flows", "", { ...route.value.query, [side]: name });
    return (
      <a key={name} href={link} onPointerEnter={point} onFocus={point} onPointerLeave={leave} onBlur={leave}>
        <title>{`Flows ${side} ${name}`}</title>
        <rect x={left[side]} y={y - boxPx / 2} width={boxWidth} height={boxPx} rx={6} />
        <text x={left[side] + 10} y={y}>
          {name.length > charsMax ? `${name.slice(0, charsMax - 1)}…` : name}
        </text>
      </a>
    );
  };
  return (
    <div class="map">
      <div class="legend">
        <span>Clients</span>
        <span>
          Solid: allowed. Dashed: refused.
          {edges.some(({ outcome }) => outcome === "audit") && " Dotted: an audit policy would refuse it."}
          {omitted > 0 && ` ${count(omitted, "line")} left out; use the filters.`}
        </span>
        <span>Servers</span>
      </div>
      <svg ref={frame} height={height} aria-label="Map of flows">
        {width.value > 0 && (
          <>
            {edges.toReversed().map(line)}
            <g>{clients.map((name) => box("from", clients, name))}</g>
            <g>{servers.map((name) => box("to", servers, name))}</g>
          </>
        )}
      </svg>
    </div>
  );
}
