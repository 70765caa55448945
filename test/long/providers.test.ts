/** A fabric at three providers survives the loss of one, a cut, and new public addresses. The tests build on each other. */
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { ApiClient, type FabricStatus } from "../../api/index.ts";
import { isPublicIp, parseIp } from "../../base/addr/index.ts";
import { Keys, Tally } from "../chaos/lab/keys.ts";
import { judge } from "../chaos/linearizable.ts";
import { reaches } from "../e2e/conditions.ts";
import { seeded } from "../fuzz/mutate.ts";
import { waitFor } from "../lab/command.ts";
import { sites } from "../lab/distant-lab.ts";
import { changePublicAddress } from "../lab/distant-servers.ts";
import { commandPoll } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import { apiCommand, askApi, componentsOf } from "../lab/local-api.ts";
import { PingStream } from "../lab/ping-stream.ts";
import { addressesOf, type Member } from "../lab/test-cluster.ts";
import { openThreeProviders, type ThreeProviders } from "../lab/three-providers.ts";

let fabric: ThreeProviders;
/** One container per machine, which is the instance of the services `web` and `on-NAME` there. */
const members = new Map<Host, Member>();
const polling = { interval: 500, timeout: 120_000 };
const Meta = { "heddle-prefer": "zone", "heddle-virtual": "true" };

const memberOn = (host: Host) => members.get(host) ?? expect.unreachable();
const script = (name: string) => [process.execPath, join(import.meta.dirname, "../lab", name)];
const problemsAt = async (host: Host) =>
  (JSON.parse((await host.runAsync(apiCommand(host, "status/fabric"))).stdout) as FabricStatus).problems;
const clientAt = (host: Host, timeoutMs: number) =>
  new ApiClient(
    { kind: "unix", path: join(host.runDir, "api.sock") },
    { timeoutMs, token: fabric.cluster.fabric.adminToken },
  );

type ListedNode = {
  readonly name: string;
  readonly alive: boolean;
  readonly path?: { readonly way: string };
};
const isAlive = (at: Host, { name }: Host) =>
  askApi<ListedNode[]>(at, "nodes").some((node) => node.name === name && node.alive);

/** Returns the nodes that the host reaches through a relay, or not at all. */
async function detoursOf(host: Host): Promise<ListedNode[]> {
  const token = `HEDDLE_TOKEN=${fabric.cluster.fabric.adminToken}`;
  const { stdout } = await host.runAsync(["env", token, ...host.heddle("node", "ls", "--json")]);
  return (JSON.parse(stdout) as ListedNode[]).filter(
    ({ name, path }) => name !== host.name && !["direct", "vxlan", "wireguard"].includes(path?.way ?? ""),
  );
}

/** Resolves at the first acknowledged write. A new attempt does not wait for one that a lost leader has taken with it. */
async function writes(host: Host): Promise<void> {
  let isDone = false;
  for (let attempt = 0; !isDone; attempt++) {
    if (attempt === 400) throw new Error(`no write at ${host.name} within 100 s`);
    const write = clientAt(host, 10_000).send("PUT", `/v1/kv/probe/${host.name}/${attempt}`);
    write.then(
      () => {
        isDone = true;
      },
      () => undefined,
    );
    await setTimeout(250);
  }
}

function serve(member: Member): Promise<void> {
  member.container.serveHttp(80, member.host.binDir);
  const Check = { CheckID: "web", TTL: "1h", Status: "passing" };
  return fabric.cluster.registered(member.host, { Name: "web", Address: member.ipv4, Port: 80, Meta, Check });
}

beforeAll(async () => {
  fabric = await openThreeProviders();
  const { cluster } = fabric;
  for (const host of cluster.hosts) {
    const member = await cluster.attach(host, `K8S_POD_NAME=web-${host.name}`);
    members.set(host, member);
    await serve(member);
    await cluster.registered(host, { Name: `on-${host.name}`, Address: member.ipv4 });
  }
  for (const from of members.values()) for (const to of members.values()) await reaches(from, to);
}, 400_000);
beforeEach(({ onTestFailed }) => onTestFailed(() => void process.stderr.write(fabric.cluster.fabric.logs())));
afterAll(() => fabric?.cluster.dispose());

