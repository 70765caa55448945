/** Whatever 0.7.0 and its fixes have opened, the upgrade closes it, or the status prints a fix that does. */
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from "vitest";
import { connects } from "../chaos/status/probes.ts";
import { commandPoll } from "../lab/heddle.ts";
import { current, MixedFabric, type Workload } from "../lab/mixed-fabric.ts";
import { PingStream } from "../lab/ping-stream.ts";
import { earlierRelease } from "../lab/releases.ts";
import { dockersChains, serve, sh } from "./machines.ts";

const open = earlierRelease("0.7.0");
const fabric = new MixedFabric(open);
const host = fabric.host("h1");
let far: Workload;
let traffic: PingStream;
let container: string;

beforeAll(async () => {
  await fabric.startServers();
  fabric.heddle("s1", "network", "create", "shop", "--pool", "10.50.0.0/16", "--backend", "vxlan");
  await fabric.start("h2");
  far = await fabric.attach("h2", "shop");
  sh(fabric.host("s1"), `ip route replace default via ${host.address}`);
});
afterAll(() => fabric.dispose());

// Each test finds h1 with a new kernel, in which only 0.7.0 has run.
beforeEach(async () => {
  fabric.lab.resetNetwork(host);
  sh(host, "sysctl -qw net.ipv4.ip_forward=0");
  await fabric.start("h1");
  const near = await fabric.attach("h1", "shop");
  await serve(near.container);
  [container = ""] = near.addresses;
  traffic = new PingStream("shop", far.container, container);
});
afterEach(async () => {
  await traffic.stop();
  await fabric.down("h1", "--rollback", open.version, "--force");
  await fabric.purge("h1", open);
});

/** The server's machine is no node. */
const isOpen = (ip = container) => connects(fabric.host("s1").netns, ip, 80);
const doctor = (...options: readonly string[]) =>
  fabric.tryHeddle("h1", "doctor", "--data-dir", host.dataDir, ...options);

async function carryOut(cause: RegExp): Promise<void> {
  await expect.poll(() => fabric.component("h1", "host")?.summary, commandPoll).toMatch(cause);
  sh(host, fabric.component("h1", "host")?.problems?.[0]?.fix ?? "false");
  await expect.poll(() => JSON.parse(doctor("--json").stdout).obstacles, commandPoll).toEqual([]);
}

/** Puts a server with the address 10.8.0.2 behind the host. */
async function addLan(name: string): Promise<void> {
  const server = host.addContainer(name);
  sh(
    host,
    `ip link add eth1 up type veth peer name eth0 netns ${server.netns}; ip address add 10.8.0.1/24 dev eth1`,
  );
  server.run([
    "sh",
    "-ec",
    "ip link set eth0 up; ip address add 10.8.0.2/24 dev eth0; ip route add default via 10.8.0.1",
  ]);
  await serve(server);
}

test("the rules in DOCKER-USER go at the upgrade and return at a rollback, without a lost packet", async () => {
  sh(host, dockersChains);
  await expect.poll(() => isOpen(), commandPoll).toBe(true);
  await traffic.flows();
  const { lost } = traffic;
  await fabric.install("h1", current);
  expect(await isOpen()).toBe(false);
  await fabric.install("h1", open, "--rollback", open.version);
  expect(sh(host, "iptables -S")).not.toContain("HEDDLE");

  // As netfilter-persistent does at a boot.
  sh(host, "iptables-save | iptables-restore");
  await fabric.install("h1", current);
  await carryOut(/^rules of an earlier release in iptables/);
  expect(await isOpen()).toBe(false);
  await traffic.flows();
  expect(traffic.lost).toBe(lost);
});

test.each([
  ["a final reject", "iptables -A FORWARD -j REJECT"],
  [
    "rules in DOCKER-USER",
    `${dockersChains}; iptables -I DOCKER-USER -d 10.50.0.0/16 -m conntrack --ctstate NEW -j DROP; iptables -I DOCKER-USER -s 10.50.0.0/16 -j RETURN`,
  ],
])("a fix of 0.7.0 that overruled %s is narrowed", async (_, rules) => {
  sh(host, rules);
  doctor("--fix");
  await expect.poll(() => isOpen(), commandPoll).toBe(true);
  await traffic.flows();
  const { lost } = traffic;
  await fabric.install("h1", current);
  await carryOut(/^rules of an earlier release in iptables/);
  expect(await isOpen()).toBe(false);
  await traffic.flows();
  expect(traffic.lost).toBe(lost);
});

test("a fix of 0.7.0 that precedes a list of blocked addresses moves behind it", async () => {
  const stranger = fabric.lab.addHost("stranger", 1);
  const list = `-s ${stranger.address} -j DROP`;
  sh(host, `iptables -A INPUT -m state --state ESTABLISHED -j ACCEPT; iptables -A INPUT -i lo -j ACCEPT`);
  sh(host, `iptables -A INPUT ${list}; iptables -A INPUT -j REJECT`);
  doctor("--fix");
  const blockedDatagrams = () => {
    sh(host, "iptables -Z INPUT");
    sh(stranger, `dig +tries=1 +timeout=1 -p 4789 @${host.address} . || true`);
    return Number(/-c (\d+) \d+ -j DROP/.exec(sh(host, "iptables -v -S INPUT"))?.[1]);
  };
  expect(blockedDatagrams()).toBe(0);
  await traffic.flows();
  const { lost } = traffic;
  await fabric.install("h1", current);
  await carryOut(/admit addresses that your later rules block/);
  expect(blockedDatagrams()).toBe(1);
  await traffic.flows();
  expect(traffic.lost).toBe(lost);
});

test("a host that 0.7.0 has made a router is named, also after a rollback", async () => {
  await addLan("lan");
  const upgradeAndFix = async () => {
    await fabric.install("h1", current);
    await expect.poll(() => isOpen("10.8.0.2"), commandPoll).toBe(true);
    await carryOut(/routes from eth0 to eth1/);
    expect(await isOpen("10.8.0.2")).toBe(false);
    await traffic.flows();
  };
  await upgradeAndFix();
  await fabric.install("h1", open, "--rollback", open.version);
  sh(host, `${dockersChains}; iptables -P FORWARD ACCEPT`);
  await upgradeAndFix();
});

test("beside a bridge that may need forwarding, the advice is a reboot, which closes the host", async () => {
  await addLan("before");
  sh(host, "ip link add virbr0 up type bridge; ip address add 192.168.122.1/24 dev virbr0");
  await fabric.install("h1", current);
  await expect.poll(() => isOpen("10.8.0.2"), commandPoll).toBe(true);
  await expect
    .poll(() => fabric.component("h1", "host")?.problems?.[0]?.fix, commandPoll)
    .toMatch(/^reboot the host/);

  await fabric.kill("h1");
  fabric.lab.resetNetwork(host);
  sh(host, "sysctl -qw net.ipv4.ip_forward=0");
  await addLan("after");
  await fabric.start("h1");
  await expect.poll(() => sh(host, "sysctl -n net.ipv4.ip_forward"), commandPoll).not.toBe("0");
  await expect.poll(() => JSON.parse(doctor("--json").stdout).obstacles, commandPoll).toEqual([]);
  expect([await connects(host.netns, "10.8.0.2", 80), await isOpen("10.8.0.2")]).toEqual([true, false]);
});
