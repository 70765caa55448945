/** Tracked flows on two nodes, judged by clients that never pause. The host `outside` is no node. */
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Flow, openKernel } from "../../kernel/index.ts";
import { allApplied } from "../lab/barrier.ts";
import { CniRuntime } from "../lab/cni-runtime.ts";
import { type Background, waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import type { Host } from "../lab/host.ts";
import { ipv4Of, type Member, TestCluster } from "../lab/test-cluster.ts";

const who = [process.execPath, join(import.meta.dirname, "../lab/who.ts")];
const echo = [process.execPath, join(import.meta.dirname, "../lab/tcp-echo.ts")];
const whoPort = 8080;
const echoPort = 9000;

let cluster: TestCluster;
let h1: Host;
let h2: Host;
let outside: Host;

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 1 }, agent: () => ["--no-docker"] });
  h1 = cluster.host("h1");
  h2 = cluster.host("h2");
  outside = cluster.lab.addHost("outside", 1);
  cluster.fabric.ask(
    h1,
    "network",
    "create",
    "lan",
    "--pool",
    "10.91.0.0/16",
    "fd91::/64",
    "--backend",
    "bridge",
  );
  for (const name of ["demo", "lan"])
    cluster.fabric.ask(h1, "network", "update", name, "--routed-clients", "firewall");
  await cluster.settled();
});
afterAll(() => cluster?.dispose());

interface Workload extends Member {
  readonly ipv6: string;
}

async function attach(
  host: Host,
  args = "",
  portMappings: readonly object[] = [],
  runtime = cluster.cni(host),
): Promise<Workload> {
  const container = cluster.container(host);
  const result = await runtime.add({ ...container.attachment, args, capabilityArgs: { portMappings } });
  const ipv6 = result.ips?.find(({ address }) => address.includes(":"))?.address.split("/")[0] ?? "";
  return { host, container, result, ipv4: ipv4Of(result), ipv6 };
}

/** Attaches a container to the layer-2 network. */
function attachToLan(host: Host): Promise<Workload> {
  const conf = join(host.confDir, "lan");
  cluster.fabric.ask(
    host,
    "cni",
    "install",
    "--network",
    "lan",
    "--bin-dir",
    host.binDir,
    "--conf-dir",
    conf,
  );
  return attach(host, "", [], new CniRuntime({ binDirs: [host.binDir], conf, enter: host.enter }));
}

async function remove({ host, container }: Member): Promise<void> {
  await container.stopProcesses();
  await cluster.cni(host).del(container.attachment);
}

async function serve(on: Container | Host, command: readonly string[]): Promise<Background> {
  const server = on.start(command);
  await waitFor("the server", () => server.stdout.includes("ready"));
  return server;
}

const serveName = ({ container }: Member, name: string) =>
  serve(container, [...who, "serve", name, `${whoPort}`]);
const sendFrom = (on: Container | Host, to: string, port = whoPort) =>
  on.start([...who, "udp", to, `${port}`]);

/** Waits for further answers of this server. */
async function answered(client: Background, name: string, count = 1): Promise<void> {
  const answers = () => client.stdout.split(` ${name} `).length;
  const before = answers();
  await waitFor(`answers of ${name}`, () => answers() >= before + count);
}

async function flowsOf(host: Host, selects: (flow: Flow) => boolean): Promise<readonly Flow[]> {
  const own = openKernel();
  const kernel = await own.inside(host.netns);
  const flows: Flow[] = [];
  await kernel.deleteFlows((flow) => {
    if (selects(flow)) flows.push(flow);
    return false;
  });
  kernel.close();
  own.close();
  return flows;
}

const toPort = (port: number) => (flow: Flow) => flow.original.destinationPort === port;
const ipv6Of = (host: Host) => `fd77:0:0:1::${host.address.split(".").at(-1)}`;

/** Returns the addresses of the service, the one of IPv4 first. */
async function register(
  name: string,
  port: number,
  instances: readonly Workload[],
): Promise<readonly string[]> {
  for (const { host, ipv4, ipv6 } of instances)
    await cluster.registered(host, {
      Name: name,
      Address: ipv4,
      Port: port,
      TaggedAddresses: { lan_ipv6: { Address: ipv6, Port: port } },
      Meta: { "heddle-virtual": "true" },
    });
  for (const { ipv6 } of instances)
    await waitFor("the instance", () =>
      h1.tryRun(["nft", "list table inet heddle_services"]).stdout.includes(`${ipv6} . ${port}`),
    );
  const dig = (type: string) =>
    waitFor("the address", () => cluster.dig(h1, `${name}.virtual.consul`, type)[0]);
  return [await dig("A"), await dig("AAAA")];
}

const applyPolicy = (name: string, spec: object) => cluster.fabric.applyPolicy(name, spec);

