/**
 * Measures startup on an empty directory: time and CPU time until ready, then commands (command-start.ts) and memory
 * (idle-memory.ts). Heddle starts through `cli/heddle`, as it does for users. It alternates with etcd, which also creates a store,
 * syncs it and listens. The first start of each is not counted: it fills the compile cache.
 */
import { randomUUID } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Background, waitFor } from "../lab/command.ts";
import { projectRoot } from "../rules/source-files.ts";
import { requireSandbox } from "../world.ts";
import { measureCommands } from "./command-start.ts";
import { cpuSecondsOf } from "./fanout/processes.ts";
import { measureIdleMemory } from "./idle-memory.ts";
import { type BenchResult, benchRow, machine, type RowSpec } from "./result.ts";

const heddle = join(projectRoot, "cli/heddle");
const timeoutMs = 60_000;
const grpc = "127.0.0.1:8502";
const serverGrpc = "127.0.0.1:8512";
const serverHttp = "127.0.0.1:8510";

interface Subject {
  readonly name: string;
  command(directory: string): readonly string[];
  isReady(process: Background): Promise<boolean> | boolean;
}

interface Start {
  readonly readyMs: number;
  readonly cpuMs: number;
}

const etcd: Subject = {
  name: "etcd",
  command: (directory) => ["etcd", "--data-dir", join(directory, "etcd"), "--log-level", "error"],
  isReady: async () => (await fetch("http://127.0.0.1:2379/health")).ok,
};

const agent = ours("agent", ["agent", "--no-docker", "--insecure", "--server", serverGrpc]);
/** The server refuses a new data directory under the name of a node that it knows. */
const newName = () => ["--node", `node-${randomUUID()}`];

const subjects: readonly (Subject & { readonly budgets: Partial<Start> })[] = [
  { ...ours("up", ["up", "--no-docker"]), budgets: { readyMs: 700 } },
  { ...ours("up_grpc", ["up", "--no-docker", "--grpc", grpc]), budgets: { readyMs: 700 } },
  { ...ours("server", ["server"]), budgets: {} },
  { ...agent, command: (directory) => [...agent.command(directory), ...newName()], budgets: {} },
];

function ours(name: string, args: readonly string[]): Subject {
  return {
    name,
    command: (directory) => [heddle, ...args, ...places(directory), "--json"],
    isReady: ({ stdout }) => stdout.includes("\n") && !JSON.parse(stdout).notJoined,
  };
}

const places = (directory: string) => [
  "--run-dir",
  join(directory, "run"),
  "--data-dir",
  join(directory, "data"),
  "--log-level",
  "error",
];

export async function measureStart({ rounds = 5, idleSeconds = 15 } = {}): Promise<BenchResult> {
  requireSandbox();
  const started = new Map<Subject, Start[]>([...subjects, etcd].map((subject) => [subject, []]));
  const directory = mkdtempSync(join(tmpdir(), "heddle-bench-start-"));
  const listen = ["--insecure", "--grpc", serverGrpc, "--http", serverHttp];
  const server = new Background([heddle, "server", ...listen, ...places(directory), "--json"]);
  try {
    await waitFor("the agents' server", () => server.stdout.includes("\n") || undefined, timeoutMs);
    for (let round = 0; round <= rounds; round++)
      for (const [subject, starts] of started) {
        const one = await start(subject);
        if (round > 0) starts.push(one);
      }
  } finally {
    await server.stop();
    rmSync(directory, { recursive: true, force: true });
  }
  const rows = subjects.flatMap((subject) =>
    rowsOf(subject, started.get(subject) ?? [], started.get(etcd) ?? []),
  );
  return {
    bench: "start",
    machine: machine(),
    rows: [...rows, ...(await measureCommands()), ...(await measureIdleMemory(idleSeconds))].map(benchRow),
  };
}

/** Figures with a budget have no peer. A server's other figures are compared with etcd's. */
function rowsOf(
  { name, budgets }: (typeof subjects)[number],
  starts: readonly Start[],
  peer: readonly Start[],
): readonly RowSpec[] {
  const row = (metric: string, key: keyof Start): RowSpec => {
    const budget = budgets[key];
    const heddle = starts.map((each) => each[key]);
    const beside = name === "server" && budget === undefined;
    return {
      metric: `${name}_${metric}`,
      heddle,
      peers: beside ? { etcd: peer.map((each) => each[key]) } : {},
      ...(budget !== undefined && { budget }),
    };
  };
  return [row("ready_ms", "readyMs"), row("ready_cpu_ms", "cpuMs")];
}

async function start(subject: Subject): Promise<Start> {
  const directory = mkdtempSync(join(tmpdir(), "heddle-bench-start-"));
  const fromMs = performance.now();
  const process = new Background(subject.command(directory));
  try {
    await waitFor(
      `${subject.name} to be ready`,
      async () => {
        if (!process.running) throw new Error(process.stderr);
        return (await subject.isReady(process)) || undefined;
      },
      timeoutMs,
    );
    const readyMs = performance.now() - fromMs;
    const cpuMs = cpuSecondsOf(process.pid) * 1000;
    return { readyMs, cpuMs };
  } finally {
    await process.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}
