/**
 * WireGuard peers: one TCP stream from a peer to a container of its gateway, beside the same tunnel by hand, and the times
 * that 1,000 peers take. The measured peer is the last of them. Both sides use the kernel's WireGuard if it has one.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { newKeyPair } from "../../overlay/index.ts";
import { allApplied } from "../lab/barrier.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { askApi } from "../lab/local-api.ts";
import { PeerFabric } from "../lab/peer-fabric.ts";
import { addNode, routeContainer, runLines } from "./path/by-hand.ts";
import { sideOf } from "./path.ts";
import { type BenchResult, benchRow, machine } from "./result.ts";

const peerCount = 1000;
const rounds = { stream: 21, start: 3 } as const;
const roundMiB = 32;

export async function measurePeers(): Promise<BenchResult> {
  await using cleanup = new AsyncDisposableStack();
  const fabric = cleanup.adopt(await PeerFabric.open(), (each) => each.dispose());
  const { gateway, other } = fabric;
  const peers = Array.from({ length: peerCount }, (_, index) => ({
    name: `p${index}`,
    network: "demo",
    via: gateway.name,
    publicKey: newKeyPair().publicKey,
    labels: { team: `t${index % 10}` },
  }));
  const path = join(other.dataDir, "peers.json");
  writeFileSync(path, JSON.stringify({ set: "people", peers }));
  fabric.cluster.fabric.applyPolicy("teams", {
    podSelector: { matchLabels: { team: "t0" } },
    ingress: [{ from: [{ podSelector: { matchLabels: { team: "t1" } } }] }],
  });
  const declaring = await seconds(() =>
    other.run(other.heddle("apply", path, "--wait"), { timeoutMs: 300_000 }),
  );

  const starts: number[] = [];
  for (let round = 0; round < rounds.start; round++) {
    await fabric.powerOff();
    starts.push(await seconds(() => fabric.cluster.startAgent(gateway).then(() => allServed(fabric))));
  }

  const file = fabric.peer("add", "laptop", "--network", "demo", "--endpoint", gateway.address).stdout;
  const { container, ipv4 } = await fabric.cluster.attach(gateway);
  const laptop = fabric.connect(file, fabric.cluster.lab.addHost("laptop", 1));
  const ours = await sideOf({ sender: laptop.host, receiver: container, address: ipv4 });
  const theirs = await sideOf(byHand(cleanup));
  for (let round = 0; round < rounds.stream; round++)
    for (const side of round % 2 === 0 ? [ours, theirs] : [theirs, ours])
      side.samples.push(await side.transfer(roundMiB));
  const rates = ({ samples }: typeof ours) => samples.map(({ gbitPerSecond }) => gbitPerSecond);
  const removals: number[] = [];
  other.run(other.heddle("set", "rm", "people", "--keep"));
  for (const { name } of peers.slice(0, 5))
    removals.push(await seconds(() => other.run(other.heddle("peer", "rm", name))));
  const rows = [
    benchRow({
      metric: "peer_gbit_per_s",
      heddle: rates(ours),
      peers: { "by hand": rates(theirs) },
      isPaired: true,
      budget: 0.8,
      bound: "at least",
    }),
    benchRow({ metric: "start_1k_peers_s", heddle: starts, peers: {}, budget: 10 }),
    benchRow({ metric: "declare_1k_peers_s", heddle: [declaring], peers: {} }),
    benchRow({ metric: "peer_rm_command_s", heddle: removals, peers: {}, budget: 1 }),
  ];
  return { bench: "peers", machine: machine(), rows };
}

async function seconds(work: () => unknown): Promise<number> {
  const startMs = performance.now();
  await work();
  return (performance.now() - startMs) / 1000;
}

async function allServed({ gateway, other }: PeerFabric): Promise<void> {
  await allApplied(gateway);
  const served = askApi<{ state: string }[]>(other, "peers").filter(({ state }) => state === "idle").length;
  const routes = gateway.run(["ip", "route", "show", "dev", "hdpeers"]).trim().split("\n").length;
  if (served !== peerCount || routes !== peerCount)
    throw new Error(`${served} peers are served, with ${routes} routes`);
}

/** The tunnel ends on the container's host, which checks the sources of containers and masquerades. */
function byHand(cleanup: AsyncDisposableStack) {
  const lab = cleanup.adopt(new Lab(), (each) => each.dispose());
  const node = addNode(lab, 1, 1420);
  const laptop = lab.addHost("laptop", 1);
  routeContainer(node);
  const keys = { gateway: newKeyPair(), laptop: newKeyPair() };
  const up = (host: Host, link: string, lines: readonly string[]) => {
    const path = join(host.dataDir, `${link}.conf`);
    writeFileSync(path, `[Interface]\nMTU = 1280\n${lines.join("\n")}\n`, { mode: 0o600 });
    // Linux shares the processor among sessions, and the wireguard-go of a gateway has its own.
    host.run([...(host === laptop ? [] : ["setsid", "--wait"]), "wg-quick", "up", path]);
    cleanup.defer(() => runLines(host, `ip link delete ${link}`));
  };
  up(node.host, "hand-gateway", [
    `PrivateKey = ${keys.gateway.privateKey}\nListenPort = 51820`,
    `[Peer]\nPublicKey = ${keys.laptop.publicKey}\nAllowedIPs = 10.61.0.2/32`,
  ]);
  up(laptop, "hand-laptop", [
    `PrivateKey = ${keys.laptop.privateKey}\nAddress = 10.61.0.2/32`,
    `[Peer]\nPublicKey = ${keys.gateway.publicKey}\nAllowedIPs = ${node.block}\nEndpoint = ${node.host.address}:51820`,
  ]);
  return { sender: laptop, receiver: node.container, address: node.address };
}
