/**
 * 1,000 services registered at one agent over HTTP, eight requests at a time, until all are answered. Heddle answers when the
 * registration is on disk; so does Consul, which takes part when `HEDDLE_BENCH_CONSUL` names a program. Both have core 0, the
 * client has core 1, and they take turns.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Background, runAsync, waitFor } from "../lab/command.ts";
import { projectRoot } from "../rules/source-files.ts";
import { requireSandbox } from "../world.ts";
import { consulCommand, consulProgram, consulReady } from "./consul-agent.ts";
import { type BenchRow, benchRow } from "./result.ts";

const services = 1000;
const inFlight = 8;
const rounds = 5;
const serverCore = "0";
const clientCore = "1";
const ports = { heddle: 8500, consul: 25_403 } as const;

export async function measureRegistrations(): Promise<BenchRow> {
  requireSandbox();
  const directory = mkdtempSync(join(tmpdir(), "heddle-bench-registrations-"));
  const running: Background[] = [];
  const start = (command: readonly string[]) => {
    const process = new Background(["taskset", "--cpu-list", serverCore, ...command]);
    running.push(process);
    return process;
  };
  try {
    const places = ["--run-dir", join(directory, "run"), "--data-dir", join(directory, "data")];
    const heddle = start([join(projectRoot, "cli/heddle"), "up", ...places, "--json"]);
    await waitFor("heddle up", () => heddle.stdout.includes("\n") || undefined, 60_000);
    if (consulProgram) {
      start(consulCommand(consulProgram, directory, { http: ports.consul, dns: -1 }));
      await consulReady(ports.consul);
    }
    const names = ["heddle", ...(consulProgram ? (["consul"] as const) : [])] as const;
    const tookMs = { heddle: [] as number[], consul: [] as number[] };
    for (let round = -1; round < rounds; round++)
      for (const name of names) {
        const ms = await registerAll(ports[name], round);
        if (round >= 0) tookMs[name].push(ms);
      }
    return benchRow({
      metric: "register_1000_services_ms",
      heddle: tookMs.heddle,
      peers: tookMs.consul.length > 0 ? { consul: tookMs.consul } : {},
      // The design asks for 1.5 times Consul's rate.
      ...(tookMs.consul.length > 0 && { budget: 0.667 }),
    });
  } finally {
    for (const process of running) await process.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}

async function registerAll(port: number, round: number): Promise<number> {
  const client = [process.execPath, import.meta.filename, String(port), String(round)];
  const { status, stdout, stderr } = await runAsync(["taskset", "--cpu-list", clientCore, ...client]);
  if (status !== 0) throw new Error(`register at port ${port}: ${stderr}`);
  return Number(stdout);
}

/** The client, a process of its own: registers all services of a round and prints how long it took. */
async function register(port: string, round: string): Promise<number> {
  let next = 0;
  const startMs = performance.now();
  const work = async () => {
    for (let i = next++; i < services; i = next++) {
      const body = JSON.stringify({ ID: `s${i}`, Name: `s${i}`, Port: 8000, Meta: { round } });
      const url = `http://127.0.0.1:${port}/v1/agent/service/register`;
      const answer = await fetch(url, { method: "PUT", body });
      if (!answer.ok) throw new Error(`${answer.status} ${await answer.text()}`);
      await answer.arrayBuffer();
    }
  };
  await Promise.all(Array.from({ length: inFlight }, work));
  return performance.now() - startMs;
}

if (import.meta.main) {
  const [port = "", round = ""] = process.argv.slice(2);
  process.stdout.write(String(await register(port, round)));
}
