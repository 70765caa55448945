/**
 * The path monitor on real hosts: each backend's path is named when it is cut or too narrow, and never while it works.
 * h1 and h2 share a link, and `far` is behind a router. Every network has both families and a policy that admits nothing.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { ComponentStatus, FabricNode, ProcessStatus } from "../../api/index.ts";
import type { PathsDetails } from "../../features/index.ts";
import { waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { askApi } from "../lab/local-api.ts";
import { TestCluster } from "../lab/test-cluster.ts";

let cluster: TestCluster;
let h1: Host;
let h2: Host;
let far: Host;
let networks = 0;
const detach = new Map<string, () => Promise<void>>();

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 1, far: 2 }, agent: () => ["--wireguard-go"] });
  h1 = cluster.host("h1");
  h2 = cluster.host("h2");
  far = cluster.host("far");
  cluster.fabric.ask(h1, "bgp", "peer", "add", "mesh", "--mesh", "--node", "h1", "h2");
  await addNetwork("vxlan", [h1, far]);
  await addNetwork("bridge", [h1, far]);
  await addNetwork("direct", [h1, h2]);
  await addNetwork("bgp", [h1, h2]);
}, 180_000);
afterAll(async () => {
  // BIRD and `wireguard-go` survive the agents.
  for (const host of cluster?.hosts ?? [])
    await host.runAsync(host.heddle("down", "--purge", "--yes", "--data-dir", host.dataDir));
  await cluster?.dispose();
});

/** Creates a network with the name of its backend, and one container on each of the hosts. */
async function addNetwork(backend: string, hosts: readonly Host[]): Promise<void> {
  const pools = [`10.${100 + ++networks}.0.0/16`, `fd9${networks}::/64`];
  cluster.fabric.ask(h1, "network", "create", backend, "--backend", backend, "--pool", ...pools);
  const file = join(h1.dataDir, "policy.json");
  const spec = { podSelector: {}, policyTypes: ["Ingress", "Egress"] };
  const metadata = { name: "closed", namespace: backend };
  writeFileSync(
    file,
    JSON.stringify({ apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata, spec }),
  );
  cluster.fabric.ask(h1, "policy", "apply", file);
  for (const host of hosts) {
    const [plugin] = cluster.cni(host).list.plugins;
    const runtime = cluster.cniWith(host, { ...plugin, type: "heddle", network: backend });
    const { attachment } = cluster.container(host);
    await runtime.add(attachment);
    detach.set(`${host.name} ${backend}`, () => runtime.del(attachment));
  }
}

type Row = ComponentStatus & { readonly details: PathsDetails };

/** Waits until the row `paths` has exactly these failing paths, each in both families. */
function names(host: Host, failing: readonly string[], isReady = (_row: Row) => true): Promise<Row> {
  const expected = failing.flatMap((each) => [`${each} 4`, `${each} 6`]).toSorted();
  let seen: Row | undefined;
  return waitFor(
    `${host.name} to name [${failing}]`,
    async () => {
      const { body } = await cluster.http(host, "GET", "/v1/heddle/status");
      seen = (JSON.parse(body) as ProcessStatus).components.find(({ name }) => name === "paths") as
        | Row
        | undefined;
      const found = seen?.details.failing
        .filter(({ network }) => network !== undefined && network !== "default")
        .map(
          ({ node, backend, cause, sizeBytes, family }) =>
            `${node} ${backend} ${sizeBytes ?? cause} ${family}`,
        );
      if (seen && found?.toSorted().join() === expected.join() && isReady(seen)) return seen;
      return undefined;
    },
    60_000,
  ).catch((cause: unknown) => {
    throw new Error(JSON.stringify(seen), { cause });
  });
}

async function allWork(): Promise<void> {
  for (const host of cluster.hosts)
    await names(host, [], ({ state, details }) => state === "ok" && details.unprobed === 0);
}

function alarms(host: Host): string[] {
  return cluster.fabric.agent(host).stderr.match(/the \w+ path to node \w+ (is silent|drops)/g) ?? [];
}

function switchPort(host: Host, mtu: number): void {
  cluster.lab.router.run(["ip", "link", "set", `p-${host.name}`, "mtu", `${mtu}`]);
}

test("every path works without an alarm, whatever the policies", async () => {
  const allBackends = /(?=.*2 bridge)(?=.*\d direct)(?=.*2 bgp)(?=.*\d vxlan)/;
  await names(h1, [], ({ summary }) => allBackends.test(summary));
  await allWork();
  expect(cluster.hosts.flatMap(alarms)).toEqual([]);
});

