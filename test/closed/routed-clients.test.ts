/**
 * Docker 29 closes its bridges to routed clients, and so does Heddle. h1 has the iptables backend, h2 the nftables backend,
 * and h3 no Docker. All three forward before an engine starts, so no policy protects them, and all have the fast path.
 */
import { afterAll, beforeAll, expect, test } from "vitest";
import { connects } from "../chaos/status/probes.ts";
import { allApplied } from "../lab/barrier.ts";
import { compiledDocker } from "../lab/compiled-runtimes.ts";
import { createNetwork } from "../lab/docker-fabric.ts";
import { Engine, image } from "../lab/engine.ts";
import { fastPathAttached } from "../lab/fast-path.ts";
import { commandPoll } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import { addressesOf as addressesIn, TestCluster } from "../lab/test-cluster.ts";
import { allKnown, unknownRulesOn } from "../lab/unknown-rules.ts";
import { addressesOf, forward, serve, sh } from "./machines.ts";

interface Node {
  readonly host: Host;
  /** A machine outside of the fabric whose gateway is this node. */
  readonly client: Host;
}

const engineFlags: Readonly<Record<string, readonly string[]>> = {
  h1: ["--allow-direct-routing"],
  h2: ["--firewall-backend=nftables"],
};
const engines = new Map<Host, Engine>();
let cluster: TestCluster;
let nextPort = 7000;
let h1: Node;
let h2: Node;
let h3: Node;
/** Addresses of containers in the network `demo`, in both families. */
let on1: readonly string[];
let on2: readonly string[];

function agentOptions(host: Host): string[] {
  const flags = engineFlags[host.name];
  if (!flags) return ["--fast-path"];
  const engine = engines.get(host) ?? new Engine(host, { release: compiledDocker, flags });
  engines.set(host, engine);
  return ["--fast-path", "--docker", engine.socketPath, "--docker-plugin-dir", engine.pluginDir];
}

beforeAll(async () => {
  cluster = await TestCluster.open({
    hosts: { h1: 1, h2: 1, h3: 1 },
    server: ["--public-range", "198.51.100.0/28"],
    agent: agentOptions,
  });
  const node = (name: string): Node => {
    const host = cluster.host(name);
    const client = cluster.lab.addHost(`${name}-c`, 1);
    sh(host, forward(1));
    // A redirect would take the node out of the path.
    for (const conf of ["ipv4.conf.all", "ipv4.conf.eth0", "ipv6.conf.eth0"])
      sh(client, `sysctl -qw net.${conf}.accept_redirects=0`);
    for (const ip of addressesOf(host)) sh(client, `ip route replace default via ${ip}`);
    return { host, client };
  };
  [h1, h2, h3] = [node("h1"), node("h2"), node("h3")];
  await Promise.all([...engines.values()].map((engine) => engine.start()));
  for (const engine of engines.values()) engine.loadImage();
  [on1, on2] = [(await attach(h1, "demo")).ips, (await attach(h2, "demo")).ips];
  for (const host of cluster.hosts) await fastPathAttached(host);
});
afterAll(async () => {
  await Promise.all([...engines.values()].map((engine) => engine.stop()));
  await cluster?.dispose();
});

const heddle = (...words: readonly string[]) => cluster.fabric.ask(h1.host, ...words);

async function attach({ host }: Node, network: string) {
  await allApplied(host);
  const container = cluster.container(host);
  const plugin = { ...cluster.cni(host).list.plugins[0], type: "heddle", network };
  const ips = addressesIn(await cluster.cniWith(host, plugin).add(container.attachment));
  await serve(container);
  return { netns: container.netns, ips };
}

async function reaches(
  { netns }: { readonly netns: string },
  ips: readonly string[],
  port = 80,
): Promise<void> {
  for (const ip of ips)
    await expect.poll(() => connects(netns, ip, port), { ...commandPoll, message: ip }).toBe(true);
}