test("each node learns the servers at addresses that work from its site, and the status is complete", async () => {
  const { s2, s3, n1, n2 } = fabric.hosts;
  const at = (address: string | undefined) => `${address}:8502`;
  const learned = (host: Host) => () =>
    componentsOf(host).find(({ name }) => name === "known servers")?.details?.["learned"];
  await expect.poll(learned(n1), polling).toEqual([s3.publicAddress, s2.publicAddress].map(at));
  await expect.poll(learned(n2), polling).toEqual([s2.address, s3.publicAddress].map(at));
  await expect
    .poll(() => askApi(s3, "status/fabric"), polling)
    .toMatchObject({ problems: [], unobserved: [] });
});

/** Returns the instances to which the kernel of the member's host leads new connections to the service address. */
function balancedTo({ host, container }: Member, address: string): string[] {
  host.run(["conntrack", "-F"]);
  for (let count = 0; count < 8; count++) container.tryRun(["curl", "-s", "-m2", address]);
  const flows = host.run(["conntrack", "-L", "--orig-dst", address]);
  return [...new Set([...flows.matchAll(/dport=80 .*?src=(\S+)/g)].map(([, ip = ""]) => ip))].sort();
}

test("a service's name and address lead to the client's zone while that has a healthy instance", async () => {
  const { cluster, hosts } = fabric;
  const { s1, s2, s3, n1, n2 } = hosts;
  const ipsOn = (...some: Host[]) => some.map((host) => memberOn(host).ipv4).sort();
  await cluster.resolves("web.service.consul", ipsOn(s2, n2), [s2, n2]);
  await cluster.resolves("web.service.consul", ipsOn(n1), [n1]);
  const address = await cluster.serviceAddress(n1, "web");
  expect(balancedTo(memberOn(n1), address)).toEqual(ipsOn(n1));
  expect(n1.run(n1.heddle("explain", "web.service.consul"))).toContain("other-zone");

  await cluster.http(n1, "PUT", "/v1/agent/check/fail/web");
  await cluster.resolves("web.service.consul", ipsOn(s1, s2, s3, n2), [n1]);
  await cluster.serviceAddress(n1, "web");
  const others = balancedTo(memberOn(n1), address);
  expect(others.length).toBeGreaterThan(0);
  expect(ipsOn(s1, s2, s3, n2)).toEqual(expect.arrayContaining(others));
  await cluster.http(n1, "PUT", "/v1/agent/check/pass/web");
  await cluster.resolves("web.service.consul", ipsOn(n1), [n1]);
});

/** Starts lookups and pings between the hosts, and a lock on each holder. Returns the function that ends and judges them. */
async function startStreams(among: readonly Host[], holding: readonly Host[], prefix: string) {
  const { cluster } = fabric;
  const ring = among.map((host, at) => [host, among.at(at - 1) ?? host] as const);
  for (const [host, peer] of ring)
    await cluster.resolves(`on-${peer.name}.service.consul`, [memberOn(peer).ipv4], [host]);
  const lookups = ring.map(([host, peer]) =>
    host.start([...script("lookup-stream.ts"), `on-${peer.name}.service.consul`, memberOn(peer).ipv4]),
  );
  const pings = ring.flatMap(([host, peer]) =>
    addressesOf(memberOn(peer).result).map(
      (ip) => new PingStream(`${host.name} to ${ip}`, memberOn(host).container, ip),
    ),
  );
  const holders = holding.map((host) =>
    host.start([...script("lock-holder.ts"), `${prefix}/${host.name}`, cluster.fabric.adminToken]),
  );
  await waitFor("the locks", () => holders.every(({ stdout }) => stdout.includes("held")));
  return async () => {
    for (const host of holding) await cluster.http(host, "PUT", `/v1/kv/${prefix}/${host.name}`, "end");
    await Promise.all(holders.map(({ ended }) => ended));
    await Promise.all([...lookups.map((each) => each.killHard()), ...pings.map((each) => each.stop())]);

    expect(holders.map(({ stdout }) => stdout)).toEqual(holding.map(() => "held\nkept\n"));
    for (const { stdout } of lookups) expect(stdout).toMatch(/^\.+$/);
    // A path that moves from a relay to the direct way may drop the packets in flight. An outage would cost 60 of them.
    for (const { name, missing, replies } of pings) {
      expect(missing.length, `${name} lost ${missing.join()}`).toBeLessThan(10);
      expect(replies.length, name).toBeGreaterThan(100);
    }
  };
}

