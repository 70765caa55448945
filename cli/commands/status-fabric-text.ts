/**
 * The text of `heddle status --fabric`: the problems with their fixes, one row per aspect, and the facts that were not
 * observed. Pure. Its length does not grow with the fabric.
 */
import type { FabricProblem, FabricStatus, Flow, FlowEnd, ProblemKind } from "../../api/index.ts";
import { printable } from "../../base/files/index.ts";
import { ago, count, formatAge, formatNumber, someOf } from "../../base/text/index.ts";
import { type Columns, fixText, summaryTable, summaryText } from "../summary-layout.ts";

type Row = readonly [name: string, state: string, summary: string];

/** Maximum number of problems per kind, of pools, and of servers. */
const shownMax = 5;

export function fabricText(status: FabricStatus, refused: readonly Flow[] = [], columns?: Columns): string {
  const { datacenter, observedBy, problems, problemCounts, unobserved } = status;
  const total = Object.values(problemCounts).reduce((sum, each) => sum + each, 0);
  const well = unobserved.length > 0 ? "no problem in what was observed" : "all is well";
  const calm = refused.length > 0 ? "no fault, but connections are being refused" : well;
  const verdict = total > 0 ? count(total, "problem") : status.state === "ok" ? calm : "state unknown";
  const listed = [...Map.groupBy(problems, ({ kind }) => kind)].flatMap(([kind, all]) => {
    const more = (problemCounts[kind] ?? 0) - shownMax;
    const shown = all.slice(0, shownMax).map((problem) => problemText(problem, status.observedAtMs, columns));
    return more > 0 ? [...shown, field(kind, `… and ${formatNumber(more)} more; --json lists them`)] : shown;
  });
  const gaps = unobserved.map(({ subject, reason, nodes }) =>
    summaryText(
      "not observed: ",
      `${subject}${nodes ? ` (${someOf(nodes)})` : ""}: ${reason}`,
      "  ",
      columns,
    ),
  );
  const aspects = overview(status).map(([name, state, summary]) => ({ name, state, summary }));
  return [
    printable(`fabric ${datacenter}: ${verdict} (seen from ${observedBy})`),
    ...listed,
    ...(refused.length > 0 ? [refusalsText(refused)] : []),
    ...(status.servers.length > 0 ? [summaryTable("ASPECT", aspects, columns)] : []),
    ...(gaps.length > 0 ? [gaps.join("\n")] : []),
  ].join("\n\n");
}

function problemText(
  { kind, summary, sinceMs, output, fix }: FabricProblem,
  nowMs: number,
  columns: Columns,
): string {
  return [
    summaryText(field(kind, ""), summary, field("  details", ""), columns),
    ...(output ? [field("  output", output.trim().replaceAll(/\s*\n\s*/g, " "))] : []),
    ...(sinceMs === undefined ? [] : [field("  since", `${timeOf(sinceMs)} (${ago(nowMs - sinceMs)})`)]),
    fixText(field("  fix", ""), fix, columns),
  ].join("\n");
}

function refusalsText(refused: readonly Flow[]): string {
  const name = ({ service, container, address }: FlowEnd) => service ?? container ?? address;
  const lines = refused.map(({ from, to, protocol, port, policies = [], reason }) => {
    const cause = [policies.length > 0 && `policy ${policies.join(", ")}`, reason].filter(Boolean).join(": ");
    return field(
      "refused",
      `${name(from)} → ${name(to)} ${port === undefined ? "" : `${port}/`}${protocol}; ${cause}`,
    );
  });
  return [...[...new Set(lines)].slice(0, shownMax), field("  see", "`heddle flows --dropped`")].join("\n");
}

function field(name: string, text: string): string {
  return printable(`${name.padEnd(11)} ${text}`);
}

/** A node with a wrong clock may report any number. */
function timeOf(atMs: number): string {
  return new Date(atMs).toJSON()?.replace(/\.\d+Z$/, "Z") ?? "an invalid time";
}

