/** Network policies beside release 0.2.0, and nodes as their peers with every backend and both families. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, onTestFailed, test } from "vitest";
import type { Trace } from "../../api/index.ts";
import { labelSelector, peerGroup } from "../../policy/index.ts";
import { peerGroupService } from "../../registry/index.ts";
import { waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import type { Host } from "../lab/host.ts";
import { current, MixedFabric, type Release } from "../lab/mixed-fabric.ts";
import { earlierRelease } from "../lab/releases.ts";

const nodes = { namespaceSelector: { matchLabels: { "heddle.io/nodes": "true" } } };
const fromWeb = { podSelector: { matchLabels: { app: "web" } } };

let fabric: MixedFabric;
afterEach(() => fabric.dispose());

/** Starts a fabric with one network per backend, named after it. */
async function start(release: Release, backends: readonly string[]): Promise<void> {
  fabric = new MixedFabric(release);
  onTestFailed(() => void process.stderr.write(fabric.logs()));
  await fabric.startServers();
  for (const [i, backend] of backends.entries())
    fabric.heddle(
      "s1",
      "network",
      "create",
      backend,
      "--backend",
      backend,
      "--pool",
      `10.${90 + i}.0.0/16`,
      `fd9${i}::/64`,
    );
  if (backends.includes("bgp")) fabric.heddle("s1", "bgp", "peer", "add", "mesh", "--mesh");
  await Promise.all(fabric.agents.map((name) => fabric.start(name)));
}

/** Applies one ingress rule to the containers with `app=db`. */
function admit(namespace: string, rule: object) {
  const file = join(fabric.host("s1").dataDir, "policy.json");
  const spec = { podSelector: { matchLabels: { app: "db" } }, ingress: [rule] };
  const metadata = { name: "db", namespace };
  writeFileSync(
    file,
    JSON.stringify({ apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata, spec }),
  );
  return fabric.tryHeddle("s1", "policy", "apply", file);
}

async function becomes(state: "open" | "closed", from: Container | Host, addresses: readonly string[]) {
  const reaches = async (address: string) =>
    (await from.runAsync(["ping", "-c1", "-W1", address])).status === 0;
  await Promise.all(
    addresses.map((address) =>
      waitFor(`${address} to be ${state}`, async () => (await reaches(address)) === (state === "open")),
    ),
  );
}

test.each(["s1", "h1", "h2"] as const)(
  "a member that a client added under release 0.2.0 ends with the upgrade of %s",
  async (upgraded) => {
    await start(earlierRelease("0.2.0"), ["vxlan"]);
    const db = await fabric.attach("h2", "vxlan", "app=db");
    const web = await fabric.attach("h1", "vxlan", "app=web");
    const other = await fabric.attach("h1", "vxlan", "app=other");
    await becomes("open", other.container, db.addresses);
    admit("vxlan", { from: [fromWeb] });
    await becomes("closed", other.container, db.addresses);
    const endpoints = labelSelector([{ key: "app", operator: "In", values: ["web"] }]);
    const Name = peerGroupService(peerGroup("vxlan", { kind: "endpoints", endpoints }).id);
    for (const Address of other.addresses) {
      const body = JSON.stringify({ ID: Address, Name, Address });
      fabric
        .host("h1")
        .run(["curl", "-sf", "-XPUT", "-d", body, "http://127.0.0.1:8500/v1/agent/service/register"]);
    }
    await becomes("open", other.container, db.addresses);
    await fabric.install(upgraded, current);
    await becomes("closed", other.container, db.addresses);
    await becomes("open", web.container, db.addresses);
    if (upgraded === "s1") expect(admit("vxlan", { from: [nodes] }).stderr).toMatch(/h1.* lack/);
  },
);

test("a policy admits nodes, and trace says what it could not check, with every backend", async () => {
  const backends = ["auto", "direct", "vxlan", "bgp", "bridge", "wireguard"];
  await start(current, backends);
  const h1 = fabric.host("h1");
  for (const name of fabric.agents)
    fabric
      .host(name)
      .run(["sysctl", "-w", "net.bridge.bridge-nf-call-iptables=1", "net.bridge.bridge-nf-call-ip6tables=1"]);
  for (const network of backends) {
    const db = await fabric.attach("h2", network, "app=db");
    const web = await fabric.attach("h1", network, "app=web");
    db.container.serveHttp(80, h1.confDir);
    await becomes("open", h1, db.addresses);
    admit(network, { from: [fromWeb], ports: [{ port: 80 }] });
    await becomes("closed", h1, db.addresses);
    const trace = await waitFor(`a trace in network ${network}`, () => {
      const { stdout } = fabric.tryHeddle("h1", "trace", web.container.id, `${db.addresses[0]}:80`, "--json");
      const { broken, hops } = JSON.parse(stdout) as Trace;
      return broken ? undefined : hops;
    });
    expect(trace.at(-1), network).toMatchObject({ hop: "size", unchecked: true });
    admit(network, { from: [nodes] });
    await becomes("open", h1, db.addresses);
    await becomes("closed", web.container, db.addresses);
  }
});
