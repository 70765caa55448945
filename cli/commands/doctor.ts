/** `heddle doctor [--fix]`: lists problems on this host, each with a command that fixes it. Exit status 1 if there are any. */

import { join } from "node:path";
import type { ComponentStatus } from "../../api/index.ts";
import { FabricError, messageOf } from "../../base/errors/index.ts";
import { count } from "../../base/text/index.ts";
import {
  apiSockets,
  type Examination,
  examineHost,
  type HostUses,
  runningProcesses,
} from "../../daemon/index.ts";
import { connect } from "../connection.ts";
import { print } from "../print.ts";

interface DoctorOptions {
  readonly runDir: string;
  readonly dataDir: string;
  readonly fix?: boolean;
  readonly json?: boolean;
}

type Gap = Examination["unknown"][number];

/** The facts that the processes on this host report, and those that they did not. */
interface Reported {
  readonly uses?: HostUses;
  readonly controlPort?: number;
  readonly gap?: Gap;
}

const fabricGap: Gap = {
  check: "fabric",
  reason: "other nodes, paths, servers and the store; run `heddle status --fabric`",
};

export async function doctor(options: DoctorOptions): Promise<void> {
  const { runDir, dataDir, fix = false } = options;
  if (fix && process.getuid?.() !== 0)
    throw new FabricError(
      "CLI_PERMISSION",
      "apply fixes to this host: root privileges are missing; run the command as root",
    );
  const processes = runningProcesses(runDir);
  const roles = processes.map(({ role }) => role);
  const [{ gap: agentGap, ...agent }, { gap: serverGap, ...server }] = await Promise.all([
    roles.some((role) => role !== "server") ? askAgent(runDir) : withoutAgent("no agent runs"),
    roles.includes("server") ? askServer(runDir) : ({} as Reported),
  ]);
  const pids = processes.map(({ pid }) => pid);
  const examined = await examineHost({ dataDir, fix, pids, ...agent, ...server });
  const gaps = [agentGap, serverGap, fabricGap].filter((gap) => gap !== undefined);
  const found = { ...examined, unknown: [...examined.unknown, ...gaps] };
  print(options, found, () => describe(found));
  if (found.obstacles.length > 0) process.exitCode = 1;
}

async function askAgent(runDir: string): Promise<Reported> {
  try {
    const uses = (await detailsOf(runDir, "agent", "host"))?.["uses"] as HostUses | undefined;
    return uses ? { uses } : withoutAgent("the agent does not report them");
  } catch (error) {
    return withoutAgent(messageOf(error));
  }
}

function withoutAgent(reason: string): Reported {
  return { gap: { check: "pools, uplink and configured ports", reason } };
}

async function askServer(runDir: string): Promise<Reported> {
  const unknown = (reason: string) => ({ gap: { check: "the server's port", reason } });
  try {
    const port = (await detailsOf(runDir, "server", "control"))?.["port"];
    if (port === undefined) return unknown("the server has an earlier release; restart it");
    return typeof port === "number" ? { controlPort: port } : {};
  } catch (error) {
    return unknown(messageOf(error));
  }
}

/** Names the socket, because Consul's environment variables may lead to another host. */
async function detailsOf(
  runDir: string,
  role: "agent" | "server",
  row: string,
): Promise<ComponentStatus["details"]> {
  const { components } = await connect({ runDir, http: `unix:${join(runDir, apiSockets[role])}` }).status();
  return components.find(({ name }) => name === row)?.details;
}

function describe({ obstacles, unknown, fixed }: Examination): string {
  const notChecked = unknown.map(({ check, reason }) => `not checked: ${check} (${reason})`);
  return [
    ...fixed.map(({ summary, done, undo, error }) =>
      error === undefined
        ? `fixed: ${summary}\n  done  ${done}\n  undo  ${undo}\n`
        : `not fixed: ${summary}\n  ${error}\n`,
    ),
    ...obstacles.map(({ summary, cure }) => `${summary}\n  fix   ${cure}\n`),
    ...notChecked,
    conclusion(obstacles),
  ].join("\n");
}

function conclusion(obstacles: Examination["obstacles"]): string {
  if (obstacles.length === 0) return "No problem found in what was checked on this host.";
  const problems = count(obstacles.length, "problem");
  const isFixable = obstacles.some(({ fixable }) => fixable);
  return isFixable ? `${problems}; \`heddle doctor --fix\` applies the safe fixes.` : `${problems}.`;
}
