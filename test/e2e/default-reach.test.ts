/** Compares the table of who reaches what (docs/concepts/security.md) with real connections in both families, on the fast path. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { tenantOfNetwork } from "../../base/tenancy/index.ts";
import { connects } from "../chaos/status/probes.ts";
import { addressesOf as addressesOfHost, forward, sh } from "../closed/machines.ts";
import { waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import { GuardedFabric } from "../lab/guarded-fabric.ts";
import { commandPoll } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import { addBridgeGuest, addMetadataService, type Outsider } from "../lab/outsiders.ts";
import { startAgent } from "../lab/start.ts";
import { addressesOf, TestCluster } from "../lab/test-cluster.ts";
import {
  networks,
  type Receiver,
  reachesByDefault,
  receivers,
  type Sender,
  senders,
} from "../reference/reach-table.ts";

const agentOptions = ["--no-docker", "--fast-path"];
const publishedPort = 8080;
/** Further addresses of the laboratory's router. */
const beyond = { site: ["192.168.5.7", "fd05::7"], internet: ["198.51.100.7", "2001:db8::7"] };

let cluster: TestCluster;
let h1: Host, h2: Host, revoked: Host, machine: Host, routed: Host;
let guest: Outsider, metadata: Outsider;
const clients = new Map<string, Container>();
const servers = new Map<string, readonly string[]>();

const ask = (...args: readonly string[]) => cluster.fabric.ask(h1, ...args);
const serve = (where: Pick<Host, "start">) => where.start(["busybox", "httpd", "-f", "-p", "80"]);

async function attach(host: Host, network: string, portMappings: readonly object[] = []) {
  const container = cluster.container(host);
  const plugin = {
    ...cluster.cni(host).list.plugins[0],
    type: "heddle",
    network,
    runtimeConfig: { portMappings },
  };
  return { container, addresses: addressesOf(await cluster.cniWith(host, plugin).add(container.attachment)) };
}

beforeAll(async () => {
  const spec = { hosts: { h1: 1, h2: 1, revoked: 1 }, agent: () => agentOptions };
  cluster = await TestCluster.openWith(spec, (first) => new GuardedFabric(first));
  [h1, h2, revoked] = cluster.hosts as [Host, Host, Host];
  for (const network of networks) {
    const { name, policy = "isolated" } = network;
    const pools = ["--pool", ...network.pools.map(({ cidr }) => cidr)];
    const tenant = tenantOfNetwork(network);
    if (tenant === name) ask("tenant", "add", name, ...pools);
    else ask("network", "create", name, ...pools, ...(tenant ? ["--tenant", tenant] : ["--policy", policy]));
  }
  [machine, routed] = [cluster.lab.addHost("machine", 1), cluster.lab.addHost("routed", 1)];
  machine.token = h1.token;
  const { token } = ask("token", "create", "--tenant", "physics") as { token: string };
  await startAgent(machine, { servers: [h1], token, options: agentOptions });
  await cluster.connected([machine]);
  await cluster.settled();

  for (const { name } of networks) {
    const ports = name === "office" ? [{ hostPort: publishedPort, containerPort: 80, protocol: "tcp" }] : [];
    const { container, addresses } = await attach(h1, name, ports);
    serve(container);
    servers.set(name, addresses);
  }
  for (const { network } of senders) if (network) clients.set(network, (await attach(h2, network)).container);
  // As Docker does. A host that is no router would refuse its guests and its neighbours for that reason alone.
  for (const host of [h1, h2]) sh(host, forward(1));
  [guest, metadata] = [addBridgeGuest(h2), addMetadataService(h2)];
  for (const ip of Object.values(beyond).flat()) sh(cluster.lab.router, `ip address add ${ip} dev lo`);
  for (const each of [h1, guest.container, metadata.container, cluster.lab.router]) serve(each);
  for (const ip of addressesOfHost(h1)) sh(routed, `ip route replace default via ${ip}`);
  // The other verdicts would be right without any server, so the node first shows that it had its access.
  for (const ip of servers.get("office") ?? [])
    await waitFor("an answer", () => connects(revoked.netns, ip, 80));
  await cluster.fabric.agent(revoked).killHard();
  ask("node", "revoke", "revoked");
  await waitFor("the revocation", () => sh(h1, "nft list table inet heddle").includes("revoked_machines4"));
}, 400_000);
afterAll(() => cluster?.dispose());

function netnsOf({ kind, network = "shop" }: Sender): string {
  const places = {
    container: clients.get(network),
    node: h2,
    bridge: guest.container,
    machine,
    revoked,
    routed,
  };
  return places[kind]?.netns ?? expect.unreachable();
}

function addressesFor(from: Sender, { kind, network = from.network ?? "shop" }: Receiver): readonly string[] {
  const inNetwork = servers.get(network) ?? [];
  const ofNode = addressesOfHost(h1);
  const ofH2 = { bridge: guest.addresses, metadata: metadata.addresses };
  return { own: inNetwork, container: inNetwork, published: ofNode, node: ofNode, ...ofH2, ...beyond }[kind];
}

test.each(senders)("$title reaches what the table says", async (from) => {
  const cases = receivers.flatMap((to) => {
    const isOpen = reachesByDefault(from, to);
    const port = to.kind === "published" ? publishedPort : 80;
    return isOpen === undefined ? [] : addressesFor(from, to).map((ip) => ({ to, ip, port, isOpen }));
  });
  const named = (some: typeof cases) => some.map(({ to, ip }) => `${to.title} at ${ip}`);
  // A busy host may miss an answer, so each attempt adds to what is known to be open.
  const reached = new Set<(typeof cases)[number]>();
  const scan = async () => {
    await Promise.all(
      cases.map(async (each) => (await connects(netnsOf(from), each.ip, each.port)) && reached.add(each)),
    );
    return named(cases.filter((each) => reached.has(each)));
  };
  expect(cases.length).toBeGreaterThan(10);
  await expect.poll(scan, commandPoll).toEqual(named(cases.filter(({ isOpen }) => isOpen)));
});

test("the operator's networks keep the cloud's resolver, and one option opens its metadata", async () => {
  const [address = ""] = metadata.addresses;
  const from = (network: string, port: number) => connects(clients.get(network)?.netns ?? "", address, port);
  metadata.container.start(["busybox", "httpd", "-f", "-p", "53"]);
  await waitFor("the resolver's port", () => from("shop", 53));
  expect(await from("physics", 53)).toBe(false);
  ask("network", "update", "shop", "--allow-metadata");
  await waitFor("the metadata", () => from("shop", 80));
  expect(await from("lab", 80)).toBe(false);
});
