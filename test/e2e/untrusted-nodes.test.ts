/**
 * The receiver's checks of a tenant's machines and of revoked nodes, with the fast path. `near` and `lost` share a link with the
 * operator's node h1, and `far` is behind a router. `near` and `far` belong to the tenant physics. The tests build on each other.
 * They begin without encryption, which would take every path to WireGuard.
 */
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import { fastPathAttached } from "../lab/fast-path.ts";
import { GuardedFabric } from "../lab/guarded-fabric.ts";
import type { Host } from "../lab/host.ts";
import { startAgent } from "../lab/start.ts";
import { addressesOf, TestCluster } from "../lab/test-cluster.ts";

interface Workload {
  readonly network: string;
  readonly container: Container;
  readonly addresses: readonly string[];
}
type Sender = Pick<Host, "runAsync"> | Container;

const transfer = [process.execPath, new URL("../lab/transfer.ts", import.meta.url).pathname];
const agentOptions = ["--no-docker", "--wireguard-go", "--fast-path"];
const backends = ["auto", "vxlan", "direct", "bridge", "wireguard"];
const networks: Readonly<Record<string, readonly string[]>> = {
  "physics-lan": ["--tenant", "physics", "--backend", "bridge"],
  "physics-safe": ["--tenant", "physics", "--encrypt"],
  common: ["--policy", "shared"],
  vault: ["--policy", "internal"],
  ...Object.fromEntries(backends.map((backend) => [backend, ["--backend", backend]])),
};
const openToPhysics = ["physics", "physics-lan", "physics-safe", "common"];

let cluster: TestCluster;
let h1: Host, lost: Host, near: Host, far: Host;
const targets: Workload[] = [];
const jobs = new Map<Host, Workload>();

beforeAll(async () => {
  const spec = { hosts: { h1: 1, lost: 1 }, agent: () => agentOptions };
  cluster = await TestCluster.openWith(spec, (first) => new GuardedFabric(first));
  [h1, lost] = cluster.hosts as [Host, Host];
  ask("encryption", "off", "--yes");
  const pools = (number: number) => ["--pool", `10.${100 + number}.0.0/16`, `fd10:${number}::/64`];
  for (const [i, tenant] of ["physics", "genomics"].entries()) ask("tenant", "add", tenant, ...pools(i));
  for (const [i, [name, options]] of Object.entries(networks).entries())
    ask("network", "create", name, ...pools(i + 2), ...options);
  [near, far] = [cluster.lab.addHost("near", 1), cluster.lab.addHost("far", 2)];
  for (const host of [near, far]) {
    const { token } = ask("token", "create", "--tenant", "physics") as { token: string };
    host.token = h1.token;
    await startAgent(host, { servers: [h1], token, options: agentOptions });
  }
  await cluster.connected([near, far]);
  // Later the barrier would wait for the route of `far` into the network `direct`.
  await cluster.settled();
  for (const host of [near, far])
    cluster.fabric.ask(
      host,
      "cni",
      "install",
      "--network",
      "physics",
      "--bin-dir",
      host.binDir,
      "--conf-dir",
      host.confDir,
    );
  for (const network of ["physics", "genomics", ...Object.keys(networks)])
    targets.push(await attach(h1, network));
  for (const host of [near, far]) jobs.set(host, await attach(host, "physics"));
  await fastPathAttached(h1);
}, 300_000);
beforeEach(({ onTestFailed }) => onTestFailed(() => void process.stderr.write(cluster.fabric.logs())));
afterAll(() => cluster?.dispose());

const ask = (...args: readonly string[]) => cluster.fabric.ask(h1, ...args);
const target = (network: string) => targets.find((each) => each.network === network) ?? expect.unreachable();
const jobOn = (host: Host) => jobs.get(host) ?? expect.unreachable();

async function attach(host: Host, network: string, options: object = {}): Promise<Workload> {
  const [installed] = cluster.cni(h1).list.plugins;
  const plugin = JSON.parse(JSON.stringify(installed).replaceAll(h1.runDir, host.runDir));
  const container = cluster.container(host);
  const result = await cluster.cniWith(host, { ...plugin, network, ...options }).add(container.attachment);
  return { network, container, addresses: addressesOf(result) };
}

