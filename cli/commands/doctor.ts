/** `heddle doctor [--fix]`: lists problems on this host, each with a command that fixes it. Exit status 1 if there are any. */

import { join } from "node:path";
import type { ComponentStatus } from "../../api/index.ts";
import { messageOf } from "../../base/errors/index.ts";
import { printable } from "../../base/files/index.ts";
import { type Problem, type ShownProblem, shown, traitsOf } from "../../base/problems/index.ts";
import { count, someOf } from "../../base/text/index.ts";
import {
  apiSockets,
  crashNotes,
  type Examination,
  endedProcesses,
  examineHost,
  type HostUses,
  obstacleOf,
  type RunningProcess,
  runningProcesses,
  runsEtcd,
} from "../../daemon/index.ts";
import { loadFastPathObstacles } from "../../features/index.ts";
import { missingCapabilities } from "../../kernel/index.ts";
import { confirmedReading, hasSettled, settleTimeoutMs } from "../confirmed-reading.ts";
import { connect } from "../connection.ts";
import { print } from "../print.ts";
import { checkRoot } from "../privileges.ts";
import { askProcess, silenceOf } from "../silent-process.ts";
import { summaryText, terminalColumns } from "../summary-layout.ts";

interface DoctorOptions {
  readonly runDir: string;
  readonly dataDir: string;
  readonly fix?: boolean;
  readonly json?: boolean;
}

type Gap = Examination["unknown"][number];
type Row = Pick<ComponentStatus, "name" | "state" | "summary">;

/** The facts that a process on this host reports, or why it does not. */
interface Reported {
  readonly facts?:
    | { readonly uses: HostUses }
    | { readonly controlPort: number; readonly isControlDualStack: boolean };
  readonly rows?: readonly ComponentStatus[];
  readonly gap?: Gap;
  readonly silence?: Problem | undefined;
}

const fabricGap: Gap = {
  check: "fabric",
  reason: "other nodes, paths, servers and the store; run `heddle status --fabric`",
};

function capabilityGap(): typeof fabricGap | undefined {
  const missing = missingCapabilities().join(" and ");
  if (missing === "") return undefined;
  return { check: "privileged state", reason: `this process lacks ${missing}, which an agent needs too` };
}

export interface Findings extends Examination {
  /** Rows of the status that are starting or degraded, and whose problems are not those of the host. */
  readonly degraded: readonly Row[];
}

export async function doctor(options: DoctorOptions): Promise<void> {
  const found = await examine(options);
  print(options, found, () => findingsText(found));
  if (found.obstacles.length > 0) process.exitCode = 1;
}

/** @throws CLI_PERMISSION, KERNEL_PERMISSION */
export function examine(options: DoctorOptions): Promise<Findings> {
  return confirmedReading({
    read: () => examineOnce(options),
    problemsOf: ({ obstacles, degraded }) => [
      ...obstacles.map(({ check }) => check),
      ...degraded.filter(({ state }) => state !== "starting").map(({ name }) => name),
    ],
    // After a fix, another reading would get the agent's probes from before it.
    settle: async ({ obstacles, fixed }) =>
      fixed.length === 0 && obstacles.every(({ check }) => check !== "process") && settle(options.runDir),
  });
}

/** Returns false without a process, because nothing is then about to change the host. */
async function settle(runDir: string): Promise<boolean> {
  const clients = runningProcesses(runDir).map(({ role }) =>
    clientOf(runDir, role === "server" ? "server" : "agent", { timeoutMs: settleTimeoutMs }),
  );
  return clients.length > 0 && (await Promise.all(clients.map(hasSettled))).every(Boolean);
}

async function examineOnce({ runDir, dataDir, fix = false }: DoctorOptions): Promise<Findings> {
  if (fix) checkRoot("apply fixes to this host", "`heddle doctor` checks a part of the host");
  const processes = runningProcesses(runDir);
  const ofAgent = processes.find(({ role }) => role !== "server");
  const ofServer = processes.find(({ role }) => role === "server");
  const [agent, server]: readonly [Reported, Reported] = await Promise.all([
    ofAgent ? askAgent(runDir, ofAgent) : withoutAgent("no agent runs"),
    ofServer ? askServer(runDir, ofServer) : {},
  ]);
  const pids = processes.map(({ pid }) => pid);
  const examined = await examineHost({
    dataDir,
    fix,
    pids,
    runsEtcd: runsEtcd(dataDir),
    ...agent.facts,
    ...server.facts,
  });
  const gaps = [capabilityGap(), agent.gap, server.gap, fabricGap].filter((gap) => gap !== undefined);
  // The row `host` repeats the checks, as they were before the fixes.
  const rows = [agent, server]
    .flatMap((each) => each.rows ?? [])
    .filter(({ name, state }) => state !== "ok" && name !== "host");
  const distinct = [...new Map(rows.map((row) => [row.name, row])).values()];
  // A running process observes causes that no single look at the host shows.
  const observed = distinct.flatMap((row) => problemsOf(row).map((each) => obstacleOf(row.name, each)));
  const degraded = distinct
    .filter((row) => problemsOf(row).length === 0)
    .map(({ name, state, summary }) => ({ name, state, summary }));
  const silent = [agent, server].flatMap(({ silence }) => silence ?? []);
  const ofProcesses = [...endedProcesses(runDir), ...silent].map((each) =>
    obstacleOf("process", shown(each)),
  );
  const obstacles = [...ofProcesses, ...examined.obstacles, ...observed];
  return {
    ...examined,
    obstacles,
    unknown: [...examined.unknown, ...gaps],
    degraded,
    notes: [...examined.notes, ...crashNotes(runDir).map(printable), ...(await fastPathNotes(agent))],
  };
}

