/**
 * One TCP stream from a container through a gateway to a machine in a routed range, beside the same path by hand: VXLAN to the
 * gateway, and masquerading there.
 */
import { allApplied } from "../lab/barrier.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { TestCluster } from "../lab/test-cluster.ts";
import { addNode, routeContainer, runLines } from "./path/by-hand.ts";
import { sideOf } from "./path.ts";
import { type BenchResult, benchRow, machine } from "./result.ts";

const rounds = 21;
const roundMiB = 256;
const lan = { range: "10.0.5.0/24", gateway: "10.0.5.1", server: "10.0.5.100" };

export async function measureGateway(): Promise<BenchResult> {
  await using cleanup = new AsyncDisposableStack();
  const rows = [];
  const theirs = await sideOf(byHand(cleanup));
  for (const [metric, option] of [
    ["gateway_gbit_per_s", "--fast-path"],
    ["gateway_no_fast_path_gbit_per_s", "--no-fast-path"],
  ] as const) {
    await using own = new AsyncDisposableStack();
    const ours = await sideOf(await throughRoute(own, option));
    for (let round = 0; round < rounds; round++)
      for (const side of round % 2 === 0 ? [ours, theirs] : [theirs, ours])
        side.samples.push(await side.transfer(roundMiB));
    const rates = ({ samples }: typeof ours) =>
      samples.slice(-rounds).map(({ gbitPerSecond }) => gbitPerSecond);
    const peers = { "by hand": rates(theirs) };
    rows.push(
      benchRow({ metric, heddle: rates(ours), peers, isPaired: true, budget: 0.9, bound: "at least" }),
    );
  }
  return { bench: "gateway", machine: machine(), rows };
}

async function throughRoute(cleanup: AsyncDisposableStack, option: string) {
  const spec = { hosts: { s1: 1, far: 2 }, agent: () => ["--no-docker", option] };
  const cluster = cleanup.adopt(await TestCluster.open(spec), (each) => each.dispose());
  const gateway = cluster.host("s1");
  const receiver = addServer(gateway);
  const { container } = await cluster.attach(cluster.host("far"));
  cluster.fabric.ask(gateway, "route", "add", lan.range, "--via", "s1", "--network", "demo");
  await allApplied(gateway);
  return { sender: container, receiver, address: lan.server };
}

function byHand(cleanup: AsyncDisposableStack) {
  const lab = cleanup.adopt(new Lab(), (each) => each.dispose());
  const client = addNode(lab, 1, 1450);
  const gateway = lab.addHost("s1", 2);
  routeContainer(client);
  const tunnel = (host: Host, remote: Host, last: number) =>
    runLines(
      host,
      `ip link add vx up mtu 1450 type vxlan id 1 dstport 4789 local ${host.address} remote ${remote.address}`,
      `ip address add 10.61.0.${last}/24 dev vx`,
    );
  tunnel(client.host, gateway, 1);
  tunnel(gateway, client.host, 2);
  runLines(
    client.host,
    `ip route add ${lan.range} via 10.61.0.2`,
    "nft insert rule inet hand leaving oifname vx accept",
  );
  runLines(gateway, "sysctl -qw net.ipv4.ip_forward=1", `ip route add ${client.block} via 10.61.0.1`);
  gateway.run([
    "nft",
    "table ip hand { chain leaving { type nat hook postrouting priority srcnat; oifname eth1 masquerade; }; }",
  ]);
  return { sender: client.container, receiver: addServer(gateway), address: lan.server };
}

/** Returns a machine at the other end of the gateway's second link. */
function addServer(gateway: Host) {
  const server = gateway.addContainer("server");
  runLines(
    gateway,
    `ip link add eth1 up type veth peer name eth0 netns ${server.id}`,
    `ip address add ${lan.gateway}/24 dev eth1`,
  );
  runLines(server, "ip link set eth0 up", `ip address add ${lan.server}/24 dev eth0`);
  return server;
}