async function pings(from: Sender, address: string, ...options: readonly string[]): Promise<boolean> {
  return (await from.runAsync(["ping", "-c2", "-i0.2", "-W1", ...options, address])).status === 0;
}

async function talks(from: Sender, to: Workload): Promise<void> {
  for (const address of to.addresses) await waitFor(`an answer of ${address}`, () => pings(from, address));
}

/** Returns how many matching packets reach the container during the action, whether or not a reply finds its way. */
async function arrivals(
  { container }: Workload,
  matches: string,
  action: () => Promise<unknown>,
): Promise<number> {
  container.run([
    "nft",
    `table inet seen { chain in { type filter hook input priority 0; ${matches} counter; }; }`,
  ]);
  await action();
  const listed = container.run(["nft", "list table inet seen"]);
  container.run(["nft", "delete table inet seen"]);
  return Number(/packets (\d+)/.exec(listed)?.[1]);
}

/** Returns the networks of h1 at which a ping arrives, once per address family. */
async function entered(from: Sender, among = targets): Promise<string[]> {
  const found: string[] = [];
  for (const [family, matches] of ["icmp type echo-request", "icmpv6 type echo-request"].entries()) {
    const counts = among.map((to) => arrivals(to, matches, () => pings(from, to.addresses[family] ?? "")));
    for (const [i, count] of (await Promise.all(counts)).entries())
      if (count > 0) found.push(among[i]?.network ?? "");
  }
  return found.toSorted();
}

const inBothFamilies = (names: readonly string[]) => [...names, ...names].toSorted();

test("a tenant's machine enters only the tenant's networks and shared ones, on every backend", async () => {
  for (const host of [near, far]) {
    for (const network of openToPhysics) await talks(host, target(network));
    await talks(jobOn(host).container, target("physics"));
    await talks(h1, jobOn(host));
  }
  await talks(jobOn(near).container, jobOn(far));
  const refused = (cause: string) =>
    (ask("flows", "--dropped") as { refusals: { rule: string; packets: number }[] }).refusals.find(
      ({ rule }) => rule === cause,
    )?.packets ?? 0;
  // A probe from a new block may have arrived before the news of that block.
  const early = refused("machine-source");
  for (const host of [near, far])
    expect(await entered(host), host.name).toEqual(inBothFamilies(openToPhysics));
  await expect.poll(() => refused("machine"), { interval: 500 }).toBeGreaterThan(0);
  expect(refused("machine-source")).toBe(early);
});

test("its paths are probed like all others, and its rules need no repair", async () => {
  const route = () => near.run(["ip", "route", "get", target("physics").addresses[0] ?? ""]);
  await waitFor("the direct path", () => route().includes("dev eth0"), 120_000);
  expect(await entered(near)).toEqual(inBothFamilies(openToPhysics));
  for (const host of [h1, near]) expect(cluster.fabric.component(host, "overlay")?.state).toBe("ok");
  expect(h1.run(["nft", "list chain inet heddle foreign_source"])).toContain("counter packets 0 ");
});

test("its containers use a route of their network", async () => {
  cluster.lab.router.run(["ip", "address", "add", "192.168.5.7", "dev", "lo"]);
  ask("route", "add", "192.168.5.0/24", "--via", "lost", "h1", "--network", "physics");
  await waitFor("the range", () => pings(jobOn(far).container, "192.168.5.7"));
  const probes = () => lost.run(["nft", "list chain inet heddle foreign_source"]);
  await waitFor("a gateway that answers", () => cluster.fabric.component(far, "routes")?.state === "ok");
  expect(probes()).toContain("counter packets 0 ");
  ask("route", "rm", "192.168.5.0/24");
});

test("it reaches published ports, but no port of the node through a tunnel", async () => {
  const portMappings = [{ hostPort: 8080, containerPort: 80, protocol: "tcp" }];
  const shop = await attach(h1, "auto", { runtimeConfig: { portMappings } });
  shop.container.start([...transfer, "serve", "80"]);
  h1.start([...transfer, "serve", "2222"]);
  const connects = async (from: Sender, address: string, port: number) =>
    (await from.runAsync(["busybox", "nc", "-w", "1", address, `${port}`, "-e", "true"])).status === 0;
  for (const host of [near, far]) await waitFor("the published port", () => connects(host, h1.address, 8080));
  const [, own = ""] = /inet (10\.\S+)\/32/.exec(h1.run(["ip", "address", "show", "heddle0"])) ?? [];
  await waitFor("the operator's node", () => connects(lost, own, 2222));
  expect(await connects(far, own, 2222)).toBe(false);
});

