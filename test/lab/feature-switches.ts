/** Turns on each feature whose use refuses a rollback, and takes the steps that the refusal prints. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { featureOf, type UndoneCapability } from "../../control/index.ts";
import { waitFor } from "./command.ts";
import { askApi } from "./local-api.ts";
import type { HostName, MixedFabric } from "./mixed-fabric.ts";
import type { EarlierRelease } from "./releases.ts";
import { pathBecomes } from "./site-traffic.ts";
import { launchAgent, startServer } from "./start.ts";

/** Returns the name for a placeholder in the printed step, if that has one. */
type Switch = (fabric: MixedFabric) => unknown;

const run =
  (line: string): Switch =>
  (fabric) =>
    void fabric.heddle("s1", ...line.split(" "));

/** The policy selects no container, so that the streams of the test stay open. */
function policy(name: string, spec: object, annotations = {}): Switch {
  return (fabric) => {
    const file = join(fabric.host("s1").dataDir, `${name}.json`);
    const kind = { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy" };
    const metadata = { name, namespace: "auto", annotations };
    const podSelector = { matchLabels: { app: "none" } };
    writeFileSync(file, JSON.stringify({ ...kind, metadata, spec: { podSelector, ...spec } }));
    fabric.heddle("s1", "policy", "apply", file);
  };
}

const from = (selector: string, matchLabels: object) => ({
  ingress: [{ from: [{ [selector]: { matchLabels } }] }],
});

function service(key: string): Switch {
  return (fabric) => {
    const body = JSON.stringify({ Name: "till", Address: "10.90.9.9", Port: 80, Meta: { [key]: "true" } });
    fabric.host("h2").run(["curl", "-sf", "-XPUT", "-d", body, "127.0.0.1:8500/v1/agent/service/register"]);
    return "till";
  };
}

function putCatalog(fabric: MixedFabric, route: string, body: object): void {
  const url = `127.0.0.1:8500/v1/catalog/${route}`;
  fabric.host("h2").run(["curl", "-sS", "--fail-with-body", "-XPUT", "-d", JSON.stringify(body), url]);
}

/** A new row of control/release/ways-back.ts with steps does not compile without its switch. */
const switches: Readonly<Record<Exclude<UndoneCapability, "cluster-policies">, Switch>> = {
  policies: policy("plain", {}),
  services: service("heddle-virtual"),
  bridge: run("network create lan --backend bridge --pool 10.70.0.0/16"),
  bgp: run("network create routed --advertise --pool 10.71.0.0/16"),
  wireguard: run("network create vault --encrypt --pool 10.72.0.0/16"),
  async links(fabric) {
    const host = fabric.lab.addHost("far", 1);
    const address = `${host.address}:8502`;
    await startServer(host, { options: ["--datacenter", "dc2"] });
    const { token } = JSON.parse(host.run(host.heddle("token", "create", "--datacenter", "dc1", "--json")));
    fabric.heddle("s1", "link", "add", "dc2", "--server", address, "--token", token);
    return "dc2";
  },
  "network-labels": run("network update auto --label stage=dev team=shop"),
  "relay-list": run("node relays --none"),
  "node-peers": policy("nodes", from("namespaceSelector", { "heddle.io/nodes": "true" })),
  "public-addresses": service("heddle-virtual-advertise"),
  "pod-peers": policy("pods", from("namespaceSelector", { "heddle.io/cluster": "prod" })),
  "domain-names": policy("names", { egress: [{ to: [{ domainNames: ["example.org"] }] }] }),
  "audit-mode": policy("audit", {}, { "heddle.io/mode": "audit" }),
  "bgp-session-options": run(
    "bgp peer add tor --address 10.77.1.1 --as 65000 --hold-time 30s --ttl-security",
  ),
  "nomad-job-label": policy("job", from("podSelector", { "heddle.io/nomad-job": "web" })),
  peers(fabric) {
    fabric.heddle("s1", "peer", "add", "laptop", "--network", "auto", "--via", "h1");
    return "laptop";
  },
  "separate-networks": run("network update auto --separate"),
  async encryption(fabric) {
    fabric.heddle("s1", "encryption", "on");
    await pathBecomes(fabric.host("h1"), fabric.host("h2"), "wireguard");
  },
  async "ephemeral-nodes"(fabric) {
    const { id, token } = JSON.parse(fabric.heddle("s1", "token", "create", "--ephemeral", "--json"));
    const host = fabric.lab.addHost("worker", 1);
    const agent = launchAgent(host, { servers: [fabric.host("s1")], token, options: ["--no-docker"] });
    const worker = () =>
      askApi<{ name: string; alive: boolean }[]>(fabric.host("s1"), "nodes").find(
        ({ name }) => name === "worker",
      );
    await waitFor("the worker to join", () => worker()?.alive);
    await agent.killHard();
    await waitFor("the worker to be down", () => worker()?.alive === false);
    return id;
  },
  "closed-networks": run("network update auto --routed-clients closed"),
  tenants: run("tenant add physics --docker"),
  "shared-networks": run("network create common --policy shared --deny 192.168.0.0/16"),
  "denied-ranges": run("network update auto --deny 192.168.0.0/16 fd00:9::/32"),
  "docker-networks": run("network update auto --docker"),
  "swarm-networks": run("network update auto --swarm"),
  "narrowed-tokens"(fabric) {
    fabric.heddle("s1", "tenant", "add", "audit");
    fabric.heddle("s1", "acl", "policy", "create", "--name", "reader", "--rules", 'operator = "read"');
    run("acl token create --templated-policy builtin/tenant:audit --policy reader")(fabric);
  },
  routes: run("route add 10.0.5.0/24 --via h1 --network auto"),
  "node-host-names": (fabric) => putCatalog(fabric, "register", { Node: "rds", Address: "db.example.org" }),
};

/** The features that are on, each with the result of its switch. */
type Features = ReadonlyMap<keyof typeof switches, unknown>;

/** Turns on the features for which `release` is the last one that lacks them. */
export async function turnOnNextFeatures(fabric: MixedFabric, release: EarlierRelease): Promise<Features> {
  const next = release.version.replace(/(?<=^0\.)\d+/, (minor) => `${Number(minor) + 1}`);
  const features = new Map<keyof typeof switches, unknown>();
  for (const name of Object.keys(switches) as (keyof typeof switches)[])
    if (featureOf(name).since === next) features.set(name, await switches[name](fabric));
  fabric.heddle("s1", "wait");
  return features;
}

/** Expects that a node and a server refuse the rollback and keep running, and runs the commands that they name. */
export async function takeWayBack(
  fabric: MixedFabric,
  release: EarlierRelease,
  features: Features,
): Promise<void> {
  const named = new Map<string, unknown>();
  const nodes = new Set<string>();
  for (const name of ["h2", "s1"] as const) {
    // No agent knows the list of relays, or the tokens.
    const isOfServers = (feature: string) => feature === "relay-list" || feature === "narrowed-tokens";
    const expected = [...features.keys()].filter((each) => name === "s1" || !isOfServers(each));
    if (expected.length === 0) continue;
    await expect.poll(() => inUse(fabric, name).inUse).toEqual(expect.arrayContaining(expected));
    const { undo } = inUse(fabric, name);
    const options = ["--rollback", release.version, "--data-dir", fabric.host(name).dataDir];
    const { status, stderr } = fabric.tryHeddle(name, "down", ...options);
    expect(status, stderr).not.toBe(0);
    for (const feature of expected) expect(stderr).toContain(featureOf(feature).title);
    for (const [, node = ""] of stderr.matchAll(/deregister for node (\w+)/g)) nodes.add(node);
    for (const [, command = ""] of stderr.matchAll(/`heddle ([^`]+)`/g)) {
      const owner = expected.find((each) => undo[each]?.some((step) => step.includes(command)));
      named.set(command, owner && features.get(owner));
    }
  }
  for (const Node of nodes) putCatalog(fabric, "deregister", { Node });
  for (const [command, operand] of named) {
    const words = command.split(" ").map((word) => (/^(?:ID|NAME)$/.test(word) ? String(operand) : word));
    const confirmation = command.startsWith("tenant rm") ? ["--yes"] : [];
    fabric.heddle(command.startsWith("service") ? "h2" : "s1", ...words, ...confirmation);
  }
  // The servers withdraw the address of a service after its last instance.
  if (features.has("services") || features.has("public-addresses"))
    await waitFor("the service to lose its address", () =>
      [...features.keys()].every((each) => !inUse(fabric, "h1").inUse.includes(each)),
    );
}

function inUse(fabric: MixedFabric, name: HostName) {
  const { inUse = [], undo = {} } = fabric.component(name, "releases")?.details ?? {};
  return { inUse, undo } as { inUse: string[]; undo: Record<string, string[]> };
}
