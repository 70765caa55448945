/**
 * The CPU time of one sweep, in the kernel and in the process, with few and with many tracked flows: for the address of a
 * container that has ended, and for the whole table.
 */
import { createSocket } from "node:dgram";
import { parseCidr, parseIp } from "../../base/addr/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { FlowSweeper } from "../../features/conntrack/kernel/index.ts";
import { openKernel } from "../../kernel/index.ts";
import { run } from "../lab/command.ts";
import { type BenchResult, type BenchRow, benchRow, machine } from "./result.ts";

const tableSizes = [100, 100_000];
const portsPerAddress = 50_000;
const rounds = 5;
const ranges = [parseCidr("240.72.0.0/16"), parseCidr("fd72::/112")];

export async function measureFlows(): Promise<BenchResult> {
  run(["nft", "table inet bench { chain in { type filter hook input priority 0; ct state new drop; }; }"]);
  run(["sysctl", "-qw", "net.netfilter.nf_conntrack_udp_timeout=600"]);
  const kernel = openKernel();
  const sweeper = new FlowSweeper({ kernel, clock: systemClock, isLeased: () => false });
  const changes = {
    address: () => sweeper.end([parseIp("10.1.0.2")]),
    whole: () => sweeper.balanced({ ranges, isWhole: true, removed: [], services: [] }),
  };
  const rows: BenchRow[] = [];
  for (const size of tableSizes) {
    await kernel.deleteFlows(() => true);
    await fill(size);
    await sweeper.flush();
    for (const [name, change] of Object.entries(changes)) {
      const cpuMs: number[] = [];
      for (let round = 0; round < rounds; round++) {
        change();
        const start = process.cpuUsage();
        await sweeper.flush();
        const { user, system } = process.cpuUsage(start);
        cpuMs.push((user + system) / 1000);
      }
      rows.push(benchRow({ metric: `${name}_of_${size}_cpu_ms`, heddle: cpuMs, peers: {} }));
    }
  }
  await kernel.deleteFlows(() => true);
  kernel.close();
  return { bench: "flows", machine: machine(), rows };
}

async function fill(size: number): Promise<void> {
  const socket = createSocket("udp4");
  for (let i = 0; i < size; i++) {
    const address = `127.0.0.${1 + Math.floor(i / portsPerAddress)}`;
    await new Promise((resolve) => socket.send("x", 1 + (i % portsPerAddress), address, resolve));
  }
  socket.close();
}
