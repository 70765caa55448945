/** Nodes as the peers of network policies, with every backend and both families. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, onTestFailed, test } from "vitest";
import type { Trace } from "../../api/index.ts";
import { waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import type { Host } from "../lab/host.ts";
import { current, MixedFabric } from "../lab/mixed-fabric.ts";

const nodes = { namespaceSelector: { matchLabels: { "heddle.io/nodes": "true" } } };
const fromWeb = { podSelector: { matchLabels: { app: "web" } } };

let fabric: MixedFabric;
afterEach(() => fabric.dispose());

/** Starts a fabric with one network per backend, named after it. */
async function start(backends: readonly string[]): Promise<void> {
  fabric = new MixedFabric(current);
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

/** Applies one ingress rule to the containers with `app=db` in each of the networks. */
function admit(networks: readonly string[], rule: object) {
  const file = join(fabric.host("s1").dataDir, "policies.yaml");
  const kind = { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy" };
  const spec = { podSelector: { matchLabels: { app: "db" } }, ingress: [rule] };
  const policies = networks.map((namespace) => ({ ...kind, metadata: { name: "db", namespace }, spec }));
  writeFileSync(file, policies.map((policy) => JSON.stringify(policy)).join("\n---\n"));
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

test("a policy admits nodes, and trace says what it could not check, with every backend", async () => {
  const backends = ["auto", "direct", "vxlan", "bgp", "bridge", "wireguard"];
  await start(backends);
  const h1 = fabric.host("h1");
  for (const name of fabric.agents)
    fabric
      .host(name)
      .run(["sysctl", "-w", "net.bridge.bridge-nf-call-iptables=1", "net.bridge.bridge-nf-call-ip6tables=1"]);
  const pairs = [];
  for (const network of backends) {
    const db = await fabric.attach("h2", network, "app=db");
    db.container.serveHttp(80, h1.confDir);
    pairs.push({ network, db, web: await fabric.attach("h1", network, "app=web") });
  }
  const databases = pairs.flatMap(({ db }) => db.addresses);
  await becomes("open", h1, databases);
  admit(backends, { from: [fromWeb], ports: [{ port: 80 }] });
  await becomes("closed", h1, databases);
  const traces = pairs.map(async ({ network, db, web }) => {
    const command = h1.heddle("trace", web.container.id, `${db.addresses[0]}:80`, "--json");
    const trace = await waitFor(`a trace in network ${network}`, async () => {
      const { broken, hops } = JSON.parse((await h1.runAsync(command)).stdout) as Trace;
      return broken ? undefined : hops;
    });
    expect(trace.at(-1), network).toMatchObject({ hop: "size", unchecked: true });
  });
  await Promise.all(traces);
  admit(backends, { from: [nodes] });
  await becomes("open", h1, databases);
  await Promise.all(pairs.map(({ db, web }) => becomes("closed", web.container, db.addresses)));
});
