/**
 * Network policies of one node: 1,000 over as many endpoints, whole and one change, beside the same rules made by hand:
 * a chain for each policy and endpoint, as text for `nft -f`. Then the cost of a change among 50 and 500 policies, and that of
 * a policy with 20,000 ranges.
 */
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { type Ip, ipAdd, parseCidr, parseIp } from "../../base/addr/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import type { FilterInput, PolicyEndpoint } from "../../features/policy/kernel/filter-input.ts";
import { PolicyFilter } from "../../features/policy/kernel/policy-filter.ts";
import { type Kernel, openKernel } from "../../kernel/index.ts";
import {
  type LabelSelector,
  labelSelector,
  type NetworkPolicy,
  type PolicyPeer,
  peerGroup,
} from "../../policy/index.ts";
import { writtenPolicy } from "../fakes/random-policies.ts";
import { run } from "../lab/command.ts";
import { measurePolicyGrowth } from "./policy-growth.ts";
import { type BenchResult, type BenchRow, benchRow, machine } from "./result.ts";

const wholeBudgetMs = 300;
const changeBudgetMs = 20;
const peersEach = 10;
const netns = "bench-policy";
const networks = [{ name: "web", pools: [parseCidr("10.1.0.0/16")] }];

/** The measured steps, in this order: everything, then one change of each kind. */
const steps = ["whole", "policy", "endpoint", "peer"] as const;
type Step = (typeof steps)[number];

interface Cost {
  readonly wallMs: number;
  /** CPU time of this process and of nft. The kernel counts in steps of 10 ms, so only a mean is meaningful. */
  readonly cpuMs: number;
}

export async function measurePolicy({ count = 1000, rounds = 15 } = {}): Promise<BenchResult> {
  run(["ip", "netns", "add", netns]);
  const kernel = openKernel({ netns: `/run/netns/${netns}` });
  const members = Array.from({ length: peersEach }, (_, i) => ipAdd(parseIp("10.1.128.1"), i));
  const joined = [...members, parseIp("10.1.200.1")];
  const joinedGroup = clientsOf(3);
  const ours = newCosts();
  const byHand = newCosts();
  for (let round = 0; round < rounds; round++) {
    const policies = Array.from({ length: count }, (_, i) => policy(i, 80));
    const endpoints = Array.from({ length: count }, (_, i) => endpoint(i));
    let input: FilterInput = { policies, networks, endpoints, remoteMembers: () => members };
    const filter = new PolicyFilter({ kernel, clock: systemClock, input: () => input });
    const update = async (step: Step, next: Partial<FilterInput> = {}) => {
      input = { ...input, ...next };
      ours[step].push(await costOf(() => filter.update()));
    };
    await update("whole");
    await update("policy", { policies: policies.with(1, policy(1, 81)) });
    await update("endpoint", { endpoints: endpoints.toSpliced(2, 1) });
    await update("peer", { remoteMembers: (group) => (group === joinedGroup ? joined : members) });
    await filter.stop();
    nft("delete table inet heddle_policy");
    const apply = async (step: Step, text: string) => {
      byHand[step].push(await costOf(async () => nft(text)));
    };
    nft("add table ip by_hand\ndelete table ip by_hand");
    await apply("whole", handTable(count));
    await apply(
      "policy",
      "flush chain ip by_hand p1\nadd rule ip by_hand p1 ip saddr @s1 tcp dport 81 accept",
    );
    await apply("endpoint", `delete element ip by_hand to { ${address(2)} }`);
    await apply("peer", "add element ip by_hand s3 { 10.1.200.1 }");
    nft("delete table ip by_hand");
  }
  const further = [...(await growthRows(kernel)), ...(await rangeRows(kernel))];
  kernel.close();
  run(["ip", "netns", "delete", netns]);
  const rows = [
    ...steps.flatMap((step) => rowsOf(step, ours, byHand)),
    ...further,
    ...(await measurePolicyGrowth()),
  ];
  return { bench: "policy", machine: machine(), rows };
}