test("it sends only from its own addresses, also while the fast path serves it", async () => {
  const to = target("common");
  to.container.start([...transfer, "serve", "80"]);
  await talks(jobOn(far).container, to);
  const [ipv4 = ""] = to.addresses;
  const stream = jobOn(far).container.start([
    "sh",
    "-c",
    `for i in $(seq 100); do ${transfer.join(" ")} short ${ipv4} 80; done`,
  ]);
  onTestFinished(() => stream.killHard());
  await waitFor("cached flows", () => stream.stdout.includes("ok"));
  const victim = await attach(lost, "auto");
  const syns = (source: string, address: string) =>
    arrivals(to, "tcp dport 81", () =>
      far.runAsync([
        "curl",
        "-m1",
        "--interface",
        source,
        `http://${address.includes(":") ? `[${address}]` : address}:81`,
      ]),
    );
  for (const [family, source] of victim.addresses.entries()) {
    far.run(["ip", "address", "add", source, "dev", "lo", ...(family === 1 ? ["nodad"] : [])]);
    expect(await syns(source, to.addresses[family] ?? "")).toBe(0);
  }
  expect(await syns(far.address, ipv4)).toBeGreaterThan(0);

  // The frames of port 81 now claim to come from the operator's node.
  const mac = /link\/ether (\S+)/.exec(lost.run(["ip", "link", "show", "heddle0"]))?.[1] ?? "";
  const rewrite = `udp dport 4789 @th,416,16 81 @th,176,48 set 0x${mac.replaceAll(":", "")} udp checksum set 0`;
  far.run(["nft", `table ip other { chain out { type filter hook postrouting priority 0; ${rewrite}; }; }`]);
  expect(await syns(victim.addresses[0] ?? "", ipv4)).toBe(0);
  expect(h1.run(["nft", "list chain inet heddle foreign_frame"])).toMatch(/counter packets [1-9]/);
  far.run(["nft", "delete table ip other"]);
});

test("it sends frames only into the layer-2 networks of its tenant", async () => {
  await talks((await attach(far, "physics-lan")).container, target("physics-lan"));
  await talks((await attach(lost, "bridge")).container, target("bridge"));
  const refused = () =>
    h1.run(["nft", "list chain inet heddle foreign_frame"]).match(/counter packets [1-9]/g)?.length;
  const vnis = (host: Host): string[] => host.run(["ip", "-d", "link"]).match(/(?<=vxlan id )\d+/g) ?? [];
  const vni = vnis(h1).find((each) => !vnis(far).includes(each)) ?? expect.unreachable();
  const before = refused() ?? 0;
  const bytes = Number(vni).toString(16).padStart(6, "0").replace(/../g, "\\x$&");
  far.run(["bash", "-c", `printf '\\x08\\0\\0\\0${bytes}\\0%050d' 0 > /dev/udp/${h1.address}/4789`]);
  await expect.poll(refused).toBe(before + 1);
});

