/** One address for all instances of a service, by packets: from containers and nodes, directly and through the tunnel. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Background, waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { difference, ipv4Of, type Member, TestCluster } from "../lab/test-cluster.ts";

const who = new URL("../lab/who.ts", import.meta.url).pathname;
const program = [process.execPath, who];
const instancePort = 8080;

let cluster: TestCluster;
let h1: Host;
let h2: Host;
let far: Host;
/** Instances `one` to `three`, each on its own host, and a client on the first and the last one. */
let one: Member;
let two: Member;
let three: Member;
let near: Member;
let remote: Member;
let address = "";

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 1, far: 2 } });
  h1 = cluster.host("h1");
  h2 = cluster.host("h2");
  far = cluster.host("far");
  one = await cluster.attach(h1);
  two = await cluster.attach(h2);
  three = await cluster.attach(far);
  near = await cluster.attach(h1);
  remote = await cluster.attach(far);
  for (const [name, member] of Object.entries({ one, two, three })) {
    const server = member.container.start([...program, "serve", name, `${instancePort}`]);
    await waitFor(`${name} to serve`, () => server.stdout.includes("ready") || undefined);
    await register("web", name, member);
  }
  address = await cluster.serviceAddress(h1, "web");
  await balances(address, ["one", "three", "two"]);
});
afterAll(() => cluster?.dispose());

function register(service: string, name: string, { host, ipv4, result }: Member, meta = {}): Promise<void> {
  const ipv6 = result.ips?.map((ip) => ip.address.split("/")[0] ?? "").find((ip) => ip.includes(":"));
  return cluster.registered(host, {
    Name: service,
    ID: `${service}-${name}`,
    Address: ipv4,
    Port: instancePort,
    TaggedAddresses: { lan_ipv6: { Address: ipv6, Port: instancePort } },
    Meta: { "heddle-virtual": "true", "heddle-virtual-ports": "80", ...meta },
    Check: { CheckID: `${service}-${name}`, TTL: "24h", Status: "passing" },
  });
}

async function turn(state: "pass" | "fail", host: Host, id: string): Promise<void> {
  expect((await cluster.http(host, "PUT", `/v1/agent/check/${state}/${id}`)).status).toBe(200);
}

/** Returns the replies to sequential connections, without the client's address. */
async function answers(from: Member | Host, to: string, count = 30, port = 80): Promise<string[]> {
  const on = "container" in from ? from.container : from;
  const { stdout } = await on.runAsync([...program, "tcp", to, `${port}`, `${count}`]);
  return stdout
    .trim()
    .split("\n")
    .map((line) => line.split(" ")[0] ?? "");
}

function everywhere(): readonly (Member | Host)[] {
  return [near, remote, h1, far];
}

/** After the barrier, connections from everywhere reach exactly these instances. */
async function balances(to: string, names: readonly string[]): Promise<void> {
  await cluster.settled();
  // 60 random choices miss one of three instances once in 10¹⁰ times.
  for (const from of everywhere())
    expect([...new Set(await answers(from, to, 60))].toSorted()).toEqual(names);
}

/** Lines `TIME ANSWER` of a client that runs until it is killed. */
function linesOf(client: Background): { readonly atMs: number; readonly answer: string }[] {
  return client.stdout
    .split("\n")
    .slice(0, -1)
    .map((line) => ({ atMs: Number(line.split(" ")[0]), answer: line.split(" ")[1] ?? "" }));
}

describe("the address of a service", () => {
  test("has a name on every node, and is in the catalog and in `heddle service ls`", async () => {
    await cluster.resolvesAfterBarrier("web.virtual.consul", [address]);
    expect(cluster.dig(far, "web.virtual.consul", "AAAA")).toHaveLength(1);
    const [entry] = JSON.parse((await cluster.http(h2, "GET", "/v1/catalog/service/web")).body);
    expect(entry.ServiceTaggedAddresses["consul-virtual"]).toEqual({ Address: address, Port: 80 });
    expect(cluster.fabric.ask(h2, "service", "ls")).toContainEqual(
      expect.objectContaining({ service: "web", virtual: `${address}:80` }),
    );
  });

  test("leads to all instances, over IPv6 too", async () => {
    const [ipv6 = ""] = cluster.dig(h1, "web.virtual.consul", "AAAA");
    await balances(ipv6, ["one", "three", "two"]);
  });

  test("is refused at a port that no instance has", async () => {
    for (const from of everywhere()) expect(await answers(from, address, 1, 81)).toEqual(["ECONNREFUSED"]);
  });

  test("leads an instance to itself, too", async () => {
    const reached: string[] = [];
    await waitFor("an instance to reach itself", async () => {
      reached.push(...(await answers(one, address)));
      return reached.includes("one");
    });
    expect(reached.filter((name) => !["one", "two", "three"].includes(name))).toEqual([]);
  });
});