async function growthRows(kernel: Kernel): Promise<readonly BenchRow[]> {
  // The first round warms the code up.
  await changeCosts(kernel, 50);
  const few = await changeCosts(kernel, 50);
  const many = await changeCosts(kernel, 500);
  return (["start", "peer", "edit"] as const).map((kind) =>
    benchRow({ metric: `${kind}_among_500_cpu_ms`, heddle: [many[kind]], peers: { among_50: [few[kind]] } }),
  );
}

/** Returns mean CPU times on a node with 50 containers. Each policy selects one of them. */
async function changeCosts(kernel: Kernel, count: number, repeats = 50) {
  const members = [parseIp("10.1.128.1")];
  const among = (i: number, port: number) => ({ ...policy(i, port), endpoints: app(`a${i % 50}`) });
  const policies = Array.from({ length: count }, (_, i) => among(i, 80));
  const endpoints = Array.from({ length: 50 }, (_, i) => endpoint(i));
  let input: FilterInput = { policies, networks, endpoints, remoteMembers: () => members };
  const filter = new PolicyFilter({ kernel, clock: systemClock, input: () => input });
  await filter.update();
  const mean = async (change: (i: number) => Partial<FilterInput>) => {
    const { cpuMs } = await costOf(async () => {
      for (let i = 0; i < repeats; i++) {
        input = { ...input, ...change(i) };
        await filter.update();
      }
    });
    return cpuMs / repeats;
  };
  const group = clientsOf(3);
  const costs = {
    start: await mean((i) => ({ endpoints: [...endpoints, { ...endpoint(i), ips: [address(100 + i)] }] })),
    peer: await mean((i) => ({ remoteMembers: (id) => (id === group ? [address(1000 + i)] : members) })),
    edit: await mean((i) => ({ policies: policies.with(1, among(1, 81 + i)) })),
  };
  await filter.stop();
  nft("delete table inet heddle_policy");
  return costs;
}

/** Another container starts before the large policy comes, while it is loaded, and afterwards. */
async function rangeRows(kernel: Kernel, rounds = 3): Promise<readonly BenchRow[]> {
  const from = Array.from({ length: 20_000 }, (_, i) => ({
    ipBlock: { cidr: i % 2 === 0 ? `20.${i >> 8}.${i & 255}.0/24` : `2a00:${i.toString(16)}::/32` },
  }));
  const ports = Array.from({ length: 1800 }, (_, i) => ({ port: 1000 + 2 * i }));
  const costs: Record<"before" | "load" | "during" | "after", number[]> = {
    before: [],
    load: [],
    during: [],
    after: [],
  };
  for (let round = 0; round < rounds; round++) {
    const large = { ...writtenPolicy("web", "large", { ingress: [{ from, ports }] }), endpoints: app("a0") };
    let input: FilterInput = {
      policies: [policy(1, 80)],
      networks,
      endpoints: [endpoint(0)],
      remoteMembers: () => [],
    };
    const filter = new PolicyFilter({ kernel, clock: systemClock, input: () => input });
    const start = async () => {
      const ips = [address(input.endpoints.length)];
      input = { ...input, endpoints: [...input.endpoints, { ...endpoint(1), ips }] };
      return (await costOf(() => filter.admit(ips))).wallMs;
    };
    await filter.update();
    await start();
    costs.before.push(await start());
    input = { ...input, policies: [...input.policies, large] };
    const load = costOf(() => filter.update());
    await filter.pass();
    costs.during.push(await start());
    costs.load.push((await load).cpuMs);
    costs.after.push(await start());
    await filter.stop();
    nft("delete table inet heddle_policy");
  }
  const peers = { without_them: costs.before };
  return [
    benchRow({ metric: "load_20000_ranges_cpu_ms", heddle: costs.load, peers: {} }),
    benchRow({ metric: "start_while_ranges_load_ms", heddle: costs.during, peers }),
    benchRow({ metric: "start_beside_ranges_ms", heddle: costs.after, peers }),
  ];
}

function newCosts(): Readonly<Record<Step, Cost[]>> {
  return { whole: [], policy: [], endpoint: [], peer: [] };
}

