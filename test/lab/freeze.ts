/**
 * Stops a process, and returns when it has stopped. kill(2) only queues SIGSTOP for one thread. On a busy machine, the
 * other threads go on answering requests until that one gets the CPU.
 */
import { readdirSync, readFileSync } from "node:fs";
import { sendSignal } from "../../base/process/index.ts";

const stopMaxMs = 10_000;
const neverSet = new Int32Array(new SharedArrayBuffer(4));

function runs(pid: number): boolean {
  const unlessEnded = <T>(read: () => T, ended: T) => {
    try {
      return read();
    } catch {
      return ended;
    }
  };
  return unlessEnded(() => readdirSync(`/proc/${pid}/task`), []).some((thread) =>
    /^State:\s+[RSD]/m.test(
      unlessEnded(() => readFileSync(`/proc/${pid}/task/${thread}/status`, "utf8"), ""),
    ),
  );
}

export function freeze(pid: number): void {
  sendSignal(pid, "SIGSTOP");
  const endMs = performance.now() + stopMaxMs;
  while (runs(pid)) {
    if (performance.now() > endMs)
      throw new Error(`freeze process ${pid}: it still runs after ${stopMaxMs} ms`);
    Atomics.wait(neverSet, 0, 0, 1);
  }
}