test("while the first server's provider is lost, the others keep their names, traffic, locks and writes", async () => {
  const site = "cloud";
  const { lab, cluster, hosts } = fabric;
  const { n1 } = hosts;
  await expect.poll(() => problemsAt(n1), polling).toEqual([]);
  const others = cluster.hosts.filter((host) => lab.siteOf(host) !== sites[site]);
  const lost = cluster.fabric.servers.find((host) => !others.includes(host)) ?? expect.unreachable();
  const server = others[0] ?? expect.unreachable();

  const endStreams = await startStreams(others, [n1, server], site);
  for (const prefix of ["register", "log"]) await cluster.http(n1, "DELETE", `/v1/kv/${prefix}?recurse`);
  const keys = new Keys(new Tally(), 4);
  const clients = [n1, server, lost].map((host, seed) => keys.client(clientAt(host, 5000), seeded(seed)));
  await waitFor("some writes", () => keys.acknowledged.size >= 3);

  lab.cut(sites[site]);
  const cutAtMs = performance.now();
  const pauseAt = async (host: Host) => {
    await writes(host);
    const pauseMs = Math.round(performance.now() - cutAtMs);
    console.info(`without ${site}, ${host.name} wrote again after ${pauseMs} ms`);
    // A node of the lost server must first join another one, and a busy machine makes it wait longer for its server.
    expect(pauseMs, host.name).toBeLessThan(cluster.fabric.servers.includes(host) ? 10_000 : 20_000);
  };
  await Promise.all(others.map(pauseAt));
  // The lost machine's lease ends last, and nothing of the others may end with it.
  await expect
    .poll(
      async () => (await cluster.http(n1, "GET", `/v1/health/service/on-${lost.name}?passing`)).body.trim(),
      polling,
    )
    .toBe("[]");

  lab.heal();
  await Promise.all(cluster.hosts.map(writes));
  await expect.poll(() => problemsAt(n1), polling).toEqual([]);
  keys.end();
  await Promise.all(clients);
  await endStreams();
  expect(await keys.readAll(clientAt(lost, 30_000))).toEqual([]);
  for (const { key, history } of keys.registers)
    expect([key, judge(history)]).toEqual([key, { kind: "linearizable" }]);
}, 400_000);

