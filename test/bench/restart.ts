/** The longest wait of a DNS query while systemd restarts the packaged units. Each node has a container. */
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { stage } from "../../packaging/stage.ts";
import { findOrBuildPackage } from "../lab/debian-package.ts";
import { PackagedHosts } from "../lab/packaged-hosts.ts";
import { lookUpDuring, startRestartFabric } from "../lab/restart-fabric.ts";
import { projectRoot } from "../rules/source-files.ts";
import { type BenchResult, type BenchRow, benchRow, machine } from "./result.ts";

const changes = [
  { name: "restart", budget: 1000, command: (unit: string) => `systemctl restart ${unit}` },
  { name: "upgrade", budget: 1000, command: () => "dpkg --install /srv/heddle.deb" },
  { name: "kill", budget: 2000, command: (unit: string) => `systemctl kill -s KILL --kill-who=main ${unit}` },
] as const;

export async function measureRestart(rounds: number): Promise<BenchResult> {
  await stage(projectRoot);
  using folder = mkdtempDisposableSync(join(tmpdir(), "heddle-bench-"));
  const file = await findOrBuildPackage(folder.path);
  await using cleanup = new AsyncDisposableStack();
  const hosts = cleanup.adopt(new PackagedHosts(async () => file), (each) => each.dispose());
  const rows: BenchRow[] = [];
  for (const [unit, host] of Object.entries(await startRestartFabric(hosts))) {
    host.sh("docker run -d --network shop box sleep 1000");
    for (const { name, budget, command } of changes) {
      const heddle: number[] = [];
      for (let round = 0; round < rounds; round++)
        heddle.push((await lookUpDuring(host, command(unit))).slowestMs);
      rows.push(benchRow({ metric: `${unit}_${name}_ms`, heddle, peers: {}, budget }));
    }
  }
  return { bench: "restart", machine: machine(), rows };
}
