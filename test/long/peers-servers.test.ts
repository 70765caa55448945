/** Peers in a fabric of three servers on etcd, of which two are gateways. The tests build on each other. */
import { afterAll, beforeAll, beforeEach, expect, test, vi } from "vitest";
import type { ShownPeer } from "../../features/peers/shown-peer.ts";
import { allApplied } from "../lab/barrier.ts";
import { waitFor } from "../lab/command.ts";
import { GrownFabric, hasRecordedVoters } from "../lab/grown-fabric.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { askApi, componentsOf } from "../lab/local-api.ts";
import { deleteTunnels, type Machine, reached, reaches, serve, startTunnel } from "../lab/peer-fabric.ts";
import { PingStream } from "../lab/ping-stream.ts";

vi.setConfig({ testTimeout: 180_000 });

const lab = new Lab();
const s1 = lab.addHost("s1", 1);
const s2 = lab.addHost("s2", 1);
const s3 = lab.addHost("s3", 2);
const fabric = new GrownFabric("up");
const machines: Machine[] = [];
let laptop: Machine;
let desk: Machine;

const peer = (at: Host, ...args: readonly string[]) => at.runAsync(at.heddle("peer", ...args));
const add = (at: Host, name: string, via: Host) =>
  peer(at, "add", name, "--network", "demo", "--via", via.name);
const names = (at: Host) => askApi<readonly ShownPeer[]>(at, "peers").map(({ name }) => name);

async function connect(name: string, via: Host): Promise<Machine> {
  const { stdout, stderr, status } = await add(s1, name, via);
  expect(status, stderr).toBe(0);
  const machine = startTunnel(lab.addHost(name, 3), stdout);
  machines.push(machine);
  serve(machine.host);
  return machine;
}

beforeAll(async () => {
  await fabric.start(s1);
  for (const host of [s2, s3]) await fabric.join(host, s1, "--wireguard-go");
  for (const host of [s1, s2, s3])
    await waitFor(`three voters on ${host.name}`, () => hasRecordedVoters(componentsOf(host), 3), 90_000);
  s1.run(s1.heddle("network", "create", "demo", "--pool", "10.90.0.0/16", "fd90::/64"));
  await allApplied(s1);
  laptop = await connect("laptop", s2);
  desk = await connect("desk", s3);
  await reaches(laptop.place, desk.addresses);
}, 300_000);
beforeEach(({ onTestFailed }) => onTestFailed(() => void process.stderr.write(fabric.logs())));
afterAll(async () => {
  for (const { host, link } of machines) host.tryRun(["ip", "link", "delete", link]);
  await fabric.dispose();
  for (const host of [s2, s3]) deleteTunnels(host);
  await lab.dispose();
});

test("of three servers that add the same name at once, one succeeds", async () => {
  const outcomes = await Promise.all([add(s1, "twin", s2), add(s2, "twin", s3), add(s3, "twin", s2)]);
  expect(outcomes.map(({ status }) => status).sort()).toEqual([0, 1, 1]);
  for (const host of [s1, s2, s3]) expect(names(host).sort()).toEqual(["desk", "laptop", "twin"]);
  expect((await peer(s3, "rm", "twin")).status).toBe(0);
});

test("peers lose no packet when the first server and then the quorum are lost", async () => {
  const stream = new PingStream("laptop", laptop.place, desk.ipv4);
  await stream.flows();
  await fabric.kill(s1);
  await allApplied(s2);
  await fabric.kill(s3);
  await stream.flows();
  await fabric.start(s3, "--wireguard-go");
  await allApplied(s2);
  await stream.flows();
  await stream.stop();
  expect(stream.lost).toBe(0);
});

test("with one server down, a removal at another server ends the traffic", async () => {
  await reaches(desk.place, laptop.addresses);
  expect(await peer(s3, "rm", "laptop")).toMatchObject({ status: 0 });
  expect(await reached(laptop.place, desk.addresses)).toEqual([]);
  await fabric.start(s1);
  await allApplied(s1);
  expect(names(s1)).toEqual(["desk"]);
});