describe("an instance that turns critical", () => {
  test("gets no new connection, and clients that send UDP from the same port move on", async () => {
    const streams = [near, remote].map(({ container }) =>
      container.start([...program, "stream", address, "80"]),
    );
    const packets = await clientOf("two");
    const atMs = Date.now();
    await turn("fail", h2, "web-two");
    await waitFor(
      "the client to reach another instance",
      () => linesOf(packets).at(-1)?.answer !== "two" || undefined,
    );
    await balances(address, ["one", "three"]);
    const lines = [packets, ...streams].map(linesOf);
    for (const client of [packets, ...streams]) await client.killHard();
    const lastMs = lines.map((all) => all.findLast(({ answer }) => answer === "two")?.atMs ?? atMs);
    console.info(
      `last packet, last connections ${lastMs.map((ms) => ms - atMs).join()} ms after the check failed`,
    );
    expect(lines.flat().filter(({ answer }) => !["one", "two", "three"].includes(answer))).toEqual([]);
    await turn("pass", h2, "web-two");
    await balances(address, ["one", "three", "two"]);
  });

  /** Finds a client whose source port is balanced to this instance. */
  async function clientOf(name: string): Promise<Background> {
    return await waitFor(`a client of ${name}`, async () => {
      const client = near.container.start([...program, "udp", address, "80"]);
      const answer = await waitFor("an answer", () => linesOf(client)[0]?.answer);
      if (answer === name) return client;
      await client.killHard();
      return undefined;
    });
  }
});

describe("a service without healthy instances", () => {
  test("refuses connections at once, keeps its address, and serves UDP clients as soon as it has an instance", async () => {
    await register("lone", "one", one);
    const lone = await cluster.serviceAddress(h1, "lone");
    await balances(lone, ["one"]);
    await turn("fail", h1, "lone-one");
    await balances(lone, ["ECONNREFUSED"]);
    await cluster.resolvesAfterBarrier("lone.virtual.consul", [lone]);
    const clients = [near.container, h1].map((on) => on.start([...program, "udp", lone, "80"]));
    for (const client of clients)
      await waitFor("a refusal", () => linesOf(client).at(-1)?.answer === "ECONNREFUSED" || undefined);
    await turn("pass", h1, "lone-one");
    for (const client of clients) {
      await waitFor("an answer", () => linesOf(client).at(-1)?.answer === "one" || undefined);
      await client.killHard();
    }
  });
});

describe("a sticky service", () => {
  test("sends each client to the same instance from now on, and only those of a lost instance elsewhere", async () => {
    for (const [name, member] of Object.entries({ one, two, three }))
      await register("cart", name, member, { "heddle-virtual-sticky": "true" });
    const cart = await cluster.serviceAddress(h1, "cart");
    // An instance that a node learns later would take clients from the others.
    for (const host of cluster.hosts)
      for (const { ipv4 } of [one, two, three])
        expect(host.run(["nft", "list set inet heddle_services own4"])).toContain(`${cart} . ${ipv4} . `);
    const clients = [near, remote, one, two, three];
    const chosen = () =>
      Promise.all(clients.map(async (client) => [...new Set(await answers(client, cart, 10))]));
    const before = await chosen();
    expect(before).toEqual(clients.map(() => [expect.toBeOneOf(["one", "two", "three"])]));
    const lost = before[0]?.[0] ?? "";
    await turn("fail", { one: h1, two: h2, three: far }[lost] ?? h1, `cart-${lost}`);
    await cluster.settled();
    const after = await chosen();
    expect(after.flat()).not.toContain(lost);
    for (const [i, names] of before.entries()) if (names[0] !== lost) expect(after[i]).toEqual(names);
  });
});