function rowsOf(
  step: Step,
  ours: Readonly<Record<Step, readonly Cost[]>>,
  byHand: Readonly<Record<Step, readonly Cost[]>>,
): readonly BenchRow[] {
  const name = step === "whole" ? step : `${step}_change`;
  const wall = (costs: readonly Cost[]) => costs.map(({ wallMs }) => wallMs);
  const cpu = (costs: readonly Cost[]) => [costs.reduce((sum, { cpuMs }) => sum + cpuMs, 0) / costs.length];
  const budget = step === "whole" ? wholeBudgetMs : changeBudgetMs;
  return [
    benchRow({ metric: `${name}_ms`, heddle: wall(ours[step]), peers: {}, budget }),
    benchRow({
      metric: `${name}_beside_ms`,
      heddle: wall(ours[step]),
      peers: { by_hand: wall(byHand[step]) },
    }),
    benchRow({ metric: `${name}_cpu_ms`, heddle: cpu(ours[step]), peers: { by_hand: cpu(byHand[step]) } }),
  ];
}

function clients(i: number): PolicyPeer & { readonly kind: "endpoints" } {
  return { kind: "endpoints", endpoints: app(`client${i}`) };
}

function clientsOf(i: number): string {
  return peerGroup("web", clients(i)).id;
}

function app(value: string): LabelSelector {
  return labelSelector([{ key: "app", operator: "In", values: [value] }]);
}

function endpoint(i: number): PolicyEndpoint {
  return { network: "web", ips: [address(i)], labels: { app: `a${i}` } };
}

function address(i: number): Ip {
  return ipAdd(parseIp("10.1.0.1"), i);
}

function policy(i: number, port: number): NetworkPolicy {
  return {
    name: `p${i}`,
    network: "web",
    endpoints: app(`a${i}`),
    ingress: [
      {
        peers: [clients(i)],
        ports: [{ protocol: "tcp", first: port, last: port }],
      },
    ],
  };
}

function handTable(count: number): string {
  const lines = ["add table ip by_hand", "add map ip by_hand to { type ipv4_addr : verdict; }"];
  for (let i = 0; i < count; i++) {
    const members = Array.from({ length: peersEach }, (_, n) => `10.1.128.${n + 1}`).join();
    lines.push(
      `add set ip by_hand s${i} { type ipv4_addr; elements = { ${members} }; }`,
      `add chain ip by_hand p${i}`,
      `add chain ip by_hand e${i}`,
      `add rule ip by_hand p${i} ip saddr @s${i} tcp dport 80 accept`,
      `add rule ip by_hand e${i} jump p${i}`,
      `add rule ip by_hand e${i} counter drop`,
    );
  }
  const elements = Array.from({ length: count }, (_, i) => `${address(i)} : jump e${i}`).join();
  lines.push(
    "add chain ip by_hand ingress { type filter hook forward priority 1; }",
    `add element ip by_hand to { ${elements} }`,
    "add rule ip by_hand ingress ct state established,related accept",
    "add rule ip by_hand ingress ip daddr vmap @to",
  );
  return lines.join("\n");
}

function nft(input: string): void {
  const { status, stderr } = spawnSync("nsenter", [`--net=/run/netns/${netns}`, "nft", "-f", "-"], {
    input,
    encoding: "utf8",
  });
  if (status !== 0) throw new Error(`nft: ${stderr}`);
}

async function costOf(work: () => Promise<unknown>): Promise<Cost> {
  const startCpuMs = cpuMs();
  const startMs = performance.now();
  await work();
  return { wallMs: performance.now() - startMs, cpuMs: cpuMs() - startCpuMs };
}

/** The sum of utime, stime, cutime and cstime of proc_pid_stat(5), for all processes of the sandbox: one nft stays. */
function cpuMs(): number {
  const pids = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  const ticks = pids.flatMap((pid) => {
    const [, fields = ""] = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ");
    return fields.split(" ").slice(11, 15).map(Number);
  });
  return ticks.reduce((sum, each) => sum + each, 0) * 10;
}
