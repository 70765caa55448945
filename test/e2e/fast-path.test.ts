/** `--fast-path` on running nodes: every kind of path with real data, and its life from the start to the purge. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { type Background, waitFor } from "../lab/command.ts";
import { trackedConnections } from "../lab/fast-path.ts";
import type { Host } from "../lab/host.ts";
import { difference, ipv4Of, type Member, TestCluster } from "../lab/test-cluster.ts";

const transfer = [process.execPath, new URL("../lab/transfer.ts", import.meta.url).pathname];
const port = "8080";
/** A transfer has 2,000 packets in UDP, and at least 1,000 in TCP. */
const hitsMin = 2200;
const settingNames = ["be_liberal", "ignore_invalid_rst", "timeout_unacknowledged"];

// The agents of this file get the option by their flag alone.
delete process.env["HEDDLE_FAST_PATH"];

let cluster: TestCluster;
let h1: Host;
let far: Host;
let client: Member;
let servers: Record<"local" | "direct" | "vxlan", Member>;
let formerSettings: string;

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 1, far: 2 }, agent: () => ["--fast-path"] });
  h1 = cluster.host("h1");
  far = cluster.host("far");
  formerSettings = settingsOf(cluster.lab.router);
  client = await cluster.attach(h1);
  servers = {
    local: await server(cluster, h1),
    direct: await server(cluster, cluster.host("h2")),
    vxlan: await server(cluster, far),
  };
  const routeToDirect = () => h1.run(["ip", "route", "get", servers.direct.ipv4]);
  await waitFor("the direct path", () => routeToDirect().includes("dev eth0"), 120_000);
  await cluster.registered(far, {
    Name: "echo",
    Address: servers.vxlan.ipv4,
    Port: Number(port),
    TaggedAddresses: { lan_ipv6: { Address: ipv6Of(servers.vxlan), Port: Number(port) } },
    Meta: { "heddle-virtual": "true", "heddle-virtual-ports": "80" },
  });
});
afterAll(() => cluster?.dispose());

async function serve(on: Pick<Host, "start">): Promise<void> {
  const process = on.start([...transfer, "serve", port]);
  await waitFor("the echo server", () => process.stdout.includes("ready"));
}

async function server(within: TestCluster, host: Host): Promise<Member> {
  const member = await within.attach(host);
  await serve(member.container);
  return member;
}

function ipv6Of({ result }: Member): string {
  return result.ips?.map(({ address }) => address.split("/")[0] ?? "").find((ip) => ip.includes(":")) ?? "";
}

function settingsOf(host: Pick<Host, "run">): string {
  return host.run(["sysctl", "-n", ...settingNames.map((name) => `net.netfilter.nf_conntrack_tcp_${name}`)]);
}

async function hitsOf(host: Host, within = cluster): Promise<number> {
  const { body } = await within.http(host, "GET", "/v1/agent/metrics?format=prometheus");
  return Number(/^heddle_fast_path_hits_total (\d+)/m.exec(body)?.[1]);
}

async function reaches(from: Member, address: string, to = port): Promise<void> {
  const knock = ["busybox", "nc", "-w", "1", address, to, "-e", "true"];
  await waitFor(
    `a connection to ${address}`,
    async () => (await from.container.runAsync(knock)).status === 0,
  );
}

/** Runs a transfer, and checks that each of the hosts forwarded most of its packets from the cache. */
async function expectCached(
  from: Member,
  address: string,
  hosts: readonly Host[],
  to = port,
  within = cluster,
) {
  await reaches(from, address, to);
  const hits = () => Promise.all(hosts.map((host) => hitsOf(host, within)));
  const before = await hits();
  expect(await from.container.runAsync([...transfer, "once", address, to])).toMatchObject({ stdout: "ok\n" });
  for (const [i, after] of (await hits()).entries())
    expect(after - (before[i] ?? 0)).toBeGreaterThan(hitsMin);
}

function serviceAddress(type: "A" | "AAAA"): Promise<string> {
  return waitFor("the service address", () => cluster.dig(h1, "echo.virtual.consul", type)[0]);
}

/** Opens a connection through the service address, which needs NAT for every packet. Returns a function for a further round. */
async function heldConnection(): Promise<() => Promise<void>> {
  const address = await serviceAddress("A");
  await reaches(client, address, "80");
  const process: Background = client.container.start([...transfer, "hold", address, "80"]);
  let rounds = 1;
  const finished = async () => {
    await waitFor(`round ${rounds}`, () => !process.running || process.stdout === "ok\n".repeat(rounds));
    expect(process.stderr).toBe("");
  };
  await finished();
  return () => {
    rounds++;
    process.kill("SIGUSR2");
    return finished();
  };
}

function heddle(host: Host, ...args: readonly string[]): string {
  return host.run(host.heddle(...args, "--data-dir", host.dataDir));
}

