/**
 * WireGuard between two hosts, and by a third one as relay. Both sides use the kernel's WireGuard if it has one, else
 * `wireguard-go`. Encryption runs outside of sender and receiver, so the CPU time of those processes is added.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { newKeyPair } from "../../../overlay/index.ts";
import { tryRun, waitFor } from "../../lab/command.ts";
import { AnyRelayFabric } from "../../lab/fabric.ts";
import type { Host } from "../../lab/host.ts";
import { Lab } from "../../lab/lab.ts";
import { ipv4Of, TestCluster } from "../../lab/test-cluster.ts";
import type { BenchPath, Ends } from "./bench-path.ts";
import { addNode, type HandNode, routeContainer, runLines } from "./by-hand.ts";

const mtu = 1420;
const port = 51_820;

export const wireguard = benchPath(false);
export const relay = benchPath(true);

function benchPath(isRelayed: boolean): BenchPath {
  return {
    byHeddle: (cleanup) => byHeddle(cleanup, isRelayed),
    byHand: (cleanup) => byHand(cleanup, isRelayed),
    roundMiB: 16,
  };
}

async function byHeddle(cleanup: AsyncDisposableStack, isRelayed: boolean): Promise<Ends> {
  const cluster = await TestCluster.openWith(
    {
      hosts: { ...(isRelayed && { hub: 1 }), h1: 1, h2: 1 },
      agent: ({ name }) => ["--wireguard-go", ...(name === "hub" ? ["--relay"] : [])],
    },
    (first) => new AnyRelayFabric(first),
  );
  cleanup.defer(async () => {
    for (const host of cluster.hosts)
      await host.runAsync(host.heddle("down", "--purge", "--yes", "--data-dir", host.dataDir));
    await cluster.dispose();
  });
  const h1 = cluster.host("h1");
  const h2 = cluster.host("h2");
  if (isRelayed)
    runLines(
      cluster.lab.router,
      "bridge link set dev p-h1 isolated on",
      "bridge link set dev p-h2 isolated on",
    );
  cluster.fabric.ask(h1, "network", "create", "bench", "--pool", "10.60.0.0/16", "--encrypt");
  const attach = async (host: Host) => {
    const [plugin] = cluster.cni(host).list.plugins;
    const container = cluster.container(host);
    const runtime = cluster.cniWith(host, { ...plugin, type: "heddle", network: "bench" });
    return { container, address: ipv4Of(await runtime.add(container.attachment)) };
  };
  const { container: sender } = await attach(h1);
  const { container: receiver, address } = await attach(h2);
  await waitFor("the MTU of the path", () => h1.run(["ip", "route", "get", address]).includes(`mtu ${mtu}`));
  return { sender, receiver, address, tunnelCpuMs: () => wireguardGoCpuMs("heddlewg") };
}

function byHand(cleanup: AsyncDisposableStack, isRelayed: boolean): Ends {
  const lab = cleanup.adopt(new Lab(), (each) => each.dispose());
  const add = (number: number) => addDevice(cleanup, addNode(lab, number, mtu));
  const first = add(1);
  const second = add(2);
  const hub = isRelayed ? add(3) : undefined;
  for (const [self, other] of [
    [first, second],
    [second, first],
  ] as const) {
    addPeer(self, hub ?? other, other.block);
    if (hub) addPeer(hub, self, self.block);
  }
  return {
    sender: first.container,
    receiver: second.container,
    address: second.address,
    tunnelCpuMs: () => wireguardGoCpuMs("hand-"),
  };
}

interface KeyedNode extends HandNode {
  readonly link: string;
  readonly publicKey: string;
}

function addDevice(cleanup: AsyncDisposableStack, node: HandNode): KeyedNode {
  const { host } = node;
  const { privateKey, publicKey } = newKeyPair();
  const link = `hand-${host.name}`;
  const keyFile = join(host.dataDir, "key");
  writeFileSync(keyFile, privateKey, { mode: 0o600 });
  routeContainer(node);
  // Linux shares the processor among sessions, and Heddle's wireguard-go has its own.
  if (host.tryRun(["ip", "link", "add", link, "type", "wireguard"]).status !== 0)
    host.run(["setsid", "--wait", "wireguard-go", link]);
  cleanup.defer(() => runLines(host, `ip link delete ${link}`));
  runLines(
    host,
    `wg set ${link} private-key ${keyFile} listen-port ${port}`,
    `ip link set ${link} mtu ${mtu} up`,
  );
  return { ...node, link, publicKey };
}

function addPeer({ host, link }: KeyedNode, peer: KeyedNode, block: string): void {
  runLines(
    host,
    `wg set ${link} peer ${peer.publicKey} endpoint ${peer.host.address}:${port} allowed-ips ${block}`,
    `ip route add ${block} dev ${link}`,
  );
}

/** Adds the fields utime and stime of proc_pid_stat(5), which count ticks of 10 ms. */
function wireguardGoCpuMs(linkPrefix: string): number {
  const pids = tryRun(["pgrep", "-f", `wireguard-go ${linkPrefix}`]).stdout.match(/\d+/g) ?? [];
  const ticks = pids.flatMap((pid) => readFileSync(`/proc/${pid}/stat`, "utf8").split(" ").slice(13, 15));
  return ticks.reduce((sum, each) => sum + 10 * Number(each), 0);
}
