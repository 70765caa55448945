/** Machines behind NAT join a network with wg-quick and wireguard-go (test/lab/peer-fabric.ts). The tests build on each other. */
import { existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from "vitest";
import type { FabricStatus } from "../../api/index.ts";
import { newKeyPair } from "../../overlay/index.ts";
import { allApplied } from "../lab/barrier.ts";
import { run, waitFor } from "../lab/command.ts";
import { type Host, withoutRecords } from "../lab/host.ts";
import { askApi, componentOf } from "../lab/local-api.ts";
import {
  type Machine,
  PeerFabric,
  publicAddress,
  type Reachable,
  reached,
  reaches,
  serve,
  startTunnel,
  webPort,
} from "../lab/peer-fabric.ts";
import { PingStream } from "../lab/ping-stream.ts";
import { difference } from "../lab/test-cluster.ts";

let fabric: PeerFabric;
let gateway: Host;
let other: Host;
let near: Reachable;
let far: Reachable;
let foreign: Reachable;
let laptop: Machine;
let vm: Machine;

beforeAll(async () => {
  fabric = await PeerFabric.open();
  ({ gateway, other } = fabric);
  // As beside a current Docker. A peer is no routed client.
  other.run(other.heddle("network", "update", "demo", "--routed-clients", "closed"));
  near = await fabric.attach(gateway, "demo", { app: "web" });
  far = await fabric.attach(other, "demo", { app: "db" });
  foreign = await fabric.attach(other, "default");
  await reaches(near.place, far.addresses);
  await allApplied(other);
}, 180_000);
beforeEach(({ onTestFailed }) => onTestFailed(() => void process.stderr.write(fabric.cluster.fabric.logs())));
afterAll(() => fabric.dispose());

const heddle = (host: Host, ...args: readonly string[]) => host.tryRun(host.heddle(...args));
const shown = (name: string) => fabric.list().find((peer) => peer.name === name);

/** Sends everything but the tunnel's own packets into the tunnel. */
function widen({ host, link }: Machine): void {
  host.run([
    "wg",
    "set",
    link,
    "peer",
    host.run(["wg", "show", link, "peers"]).trim(),
    "allowed-ips",
    "0.0.0.0/0,::/0",
  ]);
  const [, , nat = ""] = host.run(["ip", "route", "show", "default"]).split(" ");
  host.run(["ip", "route", "add", publicAddress, "via", nat]);
  for (const range of ["0.0.0.0/1", "128.0.0.0/1", "::/0"])
    host.run(["ip", "route", "add", range, "dev", link]);
}

test("a peer reaches the containers of all nodes in both families, and they reach it", async () => {
  const rules = () => withoutRecords(gateway.run(["nft", "--stateless", "list", "ruleset"]));
  const before = rules();
  laptop = fabric.add("laptop", "demo", "--label", "team=ops");
  expect(readFileSync(laptop.path, "utf8")).toContain(`Endpoint = ${publicAddress}:51874\n`);
  expect(laptop.addresses).toEqual([expect.stringMatching(/^10\.90\./), expect.stringMatching(/^fd90:/)]);
  await reaches(laptop.place, [...near.addresses, ...far.addresses]);
  for (const container of [near, far]) await reaches(container.place, laptop.addresses);
  expect(rules()).toBe(before);
  expect(shown("laptop")).toMatchObject({
    state: "connected",
    via: "h1",
    lastHandshakeMs: expect.any(Number),
  });
  expect(fabric.peer("ls").stdout).toMatch(
    /laptop +demo +10\.90\.\S+ fd90:\S+ +h1 +connected +(just now|.* ago) +never +current +team=ops/,
  );
});

test("nodes reach a peer, and large packets pass although its file lacks the MTU", async () => {
  for (const host of [gateway, other]) await reaches(host, laptop.addresses);
  laptop.host.run(["ip", "link", "set", laptop.link, "mtu", "1420"]);
  far.place.start(["sh", "-c", "exec busybox nc -ll -p 9000 -e sh -c 'head -c 300000 | wc -c'"]);
  for (const address of far.addresses) {
    const upload = `exec 3<>/dev/tcp/${address}/9000; head -c 300000 /dev/zero >&3; timeout 10 cat <&3`;
    await waitFor(
      "the upload",
      async () => (await laptop.host.runAsync(["bash", "-c", upload])).stdout === "300000\n",
    );
  }
  // The first of these tells the sender the size of the path.
  const large = ["ping", "-c2", "-i0.2", "-W1", "-s1340", laptop.ipv4];
  laptop.host.run(["ip", "link", "set", laptop.link, "mtu", "1280"]);
  await waitFor("a large ping", async () => (await far.place.runAsync(large)).status === 0);
});

test("a peer has a name, resolves those of the fabric, and reaches service addresses", async () => {
  const meta = { "heddle-virtual": "true", "heddle-virtual-ports": "80" };
  await fabric.cluster.registered(other, { Name: "db", Address: far.ipv4, Port: webPort, Meta: meta });
  const address = await fabric.cluster.serviceAddress(other, "db");
  for (const transport of ["+notcp", "+tcp"])
    expect(laptop.host.run(["dig", "+short", transport, "@10.90.0.0", "db.virtual.consul"])).toBe(
      `${address}\n`,
    );
  expect(readFileSync(laptop.path, "utf8")).toContain("name server is 10.90.0.0");
  await reaches(laptop.place, [address], 80);
  const lookUp = (type: string) => far.place.run(["dig", "+short", "@169.254.1.1", "laptop", type]).trim();
  expect([lookUp("A"), lookUp("AAAA")]).toEqual(laptop.addresses);
});

test("one machine runs the files of two networks, and reaches the service addresses of both", async () => {
  heddle(other, "network", "create", "blog", "--pool", "10.92.0.0/16", "fd92::/64");
  const blog = await fabric.attach(other, "blog");
  fabric.add("second", "blog");
  const meta = { "heddle-virtual": "true", "heddle-virtual-ports": "80" };
  await fabric.cluster.registered(other, { Name: "blog", Address: blog.ipv4, Port: webPort, Meta: meta });
  const services = await Promise.all(
    ["blog", "db"].map((name) => fabric.cluster.serviceAddress(other, name)),
  );
  expect(shown("second")?.outdated).toContain(`AllowedIPs lacks ${services[0]}/32`);
  expect(fabric.peer("file", "second", "--routes", "all").stdout).toContain("240.72.0.0/16");
  expect(fabric.peer("file", "second", "--routes", "own").stdout).toContain(`${services[0]}/32`);
  fabric.peer("rm", "second");

  const { link } = startTunnel(laptop.host, fabric.peer("add", "both", "--network", "blog").stdout);
  onTestFinished(() => void laptop.host.run(["ip", "link", "delete", link]));
  await reaches(laptop.place, [...blog.addresses, ...far.addresses]);
  await reaches(laptop.place, services, 80);
  fabric.peer("rm", "both");
});

test("a peer without IPv6 runs on a machine that has it switched off, and has no IPv6 record", async () => {
  const { host, link } = fabric.add("plain", "demo");
  host.run(["ip", "link", "delete", link]);
  host.run(["sysctl", "-qw", "net.ipv6.conf.all.disable_ipv6=1", "net.ipv6.conf.default.disable_ipv6=1"]);
  expect(() => startTunnel(host, fabric.peer("add", "dual", "--network", "demo").stdout)).toThrow(
    /IPv6 is disabled|Permission denied/,
  );
  for (const name of ["plain", "dual"]) fabric.peer("rm", name);
  const plain = fabric.connect(fabric.peer("add", "v4", "--network", "demo", "--no-ipv6").stdout, host);
  await reaches(plain.place, [far.ipv4]);
  const lookUp = (type: string) => far.place.run(["dig", "+short", "@169.254.1.1", "v4", type]).trim();
  await expect.poll(() => [lookUp("A"), lookUp("AAAA")]).toEqual([plain.ipv4, ""]);
  fabric.peer("update", "v4", "--label", "team=dev");
  await allApplied(other);
  expect([shown("v4")?.state, lookUp("A"), lookUp("AAAA")]).toEqual(["connected", plain.ipv4, ""]);
  fabric.peer("rm", "v4");
});

test("whatever its AllowedIPs, a peer reaches no host, no other network and nothing outside", async () => {
  const { lab } = fabric.cluster;
  // The nodes have their own addresses in this network.
  const guest = fabric.add("guest", "default");
  const nodeAddresses = [gateway, other].flatMap((host) =>
    askApi<{ ip: string; holder: string }[]>(host, "leases").flatMap(({ ip, holder }) =>
      holder === "node" ? ip : [],
    ),
  );
  expect(nodeAddresses.length).toBeGreaterThanOrEqual(2);
  const outside = lab.addOutsider("internet", "198.18.7.0/24");
  for (const host of [gateway, other, lab.router, outside]) serve(host);
  const hosts = [
    gateway.address,
    other.address,
    "10.77.1.1",
    outside.address,
    "fd77:0:0:1::1",
    "169.254.1.1",
  ];
  await reaches(near.place, hosts);
  await reaches(
    foreign.place,
    nodeAddresses.filter((ip) => ip.includes(".")),
  );
  for (const machine of [laptop, guest]) widen(machine);
  await reaches(guest.place, [foreign.ipv4]);
  await reaches(laptop.place, far.addresses);
  const service = await fabric.cluster.serviceAddress(other, "db");
  const closed = [...hosts, ...nodeAddresses, "10.90.0.0", service];
  expect(await reached(laptop.place, [...closed, foreign.ipv4, guest.ipv4])).toEqual([]);
  expect(await reached(guest.place, [...closed, near.ipv4, laptop.ipv4])).toEqual([]);
  expect(fabric.peer("rm", "guest").status).toBe(0);
});

test("policies select a peer by label in both directions, also between two peers", async () => {
  vm = fabric.add("vm", "demo", "--label", "team=dev");
  await reaches(vm.place, [...laptop.addresses, ...far.addresses]);
  const team = (name: string) => ({ podSelector: { matchLabels: { team: name } } });
  const db = { podSelector: { matchLabels: { app: "db" } } };
  fabric.cluster.fabric.applyPolicy("db", { ...db, ingress: [{ from: [team("ops")] }] });
  fabric.cluster.fabric.applyPolicy("ops", { ...team("ops"), ingress: [{ from: [db] }] });
  await allApplied(other);
  await reaches(laptop.place, far.addresses);
  await reaches(far.place, laptop.addresses);
  expect(await reached(vm.place, [...far.addresses, ...laptop.addresses])).toEqual([]);
  expect(await reached(near.place, laptop.addresses)).toEqual([]);

  expect(fabric.peer("update", "vm", "--label", "team=ops").status).toBe(0);
  await reaches(vm.place, far.addresses);
  expect(fabric.peer("update", "vm", "--label", "team=dev").status).toBe(0);
  await allApplied(other);
  expect(await reached(vm.place, far.addresses)).toEqual([]);
});

test("a peer cannot send from the address of another", async () => {
  const count = () => far.place.run(["cat", "/proc/net/snmp"]).match(/^Icmp: \d+/m)?.[0];
  const before = count();
  vm.host.run(["ip", "address", "add", laptop.ipv4, "dev", vm.link]);
  await vm.host.runAsync(["ping", "-c2", "-i0.2", "-W1", "-I", laptop.ipv4, far.ipv4]);
  vm.host.run(["ip", "address", "delete", `${laptop.ipv4}/32`, "dev", vm.link]);
  expect(count()).toBe(before);
  laptop.host.run(["ping", "-c1", "-W5", far.ipv4]);
  expect(count()).not.toBe(before);
});

test("ipam who, flows and trace know a peer by its name", async () => {
  expect(heddle(other, "ipam", "who", laptop.ipv4).stdout).toContain("is peer laptop on h1");
  await waitFor("the refused flow", async () => {
    await reached(vm.place, [laptop.ipv4]);
    return /vm.*laptop/.test(heddle(gateway, "flows").stdout);
  });
  const allowed = heddle(other, "trace", far.ipv4, `${laptop.ipv4}:${webPort}`);
  expect([allowed.status, allowed.stdout]).toEqual([
    0,
    expect.stringContaining("peer laptop had its last handshake"),
  ]);
  const refused = heddle(gateway, "trace", "vm", `${far.ipv4}:${webPort}`);
  expect([refused.status, refused.stdout]).toEqual([1, expect.stringMatching(/policy.*db/)]);
  const node = askApi<{ ip: string; holder: string }[]>(other, "leases").find(
    ({ holder }) => holder === "node",
  );
  for (const host of ["10.77.1.1", gateway.address, node?.ip])
    expect(heddle(gateway, "trace", "laptop", `${host}:22`)).toMatchObject({
      status: 1,
      stdout: expect.stringContaining("the gateway drops"),
    });
  for (const name of ["db", "ops"]) other.run(other.heddle("policy", "rm", `demo/${name}`));
  await reaches(vm.place, far.addresses);
});

test("a killed agent costs no packet, and a removal ends open connections before the command returns", async () => {
  const pings = [
    new PingStream("v4", vm.place, far.ipv4),
    new PingStream("v6", vm.place, near.addresses[1] ?? ""),
  ];
  for (const stream of pings) await stream.flows();
  await fabric.cluster.fabric.agent(gateway).killHard();
  await fabric.cluster.startAgent(gateway);
  await fabric.cluster.connected();
  await allApplied(other);
  for (const stream of pings) await stream.flows();
  expect(pings.map(({ lost }) => lost)).toEqual([0, 0]);

  expect(fabric.peer("rm", "vm")).toMatchObject({ status: 0, stdout: "removed peer vm\n" });
  const counts = () => pings.map(({ replies }) => replies.length);
  const before = counts();
  expect(await reached(vm.place, far.addresses)).toEqual([]);
  expect(counts()).toEqual(before);
  for (const stream of pings) await stream.stop();
  await reaches(laptop.place, far.addresses);
});

test("a real decoder reads the QR code, and its file connects", async () => {
  const { stdout } = fabric.peer("add", "phone", "--network", "demo", "--qr", "--dns", "all");
  const rows = stdout
    .trimEnd()
    .split("\n")
    .flatMap((line) =>
      ["▀█", "▄█"].map((light) =>
        [...line].map((block) => (light.includes(block) ? "0 " : "1 ").repeat(4)).join(""),
      ),
    )
    .flatMap((row) => Array<string>(4).fill(row));
  const image = join(other.dataDir, "qr.pbm");
  writeFileSync(image, `P1\n${(rows[0]?.length ?? 0) / 2} ${rows.length}\n${rows.join("\n")}\n`);
  const file = run(["zbarimg", "--quiet", "--raw", "--nodbus", image]);
  expect(file).toContain("DNS = 10.90.0.0\n");
  // wg-quick would change the resolver of the machine that runs the test.
  await reaches(fabric.connect(file.replace(/^DNS.*\n/m, "")).place, far.addresses);
  expect(fabric.peer("rm", "phone").status).toBe(0);
});

test("a peer with its own key expires, also without an agent, and works again with the same file after an extension", async () => {
  const { privateKey, publicKey } = newKeyPair();
  const { stdout } = fabric.peer(
    "add",
    "temp",
    "--network",
    "demo",
    "--public-key",
    publicKey,
    "--expires",
    "1h",
  );
  const temp = fabric.connect(stdout.replace("YOUR_PRIVATE_KEY", privateKey));
  await reaches(temp.place, [far.ipv4]);
  fabric.peer("update", "temp", "--expires", "5s");
  await fabric.cluster.fabric.agent(gateway).killHard();
  await waitFor("the end", async () => (await reached(temp.place, [far.ipv4])).length === 0);
  await fabric.cluster.startAgent(gateway);
  await expect.poll(() => componentOf(gateway, "peers")?.summary).toContain("1 expired");
  await fabric.cluster.connected([gateway]);
  expect(shown("temp")?.state).toBe("expired");
  expect(componentOf(gateway, "peers")).toMatchObject({
    state: "ok",
    summary: expect.stringContaining("1 expired"),
  });
  fabric.peer("update", "temp", "--expires", "never");
  for (const verb of ["down", "up"]) temp.host.run(["wg-quick", verb, temp.path]);
  await reaches(temp.place, [far.ipv4]);
  expect(fabric.peer("rm", "temp").status).toBe(0);
});

test("a new pool makes a file outdated, and the printed fix gives a current one that only its owner can read", () => {
  heddle(other, "network", "update", "demo", "--pool", "10.91.0.0/16");
  expect(fabric.peer("ls").stdout).toContain(
    "laptop: AllowedIPs lacks 10.91.0.0/16; print a new file with `heddle peer file",
  );
  const path = join(other.dataDir, "new.conf");
  const command = other.heddle("peer", "file", "laptop", "--private-key-file", laptop.path);
  other.run(["sh", "-c", `"$@" > ${path}`, "sh", ...command]);
  expect(readFileSync(path, "utf8").replace(" 10.91.0.0/16,", "")).toBe(readFileSync(laptop.path, "utf8"));
  expect(statSync(path).mode & 0o777).toBe(0o600);
  expect(shown("laptop")).not.toHaveProperty("outdated");
  expect(fabric.peer("file", "laptop", "--private-key-file", vm.path).stderr).toContain(
    "not the private key of peer laptop",
  );
});

test("mistakes are refused by their cause, and leave no peer behind", () => {
  const add = (name: string, ...options: readonly string[]) => [
    "peer",
    "add",
    name,
    "--network",
    "demo",
    ...options,
  ];
  expect(heddle(other, ...add("x", "--expires", "99999999999h")).stderr).toContain("more than 100 years");
  expect(heddle(other, ...add("x", "--expires", "2020-01-31")).stderr).toContain("give a later time");
  expect(heddle(other, ...add("x", "--via", "h9")).stderr).toContain('no node "h9"');
  expect(heddle(other, ...add("laptop")).stderr).toContain("the name is in use");
  const full = other.tryRun(["sh", "-c", '"$@" > /dev/full', "sh", ...other.heddle(...add("x"))]);
  expect(full.stderr).toMatch(/^heddle: cannot print the file: ENOSPC.*\n$/);
  expect(fabric.list().map(({ name }) => name)).toEqual(["laptop"]);
  expect(heddle(other, "network", "rm", "demo", "--force").stderr).toContain("it has peers");
});

test("a declaration adds, changes and removes peers by their public keys", async () => {
  const { privateKey, publicKey } = newKeyPair();
  const path = join(other.dataDir, "peers.json");
  const apply = (...peers: readonly object[]) => {
    writeFileSync(path, JSON.stringify({ set: "people", peers }));
    return heddle(other, "apply", path, "--yes", "--wait");
  };
  const db7 = { name: "db7", network: "demo", via: "h1", publicKey };
  expect(apply(db7, { ...db7, name: "db8" }).stderr).toContain("has this public key");
  expect(apply(db7)).toMatchObject({ status: 0 });
  const machine = fabric.connect(fabric.peer("file", "db7").stdout.replace("YOUR_PRIVATE_KEY", privateKey));
  await reaches(machine.place, far.addresses);
  expect(apply({ ...db7, labels: { tier: "data" } }).status).toBe(0);
  expect(shown("db7")).toMatchObject({ labels: { tier: "data" }, file: { addresses: machine.addresses } });
  expect(fabric.peer("rm", "db7").stderr).toContain('set "people" would undo that');
  expect(apply().status).toBe(0);
  expect(await reached(machine.place, far.addresses)).toEqual([]);
});

test("a gateway without peers has no namespace, and a purge of one with peers leaves the host as it was", async () => {
  const namespace = join(gateway.runDir, "peers.netns");
  expect(fabric.peer("rm", "laptop").status).toBe(0);
  await allApplied(other);
  expect(existsSync(namespace)).toBe(false);
  // Every node has this rule of the fence, so that it is in place before the link.
  expect(gateway.snapshot().filter((line) => line.includes("hdpeers"))).toEqual([
    expect.stringMatching(/^oifname "hdpeers" .* goto refuse$/),
  ]);
  expect(componentOf(gateway, "peers")).toBeUndefined();

  await reaches(fabric.add("laptop", "demo").place, far.addresses);
  const purge = await gateway.runAsync(
    gateway.heddle("down", "--purge", "--yes", "--data-dir", gateway.dataDir),
  );
  expect(purge).toMatchObject({ status: 0 });
  expect(existsSync(namespace)).toBe(false);
  expect(difference(fabric.cluster.before.get(gateway) ?? [], gateway.snapshot())).toEqual([]);
  await waitFor("the port to be free", () => !gateway.run(["ss", "-Hlun"]).includes(":51874"));
});

test("the status says that a gateway has left, until its peers are removed", async () => {
  await waitFor("the node to be forgotten", () =>
    other.run(other.heddle("node", "forget", "--force", gateway.name)),
  );
  const problems = () =>
    askApi<FabricStatus>(other, "status/fabric").problems.filter(({ code }) => code === "gateway-down");
  await expect
    .poll(problems, { interval: 500 })
    .toMatchObject([{ summary: expect.stringContaining("has left the fabric") }]);
  expect(fabric.peer("update", "laptop", "--label", `k=${"x".repeat(100_000)}`)).toMatchObject({
    status: 2,
    stderr: expect.stringContaining("PEER_INVALID"),
  });
  expect(fabric.peer("rm", "laptop").status).toBe(0);
  await expect.poll(problems, { interval: 500 }).toEqual([]);
});
