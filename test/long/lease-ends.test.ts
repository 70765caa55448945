/**
 * The lease of an ephemeral node on every backend and with the fast path: it outlasts a full disk and a restored one, and ends without its agent.
 * The tests build on each other.
 *
 *     outsider ── router, with BGP ── h1, with the server; spot
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { BgpRouter } from "../lab/bgp-router.ts";
import { CniRuntime } from "../lab/cni-runtime.ts";
import { tryRun, waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import { Datagrams } from "../lab/datagrams.ts";
import { backUpDisk, fillDisk, mountSmallDisk } from "../lab/disks.ts";
import type { Host } from "../lab/host.ts";
import { PingStream } from "../lab/ping-stream.ts";
import { addressesOf, TestCluster } from "../lab/test-cluster.ts";

const leaseMs = 20_000;
const port = 8125;
const networks = {
  direct: ["--backend", "direct"],
  vxlan: ["--backend", "vxlan"],
  bridge: ["--backend", "bridge"],
  bgp: ["--backend", "bgp"],
  encrypted: ["--encrypt"],
  routed: ["--advertise", "--no-masquerade"],
};

interface Attached {
  readonly container: Container;
  readonly addresses: readonly string[];
  readonly detach: () => Promise<unknown>;
}

const datagrams = new Datagrams();
/** Each sender keeps its flow, which the fast path caches. */
const flows = new Map<string, ReturnType<Datagrams["sender"]>>();
let cluster: TestCluster;
let spot: Host;
let outsider: Host;
let router: BgpRouter;
let token: string;
let near: Attached;
let far: Attached;
let local: Attached;
/** Restores a disk on which spot has the only block of the network `tiny`. */
let restoreDisk: () => void;
let ways: { readonly name: string; readonly from: Container; readonly to: string }[];

const startSpot = () =>
  cluster.fabric.startAgent(spot, "--join-token", token, "--no-docker", "--wireguard-go", "--fast-path");
const announced = () => router.ask("show route where source = RTS_BGP").includes(spot.address);

function runtimeOf(host: Host, network: string, portMappings: readonly object[] = []): CniRuntime {
  const plugins = [{ type: "heddle", network, runtimeConfig: { portMappings } }];
  const conf = { cniVersion: "1.1.0", name: network, plugins };
  return new CniRuntime({ binDirs: [host.binDir], conf, enter: host.enter });
}

async function attach(host: Host, network: string, portMappings: readonly object[] = []): Promise<Attached> {
  const runtime = runtimeOf(host, network, portMappings);
  const container = cluster.container(host);
  const addresses = addressesOf(await waitFor("an address", () => runtime.add(container.attachment)));
  datagrams.listen(container, port);
  return { container, addresses, detach: () => runtime.del(container.attachment) };
}

/** Returns the ways on which a new flow arrives, whether or not it gets an answer. */
async function arriving(): Promise<string[]> {
  const senders = ways.map(({ name, from, to }) => ({ name, ...datagrams.sender({ from, to, port }) }));
  for (const each of senders) each.send();
  await setTimeout(500);
  for (const each of senders) each[Symbol.dispose]();
  return senders.flatMap(({ name, arrival }) => (arrival() ? name : []));
}