test("both nodes name a path that loses the packets of one direction", async () => {
  const hook = "type filter hook forward priority 0";
  const plain = `iifname p-h2 ip saddr 10.96.0.0/11 drop; iifname p-h2 ip6 saddr fd90::/12 drop`;
  cluster.lab.router.run([
    "nft",
    `table ip cut { chain c { ${hook}; ip saddr ${far.address} udp dport 4789 drop; }; }`,
  ]);
  cluster.lab.router.run(["nft", `table bridge cut { chain c { ${hook}; ${plain}; }; }`]);
  await names(h1, ["far vxlan silent", "far bridge silent", "h2 direct silent", "h2 bgp silent"]);
  const { state, summary } = await names(far, ["h1 vxlan silent", "h1 bridge silent"]);
  expect(state).toBe("degraded");
  expect(summary).toContain(`the VXLAN path to node h1 is silent; let UDP 4789 pass in both directions`);
  expect(h1.run(h1.heddle("node", "ls"))).toMatch(
    /^far .* \(failing\) +the VXLAN path to node far is silent$/m,
  );
  // Each agent counts its own turns, so h2 can be a turn later than the others.
  await names(h2, ["h1 direct silent", "h1 bgp silent"]);
  const { body } = await cluster.http(h2, "GET", "/v1/agent/metrics?format=prometheus");
  expect(body).toMatch(/^heddle_paths_failing\{.*cause="silent".*\} [1-9]/m);
  cluster.lab.router.run(["nft", "delete table ip cut; delete table bridge cut"]);
  await allWork();
  expect(alarms(h1).filter((line) => line.includes("far"))).toHaveLength(1);
  expect(cluster.fabric.agent(h1).stderr).toContain("the path to node far works again");
});

test("a narrow switch port is named with the size that passes, and the fix works", async () => {
  switchPort(h1, 1300);
  // A veth accepts four more bytes, for a VLAN tag.
  const row = await names(h1, ["far vxlan 1254", "far bridge 1254", "h2 direct 1304", "h2 bgp 1304"]);
  expect(row.details.failing.find(({ node }) => node === "far")?.fix).toBe(
    "raise the MTU between the two nodes to 1500, or lower it to 1304 on their underlay interfaces and let fragments pass",
  );
  for (const host of cluster.hosts) host.run(["ip", "link", "set", "eth0", "mtu", "1304"]);
  await allWork();
  switchPort(h1, 1500);
  for (const host of cluster.hosts) host.run(["ip", "link", "set", "eth0", "mtu", "1500"]);
});

test("a stopped agent, a drained node and a node that is down raise no alarm", async () => {
  const before = [h1, h2].flatMap(alarms);
  await cluster.fabric.agent(far).killHard();
  await cluster.http(h2, "PUT", "/v1/agent/maintenance?enable=true");
  await detach.get("h2 bgp")?.();
  await names(h1, [], ({ summary }) => summary.includes("not observed: h2 (the node is in maintenance"));
  await waitFor("far to be down", () =>
    askApi<FabricNode[]>(h1, "nodes").some(({ name, alive }) => name === "far" && !alive),
  );
  expect((await names(h1, [])).details.nodes).toContainEqual(
    expect.objectContaining({ node: "far", state: "working" }),
  );
  cluster.lab.cable(far, false);
  await names(h1, [], ({ summary }) => summary.includes("not observed: far (the node is down)"));
  cluster.lab.cable(far, true);
  await cluster.http(h2, "PUT", "/v1/agent/maintenance?enable=false");
  await cluster.startAgent(far);
  await allWork();
  expect([h1, h2].flatMap(alarms)).toEqual(before);
});

test("a node without a BGP route and an encrypted path are named", async () => {
  await addNetwork("wireguard", [h1, far]);
  await names(h1, [], ({ summary, details }) => summary.includes("3 wireguard") && details.unprobed === 0);
  cluster.fabric.ask(h1, "bgp", "peer", "rm", "mesh");
  cluster.lab.router.run([
    "nft",
    "table ip cut { chain c { type filter hook forward priority 0; udp dport { 51872, 51873 } drop; }; }",
  ]);
  cluster.lab.router.run([
    "nft",
    "table ip6 cut { chain c { type filter hook forward priority 0; udp dport { 51872, 51873 } drop; }; }",
  ]);
  const { details } = await names(h1, ["h2 bgp silent", "far wireguard silent"]);
  expect(details.failing.find(({ node }) => node === "h2")?.summary).toBe(
    "the BGP path to node h2 is silent: no route to its addresses in network bgp",
  );
  expect(h1.run(h1.heddle("bgp", "status"))).toContain("node h2 is silent: no route");
});