describe("established flows take the fast path, and their data arrives intact", () => {
  test.each(["local", "direct", "vxlan"] as const)("%s, in both families", async (path) => {
    const to = servers[path];
    for (const address of [to.ipv4, ipv6Of(to)]) await expectCached(client, address, [h1, to.host]);
  });

  test("through a service address, in both families, with checksums that Linux verifies", async () => {
    // A veth pair never computes or verifies a checksum, unless its offload is off.
    h1.run(["ethtool", "-K", "eth0", "tx", "off"]);
    client.container.run(["ethtool", "-K", "eth0", "rx", "off"]);
    for (const type of ["A", "AAAA"] as const)
      await expectCached(client, await serviceAddress(type), [h1, far], "80");
    client.container.run(["ethtool", "-K", "eth0", "tx", "off"]);
    for (const type of ["A", "AAAA"] as const)
      await expectCached(client, await serviceAddress(type), [h1, far], "80");
    h1.run(["ethtool", "-K", "eth0", "tx", "on"]);
    client.container.run(["ethtool", "-K", "eth0", "tx", "on", "rx", "on"]);
  });

  test.each([4, 6])(
    "short connections of IPv%i skip the outer half of VXLAN, and only their handshakes and ends meet the rules",
    async (family) => {
      const address = family === 4 ? servers.vxlan.ipv4 : ipv6Of(servers.vxlan);
      await reaches(client, address);
      // No SYN belongs to a cached flow. It is known by its length, because the cache steps aside for a rule on the payload.
      const outer = `udp dport 4789 ip length ${family === 4 ? 110 : 130}`;
      const rules = { input: outer, output: outer, forward: `tcp dport ${port} tcp flags == syn` };
      const chains = Object.entries(rules).map(
        ([hook, rule]) => `chain ${hook} { type filter hook ${hook} priority 0; ${rule} counter; };`,
      );
      chains.push("chain data { type filter hook forward priority 0; tcp flags == psh | ack counter; };");
      const counted = (host: Host, chain: string) =>
        Number(/packets (\d+)/.exec(host.run(["nft", `list chain inet short ${chain}`]))?.[1]);
      for (const host of [h1, far]) host.run(["nft", `table inet short { ${chains.join("")} }`]);
      // Linux then computes and verifies the checksums.
      h1.run(["ethtool", "-K", "eth0", "tx", "off"]);
      expect(await client.container.runAsync([...transfer, "short", address, port])).toMatchObject({
        stdout: "ok\n",
      });
      h1.run(["ethtool", "-K", "eth0", "tx", "on"]);
      for (const host of [h1, far]) expect(counted(host, "forward")).toBeGreaterThanOrEqual(500);
      for (const seen of [counted(h1, "output"), counted(far, "input")]) expect(seen).toBeLessThan(450);
      // Of 3,000 segments with data.
      for (const host of [h1, far]) expect(counted(host, "data")).toBeLessThan(300);
      for (const host of [h1, far]) {
        const states = () => trackedConnections(host, Number(port)).map(({ state }) => state);
        await expect.poll(states).not.toContain("ESTABLISHED");
      }

      // The host's firewall still decides, a second later.
      far.run(["nft", "add rule inet short input udp dport 4789 drop"]);
      const knock = ["busybox", "nc", "-w", "1", address, port, "-e", "true"];
      await waitFor("the refusal", async () => (await client.container.runAsync(knock)).status !== 0);
      for (const host of [h1, far]) host.run(["nft", "delete table inet short"]);
    },
  );

  test("a short connection has one outer port, whichever way its packets take", async () => {
    // Offsets in bits from the outer UDP header: the inner TCP header's ports, and its flags SYN and PSH.
    const pair = "@th,400,16 . udp sport";
    const rule = `udp dport 4789 @th,416,16 ${port} @th,504,8 & 0x0a != 0 add @pairs { ${pair} }`;
    const { router } = cluster.lab;
    await reaches(client, servers.vxlan.ipv4);
    const chain = `chain seen { type filter hook forward priority 0; ${rule}; }`;
    router.run(["nft", `table ip outer { set pairs { typeof ${pair}; flags dynamic; }; ${chain}; }`]);
    await client.container.runAsync([...transfer, "short", servers.vxlan.ipv4, port]);
    const innerPorts = router.run(["nft", "list set ip outer pairs"]).match(/0x\w+(?= \. \d)/g) ?? [];
    router.run(["nft", "delete table ip outer"]);
    expect(innerPorts.length).toBeGreaterThan(490);
    // Linux chooses another outer port when it repeats a segment.
    expect(innerPorts.length - new Set(innerPorts).size).toBeLessThan(5);
  });

  test("the outer ports follow a change of ip_local_port_range", async () => {
    const setting = "net.ipv4.ip_local_port_range";
    const former = h1.run(["sysctl", "-n", setting]).trim();
    const { router } = cluster.lab;
    const rule = `ip saddr ${h1.address} udp dport 4789 @th,416,16 ${port} udp sport != 20000-29999 counter`;
    router.run(["nft", `table ip range { chain seen { type filter hook forward priority 0; ${rule}; }; }`]);
    onTestFinished(() => void router.run(["nft", "delete table ip range"]));
    const outside = () => Number(/packets (\d+)/.exec(router.run(["nft", "list table ip range"]))?.[1]);
    h1.run(["sysctl", "-qw", `${setting}=20000 29999`]);
    onTestFinished(() => void h1.run(["sysctl", "-qw", `${setting}=${former}`]));
    const usesNewRange = async () => {
      const before = outside();
      const { stdout } = await client.container.runAsync([...transfer, "short", servers.vxlan.ipv4, port]);
      return stdout === "ok\n" && outside() === before;
    };
    // Earlier steps last for a second, which is one round at most on a slow machine.
    await waitFor("a round within the new range", usesNewRange, 30_000);
  });

  test("with masquerading, over a link that is added later", async () => {
    const outsider = cluster.lab.addHost("outsider", 3);
    cluster.lab.addUplink(h1, "eth1", 3);
    await serve(outsider);
    await expect.poll(() => cluster.fabric.component(h1, "fast path")?.summary).toContain("eth0, eth1");
    await expectCached(client, outsider.address, [h1]);
    h1.run(["ip", "link", "delete", "eth1"]);
    await expect
      .poll(() => cluster.fabric.component(h1, "fast path")?.details?.["uplinks"])
      .toEqual(["eth0"]);
  });
});

