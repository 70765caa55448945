/** `heddle flows`: one line per flow on standard output, and on standard error everything that was not observed. */
import { setTimeout as sleep } from "node:timers/promises";
import {
  type ApiClient,
  type Flow,
  type FlowEnd,
  type Flows,
  flowNotes,
  flowsFollowMs,
  flowsShownMax,
} from "../../api/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { printable, printableJson } from "../../base/files/index.ts";
import { formatNumber } from "../../base/text/index.ts";
import { connect } from "../connection.ts";
import { reportError } from "../exit.ts";
import { type RemoteOptions, wholeNumber } from "../options.ts";
import { print } from "../print.ts";

const filters = ["from", "to", "port", "node", "network", "policy"] as const;

export interface FlowsOptions extends RemoteOptions, Partial<Record<(typeof filters)[number], string>> {
  readonly dropped?: boolean;
  readonly allowed?: boolean;
  readonly audit?: boolean;
  readonly follow?: boolean;
  readonly limit: string;
}

/** A longer cell, such as an invented DNS name, shifts only its own line. */
const columnCharsMax = 100;

export async function flows(options: FlowsOptions): Promise<void> {
  const client = connect(options);
  const filter = filterOf(options);
  const read = (more: Record<string, string>) => readFlows(client, { ...filter, ...more });
  const limit = String(wholeNumber("--limit", options.limit, 0, flowsShownMax));
  const recent = await read({ limit, ...(options.follow && { follow: "true" }) });
  if (options.follow) return follow(recent, (cursor) => read({ limit: `${flowsShownMax}`, cursor }), options);
  const given = filters.flatMap((name) => (name in filter ? [`--${name} ${filter[name]}`] : []));
  // A mistyped name also matches nothing.
  const matching =
    given.length > 0 ? printable(` match ${given.join(" ")}; check the spelling, or omit a filter`) : "";
  const kind = options.audit ? "audited" : filter["verdict"];
  const nothing = `no ${kind ? `${kind} ` : ""}flows${matching}`;
  print(options, recent, () => new FlowLines().of(recent.flows).join("\n") || nothing);
  if (!options.json) for (const note of flowNotes(recent)) warn(note);
}

export function readFlows(client: ApiClient, query: Readonly<Record<string, string>>): Promise<Flows> {
  return client.json<Flows>("GET", `/v1/heddle/flows?${new URLSearchParams(query)}`);
}

/** Ends when standard output closes. A failed request is repeated with the same cursor, so it loses nothing. */
async function follow(
  first: Flows,
  next: (cursor: string) => Promise<Flows>,
  { json = false }: FlowsOptions,
) {
  const lines = new FlowLines();
  let noted: readonly string[] = [];
  let isFailing = false;
  let cursor = "";
  const show = (found: Flows) => {
    for (const line of json ? found.flows.map(printableJson) : lines.of(found.flows))
      process.stdout.write(`${line}\n`);
    const notes = flowNotes(found);
    for (const note of notes) if (!noted.includes(note)) warn(note);
    noted = notes;
    cursor = found.cursor ?? "";
    isFailing = false;
  };
  let isRead = true;
  process.stdout.once("error", () => {
    isRead = false;
  });
  show(first);
  while (isRead) {
    await sleep(flowsFollowMs);
    await next(cursor).then(show, (error: unknown) => {
      if (!isFailing) reportError(error, "heddle flows", json);
      isFailing = true;
    });
  }
}

/** @throws CLI_USAGE */
function filterOf(options: FlowsOptions): Record<string, string> {
  const given = filters.flatMap((name) =>
    options[name] === undefined ? [] : [[name, options[name]] as const],
  );
  const [empty] = given.find(([, value]) => value === "") ?? [];
  if (empty)
    throw new FabricError("CLI_USAGE", `read --${empty}: the value is empty; give one, or omit the option`);
  return {
    ...Object.fromEntries(given),
    ...(options.port !== undefined && { port: String(wholeNumber("--port", options.port, 0, 65_535)) }),
    ...(options.dropped && { verdict: "refused" }),
    ...(options.allowed && { verdict: "allowed" }),
    ...(options.audit && { audit: "true" }),
  };
}

const heading = ["TIME", "VERDICT", "FROM", "TO", "PORT", "NETWORK", "NODE", "COUNT", "DECIDED BY"];

/** A table that continues: the heading comes once, and a column never gets narrower. */
export class FlowLines {
  #widths: readonly number[] | undefined;

  of(found: readonly Flow[]): readonly string[] {
    if (found.length === 0) return [];
    const rows = [...(this.#widths ? [] : [heading]), ...found.map((flow) => cellsOf(flow).map(printable))];
    const widths = heading.map((_, i) =>
      Math.max(this.#widths?.[i] ?? 0, ...rows.map((row) => Math.min(row[i]?.length ?? 0, columnCharsMax))),
    );
    this.#widths = widths;
    return rows.map((row) =>
      row
        .map((cell, i) => cell.padEnd(widths[i] ?? 0))
        .join("  ")
        .trimEnd(),
    );
  }
}

function cellsOf({
  atMs,
  verdict,
  from,
  to,
  via,
  protocol,
  port,
  policies = [],
  reason,
  audit,
  query,
  ...flow
}: Flow): string[] {
  const both = (...names: readonly (string | undefined)[]) =>
    [...new Set(names)].filter(Boolean).join(" → ") || "-";
  const dialled = via && `${via.address.includes(":") ? `[${via.address}]` : via.address}:${via.port}`;
  const viaService = via?.service === undefined || via.service === to.service ? "" : `${via.service} `;
  const reached = dialled ? `${endText(to)} via ${viaService}${dialled}` : endText(to);
  const service = port === undefined ? protocol : `${port}/${protocol}`;
  const decision = audit
    ? [`${audit.policies.join(", ")} would refuse`, audit.reason]
    : [policies.join(", "), reason];
  return [
    new Date(atMs).toTimeString().slice(0, 8),
    audit ? "audit" : verdict,
    endText(from),
    query ?? (flow.gateway === undefined ? reached : `${reached} via gateway ${flow.gateway}`),
    query === undefined ? service : "DNS",
    both(from.network, to.network),
    both(from.node, to.node),
    flow.open ? `${formatNumber(flow.count)} (${formatNumber(flow.open)} open)` : formatNumber(flow.count),
    decision.filter(Boolean).join(": ") || "-",
  ];
}

function endText({ kind, address, node, container, service, names: [lookedUp] = [] }: FlowEnd): string {
  const name = kind === "node" ? `node ${node}` : (container ?? lookedUp);
  const names = [name, service === undefined || service === name ? undefined : `[${service}]`];
  return [...names, address].filter(Boolean).join(" ");
}

function warn(note: string): void {
  process.stderr.write(`heddle: ${printable(note)}\n`);
}
