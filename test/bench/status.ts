/** The CPU time of one status of the fabric, without its cache, when every tenth node has a failing check and path. */
import { allRights } from "../../registry/index.ts";
import { failingPaths, observedFabric } from "../fixtures/observed-fabric.ts";
import { type BenchResult, type BenchRow, benchRow, machine } from "./result.ts";

const rounds = 9;

export async function measureStatus(): Promise<BenchResult> {
  const rows: BenchRow[] = [];
  for (const nodes of [1000, 10_000]) {
    const fabric = await observedFabric();
    for (let at = 0; at < nodes; at++) {
      await fabric.join(`h${at}`, at % 10 === 0 ? failingPaths([`h${at + 1}`]) : {});
      if (at % 10 === 0) await fabric.check(`h${at}`, "web");
    }
    const cpuMs: number[] = [];
    for (let round = 0; round < rounds; round++) {
      fabric.observer.invalidate();
      const before = process.cpuUsage();
      JSON.stringify(await fabric.observer.read(allRights));
      const { user, system } = process.cpuUsage(before);
      cpuMs.push((user + system) / 1000);
    }
    await fabric.close();
    rows.push(benchRow({ metric: `status_${nodes}_nodes_cpu_ms`, heddle: cpuMs, peers: {} }));
  }
  return { bench: "status", machine: machine(), rows };
}
