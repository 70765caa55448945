/** How the CPU time of a server grows with what it stores: applying and guarding a set, and starting again. */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import type { BenchRow } from "../result.ts";
import { ask, fillCatalog, repeat } from "./clients.ts";
import {
  cpuMs,
  cpuMsOf,
  daemonCommand,
  heddle,
  idle,
  sizesRow,
  withDaemon,
  withDirectory,
  withProcess,
} from "./daemon.ts";

const sizes = [5000, 50_000] as const;

/** Applies a set of keys with the command, changes one key in its file, and writes other keys for six seconds. */
export async function measureSets(): Promise<BenchRow[]> {
  const costs = { apply: [] as number[], apply_one_change: [] as number[], beside_set: [] as number[] };
  for (const size of sizes)
    await withDaemon(["server"], async (pid, directory) => {
      const apply = (first: string) => {
        const lines = Array.from(
          { length: size },
          (_, at) => `  app/key-${at}: ${at === 0 ? first : `value-${at}`}\n`,
        );
        const file = join(directory, "set.yaml");
        writeFileSync(file, `set: app\nkeys:\n${lines.join("")}`);
        const args = ["apply", file, "--yes", "--run-dir", join(directory, "run")];
        return promisify(execFile)(heddle, args, { maxBuffer: 2 ** 26 });
      };
      // The servers compare a changed set once, within two seconds.
      const applied = (first: string) => cpuMsOf(pid, () => apply(first).then(() => sleep(2500)));
      costs.apply.push(await applied("a"));
      costs.apply_one_change.push(await applied("b"));
      costs.beside_set.push(
        await cpuMsOf(pid, () =>
          repeat(6, 1, (at) => ask("PUT", "/v1/kv/other", at).then(() => sleep(1000))),
        ),
      );
    });
  return Object.entries(costs).map(([name, each]) =>
    sizesRow(name, sizes, each, name === "beside_set" ? 2 : 12),
  );
}

/** The whole CPU time of a server from its start until it is idle, with keys of 100 bytes and a tenth as many instances. */
export function measureRestart(): Promise<BenchRow[]> {
  const perTxn = 50;
  const Value = Buffer.alloc(100, "v").toString("base64");
  return withDirectory(async (directory) => {
    const command = daemonCommand(["server"], directory);
    const costs: number[] = [];
    for (const [step, size] of sizes.entries()) {
      const from = sizes[step - 1] ?? 0;
      await withProcess(command, async () => {
        const txn = (at: number) =>
          Array.from({ length: perTxn }, (_, i) => ({
            KV: { Verb: "set", Key: `k/${from}/${at}/${i}`, Value },
          }));
        await repeat((size - from) / perTxn, 4, (at) => ask("PUT", "/v1/txn", txn(at)));
        await fillCatalog(from / 10, size / 10);
      });
      costs.push(await withProcess(command, (pid) => idle(pid).then(() => cpuMs(pid))));
    }
    return [sizesRow("restart", sizes, costs, 3)];
  });
}
