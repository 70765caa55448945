/**
 * The CPU time that `heddle up` spends on one change of its host, on a small host and on one with ten times the containers,
 * ports or peers. Each change stands alone, so that no pass serves two of them. The time includes `nft` and all later work in the
 * background, but not what the idle process uses meanwhile.
 */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { ipamKeys } from "../../ipam/plan/records.ts";
import { nodesPrefix } from "../../registry/index.ts";
import { parseRecord, putRecord, type Store } from "../../store/index.ts";
import { run } from "../lab/command.ts";
import { fabricOf } from "./big-node.ts";
import { type BenchRow, benchRow } from "./result.ts";
import { cpuMs, idle } from "./scale/daemon.ts";
import { startUpNode, type UpNode } from "./up-node.ts";

export const hostSizes = [30, 300] as const;
export const growths = ["containers", "ports", "peers"] as const;
type Growth = (typeof growths)[number];

const rounds = 9;
/** Longer than the delay of a pass at 300 containers, and than IPv6's detection of duplicates. */
const aftermathMs = 3000;
/** V8 must have compiled the same code at both sizes. */
const warmupStarts = 60;
const network = "bench";

export async function measureHostGrowth(chosen: readonly Growth[]): Promise<BenchRow[]> {
  const rows: BenchRow[] = [];
  ip("link add eth0 type veth peer name uplink", "link set eth0 up", "link set uplink up");
  ip("address add 192.0.2.1/24 dev eth0", "route add default via 192.0.2.254");
  for (const growth of chosen) {
    const small = await measureHost(growth, hostSizes[0]);
    const large = await measureHost(growth, hostSizes[1]);
    rows.push(tenfoldRow(`add_beside_${growth}`, small.add, large.add));
    if (growth !== "ports") rows.push(tenfoldRow(`other_veth_beside_${growth}`, small.veth, large.veth));
  }
  return rows;
}

export function tenfoldRow(name: string, small: readonly number[], large: readonly number[]): BenchRow {
  const peers = { [`at ${hostSizes[0]}`]: small };
  return benchRow({ metric: `${name}_${hostSizes[1]}_cpu_ms`, heddle: large, peers, budget: 1.2 });
}

/** Returns the CPU time of each round. */
export async function cpuMsPerChange(pid: number, change: (round: number) => unknown): Promise<number[]> {
  const during = async (work: () => unknown) => {
    const beforeMs = cpuMs(pid);
    await work();
    await sleep(aftermathMs);
    return cpuMs(pid) - beforeMs;
  };
  await sleep(2 * aftermathMs);
  await idle(pid);
  const idleMs = Math.min(await during(() => undefined), await during(() => undefined));
  const all: number[] = [];
  for (let round = 0; round < rounds; round++) all.push((await during(() => change(round))) - idleMs);
  return all;
}

async function measureHost(growth: Growth, size: number) {
  const node = await startUpNode(network, "10.0.0.0/16", "fd92::/64");
  const names: string[] = [];
  const cni = (command: string, name: string, hostPort = 10_000 + names.length) => {
    const portMappings = growth === "ports" ? [{ hostPort, containerPort: 80, protocol: "tcp" }] : [];
    callPlugin(node, command, name, { runtimeConfig: { portMappings } });
  };
  const add = () => {
    const name = `${growth}${names.length}`;
    ip(`netns add ${name}`);
    cni("ADD", name);
    names.push(name);
  };
  try {
    if (growth === "peers") await node.changeStore((store) => addPeers(store, size));
    for (let count = 0; count < Math.max(warmupStarts, growth === "peers" ? 0 : size); count++) add();
    for (const name of names.slice(growth === "peers" ? hostSizes[0] : size)) cni("DEL", name);
    const added = await cpuMsPerChange(node.pid, add);
    const addVeth = (round: number) => {
      const name = `${growth}${round}`;
      ip(`link add v${name} master docker0 up type veth peer name other netns ${name}`);
      ip(`netns exec ${name} ip link set other up`);
    };
    if (growth === "ports") return { add: added, veth: [] };
    ip("link add docker0 address 02:00:00:00:ff:01 up type bridge");
    const veth = await cpuMsPerChange(node.pid, addVeth);
    ip("link delete docker0");
    return { add: added, veth };
  } finally {
    await node.stop();
    ip(...names.map((name) => `netns delete ${name}`));
    // Linux deletes the links of a namespace in the background.
    for (let tries = 0; tries < 300 && /link-netns/.test(run(["ip", "-o", "link"])); tries++)
      await sleep(100);
  }
}

function callPlugin({ binDir }: UpNode, command: string, name: string, more: object): void {
  const env = {
    CNI_COMMAND: command,
    CNI_CONTAINERID: name,
    CNI_NETNS: `/run/netns/${name}`,
    CNI_IFNAME: "eth0",
    CNI_PATH: binDir,
  };
  const input = JSON.stringify({ cniVersion: "1.0.0", name: network, type: "heddle", ...more });
  execFileSync(join(binDir, "heddle"), { env, input, timeout: 60_000 });
}

/** Stores nodes that never connect, with one block each. */
async function addPeers(store: Store, count: number): Promise<void> {
  const [item] = (await store.range(ipamKeys.network(network))).items;
  const networkCreatedAtMs = item && parseRecord<{ readonly createdAtMs: number }>(item).createdAtMs;
  for (const [i, { name, prefixes, ...identity }] of fabricOf(count).remotes.entries()) {
    const id = `00000000-0000-4000-8000-${i.toString(16).padStart(12, "0")}`;
    const fabric = { ...identity, epoch: 1 };
    const record = {
      name,
      id,
      address: fabric.underlay[0],
      datacenter: "dc1",
      meta: {},
      taggedAddresses: {},
    };
    const claim = { network, networkCreatedAtMs, pool: "10.0.0.0/16", node: name, epoch: 1, serial: i };
    await store.txn({
      success: [
        putRecord(nodesPrefix + name, { ...record, fabric }),
        ...prefixes.map(({ cidr }) =>
          putRecord(ipamKeys.block(network, cidr), { ...claim, cidr, reserved: [] }),
        ),
      ],
    });
  }
}

function ip(...commands: readonly string[]): void {
  for (const command of commands) run(["ip", ...command.split(" ")]);
}
