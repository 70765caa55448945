/**
 * A thousand clients wait for a service with two thousand instances, and one instance changes. Heddle and a bare
 * node:net server that sends as many bytes take turns. The time runs from the write until all clients have the answer.
 */
import { join } from "node:path";
import { type BenchRow, benchRow } from "../result.ts";
import { ask, Crowd, probed, register, repeat } from "./clients.ts";
import { httpPort, idle, peakMb, withDaemon, withProcess } from "./daemon.ts";

const clients = 1000;
const instances = 2000;
const rounds = 5;
const agentPort = 8510;
const barePort = 8520;
const path = "/v1/health/service/web";

/** @param at the process that the clients are connected to */
export function measureWake(at: "server" | "agent"): Promise<BenchRow[]> {
  return withDaemon(["server", "--insecure"], async (server) => {
    await repeat(instances, 16, (i) => register(`node-${i % 200}`, "web", `web-${i}`));
    if (at === "server") return besideBare("wake", httpPort, server);
    const agent = ["agent", "--insecure", "--no-docker", "--server", "127.0.0.1:8502"];
    return withDaemon([...agent, "--http", `127.0.0.1:${agentPort}`], (pid) =>
      besideBare("agent_wake", agentPort, pid),
    );
  });
}

async function besideBare(name: string, port: number, pid: number): Promise<BenchRow[]> {
  const bytes = (await ask("GET", path)).text.length;
  const program = [process.execPath, join(import.meta.dirname, "bare-server.ts"), `${barePort}`, `${bytes}`];
  return withProcess(program, async (barePid) => {
    const ours = await Crowd.open(port, clients);
    const theirs = await Crowd.open(barePort, clients);
    const writer = await Crowd.open(barePort, 1);
    const heddle: Awaited<ReturnType<typeof probed>>[] = [];
    const bareMs: number[] = [];
    for (let round = 0; round < rounds; round++) {
      const woken = ours.get(`${path}?index=${(await ask("GET", path)).index}`, bytes);
      await idle(pid);
      heddle.push(
        await probed(port, () => Promise.all([woken, register("node-0", "web", "web-0", 9000 + round)])),
      );
      const written = theirs.get(path, bytes);
      await Promise.all([idle(barePid), idle(pid)]);
      const startMs = performance.now();
      await Promise.all([written, writer.get("/change", bytes)]);
      bareMs.push(performance.now() - startMs);
    }
    for (const crowd of [ours, theirs, writer]) crowd.close();
    const slowestMs = Math.max(...heddle.map((round) => round.slowestMs));
    return [
      benchRow({
        metric: `${name}_${clients}_ms`,
        heddle: heddle.map(({ tookMs }) => tookMs),
        peers: { "node:net": bareMs },
        budget: 2,
      }),
      benchRow({ metric: `${name}_slowest_other_ms`, heddle: [slowestMs], peers: {}, budget: 100 }),
      benchRow({ metric: `${name}_peak_mb`, heddle: [peakMb(pid)], peers: {}, budget: 500 }),
    ];
  });
}