async function fastPathNotes({ facts }: Reported): Promise<readonly string[]> {
  const isUnset = facts && "uses" in facts && facts.uses.fastPath === "unset";
  if (!isUnset || capabilityGap()) return [];
  if (await (await loadFastPathObstacles()).fastPathObstacle()) return [];
  return [
    "the fast path would give containers about twice the throughput per CPU second for streams and requests, but relaxes the host's connection tracking; to turn it on, set `fast-path: true` in the configuration file and restart Heddle, or use `--fast-path`; `fast-path: false` ends this note",
  ];
}

/** A failed row is always a problem, as it is for the exit status of `heddle status`. */
function problemsOf(row: ComponentStatus): readonly ShownProblem[] {
  const { problems = [] } = row;
  if (row.state === "failed")
    return problems.map((problem) => ({ ...problem, summary: `${row.name} has failed: ${problem.summary}` }));
  return problems.filter(({ code }) => traitsOf(code).isForDoctor);
}

async function askAgent(runDir: string, running: RunningProcess): Promise<Reported> {
  try {
    const rows = await askProcess(running, () => rowsOf(runDir, "agent"));
    const uses = rows.find(({ name }) => name === "host")?.details?.["uses"] as HostUses | undefined;
    return { rows, ...(uses ? { facts: { uses } } : withoutAgent("the agent does not report them")) };
  } catch (error) {
    const silence = silenceOf(error);
    return { ...withoutAgent(silence ? "the agent does not answer" : messageOf(error)), silence };
  }
}

function withoutAgent(reason: string): Reported {
  return { gap: { check: "pools, uplink and configured ports", reason } };
}

async function askServer(runDir: string, running: RunningProcess): Promise<Reported> {
  const unknown = (reason: string) => ({ gap: { check: "the server's port", reason } });
  try {
    const rows = await askProcess(running, () => rowsOf(runDir, "server"));
    const { port, address } = rows.find(({ name }) => name === "control")?.details ?? {};
    if (port === undefined) return { rows, ...unknown("the server does not report it") };
    return {
      rows,
      ...(typeof port === "number" && { facts: { controlPort: port, isControlDualStack: address === "::" } }),
    };
  } catch (error) {
    const silence = silenceOf(error);
    return { ...unknown(silence ? "the server does not answer" : messageOf(error)), silence };
  }
}

async function rowsOf(runDir: string, role: "agent" | "server"): Promise<readonly ComponentStatus[]> {
  return (await clientOf(runDir, role).status()).components;
}

/** Names the socket, because Consul's environment variables may lead to another host. */
function clientOf(runDir: string, role: "agent" | "server", limits: { readonly timeoutMs?: number } = {}) {
  return connect({ runDir, http: `unix:${join(runDir, apiSockets[role])}`, ...limits });
}

export function findingsText({ obstacles, unknown, fixed, degraded, notes }: Findings): string {
  const text = (summary: string) => summaryText("", summary, "  ", terminalColumns());
  return [
    ...fixed.map(({ summary, done, undo, error }) =>
      error === undefined
        ? `fixed: ${printable(summary)}\n  done  ${done}\n  undo  ${undo}\n`
        : `not fixed: ${printable(summary)}\n  ${error}\n`,
    ),
    ...obstacles.map(({ summary, cure }) => `${text(summary)}\n  fix   ${cure}\n`),
    ...unknown.map(({ check, reason }) => `not checked: ${check} (${printable(reason)})`),
    ...notes.map((note) => `note: ${note}`),
    ...degraded.map(({ name, state, summary }) =>
      text(`In \`heddle status\`, ${name} is ${state}: ${summary}`),
    ),
    conclusion(obstacles, degraded),
  ].join("\n");
}

function conclusion(obstacles: Examination["obstacles"], rows: readonly Row[]): string {
  const degraded = rows.filter(({ state }) => state === "degraded").map(({ name }) => name);
  if (obstacles.length === 0 && degraded.length > 0)
    return `This host's set-up passed the checks, but \`heddle status\` has a problem in ${someOf(degraded)}.`;
  if (obstacles.length === 0) return "No problem found in what was checked on this host.";
  const problems = count(obstacles.length, "problem");
  const isFixable = obstacles.some(({ fixable }) => fixable);
  return isFixable ? `${problems}; \`heddle doctor --fix\` applies the safe fixes.` : `${problems}.`;
}
