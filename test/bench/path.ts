/**
 * One TCP stream between containers of two hosts, per path, beside the same path made by hand with ip and nft. Both
 * sides exist at the same time and take turns in short rounds, so other load on the machine meets both alike. Sender and
 * receiver share one core: throughput then shows the cost of the path, not the scheduler's choice of cores.
 *
 * To add a path, write a `BenchPath` in path/ and name it in `paths`.
 */
import { readFileSync } from "node:fs";
import { waitFor } from "../lab/command.ts";
import type { BenchPath, Ends } from "./path/bench-path.ts";
import { bgp } from "./path/bgp.ts";
import { bridge } from "./path/bridge.ts";
import { direct } from "./path/direct.ts";
import { vxlan } from "./path/vxlan.ts";
import { relay, wireguard } from "./path/wireguard.ts";
import { type BenchResult, type BenchRow, benchRow, machine } from "./result.ts";

const paths: Readonly<Record<string, BenchPath>> = {
  direct,
  vxlan,
  bgp,
  bridge,
  wireguard,
  relay,
};

const throughputBudget = 0.97;
const roundsDefault = 41;
const roundMiBDefault = 256;
const peer = "by hand";

interface Sample {
  readonly gbitPerSecond: number;
  /** CPU time of sender and receiver, which includes the kernel's forwarding in their system calls. */
  readonly cpuMsPerGiB: number;
}

interface IperfReport {
  readonly end: {
    readonly sum_received: { readonly bytes: number; readonly seconds: number };
    readonly cpu_utilization_percent: { readonly host_total: number; readonly remote_total: number };
  };
}

export async function measurePath(
  options: Readonly<Record<string, string | undefined>>,
): Promise<BenchResult> {
  const rounds = Number(options["rounds"] ?? roundsDefault);
  if (!Number.isInteger(rounds) || rounds < 1) throw new Error("--rounds: expected a positive whole number");
  const known = Object.keys(paths);
  const names = options["paths"]?.split(",") ?? known;
  const unknown = names.find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw new Error(`--paths: no path "${unknown}"; choose from ${known.join(", ")}`);
  const rows: BenchRow[] = [];
  for (const [name, path] of Object.entries(paths))
    if (names.includes(name)) rows.push(...(await compare(name, path, rounds)));
  return { bench: "path", machine: machine(), rows };
}

async function compare(name: string, path: BenchPath, rounds: number): Promise<BenchRow[]> {
  const cleanup = new AsyncDisposableStack();
  try {
    const ours = await sideOf(await path.byHeddle(cleanup));
    const theirs = await sideOf(await path.byHand(cleanup));
    if (ours.mtu !== theirs.mtu) throw new Error(`${name}: the MTUs ${ours.mtu} and ${theirs.mtu} differ`);
    for (let round = 0; round < rounds; round++)
      for (const side of round % 2 === 0 ? [ours, theirs] : [theirs, ours])
        side.samples.push(await side.transfer(path.roundMiB ?? roundMiBDefault));
    const figures = (key: keyof Sample) => ({
      heddle: ours.samples.map((sample) => sample[key]),
      peers: { [peer]: theirs.samples.map((sample) => sample[key]) },
    });
    const budget = { budget: throughputBudget, bound: "at least" } as const;
    return [
      benchRow({ metric: `${name}_gbit_per_s`, ...figures("gbitPerSecond"), ...budget }),
      benchRow({ metric: `${name}_cpu_per_gib_ms`, ...figures("cpuMsPerGiB") }),
    ];
  } finally {
    await cleanup.disposeAsync();
  }
}

/** Starts the receiver and waits until the sender reaches it. */
export async function sideOf({
  sender,
  receiver,
  address,
  tunnelCpuMs = () => 0,
}: Omit<Ends, "sender"> & { readonly sender: Pick<Ends["sender"], "run" | "tryRun"> }) {
  const iperf = ["taskset", "-c", firstCore(), "iperf3"];
  const server = receiver.start([...iperf, "--server", "--forceflush"]);
  await waitFor(`a ping to ${address}`, () => sender.tryRun(["ping", "-c1", "-W1", address]).status === 0);
  const samples: Sample[] = [];
  const transfer = async (mib: number): Promise<Sample> => {
    // The server opens its port again for each test.
    await waitFor(
      "iperf3 to listen",
      () => server.stdout.split("Server listening").length > samples.length + 1,
    );
    const tunnelBeforeMs = tunnelCpuMs();
    const report = sender.run([...iperf, "--client", address, "--bytes", `${mib}M`, "--json"]);
    const { sum_received: received, cpu_utilization_percent: cpu } = (JSON.parse(report) as IperfReport).end;
    const { bytes, seconds } = received;
    const tunnelMs = tunnelCpuMs() - tunnelBeforeMs;
    const cpuMs = ((cpu.host_total + cpu.remote_total) / 100) * seconds * 1000 + tunnelMs;
    return { gbitPerSecond: (bytes * 8) / seconds / 1e9, cpuMsPerGiB: cpuMs / (bytes / 2 ** 30) };
  };
  const mtu = /mtu (\d+)/.exec(sender.run(["ip", "link", "show", "eth0"]))?.[1];
  return { samples, transfer, mtu };
}

function firstCore(): string {
  return /Cpus_allowed_list:\s*(\d+)/.exec(readFileSync("/proc/self/status", "utf8"))?.[1] ?? "0";
}