/** Returns the ways on which the clients of these nodes reach an address. */
async function openWays(nodes: readonly Node[], ips: readonly string[], port = 80): Promise<string[]> {
  const ways = nodes.flatMap(({ host, client }) =>
    ips.map(async (ip) => ((await connects(client.netns, ip, port)) ? [`${ip} by ${host.name}`] : [])),
  );
  return (await Promise.all(ways)).flat();
}

async function setRoutedClients(network: string, setting: string): Promise<void> {
  heddle("network", "update", network, "--routed-clients", setting);
  await allApplied(h1.host);
}

test("the fast path knows the rules of both backends, and those that Heddle adds", async () => {
  for (const { host } of [h1, h2, h3]) expect(await unknownRulesOn(host)).toMatchObject(allKnown);
});

test("a node without containers reaches those of the other nodes, and its clients do not", async () => {
  await reaches(h3.host, [...on1, ...on2]);
  expect(await openWays([h1, h2, h3], [...on1, ...on2])).toEqual([]);
});

test.each([
  ["vxlan", 1],
  ["direct", 2],
])("a network with the backend %s is closed by way of every node, and the fabric works", async (name, n) => {
  heddle("network", "create", name, "--backend", name, "--pool", `10.6${n}.0.0/16`, `fd6${n}::/64`);
  const members = [await attach(h1, name), await attach(h2, name), await attach(h3, name)] as const;
  const guarded = [...members[0].ips, ...members[1].ips];
  const instance = { Address: members[1].ips[0], Port: 80 };
  const publicAddress = `198.51.100.${n}`;
  await cluster.registered(h2.host, {
    ...instance,
    Name: `inner-${name}`,
    Meta: { "heddle-virtual": "true" },
  });
  await cluster.registered(h2.host, {
    ...instance,
    Name: name,
    Meta: { "heddle-virtual-advertise": "true", "heddle-virtual-advertise-address": publicAddress },
  });
  const service = await cluster.serviceAddress(h1.host, `inner-${name}`);
  for (const from of [members[2], h3.host, h1.host]) await reaches(from, [...guarded, service]);
  for (const { client } of [h1, h2, h3]) await reaches(client, [publicAddress]);
  expect(await openWays([h1, h2, h3], [...guarded, ...members[2].ips, service])).toEqual([]);

  await setRoutedClients(name, "closed");
  expect(await openWays([h1, h2, h3], [...members[2].ips, service])).toEqual([]);
  await reaches(h3.client, [publicAddress]);

  await setRoutedClients(name, "firewall");
  for (const { client } of [h1, h2, h3]) await reaches(client, [...guarded, service]);
});

test("a network that BGP announces is open", async () => {
  heddle("network", "create", "announced", "--advertise", "--pool", "10.63.0.0/16");
  await reaches(h1.client, (await attach(h1, "announced")).ips);
});

test("a rule in iptables admits one client, with either backend of Docker", async () => {
  for (const [node, chain, ips] of [
    [h1, "DOCKER-USER", on1],
    [h2, "FORWARD", on2],
  ] as const) {
    const [ipv4, ipv6] = addressesOf(node.client);
    const rules = (verb: string) =>
      `iptables ${verb} ${chain} -s ${ipv4} -d 10.90.0.0/16 -j ACCEPT; ip6tables ${verb} ${chain} -s ${ipv6} -d ${ips[1]} -j ACCEPT`;
    sh(node.host, rules("-I"));
    await reaches(node.client, ips);
    expect(await openWays([h3], ips)).toEqual([]);
    sh(node.host, rules("-D"));
  }
  expect(await openWays([h1, h2], [...on1, ...on2])).toEqual([]);
});

test.each(["-A", "-I"])("a VPN's rule for its whole interface opens nothing, with %s", async (verb) => {
  const change = (how: string) => {
    for (const { host } of [h1, h2, h3])
      sh(host, `for each in iptables ip6tables; do $each ${how} FORWARD -i eth0 -j ACCEPT; done`);
  };
  change(verb);
  await expect.poll(() => openWays([h1, h2, h3], [...on1, ...on2]), commandPoll).toEqual([]);
  await reaches(h3.host, [...on1, ...on2]);
  change("-D");
});

