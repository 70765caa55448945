/**
 * Makes a Heddle process return its garbage, so that its memory shows what it retains.
 *
 * Without that, memory follows the policy of the collectors. An agent that finds quiet moments shrinks itself
 * (daemon/agent/memory), and one that finds none keeps a quarter more. V8 also sizes its generations by the rate of
 * allocation. Both change with the load of the machine, at any time of a run.
 */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { waitFor } from "../lab/command.ts";

export interface Collector {
  /** The processes must start with these `NODE_OPTIONS`. */
  readonly nodeOptions: string;
  /** Collects in all threads of the process, and returns the heap of its main thread in bytes. */
  collect(pid: number): Promise<number>;
}

/** Time for the other threads to collect, and for V8 to release the pages. */
const releaseMs = 1000;

export function createCollector(directory: string): Collector {
  const preload = join(directory, "collector.cjs");
  const koffi = createRequire(import.meta.url).resolve("koffi");
  writeFileSync(
    preload,
    `const channel = new BroadcastChannel("soak");
     const collect = () => {
       const { setFlagsFromString } = require("node:v8");
       setFlagsFromString("--expose-gc");
       globalThis.soakGc ??= require("node:vm").runInNewContext("globalThis.gc");
       setFlagsFromString("--no-expose-gc");
       globalThis.soakGc?.({ type: "major", execution: "sync", flavor: "last-resort" });
       return process.memoryUsage().heapUsed;
     };
     channel.onmessage = collect;
     channel.unref();
     let trim;
     if (require("node:worker_threads").isMainThread)
       process.on("SIGUSR2", () => {
         collect();
         channel.postMessage("collect");
         setTimeout(() => {
           const heapBytes = collect();
           trim ??= require(${JSON.stringify(koffi)}).load(null).func("int malloc_trim(size_t pad)");
           trim(0);
           require("node:fs").writeFileSync(${JSON.stringify(`${directory}/`)} + process.pid, String(heapBytes));
         }, ${releaseMs});
       });`,
  );
  return {
    nodeOptions: `${process.env["NODE_OPTIONS"] ?? ""} --require ${preload}`,
    async collect(pid) {
      const result = join(directory, `${pid}`);
      rmSync(result, { force: true });
      process.kill(pid, "SIGUSR2");
      return waitFor(`process ${pid} to collect`, () => Number(readFileSync(result, "utf8")) || undefined);
    },
  };
}