test("the start names the one setting that it changes, and the status shows the hit rate", () => {
  expect(cluster.fabric.agent(h1).stderr).toContain("nf_conntrack_tcp_be_liberal from");
  expect(settingsOf(h1)).toBe(formerSettings.replace("0", "1"));
  expect(cluster.fabric.component(h1, "fast path")).toMatchObject({
    state: "ok",
    summary: expect.stringMatching(
      /^active on 2 container links, eth0; hit rate \d+\.\d% of [\d,]+ packets$/,
    ),
  });
});

test("the bandwidth plugin's limits see all traffic of a container", async () => {
  const limits = { ingressRate: 4e9, ingressBurst: 4e7, egressRate: 4e9, egressBurst: 4e7 };
  const [conf] = cluster.cni(h1).list.plugins;
  const plugins = [...(conf ? [conf] : []), { type: "bandwidth", ...limits }];
  const runtime = cluster.cniWith(h1, { cniVersion: "1.0.0", name: "demo", plugins }, ["/usr/lib/cni"]);
  const container = cluster.container(h1);
  const result = await runtime.add(container.attachment);
  await expect.poll(() => cluster.fabric.component(h1, "fast path")?.details?.["shaped"]).toHaveLength(1);
  await reaches({ host: h1, container, result, ipv4: ipv4Of(result) }, servers.vxlan.ipv4);
  expect(container.run([...transfer, "once", servers.vxlan.ipv4, port])).toBe("ok\n");
  const qdiscs = JSON.parse(h1.run(["tc", "-s", "-j", "qdisc"])) as { kind: string; bytes: number }[];
  const isComplete = qdiscs.filter(({ kind }) => kind === "tbf").map(({ bytes }) => bytes > 32_768_000);
  expect(isComplete).toEqual([true, true]);
  await runtime.del(container.attachment);
});

describe("a cached connection continues", () => {
  let round: () => Promise<void>;
  beforeAll(async () => {
    round = await heldConnection();
  });

  test("after kill -9 of the agent, and with the next agent's programs", async () => {
    await cluster.fabric.agent(h1).killHard();
    await round();
    await cluster.startAgent(h1);
    await round();
    expect(await hitsOf(h1)).toBeGreaterThan(500);
  });

  test("after a start without the option, which restores the host's settings", async () => {
    await cluster.fabric.agent(h1).stop();
    await cluster.fabric.startAgent(h1);
    expect(settingsOf(h1)).toBe(formerSettings);
    expect(h1.run(["nft", "list", "tables"])).not.toContain("heddle_fast_path");
    expect(cluster.fabric.component(h1, "fast path")).toBeUndefined();
    await round();
  });
});

test("a purge removes programs and table, and restores the settings", () => {
  const h2 = cluster.host("h2");
  const steps = heddle(h2, "down", "--purge", "--dry-run");
  expect(steps).toContain("heddle_leave from eth0");
  expect(steps).toContain("sysctl -w net.netfilter.nf_conntrack_tcp_be_liberal=0");
  heddle(h2, "down", "--purge", "--yes");
  expect(difference(cluster.before.get(h2) ?? [], h2.snapshot())).toEqual([]);
  expect(settingsOf(h2)).toBe(formerSettings);
  expect(existsSync(join(h2.dataDir, "before-fast-path.conf"))).toBe(false);
});

describe("over an IPv6 underlay", () => {
  test("flows are cached up to the VXLAN device, in both families", async () => {
    const advertised = ({ address }: Host) => address.replace(/^10\.77\.(\d+)\./, "fd77:0:0:$1::");
    const agent = (host: Host) => ["--fast-path", "--advertise", advertised(host)];
    const six = await TestCluster.open({ hosts: { a: 1, b: 2 }, agent });
    try {
      const from = await six.attach(six.host("a"));
      const to = await server(six, six.host("b"));
      for (const address of [to.ipv4, ipv6Of(to)]) await expectCached(from, address, six.hosts, port, six);
      expect(from.host.run(["ip", "-d", "link", "show", "heddle0"])).toContain("local fd77:");
    } finally {
      await six.dispose();
    }
  });
});
