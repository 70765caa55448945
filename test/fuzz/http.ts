/**
 * Sends mutated HTTP requests to the running server and agent, each on its own connection, which they must close.
 * They may refuse any request, but must not return an internal error, hang, crash or leak.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { waitFor } from "../lab/command.ts";
import type { FuzzReport } from "./cases.ts";
import type { DriverOptions } from "./fuzzed-fabric.ts";
import { agentHttpPort, serverHttpPort } from "./fuzzed-fabric.ts";
import { httpSeeds, httpWords } from "./http-corpus.ts";
import { mutate, pick, type Random, seeded } from "./mutate.ts";

const concurrency = 32;
const timeoutMs = 15_000;
const failuresMax = 10;

/** The counts are those of the statuses, and the memory is that of both processes. Failures have their input in base64. */
export async function fuzzHttp({ count, seed, serverPid, agentPid }: DriverOptions): Promise<FuzzReport> {
  const random = seeded(seed);
  const run = { sent: 0, statuses: {} as Record<string, number>, failures: [] as string[] };
  const usedKiB = () => residentKiB(serverPid) + residentKiB(agentPid);
  const idleWaiters = await waiters();
  const startMs = performance.now();
  let earlyKiB = usedKiB();
  let slowestMs = 0;
  const worker = async () => {
    while (run.sent < count && run.failures.length < failuresMax) {
      run.sent++;
      if (run.sent === Math.ceil(count / 10)) earlyKiB = usedKiB();
      const sentMs = performance.now();
      await one(random, run);
      slowestMs = Math.max(slowestMs, Math.round(performance.now() - sentMs));
    }
  };
  await Promise.all(Array.from({ length: concurrency }, worker));
  await assertIdle(idleWaiters, run.failures);
  const seconds = Math.round((performance.now() - startMs) / 1000);
  const { sent: done, statuses: counts, failures } = run;
  return { done, seconds, slowestMs, grownKiB: usedKiB() - earlyKiB, counts, failures };
}

function residentKiB(pid: number): number {
  return Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]);
}

/** Writes the request, half-closes the connection and waits for the server to close it. */
function one(
  random: Random,
  run: { statuses: Record<string, number>; readonly failures: string[] },
): Promise<void> {
  const valid = httpSeeds[random(httpSeeds.length)] ?? Buffer.alloc(0);
  const bytes = random(8) === 0 ? valid : mutate(valid, random, httpSeeds, httpWords);
  return new Promise((resolve) => {
    let answer = "";
    const socket = connect({ host: "127.0.0.1", port: pick(random, [serverHttpPort, agentHttpPort]) });
    const fail = (what: string) => run.failures.push(`${what}: ${bytes.toString("base64")}`);
    const late = setTimeout(() => {
      fail("the connection was not closed");
      socket.destroy();
    }, timeoutMs);
    socket.on("data", (data) => {
      if (answer.length < 65_536) answer += data.toString("latin1");
    });
    socket.on("error", () => undefined);
    socket.once("close", () => {
      clearTimeout(late);
      for (const [, status = ""] of answer.matchAll(/HTTP\/1\.1 (\d{3})/g))
        run.statuses[status] = (run.statuses[status] ?? 0) + 1;
      if (answer.includes("Internal error: see the log")) fail("an internal server error");
      resolve();
    });
    // Half-closing cancels a request that waits for the disk or for a server.
    if (bytes === valid) socket.once("data", () => socket.end()).write(bytes);
    else socket.end(bytes);
  });
}

async function waiters(): Promise<number> {
  const text = await (await fetch(`http://127.0.0.1:${serverHttpPort}/v1/heddle/status`)).text();
  return Number(/"waiters":(\d+)/.exec(text)?.[1]);
}

/** Asserts that no waiter is left, apart from those of the fabric itself. */
async function assertIdle(idleWaiters: number, failures: string[]): Promise<void> {
  const isIdle = async () => {
    const count = await waiters();
    assert(count <= idleWaiters, `${count} instead of ${idleWaiters}`);
    return true;
  };
  await waitFor("waiting requests to be given up", isIdle).catch((error: unknown) =>
    failures.push(String(error)),
  );
}
