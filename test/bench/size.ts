/**
 * The cost of an idle node in fabrics of several sizes, beside Consul's agent. The smallest fabric keeps running beside
 * a second one that grows, so that each ratio of CPU times comes from the same seconds on the same machine.
 *
 * Bytes are those that leave the host's uplink, with their Ethernet headers. A whole run takes about 20 minutes.
 */
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { consulProgram } from "./consul-agent.ts";
import { type BenchResult, type BenchRow, benchRow, machine } from "./result.ts";
import { cpuMsOf } from "./servers/idle.ts";
import { type BenchNode, GrowingConsul, type GrowingFabric, GrowingHeddle } from "./size/growing-fabric.ts";

const bytesBudget = 5000;
const cpuRatioBudget = 1.25;
const calculatedSize = 300;
/** With `auto`, VXLAN connects the subnets, and the nodes of one subnet also probe their direct paths. */
const networkBackends = { vxlan: "auto", wireguard: "wireguard" } as const;

interface Plan {
  readonly smallest: number;
  readonly larger: readonly number[];
  readonly dead: number;
  readonly seconds: number;
  readonly settleSeconds: number;
}

/** Per second. The node that has the server is not among the agents. */
interface Usage {
  readonly bytes: number;
  readonly bytesMax: number;
  /** The mean of the oldest agents, which have had the same time to compile their code in every fabric. */
  readonly cpuMs: number;
  readonly serverBytes: number;
}

export async function measureSize(
  options: Readonly<Record<string, string | undefined>>,
): Promise<BenchResult> {
  const { sizes = "5,20,40", backends = "vxlan,wireguard", dead = "20", seconds = "60" } = options;
  const [smallest = 0, ...larger] = sizes
    .split(",")
    .map((size) => whole("sizes", size, 2))
    .sort((a, b) => a - b);
  const plan: Plan = {
    smallest,
    larger,
    dead: whole("dead", dead, 0),
    seconds: whole("seconds", seconds, 1),
    settleSeconds: whole("settle-seconds", options["settle-seconds"] ?? "90", 0),
  };
  if (plan.dead > (larger.at(-1) ?? smallest) - smallest)
    throw new Error(
      "--dead: fewer nodes than in the smallest fabric would remain; lower it, or add a larger size",
    );
  const chosen = backends.split(",").map((name) => {
    if (name !== "vxlan" && name !== "wireguard")
      throw new Error(`--backends: there is no backend "${name}"; use vxlan, wireguard`);
    return name;
  });
  const rows: BenchRow[] = [];
  // Consul has no backends, so it runs beside the first one.
  for (const [at, name] of chosen.entries())
    rows.push(...(await measureBackend(name, plan, at === 0 ? consulProgram : undefined)));
  return { bench: "size", machine: machine(), rows };
}