test.each([
  ["allow-direct-routing", () => h1, undefined, [80]],
  ["no option", () => h2, undefined, []],
  ["a trusted interface", () => h2, "trusted_host_interfaces=eth7:eth0", [80]],
  ["another trusted interface", () => h2, "trusted_host_interfaces=eth7", []],
  ["nat-unprotected", () => h2, "gateway_mode_ipv4=nat-unprotected", [80, 81]],
])(
  "with %s, a client reaches the same ports as on Docker's bridge",
  async (title, nodeOf, option, expected) => {
    const { host, client } = nodeOf();
    const engine = engines.get(host) as Engine;
    const options = option ? ["-o", `com.docker.network.bridge.${option}`] : [];
    const reached = [["network", "create"], createNetwork].map(async (create, i) => {
      const name = `${title.replaceAll(" ", "-")}-${i}`;
      const hostPort = nextPort++;
      engine.docker(...create, ...options, name);
      const run = ["run", "-d", "--name", name, "--network", name, "-p", `${hostPort}:80`, image];
      engine.docker(...run, "sh", "-c", "httpd -p 81; trap exit TERM; httpd -p 80; sleep 1000 & wait");
      const ip = engine.docker(
        "inspect",
        "-f",
        "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}",
        name,
      );
      await reaches(client, [host.address], hostPort);
      await reaches(host, [ip], 81);
      const tried = [80, 81].map(async (port) => ((await connects(client.netns, ip, port)) ? [port] : []));
      return (await Promise.all(tried)).flat();
    });
    expect(await Promise.all(reached)).toEqual([expected, expected]);
  },
);

test("with --no-separate, a container on Docker's own bridge counts as its node", async () => {
  const calls = [on1[0], on2[0]].map((ip) => `/bin/busybox nc -w 5 ${ip} 80 -e /bin/true`).join(" && ");
  heddle("network", "update", "demo", "--no-separate");
  await allApplied(h1.host);
  for (const engine of engines.values()) engine.docker("run", "--rm", image, "sh", "-c", calls);
});

test("the rules need no repair, and the doctor finds nothing", async () => {
  for (const { host } of [h1, h2]) {
    await allApplied(host);
    const listed = () =>
      sh(host, "nft -a -s list chain inet heddle routed_clients; nft -a -s list table ip filter");
    const before = listed();
    sh(host, "nft add chain inet heddle stray; iptables -N STRAY; iptables -X STRAY");
    await expect.poll(() => sh(host, "nft list chains"), commandPoll).not.toContain("stray");
    expect(listed()).toBe(before);
    expect(cluster.fabric.ask(host, "doctor", "--data-dir", host.dataDir)).toMatchObject({ obstacles: [] });
  }
});

test("containers stay closed without the engine and the agent, and when the agent starts before Docker has rules", async () => {
  await Promise.all([...engines.values()].map((engine) => engine.stop()));
  await Promise.all([h1, h2].map(({ host }) => cluster.fabric.agent(host).stop()));
  expect(await openWays([h1, h2, h3], [...on1, ...on2])).toEqual([]);

  for (const { host } of [h1, h2]) sh(host, "nft flush ruleset");
  await reaches(h1.client, on1);
  for (const { host } of [h1, h2]) await cluster.startAgent(host);
  await cluster.connected();
  await allApplied(h1.host);
  await reaches(h3.host, [...on1, ...on2]);
  expect(await openWays([h1, h2, h3], [...on1, ...on2])).toEqual([]);
  await expect
    .poll(() => h1.host.run(h1.host.heddle("flows", "--json")), commandPoll)
    .toContain("routed-client");
});

test("the nftables backend takes Heddle's mark on forwarding for off, and starts once the value is 1", async () => {
  const engine = engines.get(h2.host) as Engine;
  const value = () => sh(h2.host, "sysctl -n net.ipv4.ip_forward");
  sh(h2.host, forward(0));
  await expect.poll(value, commandPoll).toBe("72");
  await expect(engine.start()).rejects.toThrow(/IPv4 forwarding is disabled/);
  sh(h2.host, forward(1));
  await engine.start();
  await allApplied(h2.host);
  expect(value()).toBe("1");
});