describe("a published UDP port", () => {
  const published = [{ hostPort: 5140, containerPort: whoPort, protocol: "udp" }];
  let clients: readonly Background[];
  let holder: Workload;

  test("reaches its container from clients that began before it, in both families", async () => {
    const server = await serve(h2, [...who, "serve", "host", "5140"]);
    clients = [h2.address, ipv6Of(h2)].map((to) => sendFrom(outside, to, 5140));
    for (const client of clients) await answered(client, "host");
    await server.killHard();
    holder = await attach(h2, "", published);
    await serveName(holder, "first");
    for (const client of clients) await answered(client, "first");
  });

  test("moves its clients to the next container", async () => {
    await remove(holder);
    holder = await attach(h2, "", published);
    await serveName(holder, "second");
    for (const client of clients) await answered(client, "second");
  });

  test("releases its clients if the container ended while the agent was down, and keeps foreign flows", async () => {
    const other = await attach(h2);
    await serveName(other, "other");
    const redirect = `udp dport 5141 dnat to ${other.ipv4}:${whoPort}`;
    h2.run(["nft", `table ip foreign { chain in { type nat hook prerouting priority 0; ${redirect}; }; }`]);
    const foreign = sendFrom(outside, h2.address, 5141);
    await answered(foreign, "other");
    // From here on, only its flow leads the client to the container.
    h2.run(["nft", "flush chain ip foreign in"]);

    await cluster.fabric.agent(h2).killHard();
    await holder.container.dispose();
    await serve(h2, [...who, "serve", "host", "5140"]);
    await cluster.startAgent(h2);
    for (const client of clients) await answered(client, "host");
    await answered(foreign, "other", 20);
    for (const client of [foreign, ...clients]) await client.killHard();
  });
});

describe("a TCP segment outside of the window", () => {
  let client: Workload;
  let server: Workload;
  let service: readonly string[];

  beforeAll(async () => {
    client = await attach(h1);
    server = await attach(h2, "", [{ hostPort: 9001, containerPort: echoPort, protocol: "tcp" }]);
    for (const on of [server.container, outside]) await serve(on, [...echo, "serve", `${echoPort}`]);
    service = await register("echo", echoPort, [server]);
  });

  async function continues(connection: Background): Promise<void> {
    const { length } = connection.stdout;
    await waitFor("data", () => connection.stdout.length > length + 10 || !connection.running);
    expect(connection.running, connection.stderr).toBe(true);
  }

  /** Changes two segments of the sender. Their numbers are half the range apart, so one is ahead of the window. */
  async function survives(connection: Background, sender: Container | Host): Promise<void> {
    await continues(connection);
    const stray = (sequence: number) =>
      `tcp flags psh limit rate 1/day burst 1 packets counter tcp sequence set ${sequence} accept`;
    const rules = `type filter hook output priority 0; ${stray(7)}; ${stray(2 ** 31 + 7)};`;
    sender.run(["nft", `table inet stray { chain out { ${rules} }; }`]);
    const changed = () => sender.run(["nft", "list table inet stray"]).match(/counter packets 1 /g)?.length;
    await waitFor("both segments", () => changed() === 2 || !connection.running);
    sender.run(["nft", "delete table inet stray"]);
    await continues(connection);
  }

  test.each([
    ["a service address", () => [client.container, service[0], echoPort, server.container] as const],
    ["a service address of IPv6", () => [client.container, service[1], echoPort, server.container] as const],
    ["a host outside", () => [client.container, outside.address, echoPort, outside] as const],
    ["a published port", () => [outside, h2.address, 9001, server.container] as const],
  ])("does not end a connection to %s, whichever end sends it", async (_what, ends) => {
    const [from, address = "", port, to] = ends();
    const connection = from.start([...echo, "connect", address, `${port}`]);
    for (const sender of [to, from]) await survives(connection, sender);
    await connection.killHard();
  });

  test("does not end the connections of a layer-2 network either", async () => {
    const from = await attachToLan(h1);
    const instance = await attachToLan(h2);
    await serve(instance.container, [...echo, "serve", `${echoPort}`]);
    const [address = ""] = await register("lan-echo", echoPort, [instance]);
    outside.run(["ip", "route", "add", address, "via", h1.address]);
    for (const [client, to, server] of [
      [from.container, address, instance.container],
      [from.container, outside.address, outside],
      [outside, address, instance.container],
    ] as const) {
      const connection = client.start([...echo, "connect", to, `${echoPort}`]);
      for (const sender of [server, client]) await survives(connection, sender);
      await connection.killHard();
    }
  });

  test("is not mistaken for the segments of a connection whose replies take another route", async () => {
    h1.run(["sysctl", "-qw", "net.ipv4.ip_forward=1"]);
    // h1 forwards to the link on which the packets arrived, and would redirect the client.
    outside.run([
      "sysctl",
      "-qw",
      "net.ipv4.conf.all.accept_redirects=0",
      "net.ipv4.conf.eth0.accept_redirects=0",
    ]);
    const far = cluster.lab.addHost("far", 2);
    await serve(far, [...echo, "serve", `${echoPort}`]);
    outside.run(["ip", "route", "add", far.address, "via", h1.address]);
    await continues(outside.start([...echo, "connect", far.address, `${echoPort}`]));
    expect(await flowsOf(h1, (flow) => flow.original.destination === far.address)).toMatchObject([
      { isReplied: false },
    ]);
  });
});