describe("a service name that two isolated networks use", () => {
  let rival: Member;
  let client: Member;
  const reached = async (from: Member | Host, to: string) => [...new Set(await answers(from, to))].toSorted();
  const named = ({ container }: Member) =>
    container.run(["dig", "+short", "@169.254.1.1", "db.service.consul"]).trim().split("\n").toSorted();
  const status = () => h1.tryRun(h1.heddle("status", "--fabric")).stdout;

  beforeAll(async () => {
    cluster.fabric.ask(h1, "network", "create", "other", "--pool", "10.91.0.0/16", "fd91::/64");
    await cluster.settled();
    const attach = async (host: Host): Promise<Member> => {
      const container = cluster.container(host);
      const plugin = { ...cluster.cni(host).list.plugins[0], type: "heddle", network: "other" };
      const result = await cluster.cniWith(host, plugin).add(container.attachment);
      return { host, container, ipv4: ipv4Of(result), result };
    };
    rival = await attach(h2);
    client = await attach(h1);
    const server = rival.container.start([...program, "serve", "rival", `${instancePort}`]);
    await waitFor("the rival to serve", () => server.stdout.includes("ready") || undefined);
    await register("db", "one", one);
    await register("db", "rival", rival, { "heddle-virtual-sticky": "true" });
  });

  test("leads each container to its own network, and a node to both", async () => {
    const db = await cluster.serviceAddress(h1, "db");
    const [db6 = ""] = cluster.dig(h1, "db.virtual.consul", "AAAA");
    expect([near, client, near].map(named)).toEqual([[one.ipv4], [rival.ipv4], [one.ipv4]]);
    expect(cluster.dig(h1, "db.service.consul")).toEqual([one.ipv4, rival.ipv4]);
    for (const to of [db, db6])
      expect(await Promise.all([reached(near, to), reached(client, to)])).toEqual([["one"], ["rival"]]);
    for (const to of ["db.service.consul", "db.virtual.consul"])
      expect(h1.run(h1.heddle("trace", client.ipv4, to))).not.toContain(one.ipv4);
    expect(h1.tryRun(h1.heddle("trace", client.ipv4, "cart.virtual.consul")).stdout).toMatch(
      /start an instance in/,
    );
  });

  test("is a problem until both networks accept it, or one renames its service", async () => {
    const isReported = (expected: boolean) =>
      waitFor(
        `the status to change`,
        () => status().includes("service db has instances") === expected || undefined,
      );
    await isReported(true);
    await register("db", "one", one, { "heddle-spans-networks": "true" });
    await register("db", "rival", rival, { "heddle-spans-networks": "true" });
    await isReported(false);
    await register("db", "rival", rival);
    await isReported(true);
    await cluster.registered(h2, { Name: "archive", ID: "db-rival", Address: rival.ipv4 });
    await isReported(false);
  });

  test("leads to an instance with an address in both from both", async () => {
    await cluster.registered(h1, {
      Name: "db",
      ID: "db-one",
      Address: one.ipv4,
      Port: instancePort,
      TaggedAddresses: { "heddle-ipv4-other": { Address: rival.ipv4, Port: instancePort } },
      Meta: { "heddle-virtual": "true", "heddle-virtual-ports": "80" },
    });
    const db = await cluster.serviceAddress(h1, "db");
    expect([near, client].map(named)).toEqual([[one.ipv4], [rival.ipv4]]);
    expect(await Promise.all([near, client, h1].map((from) => reached(from, db)))).toEqual([
      ["one"],
      ["rival"],
      ["one"],
    ]);
  });
});

describe("processes that are killed", () => {
  test("leave connections balanced, and the address stays the same", async () => {
    const stream = near.container.start([...program, "stream", address, "80"]);
    const isServed = (count: number) =>
      waitFor("more answers", () => linesOf(stream).length > count + 20 || undefined);
    await isServed(0);
    await cluster.fabric.agent(h1).killHard();
    await isServed(linesOf(stream).length);
    await cluster.startAgent(h1);
    await isServed(linesOf(stream).length);
    await cluster.fabric.server.killHard();
    await cluster.fabric.startServer();
    await cluster.connected();
    await cluster.resolvesAfterBarrier("web.virtual.consul", [address]);
    await balances(address, ["one", "three", "two"]);
    expect(linesOf(stream).filter(({ answer }) => !["one", "two", "three"].includes(answer))).toEqual([]);
    await stream.killHard();
  });

  test("leave nothing on the host after a purge", async () => {
    await cluster.cni(far).del(remote.container.attachment);
    await cluster.cni(far).del(three.container.attachment);
    await cluster.fabric.agent(far).killHard();
    expect(far.run(["nft", "list", "tables"])).toContain("heddle_services");
    cluster.fabric.ask(far, "down", "--purge", "--yes", "--data-dir", far.dataDir);
    expect(difference(cluster.before.get(far) ?? [], far.snapshot())).toEqual([]);
  });
});