test("with encryption, it cannot pose as another node on a direct path or by VXLAN, and all networks keep working", async () => {
  const victims = targets.filter(({ network }) => ["auto", "vxlan", "direct"].includes(network));
  const clients = new Map<Workload, Workload>();
  for (const to of [...victims, target("bridge")]) clients.set(to, await attach(lost, to.network));
  const mac = (host: Host, link: string) =>
    /link\/ether (\S+)/.exec(host.run(["ip", "link", "show", link]))?.[1];
  const vni = /vxlan id (\d+)/.exec(h1.run(["ip", "-d", "link", "show", "heddle0"]))?.[1];
  // A second namespace on the machine's link, so that its agent repairs nothing. It never answers for the forged addresses.
  const forger = cluster.container(near);
  near.run(["ip", "link", "add", "forged", "link", "eth0", "type", "macvlan", "mode", "bridge"]);
  near.run(["ip", "link", "set", "forged", "netns", forger.netns]);
  const sources = [...clients.values()].flatMap(({ addresses }) => addresses);
  forger.run([
    "sh",
    "-ec",
    `ip link set lo up; ip link set forged arp off up
     for ip in ${lost.address} ${sources.join(" ")}; do ip address add $ip dev lo; done
     ip link add tunnel address ${mac(lost, "heddle0")} up type vxlan id ${vni} local ${lost.address} remote ${h1.address} dstport 4789
     ip route add ${h1.address} dev forged; ip neighbour replace ${h1.address} dev forged lladdr ${mac(h1, "eth0")}`,
  ]);
  const forge = async (link: string, nextHop: string | undefined) => {
    const found: string[] = [];
    for (const to of victims)
      for (const [family, address] of to.addresses.entries()) {
        const lead = `ip route replace ${address} dev ${link}; ip neighbour replace ${address} dev ${link} lladdr ${nextHop}`;
        forger.run(["sh", "-ec", lead]);
        const source = clients.get(to)?.addresses[family] ?? "";
        const matches = `${family === 0 ? "icmp" : "icmpv6"} type echo-request`;
        const send = () => forger.runAsync(["ping", "-c2", "-i0.1", "-W0.3", "-I", source, address]);
        if ((await arrivals(to, matches, send)) > 0) found.push(to.network);
      }
    return found.toSorted();
  };
  const byLink = () => forge("forged", mac(h1, "eth0"));
  const byTunnel = () => forge("tunnel", mac(h1, "heddle0"));
  for (const [to, client] of clients) await talks(client.container, to);
  expect(await byLink()).toEqual(inBothFamilies(["auto", "direct"]));
  expect(await byTunnel()).toEqual(inBothFamilies(["auto", "vxlan", "direct"]));

  ask("encryption", "on");
  for (const host of [h1, lost])
    await waitFor(
      "WireGuard alone",
      () => !host.run(["nft", "list set inet heddle direct4"]).includes("elements"),
      120_000,
    );
  expect([await byLink(), await byTunnel()]).toEqual([[], []]);
  for (const [to, client] of clients) await talks(client.container, to);
  for (const to of victims) await talks(lost, to);
  for (const host of [near, far]) await talks(jobOn(host).container, target("physics"));
  await expect.poll(() => cluster.fabric.component(h1, "encryption")?.state, { timeout: 60_000 }).toBe("ok");
  expect(await entered(near)).toEqual(inBothFamilies(openToPhysics));
}, 300_000);

test.each(["on", "off"])(
  "a revoked node and its containers lose every backend with encryption %s",
  async (setting) => {
    ask("encryption", setting, "--yes");
    const own = targets.filter(({ network }) => backends.includes(network));
    const clients: [Workload, Workload][] = [];
    for (const to of own) clients.push([await attach(lost, to.network), to]);
    for (const [client, to] of clients) {
      await talks(client.container, to);
      await talks(lost, to);
    }
    const open = clients.map(([client, to]) =>
      client.container.start(["ping", "-i0.2", "-w120", to.addresses[0] ?? ""]),
    );
    ask("node", "revoke", "lost");
    await waitFor("the rules", () => h1.run(["nft", "list table inet heddle"]).includes("revoked_machines4"));
    const received = () =>
      Promise.all(own.map((to) => arrivals(to, "icmp type echo-request", () => pings(h1, "10.77.1.1"))));
    await expect.poll(received).toEqual(own.map(() => 0));
    for (const ping of open) await ping.killHard();
    expect(await entered(lost)).toEqual([]);
    for (const [client, to] of clients) expect(await entered(client.container, [to])).toEqual([]);
    await talks(jobOn(near).container, target("physics"));

    await cluster.fabric.agent(lost).killHard();
    const { token } = ask("token", "create", "--node", "lost") as { token: string };
    await cluster.fabric.startAgent(lost, ...agentOptions, "--join-token", token);
    for (const [client, to] of clients) await talks(client.container, to);
  },
);

test("after a reset of the authority, a tenant's machines return with a token of their own", async () => {
  const { stdout, stderr } = h1.tryRun(h1.heddle("ca", "reset", "--force"));
  const [, command = ""] = /heddle (token create --tenant physics .*)/.exec(stderr) ?? [];
  const { token } = ask(...command.split(" ")) as { token: string };
  expect(token).not.toBe(stdout.trim());
  far.run(far.heddle("down"));
  await startAgent(far, { servers: [h1], token, options: agentOptions });
  await cluster.connected([far]);
});