test("a site that is cut off finds its own containers and services, also new, replaced and unhealthy ones", async () => {
  const { lab, cluster, hosts } = fabric;
  const { s3, n1 } = hosts;
  const attach = (name: string) => cluster.attach(n1, `K8S_POD_NAME=${name}`);
  const client = await attach("client");
  const dig = (...question: string[]) =>
    client.container.run(["dig", "+tries=1", "+time=5", "@169.254.1.1", ...question]);
  const found = (name: string) => () => dig("+short", name).trim();
  const old = memberOn(n1);
  await expect.poll(found("web-n1"), polling).toBe(old.ipv4);
  const address = await cluster.serviceAddress(n1, "web");

  lab.cut(sites.office);
  await expect.poll(() => dig("web-n1"), polling).toContain("as of");
  expect(found("client")()).toBe(client.ipv4);
  await cluster.cni(n1).del(old.container.attachment);
  expect(found("web-n1")()).toBe("");
  const replaced = await attach("web-n1");
  members.set(n1, replaced);
  await cluster.registered(n1, { Name: "on-n1", Address: replaced.ipv4 });
  await serve(replaced);
  await cluster.registered(n1, { Name: "fresh", Address: client.ipv4 });
  expect(["web-n1", "web.service.consul", "fresh.service.consul"].map((name) => found(name)())).toEqual([
    replaced.ipv4,
    replaced.ipv4,
    client.ipv4,
  ]);
  expect(dig("+short", "-x", replaced.ipv4)).toContain("web-n1");
  await expect.poll(() => balancedTo(client, address), polling).toEqual([replaced.ipv4]);
  // Containers have names only within their network, and an unknown name is not denied.
  expect(cluster.dig(n1, "web-n1")).toEqual([]);
  expect(dig("elsewhere.service.consul")).toContain("SERVFAIL");
  await cluster.http(n1, "PUT", "/v1/agent/check/fail/web");
  expect(found("web.service.consul")()).not.toContain(replaced.ipv4);
  await cluster.http(n1, "PUT", "/v1/agent/check/pass/web");

  const lookups = n1.start([...script("lookup-stream.ts"), "web.service.consul", replaced.ipv4]);
  lab.heal();
  await cluster.resolves("fresh.service.consul", [client.ipv4], [s3]);
  await expect.poll(() => problemsAt(n1), polling).toEqual([]);
  await waitFor("the end of the hand-over", () => lookups.stdout.length > 200);
  await lookups.killHard();
  expect(lookups.stdout).toMatch(/^\.+$/);
}, 400_000);

// The settings keep the first addresses, and n1 and n2 have only that of s1 in `server`.
const dropStaleSegments =
  "table ip stale { chain forward { type filter hook forward priority 0; meta l4proto tcp ct state invalid drop; }; }";

test.each([
  { moves: { s1: "203.0.113.40", n2: "203.0.113.101" }, observer: "s2", holder: "s3" },
  { moves: { s3: "198.51.100.40", n1: "192.0.2.200" }, observer: "s1", holder: "n2" },
] as const)(
  "machines stop, start at new addresses, and return without a command: $moves",
  async ({ moves, observer, holder }) => {
    const { lab, cluster, hosts } = fabric;
    const moving = Object.entries(moves).map(([name, address]) => ({ host: cluster.host(name), address }));
    const names = Object.keys(moves).join("-");
    const first = hosts[observer];
    const second = hosts[holder];
    const endStreams = await startStreams([first, second], [second], names);
    for (const { host, address } of moving) {
      // The change deletes the gateway's flows. Linux would pass their last segments on untranslated, which no provider does.
      lab.gatewayOf(host).run(["nft", dropStaleSegments]);
      await cluster.fabric.kill(host);
      changePublicAddress(lab, host, address);
    }
    await waitFor(
      "the outage to last",
      () => moving.every(({ host }) => !isAlive(first, host)),
      polling.timeout,
    );
    const startMs = performance.now();
    await Promise.all(moving.map(({ host }) => cluster.startAgent(host)));

    for (const { host, address } of moving) {
      await expect.poll(() => isAlive(first, host), polling).toBe(true);
      const wan = async () =>
        JSON.parse((await cluster.http(first, "GET", `/v1/catalog/node/${host.name}`)).body);
      if (host.publicAddress)
        await expect.poll(wan, polling).toMatchObject({ Node: { TaggedAddresses: { wan: address } } });
      for (const other of cluster.hosts.filter((each) => each !== host))
        await reaches(memberOn(host), memberOn(other));
    }
    for (const { host } of moving)
      await expect.poll(() => detoursOf(host), { ...polling, ...commandPoll }).toEqual([]);
    await cluster.fabric.whole();
    await expect.poll(() => problemsAt(first), polling).toEqual([]);
    console.info(`${names} returned after ${Math.round(performance.now() - startMs)} ms`);
    await endStreams();
  },
  300_000,
);

test("no site has sent a packet with a private address into the Internet", () => {
  const all = [sites.cloud, sites.twin, sites.hosting, sites.office].flatMap((site) => fabric.lab.sent(site));
  expect(all.length).toBeGreaterThan(0);
  expect(all.filter(({ from, to }) => ![from, to].map(parseIp).every(isPublicIp))).toEqual([]);
});