const allArrive = () => expect.poll(arriving).toEqual(ways.map(({ name }) => name));

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1 }, agent: () => ["--no-docker", "--wireguard-go"] });
  const { fabric, lab } = cluster;
  const h1 = cluster.host("h1");
  spot = lab.addHost("spot", 1);
  outsider = lab.addOutsider("outsider", "203.0.113.0/24");
  datagrams.listen(outsider, port);
  mountSmallDisk(spot);
  fabric.ask(h1, "lease", "--ephemeral", `${leaseMs / 1000}s`);
  ({ token } = fabric.ask(h1, "token", "create", "--ephemeral") as { token: string });
  for (const [at, [name, options]] of Object.entries(networks).entries())
    fabric.ask(h1, "network", "create", name, ...options, "--pool", `10.6${at}.0.0/16`, `fd6${at}::/64`);
  const session = `protocol bgp { local as 65000; neighbor range 10.77.1.0/24 as 64512; dynamic name "node";
    ipv4 { import all; export none; }; }`;
  router = await BgpRouter.start(lab.router, { as: 65_000, statements: [session] });
  fabric.ask(h1, "bgp", "peer", "add", "mesh", "--mesh");
  fabric.ask(
    h1,
    "bgp",
    "peer",
    "add",
    "router",
    "--address",
    lab.router.address,
    "--as",
    "65000",
    "--node",
    "spot",
  );
  await startSpot();
  fabric.ask(spot, "cni", "install", "--bin-dir", spot.binDir, "--conf-dir", spot.confDir);

  ways = [];
  for (const name of Object.keys(networks)) {
    const from = await attach(spot, name);
    const to = await attach(h1, name);
    const targets = [...to.addresses, ...(name === "routed" ? [outsider.address] : [])];
    ways.push(...targets.map((each) => ({ name: `${name} to ${each}`, from: from.container, to: each })));
    if (name !== "vxlan") continue;
    near = from;
    far = to;
  }
  local = await attach(spot, "vxlan", [{ hostPort: 9125, containerPort: port, protocol: "udp" }]);
  fabric.ask(h1, "network", "create", "tiny", "--pool", "10.70.0.0/28", "--block-prefix", "28");
  await (await attach(spot, "tiny")).detach();
  restoreDisk = backUpDisk(spot, fabric.agent(spot));
  await waitFor("all ways", async () => (await arriving()).length === ways.length && announced(), 120_000);
}, 300_000);
beforeEach(({ onTestFailed }) => onTestFailed(() => void process.stderr.write(cluster.fabric.logs())));
afterAll(async () => {
  datagrams.close();
  for (const host of [spot, ...cluster.hosts]) {
    await cluster.fabric.agent(host).killHard();
    host.tryRun(host.heddle("down", "--purge", "--yes", "--data-dir", host.dataDir));
  }
  tryRun(["umount", "--lazy", spot.dataDir]);
  await cluster.dispose();
});

test("a full disk costs no packet, for longer than the lease", async () => {
  const pings = new PingStream("spot to h1", near.container, far.addresses[0] ?? "");
  await pings.flows();
  const makeRoom = fillDisk(spot);
  await expect.poll(() => cluster.fabric.component(spot, "journal")?.summary).toContain("full");
  await expect(runtimeOf(spot, "vxlan").add(cluster.container(spot).attachment)).rejects.toThrow(
    /is full.*free some space/,
  );
  await setTimeout(1.2 * leaseMs);
  await allArrive();
  expect([pings.missing, announced()]).toEqual([[], true]);
  await pings.stop();

  await cluster.fabric.agent(spot).killHard();
  await startSpot();
  await allArrive();
  makeRoom();
  await (await attach(spot, "vxlan")).detach();
  await expect.poll(() => cluster.fabric.component(spot, "journal")).toBeUndefined();
});

test("a restored disk gives no address of a block that another node has taken, and the other containers stay", async () => {
  await attach(cluster.host("h1"), "tiny");
  await cluster.fabric.agent(spot).killHard();
  restoreDisk();
  await startSpot();
  await allArrive();
  await expect(runtimeOf(spot, "tiny").add(cluster.container(spot).attachment)).rejects.toThrow(/is full/);
});

test("without the agent, everything works until the lease ends, and then no address of it leaves the node", async () => {
  for (const { name, from, to } of ways) flows.set(name, datagrams.sender({ from, to, port }));
  const sendAll = () => {
    for (const flow of flows.values()) flow.send();
  };
  const sending = setInterval(sendAll, 10).unref();
  await cluster.fabric.agent(spot).killHard();
  const killedAtMs = performance.now();
  await allArrive();
  expect(announced()).toBe(true);

  await setTimeout(killedAtMs + leaseMs + 2000 - performance.now());
  const { arrivalCount } = datagrams;
  expect(await arriving()).toEqual([]);
  expect(datagrams.arrivalCount).toBe(arrivalCount);
  clearInterval(sending);
  await expect.poll(announced, { timeout: 10_000 }).toBe(false);

  const stay = [
    { from: near.container, to: local.addresses[0] ?? "", port },
    { from: near.container, to: outsider.address, port },
    { from: outsider, to: spot.address, port: 9125 },
  ].map((datagram) => datagrams.sender(datagram));
  for (const each of stay) await waitFor("an answer", () => Boolean(each.send() ?? each.isAnswered()));
});

test("the node returns with its agent, and rules that were saved after the end of the lease do not close it again", async () => {
  const saved = join(cluster.lab.directory, "saved.nft");
  const tables = ["inet heddle", "bridge heddle"];
  const listed = tables.map((table) => `delete table ${table}\n${spot.run(["nft", `list table ${table}`])}`);
  writeFileSync(saved, listed.join(""));
  await startSpot();
  await allArrive();
  await expect.poll(announced).toBe(true);
  spot.run(["nft", "-f", saved]);
  await allArrive();
});
