/** The longest wait of a DNS query while systemd restarts the packaged units. Each node has a container. */
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { stage } from "../../packaging/stage.ts";
import { findOrBuildPackage } from "../lab/debian-package.ts";
import { PackagedHosts } from "../lab/packaged-hosts.ts";
import { addServer, lookUpDuring, startRestartFabric } from "../lab/restart-fabric.ts";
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
  const machines = await startRestartFabric(hosts);
  const measure = async (unit: keyof typeof machines, label: string = unit) => {
    for (const { name, budget, command } of changes) {
      const heddle: number[] = [];
      for (let round = 0; round < rounds; round++)
        heddle.push((await lookUpDuring(machines[unit], command(unit))).slowestMs);
      rows.push(benchRow({ metric: `${label}_${name}_ms`, heddle, peers: {}, budget }));
      process.stderr.write(`${label}, ${name}: ${heddle.join(", ")} ms\n`);
    }
  };
  for (const host of Object.values(machines))
    host.sh("docker run -d --network shop --dns 169.254.1.1 box sleep 2000");
  await measure("heddle-agent");
  await measure("heddle");
  for (const name of ["third", "fourth"]) await addServer(hosts, machines, name);
  await measure("heddle", "one_of_three");
  return { bench: "restart", machine: machine(), rows };
}
