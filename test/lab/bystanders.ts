/** Clients that keep writing and reading a key of their own at each server, while a test does something large. */
import { readFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import type { ApiClient } from "../../api/index.ts";

const pauseMs = 100;

export interface Disturbance {
  readonly workMs: number;
  /** The longest time that a client needed for one write and one read, with its retries. */
  readonly waitMs: number;
  readonly failures: readonly string[];
}

/** Ends when each client has been served after the work, or has waited for `waitMaxMs`. */
export async function besideClients(
  clients: readonly ApiClient[],
  waitMaxMs: number,
  work: () => Promise<unknown>,
): Promise<Disturbance> {
  const failures: string[] = [];
  let waitMs = 0;
  let isWorking = true;
  const isServed = async (client: ApiClient, path: string) => {
    const value = `${performance.now()}`;
    const written = await client.exchange("PUT", path, value);
    const read = written.status === 200 ? await client.exchange("GET", `${path}?raw`) : written;
    if (String(read.body) !== value) throw new Error(`${read.status} ${read.body}`);
    return true;
  };
  const keepAsking = async (client: ApiClient, at: number) => {
    for (let isLast = false; !isLast; await setTimeout(pauseMs)) {
      isLast = !isWorking;
      const startMs = performance.now();
      const failed = (error: unknown) => void failures.push(String(error));
      while (performance.now() - startMs < waitMaxMs) {
        if (await isServed(client, `/v1/kv/bystander/${at}`).catch(failed)) break;
        await setTimeout(pauseMs);
      }
      waitMs = Math.max(waitMs, performance.now() - startMs);
    }
  };
  const asking = Promise.all(clients.map(keepAsking));
  const startMs = performance.now();
  let workMs: number;
  try {
    await work();
    workMs = performance.now() - startMs;
  } finally {
    isWorking = false;
    await asking;
  }
  return { workMs, waitMs, failures };
}

/** Returns the highest resident memory that the process has had. */
export function peakMiB(pid: number): number {
  return Math.round(Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) / 1024);
}