describe("a host that uses a node as its gateway", () => {
  let service: readonly string[];
  const ask = async (address: string, count: number) =>
    (await outside.runAsync([...who, "tcp", address, `${whoPort}`, `${count}`])).stdout.trim().split("\n");

  test("reaches the instances of all nodes, and keeps its address on that node", async () => {
    const instances = [await attach(h1, "app=web"), await attach(h2, "app=web")];
    for (const instance of instances) await serveName(instance, instance.host.name);
    service = await register("web", whoPort, instances);
    for (const address of service) {
      const of = (host: Host) => (address.includes(":") ? ipv6Of(host) : host.address);
      outside.run(["ip", "route", "add", address, "via", of(h1)]);
      const answers = await ask(address, 40);
      expect(answers).toHaveLength(40);
      expect([...new Set(answers)].toSorted()).toEqual([`h1 ${of(outside)}`, expect.stringMatching(/^h2 /)]);
    }
  });

  test("does not pass a policy for the whole network under the node's address", async () => {
    applyPolicy("web", {
      podSelector: { matchLabels: { app: "web" } },
      ingress: [{ from: [{ podSelector: {} }] }],
    });
    await allApplied(h1);
    for (const host of [h1, h2]) expect(host.run(["nft", "list ruleset"])).toContain("demo/web");
    await waitFor("the rule", () =>
      /daddr 10\.90\.0\.0\/16 accept/.test(h1.run(["nft", "list chain inet heddle_services source"])),
    );
    const answers = await Promise.all(Array.from({ length: 8 }, () => ask(service[0] ?? "", 1)));
    expect(new Set(answers.flat())).toEqual(new Set(["ETIMEDOUT"]));
  });
});

describe("a container that inherits an address", () => {
  let database: Workload;
  let witness: Background;

  beforeAll(async () => {
    applyPolicy("db", {
      podSelector: { matchLabels: { app: "db" } },
      ingress: [{ from: [{ podSelector: { matchLabels: { app: "friend" } } }] }],
    });
    database = await attach(h2, "app=db");
    await serveName(database, "db");
    witness = sendFrom((await attach(h1, "app=friend")).container, database.ipv4);
  });

  /** All these clients use the same source port. */
  function clientOf({ container }: Member): Background {
    container.run(["sysctl", "-qw", "net.ipv4.ip_local_port_range=7005 7006"]);
    container.run(["sysctl", "-qw", "net.ipv4.ip_local_reserved_ports=7006"]);
    return sendFrom(container, database.ipv4);
  }

  test.each([
    ["on the node of its peer", () => h2, false],
    ["on another node", () => h1, false],
    ["on another node, while the peer's agent was down", () => h1, true],
  ])("does not pass a policy by the flows of its predecessor: %s", async (_where, hostOf, isDown) => {
    const friend = await attach(hostOf(), "app=friend");
    await waitFor(
      "a ping",
      () => friend.container.tryRun(["ping", "-c1", "-W1", database.ipv6]).status === 0,
    );
    await answered(clientOf(friend), "db");
    const addresses: readonly string[] = [friend.ipv4, friend.ipv6];
    const inherited = () => flowsOf(h2, ({ original }) => addresses.includes(original.source));
    expect(new Set((await inherited()).map(({ protocol }) => protocol))).toEqual(new Set(["udp", "other"]));

    if (isDown) await cluster.fabric.agent(h2).stop();
    await remove(friend);
    const heir = await attach(hostOf(), `app=other;IP=${friend.ipv4}`);
    if (isDown) await cluster.startAgent(h2);
    // Its own node has deleted the flows before the interface exists.
    if (hostOf() === h2)
      expect(await flowsOf(h2, ({ original }) => original.source === heir.ipv4)).toEqual([]);
    await waitFor("the flows to end", async () => (await inherited()).length === 0);

    const client = clientOf(heir);
    await waitFor("the client's socket", () => heir.container.run(["ss", "-un"]).includes(":7005"));
    await answered(witness, "db", 20);
    expect(client.stdout).toBe("");
    await remove(heir);
  });
});

describe("a purge", () => {
  test("deletes the flows of containers and service addresses, and no other", async () => {
    const holder = await attach(h2, "", [{ hostPort: 5142, containerPort: whoPort, protocol: "udp" }]);
    await serveName(holder, "last");
    await serve(h2, [...who, "serve", "host", "5143"]);
    const [address = ""] = await register("last", whoPort, [holder]);
    const clients = [sendFrom(outside, h2.address, 5142), sendFrom(h2, address)];
    for (const client of clients) await answered(client, "last");
    const foreign = sendFrom(outside, h2.address, 5143);
    await answered(foreign, "host");
    for (const client of [foreign, ...clients]) await client.killHard();

    await cluster.fabric.agent(h2).killHard();
    cluster.fabric.ask(h2, "down", "--purge", "--yes", "--data-dir", h2.dataDir);
    expect(await flowsOf(h2, ({ reply }) => reply.source === holder.ipv4)).toEqual([]);
    expect(await flowsOf(h2, toPort(5143))).toHaveLength(1);
  });
});