async function measureBackend(
  name: keyof typeof networkBackends,
  plan: Plan,
  consul: string | undefined,
): Promise<BenchRow[]> {
  const open = (): GrowingFabric[] => [
    new GrowingHeddle(networkBackends[name]),
    ...(consul ? [new GrowingConsul(consul)] : []),
  ];
  const small = open();
  const large = plan.larger.length > 0 ? open() : [];
  const rows: BenchRow[] = [];
  const measure = async (label: string) => {
    await sleep(plan.settleSeconds * 1000);
    const ends = [small, large].map((fabrics) =>
      fabrics.map(({ nodes }) => beginUsage(nodes, plan.smallest - 1)),
    );
    await sleep(plan.seconds * 1000);
    const [reference = [], grown = []] = ends.map((each) => each.map((end) => end()));
    const ratio = (grown[0]?.cpuMs ?? Number.NaN) / (reference[0]?.cpuMs ?? Number.NaN);
    const added = [
      ...(rows.length === 0 ? usageRows(`${name}_${plan.smallest}`, reference) : []),
      ...usageRows(`${name}_${label}`, grown),
      ...(grown.length > 0 ? [alone(`${name}_${label}_cpu_ratio`, ratio, cpuRatioBudget)] : []),
    ];
    rows.push(...added);
    process.stderr.write(
      `${added.map(({ metric, heddle, peers }) => `${metric} ${[heddle, ...Object.values(peers)].join(" ")}\n`).join("")}`,
    );
    return { bytes: grown[0]?.bytes ?? Number.NaN, ratio };
  };
  try {
    for (const fabric of [...small, ...large]) await fabric.grow(plan.smallest);
    if (large.length === 0) await measure("");
    const points = [];
    for (const size of plan.larger) {
      for (const fabric of large) await fabric.grow(size);
      points.push({ size, ...(await measure(`${size}`)) });
    }
    if (plan.dead > 0) {
      for (const fabric of large) await fabric.lose(plan.dead);
      await measure(`${large[0]?.nodes.length}_beside_${plan.dead}_dead`);
    }
    const [before, last] = points.slice(-2);
    if (!before || !last) return rows;
    // The smallest fabric does not use up the fixed rates, so only the two largest show what a further node costs.
    const calculated = (figure: "bytes" | "ratio") =>
      last[figure] +
      (Math.max(0, last[figure] - before[figure]) / (last.size - before.size)) * (calculatedSize - last.size);
    const prefix = `${name}_${calculatedSize}_calculated`;
    return [
      ...rows,
      alone(`${prefix}_bytes_per_s`, calculated("bytes"), bytesBudget),
      alone(`${prefix}_cpu_ratio`, calculated("ratio")),
    ];
  } finally {
    for (const fabric of [...small, ...large]) await fabric.dispose();
  }
}

function usageRows(prefix: string, [ours, theirs]: readonly Usage[]): BenchRow[] {
  if (!ours) return [];
  const beside = (metric: string, figure: keyof Usage) =>
    benchRow({
      metric: `${prefix}_${metric}`,
      heddle: [ours[figure]],
      peers: theirs ? { consul: [theirs[figure]] } : {},
    });
  return [
    beside("bytes_per_s", "bytes"),
    alone(`${prefix}_max_bytes_per_s`, ours.bytesMax, bytesBudget),
    beside("server_bytes_per_s", "serverBytes"),
    beside("cpu_ms_per_s", "cpuMs"),
  ];
}

function alone(metric: string, value: number, budget?: number): BenchRow {
  return benchRow({ metric, heddle: [value], peers: {}, ...(budget !== undefined && { budget }) });
}

/** Returns a function that ends the measurement. */
function beginUsage(nodes: readonly BenchNode[], oldest: number): () => Usage {
  const read = () => nodes.map(({ agent: { pid } }) => ({ bytes: sentBytesOf(pid), cpuMs: cpuMsOf(pid) }));
  const before = read();
  const sinceMs = performance.now();
  return () => {
    const seconds = (performance.now() - sinceMs) / 1000;
    const after = read();
    const rates = (figure: "bytes" | "cpuMs") =>
      after.map((each, at) => (each[figure] - (before[at]?.[figure] ?? 0)) / seconds);
    const [serverBytes = Number.NaN, ...bytes] = rates("bytes");
    return {
      bytes: mean(bytes),
      bytesMax: Math.max(...bytes),
      cpuMs: mean(rates("cpuMs").slice(1, 1 + oldest)),
      serverBytes,
    };
  };
}

/** The ninth counter of a link in proc(5), as the process's network namespace has it. */
function sentBytesOf(pid: number): number {
  const counters = /^\s*eth0:(.*)$/m.exec(readFileSync(`/proc/${pid}/net/dev`, "utf8"))?.[1];
  return Number(counters?.trim().split(/\s+/)[8]);
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}

function whole(option: string, text: string, min: number): number {
  if (/^\d+$/.test(text) && Number(text) >= min) return Number(text);
  throw new Error(`--${option}: "${text}" is not a whole number of at least ${min}`);
}
