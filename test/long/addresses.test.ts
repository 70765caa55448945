/**
 * Two servers on etcd, each with one agent: the holders of addresses, a pool that runs full and gets a second one, and a
 * node that leaves. The tests build on each other.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, onTestFailed, test } from "vitest";
import type { AddressHolder, ContainerList, CountedPool, FabricNode } from "../../api/index.ts";
import { announcedTable } from "../../overlay/index.ts";
import { CniRuntime } from "../lab/cni-runtime.ts";
import { waitFor } from "../lab/command.ts";
import { current, type HostName, MixedFabric, type Workload } from "../lab/mixed-fabric.ts";

const fabric = new MixedFabric(current, "etcd");
const poll = { interval: 500, timeout: 60_000 };
let web: Workload;
let db: Workload;

const ask = <T>(host: HostName, ...args: readonly string[]) =>
  JSON.parse(fabric.heddle(host, ...args, "--json")) as T;
const who = (host: HostName, address = "") => ask<AddressHolder>(host, "ipam", "who", address);
const pools = (network: string) => ask<{ pools: CountedPool[] }>("s2", "ipam", "show", network).pools;
const pings = ({ container }: Workload, address = "") =>
  container.tryRun(["ping", "-c1", "-W1", address]).status === 0;

function policy(app: string, ingress: readonly object[]): object {
  const spec = { podSelector: { matchLabels: { app } }, ingress };
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name: app, namespace: "grown" },
    spec,
  };
}

async function detach(name: HostName, { container }: Workload): Promise<void> {
  const { binDir, confDir, enter } = fabric.host(name);
  await new CniRuntime({ binDirs: [binDir], conf: confDir, enter }).del(container.attachment);
}

beforeAll(async () => {
  await fabric.startServers();
  fabric.heddle(
    "s1",
    "network",
    "create",
    "shop",
    "--pool",
    "10.50.0.0/24",
    "fd50::/64",
    "--backend",
    "direct",
  );
  await Promise.all(fabric.agents.map((agent) => fabric.start(agent)));
  web = await fabric.attach("h1", "shop", "K8S_POD_NAMESPACE=shop;K8S_POD_NAME=web-0");
  db = await fabric.attach("h2", "shop", "NERDCTL_CNI_DHCP_HOSTNAME=db");
}, 180_000);
beforeEach(() => onTestFailed(() => void process.stderr.write(fabric.logs().slice(-6000))));
afterAll(() => fabric.dispose(), 60_000);

test("agents and servers name the holder of an address, whichever server has its node", () => {
  const [address = "", ipv6] = db.addresses;
  fabric.heddle("h2", "service", "register", "--name", "postgres", "--address", address, "--port", "5432");
  const holder = {
    kind: "container",
    node: "h2",
    network: "shop",
    container: { id: db.container.id, name: "db" },
  };
  expect(who("s1", address)).toMatchObject({ ...holder, services: [{ name: "postgres", port: 5432 }] });
  expect(who("h1", ipv6)).toMatchObject(holder);
  expect(fabric.heddle("s2", "ipam", "who", web.addresses[0] ?? "")).toContain(
    "is container shop/web-0 on h1",
  );
  const others = [fabric.host("h2").address, "169.254.1.1", "10.50.0.0", "fd50::ffff:1", "192.0.2.1"];
  expect(others.map((each) => who("s1", each).kind)).toEqual([
    "node",
    "gateway",
    "reserved",
    "free",
    "outside",
  ]);
});

test("network show and node show list containers by name, and every server counts the addresses of all nodes", async () => {
  const { containers, unobserved } = ask<ContainerList>("s1", "network", "show", "shop");
  expect(containers.map(({ node, container, services }) => [node, container?.name, services])).toEqual([
    ["h1", "shop/web-0", []],
    ["h2", "db", ["postgres"]],
  ]);
  expect(unobserved).toEqual([]);
  expect(fabric.heddle("h2", "node", "show")).toMatch(
    /^certificate: +valid for .*^db +\S+ +shop .*^postgres /ms,
  );
  await expect.poll(() => pools("shop")[0], poll).toMatchObject({ used: "2", free: "252", unobserved: [] });
});

test("a node says that its pool is full, until containers elsewhere have released their addresses", async () => {
  // The only block stays with h1 as its spare one, so h2 must ask for it through the other server.
  fabric.heddle(
    "s1",
    "network",
    "create",
    "tiny",
    "--pool",
    "10.60.0.0/30",
    "--block-prefix",
    "30",
    "--backend",
    "direct",
  );
  const first = await waitFor("h1 to know the network", () => fabric.attach("h1", "tiny"));
  const second = await fabric.attach("h1", "tiny");
  await expect(fabric.attach("h2", "tiny")).rejects.toThrow("heddle network update tiny --pool");
  const full = { state: "degraded", summary: expect.stringContaining("heddle network update tiny --pool") };
  expect(fabric.component("h2", "ipam")).toMatchObject(full);
  for (const each of [first, second]) await detach("h1", each);
  expect(who("s2", first.addresses[0])).toMatchObject({ kind: "quarantined", node: "h1" });
  await expect.poll(() => fabric.component("h2", "ipam")?.state, poll).toBe("ok");
}, 120_000);

test("an added pool works on running agents", async () => {
  fabric.heddle("s1", "network", "create", "grown", "--pool", "10.61.0.0/30", "--backend", "bgp");
  fabric.heddle("s1", "bgp", "peer", "add", "mesh", "--mesh");
  const file = join(fabric.host("s1").dataDir, "policies.json");
  const items = [policy("open", [{ from: [{ podSelector: {} }] }]), policy("closed", [])];
  writeFileSync(file, JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  fabric.heddle("s1", "policy", "apply", file);
  const old = await waitFor("h2 to know the network", () => fabric.attach("h2", "grown", "app=open"));
  const closed = await fabric.attach("h2", "grown", "app=closed");
  await expect(fabric.attach("h2", "grown")).rejects.toThrow("is full");
  const underlay = () => fabric.heddle("h2", "network", "update", "grown", "--pool", "10.77.0.0/16");
  expect(underlay).toThrow("in that case, add --force");
  fabric.heddle("h2", "network", "update", "grown", "--pool", "10.62.0.0/24");
  await expect.poll(() => fabric.component("h2", "ipam")?.state, poll).toBe("ok");
  for (const name of fabric.agents) {
    const added = await waitFor(`${name} to know the pool`, () => fabric.attach(name, "grown"));
    expect(added.addresses).toEqual([expect.stringMatching(/^10\.62\./)]);
    await waitFor("the new container to reach the old one", () => pings(added, old.addresses[0]));
    expect(pings(added, closed.addresses[0]), "policy").toBe(false);
    // The server's host has no route to the pool, so this needs NAT.
    await waitFor("the new container to reach the outside", () => pings(added, fabric.host("s1").address));
    expect(pings(added, db.addresses[0]), "isolation").toBe(false);
  }
}, 120_000);

test("a node leaves only without containers or by force, and joins again with a token", async () => {
  expect(fabric.tryHeddle("h2", "node", "leave")).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/4 containers are attached \(db, /),
  });
  const announced = () =>
    fabric.host("h2").tryRun(["ip", "route", "show", "table", `${announcedTable}`]).stdout;
  expect(announced()).toContain("10.62.");
  const overTcp = ["curl", "-s", "-XPOST", "127.0.0.1:8500/v1/heddle/leave?force"];
  expect(fabric.host("h2").run(overTcp)).toContain("API_SOCKET_ONLY");
  const { stdout, stderr } = await fabric
    .host("h2")
    .runAsync(fabric.host("h2").heddle("node", "leave", "--force"));
  expect(stdout + stderr).toContain("node h2 has left the fabric");
  expect(announced()).toBe("");
  expect(db.container.run(["ip", "-br", "link"])).not.toContain("eth0");
  expect(ask<FabricNode[]>("s1", "node", "ls").map(({ name }) => name)).not.toContain("h2");
  expect(who("s1", db.addresses[0])).toMatchObject({ kind: "free", services: [] });
  await fabric.start("h2");
  const again = await fabric.attach("h2", "shop");
  await waitFor("the node to be part of the fabric again", () => pings(web, again.addresses[0]));
}, 120_000);
