/**
 * The file of one peer lasts through the bad days of its gateway, and the status names each fault with a fix that works. The
 * network is encrypted, and the nodes use the fast path. The tests build on each other.
 */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, test, vi } from "vitest";
import type { FabricStatus } from "../../api/index.ts";
import { newKeyPair } from "../../overlay/index.ts";
import { allApplied } from "../lab/barrier.ts";
import { wireguardLinkOf } from "../lab/cloud-fabric.ts";
import { ready, run, waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { askApi } from "../lab/local-api.ts";
import {
  type Machine,
  PeerFabric,
  publicAddress,
  type Reachable,
  reached,
  reaches,
} from "../lab/peer-fabric.ts";
import { PingStream } from "../lab/ping-stream.ts";
import { startResolved } from "../lab/root/services.ts";

vi.setConfig({ testTimeout: 240_000 });

let fabric: PeerFabric;
let gateway: Host;
let other: Host;
let far: Reachable;
let laptop: Machine;

beforeAll(async () => {
  fabric = await PeerFabric.open(["--fast-path"]);
  ({ gateway, other } = fabric);
  heddle(other, "network", "create", "secret", "--pool", "10.91.0.0/24", "fd91::/64", "--encrypt");
  far = await fabric.attach(other, "secret");
  laptop = fabric.add("laptop", "secret");
  await works();
}, 180_000);
beforeEach(({ onTestFailed }) => onTestFailed(() => void process.stderr.write(fabric.cluster.fabric.logs())));
afterAll(() => fabric.dispose());

const heddle = (host: Host, ...args: readonly string[]) => host.run(host.heddle(...args));
const works = () => reaches(laptop.place, far.addresses);
const inRouter = (...command: readonly string[]) =>
  run(["nsenter", `--net=${join(gateway.runDir, "peers.netns")}`, ...command]);
const problems = () =>
  askApi<FabricStatus>(other, "status/fabric").problems.map(({ summary, fix }) => `${summary}; ${fix}`);
const problem = (pattern: RegExp) =>
  waitFor(`the problem ${pattern}`, () => problems().find((each) => pattern.test(each)), 90_000);
const healthy = () =>
  waitFor("a fabric without problems", () => expect(problems()).toEqual([]) ?? true, 120_000);

/** A client would otherwise take 15 s to find that the gateway has lost their session. */
function reconnect(): void {
  for (const verb of ["down", "up"]) laptop.host.run(["wg-quick", verb, laptop.path]);
}

function startGateway(...options: readonly string[]) {
  const own = ["--no-docker", "--wireguard-go", "--fast-path", "--public-address", publicAddress];
  return fabric.cluster.fabric.startAgent(gateway, ...own, ...options);
}

test("with systemd-resolved, the fabric's names resolve, and a stopped gateway takes no other name away", async () => {
  const { lab } = fabric.cluster;
  const answers = ["--address=/www.example.com/192.0.2.80", "--local=/example.com/"];
  lab.router.start([
    "dnsmasq",
    "--keep-in-foreground",
    "--no-resolv",
    "--no-hosts",
    "--pid-file=",
    ...answers,
  ]);
  const host = lab.addHost("desk", 3, { root: true });
  await startResolved(host);
  host.run(["resolvectl", "dns", "eth0", "10.77.3.1"]);
  const resolves = (name: string, address: string) =>
    waitFor(name, async () =>
      (await host.runAsync(["getent", "ahostsv4", name])).stdout.startsWith(`${address} `),
    );
  await fabric.cluster.registered(other, { Name: "db", Address: far.ipv4, Port: 80 });
  const desk = fabric.connect(
    fabric.peer("add", "desk", "--network", "secret", "--dns", "resolved").stdout,
    host,
  );
  await resolves("db.service.consul", far.ipv4);
  await resolves("laptop.secret.docker.heddle", laptop.ipv4);
  await fabric.cluster.fabric.agent(gateway).stop();
  await resolves("www.example.com", "192.0.2.80");
  await startGateway();
  await fabric.cluster.connected();

  host.run(["wg-quick", "down", desk.path]);
  fabric.connect(fabric.peer("file", "desk", "--private-key-file", desk.path, "--dns", "all").stdout, host);
  await resolves("db.service.consul", far.ipv4);
  expect(fabric.peer("rm", "desk").status).toBe(0);
});

test("after a reboot of the gateway while no server runs, the peer returns by itself", async () => {
  await fabric.cluster.fabric.server.killHard();
  await fabric.powerOff();
  await startGateway();
  await works();
  await fabric.cluster.fabric.startServer();
  await fabric.cluster.connected();
});

test("a rotation of the nodes' WireGuard keys changes nothing for a peer", async () => {
  const key = () => gateway.run(["wg", "show", wireguardLinkOf(gateway), "public-key"]);
  const before = key();
  await fabric.cluster.fabric.agent(gateway).stop();
  await startGateway("--wireguard-key-lifetime", "5s");
  await waitFor("another key", () => key() !== before, 120_000);
  await fabric.cluster.fabric.agent(gateway).stop();
  await startGateway();
  reconnect();
  await works();
  expect(fabric.list()).toEqual([expect.not.objectContaining({ outdated: expect.anything() })]);
});

test("the gateway repairs its namespace", async () => {
  const tunnel = /heddlepr\w+/.exec(inRouter("ip", "-brief", "link"))?.[0] ?? "";
  inRouter("nft", "flush", "ruleset");
  await waitFor("the filter", () => inRouter("nft", "list", "ruleset").includes("from_peers"));
  gateway.run(["ip", "link", "delete", "hdpeers"]);
  await works();
  inRouter("ip", "link", "delete", tunnel);
  await waitFor("the device", () => inRouter("wg", "show", tunnel, "peers") !== "");
  reconnect();
  await works();
});

test("a removal ends the traffic although the gateway cannot move to its new port", async () => {
  const guest = fabric.add("guest", "secret");
  await reaches(guest.place, [far.ipv4]);
  await fabric.cluster.fabric.agent(gateway).stop();
  await startGateway("--peer-port", "51872");
  await problem(/another program has UDP port 51872/);
  expect(fabric.peer("rm", "guest").status).toBe(1);
  await waitFor("the end", async () => (await reached(guest.place, [far.ipv4])).length === 0);
  await fabric.cluster.fabric.agent(gateway).stop();
  await startGateway();
  await works();
});

test("the status names a firewall that closes the port, and doctor opens it", async () => {
  const drop = "table inet own { chain input { type filter hook input priority 0; udp dport 51874 drop; }; }";
  gateway.run(["nft", drop]);
  await problem(/WireGuard peers \(UDP 51874\)/);
  const [, fix = ""] = /(nft insert .*51874.*)/.exec(gateway.tryRun(gateway.heddle("doctor")).stdout) ?? [];
  gateway.run(["sh", "-c", fix]);
  await works();
  await healthy();
  gateway.run(["nft", "delete table inet own"]);
});

test("the status names a gateway that is down and a port that is taken, but no laptop that is off", async () => {
  laptop.host.run(["wg-quick", "down", laptop.path]);
  expect(fabric.peer("add", "spare", "--network", "secret").status).toBe(0);
  const path = join(other.dataDir, "people.json");
  const declared = { name: "db7", network: "secret", via: "h1", publicKey: newKeyPair().publicKey };
  writeFileSync(path, JSON.stringify({ set: "people", peers: [declared] }));
  heddle(other, "apply", path);
  await healthy();
  await fabric.powerOff();
  await problem(/gateway h1 is down/);
  expect(fabric.peer("ls").stdout).toContain("unobserved");
  expect(fabric.peer("add", "late", "--network", "secret").stderr).toContain("PEER_GATEWAY_FAILED");
  expect(fabric.peer("rm", "spare")).toMatchObject({
    status: 1,
    stderr: expect.stringContaining("may stay connected"),
  });

  expect(other.tryRun(other.heddle("set", "rm", "people", "--yes"))).toMatchObject({
    status: 1,
    stderr: expect.stringContaining("may keep their access"),
  });

  const squatter = gateway.start([
    process.execPath,
    "-e",
    'require("dgram").createSocket("udp4").bind(51874, () => console.log())',
  ]);
  await ready(squatter);
  await startGateway();
  await problem(/another program has UDP port 51874.*--peer-port/);
  await fabric.cluster.fabric.agent(gateway).stop();
  await startGateway("--peer-port", "51900");
  await waitFor(
    "the outdated file",
    () => fabric.list()[0]?.outdated === `the gateway is now at ${publicAddress}:51900`,
  );
  await squatter.killHard();
  await fabric.cluster.fabric.agent(gateway).stop();
  await startGateway();
  laptop.host.run(["wg-quick", "up", laptop.path]);
  await works();
  await healthy();
});

test("a new machine under the gateway's name serves the same file, and no container gets the address meanwhile", async () => {
  await fabric.powerOff();
  await waitFor("the node to be forgotten", () => heddle(other, "node", "forget", "--force", "h1"), 90_000);
  rmSync(gateway.dataDir, { recursive: true });
  const [plugin] = fabric.cluster.cni(other).list.plugins;
  const ipam = { type: "heddle", network: "secret" };
  const runtime = fabric.cluster.cniWith(other, {
    ...plugin,
    ...ipam,
    args: { cni: { ips: [laptop.ipv4] } },
  });
  await expect(runtime.add(fabric.cluster.container(other).attachment)).rejects.toThrow(
    "fixed address of a peer",
  );
  await startGateway();
  reconnect();
  await works();
  expect(fabric.list()).toMatchObject([{ file: { addresses: laptop.addresses } }]);
  await healthy();
});

test("a restore of the store costs no packet, and the peer can be removed afterwards", async () => {
  const archive = join(other.dataDir, "all.heddle");
  const store = join(other.dataDir, "store.sqlite");
  heddle(other, "snapshot", "save", archive, "--all");
  const pings = new PingStream("laptop", laptop.place, far.ipv4);
  await pings.flows();
  await fabric.cluster.fabric.server.killHard();
  for (const suffix of ["", "-wal", "-shm"]) rmSync(store + suffix, { force: true });
  heddle(other, "snapshot", "restore", archive, "--store", `sqlite:${store}`);
  await fabric.cluster.fabric.startServer();
  await waitFor("the end of the recovery", () => heddle(other, "recover", "finish"), 90_000);
  await fabric.cluster.connected();
  await allApplied(other);
  await pings.flows();
  await pings.stop();
  expect(pings.lost).toBe(0);
  expect(fabric.list()).toMatchObject([{ name: "laptop", state: "connected" }]);
  expect(fabric.peer("rm", "laptop").status).toBe(0);
  expect(await reached(laptop.place, far.addresses)).toEqual([]);
});