function overview(status: FabricStatus): Row[] {
  const { servers, store, nodes, paths, bgp, links, certificates, checks, maintenance, observedAtMs } =
    status;
  const { backups = [] } = status;
  const isOutdated = store.state === "lost";
  const stateOf = (isKnown: boolean, ...kinds: ProblemKind[]) =>
    kinds.some((kind) => status.problemCounts[kind]) ? "degraded" : isKnown && !isOutdated ? "ok" : "unknown";
  const isReported = !nodes.some(({ state }) => state === "unobserved");
  const ends = certificates.map(({ kind, subject, expiresAtMs }) => {
    const leftMs = expiresAtMs - observedAtMs;
    return `${kind === "authority" ? subject : `${kind} ${subject}`} ${leftMs > 0 ? `expires in ${formatAge(leftMs)}` : "has expired"}`;
  });
  const planned = maintenance.map(({ node, service }) =>
    service ? `service ${service} on ${node}` : `node ${node}`,
  );
  const hasTroubledNode = nodes.some(({ state }) => state === "down" || state === "degraded");
  const rows: (Row | false)[] = [
    ["store", store.state, storeText(store)],
    ["servers", stateOf(true, "server"), serversText(servers)],
    ["nodes", hasTroubledNode ? "degraded" : stateOf(isReported), nodesText(nodes)],
    nodes.length > 1 && [
      "paths",
      stateOf(isReported && paths.unprobed === 0, "path", "mtu"),
      pathsText(paths),
    ],
    ...poolRows(status, isReported && !isOutdated),
    bgp.sessions > 0 && [
      "bgp",
      stateOf(isReported, "bgp"),
      `${formatNumber(bgp.established)} of ${count(bgp.sessions, "session")} established`,
    ],
    links.length > 0 && [
      "links",
      stateOf(true, "link"),
      someOf(links.map(({ name, state }) => `${name} ${state}`)),
    ],
    ends.length > 0 && ["certificates", stateOf(true, "certificate"), someOf(ends)],
    backups.length > 0 && [
      "backups",
      backups.every(({ state }) => state === "unwatched") ? "unwatched" : stateOf(true, "backup"),
      backupsText(backups, observedAtMs),
    ],
    [
      "checks",
      stateOf(true, "check"),
      `${formatNumber(checks.failingCount)} of ${formatNumber(checks.total)} failing`,
    ],
    planned.length > 0 && ["maintenance", "planned", someOf(planned, shownMax)],
  ];
  return rows.filter((row) => row !== false);
}

function backupsText(backups: NonNullable<FabricStatus["backups"]>, nowMs: number): string {
  const [last] = backups.toSorted((a, b) => (b.goodAtMs ?? 0) - (a.goodAtMs ?? 0));
  if (last?.goodAtMs === undefined) return "none has succeeded";
  return `last good one ${ago(nowMs - last.goodAtMs)}, on ${last.server}: ${last.file}`;
}

function storeText({ engine, members, advice }: FabricStatus["store"]): string {
  if (members.length === 0) return engine;
  const answering = members.filter(({ state }) => state === "answering");
  const others = members
    .filter(({ state }) => state !== "answering")
    .map(({ address, state }) => `${address} ${state}`);
  const counted = `${engine}, ${answering.length} of ${count(members.length, "member")}`;
  return [counted, others.length > 0 && someOf(others), advice].filter(Boolean).join("; ");
}

function serversText(servers: FabricStatus["servers"]): string {
  const present = servers.filter(({ state }) => state === "present").length;
  const each = servers.map(({ name, address, version, state }) => {
    const isShared = servers.some((other) => other.name === name && other.address !== address);
    return `${isShared ? address : name} (${state === "present" ? version : state})`;
  });
  return `${present} of ${servers.length}: ${someOf(each, shownMax)}`;
}

function nodesText(nodes: FabricStatus["nodes"]): string {
  if (nodes.length === 0) return "none has joined";
  const states = [...Map.groupBy(nodes, ({ state }) => state)].map(
    ([state, { length }]) => `${formatNumber(length)} ${state === "maintenance" ? "in maintenance" : state}`,
  );
  const versions = [...Map.groupBy(nodes, ({ version }) => version || "an unknown version")].map(
    ([version, { length }]) => `${formatNumber(length)} with ${version}`,
  );
  return `${states.sort().join(", ")}; ${someOf(versions)}`;
}

function pathsText({ probed, unprobed, failingCount }: FabricStatus["paths"]): string {
  const rest = unprobed > 0 ? `, ${formatNumber(unprobed)} not probed` : "";
  return probed + unprobed === 0
    ? "none is probed"
    : `${formatNumber(failingCount)} of ${formatNumber(probed)} failing${rest}`;
}

/** The fullest pools. */
function poolRows({ pools }: FabricStatus, isKnown: boolean): Row[] {
  const share = ({ state, used, size }: (typeof pools)[number]) =>
    Number(state === "full") + Number(used) / Number(size);
  const rows = pools
    .toSorted((a, b) => share(b) - share(a))
    .slice(0, shownMax)
    .map(({ network, pool, used, free, state }): Row => {
      const counts = `${formatNumber(BigInt(used))} used, ${formatNumber(BigInt(free))} free`;
      return ["pool", state === "ok" && !isKnown ? "unknown" : state, `${pool} of ${network}: ${counts}`];
    });
  const more = pools.length - shownMax;
  return more > 0
    ? [...rows, ["pool", "", `… and ${formatNumber(more)} more; see \`heddle ipam show\``]]
    : rows;
}
