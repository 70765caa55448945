/** Routed clients while Docker and Heddle are upgraded, and Heddle is rolled back. The node h2 keeps the earlier release. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { connects } from "../chaos/status/probes.ts";
import { compiledDocker } from "../lab/compiled-runtimes.ts";
import { Engine } from "../lab/engine.ts";
import { commandPoll } from "../lab/heddle.ts";
import { current, MixedFabric } from "../lab/mixed-fabric.ts";
import { earlierRelease } from "../lab/releases.ts";
import { forward, serve, sh } from "./machines.ts";

/** The last release that left routed clients to the firewall. */
const open = earlierRelease("0.8.0");
const fabric = new MixedFabric(open);
const host = fabric.host("h1");
const engine = new Engine(host);
/** Their gateways are h1 and h2. */
const clients = fabric.agents.map((name) => {
  const client = fabric.lab.addHost(`${name}-c`, 1);
  sh(client, `ip route replace default via ${fabric.host(name).address}`);
  return client;
});
const declaration = join(fabric.lab.directory, "fresh.yaml");
const addresses = new Map<string, string>();

beforeAll(async () => {
  await fabric.startServers();
  for (const name of fabric.agents) {
    sh(fabric.host(name), forward(1));
    await fabric.start(name);
  }
  await engine.start();
  for (const [i, name] of ["shop", "office"].entries()) {
    fabric.heddle("s1", "network", "create", name, "--pool", `10.5${i}.0.0/16`, "--backend", "vxlan");
    await addContainer(name);
  }
  await fabric.install("s1", current);
  await fabric.install("h1", current);
  writeFileSync(
    declaration,
    "set: fresh\nnetworks:\n  - { name: fresh, pools: [10.52.0.0/16], backend: vxlan }\n",
  );
  fabric.heddle("s1", "apply", declaration);
  await addContainer("fresh");
});
afterAll(async () => {
  await engine.stop();
  await fabric.dispose();
});

async function addContainer(network: string): Promise<void> {
  fabric.heddle("h1", "wait");
  const { container, addresses: ips } = await fabric.attach("h1", network);
  await serve(container);
  addresses.set(network, ips[0] ?? "");
}

/** Waits until both clients reach exactly these networks. */
async function expectOpen(...networks: readonly string[]): Promise<void> {
  const scan = (netns: string) =>
    Promise.all([...addresses].map(async ([name, ip]) => ((await connects(netns, ip, 80)) ? [name] : [])));
  await expect
    .poll(() => Promise.all(clients.map(async ({ netns }) => (await scan(netns)).flat())), commandPoll)
    .toEqual([networks, networks]);
}

const problems = () => fabric.component("h1", "routed clients")?.problems ?? [];

test("beside an engine that leaves its bridges open, all networks are open and the status is silent", async () => {
  await expectOpen("shop", "office", "fresh");
  expect(problems()).toEqual([]);
});

test("the upgrade to Docker 29 closes only the new network, and the status has a fix for the others", async () => {
  await engine.stop();
  engine.install(compiledDocker);
  await engine.start();
  await expectOpen("shop", "office");
  const commandsFor = (name: string) => {
    const fix = problems().find(({ summary }) => summary.includes(`"${name}"`))?.fix ?? "";
    return [...fix.matchAll(/`heddle ([^`]+)`/g)].map(([, line = ""]) => line.split(" "));
  };
  const [close = []] = commandsFor("shop");
  const [, accept = []] = commandsFor("office");
  for (const words of [close, accept]) fabric.heddle("s1", ...words);
  await expect.poll(problems, commandPoll).toEqual([]);
  await expectOpen("office");
});

test("a network cannot be closed on all nodes while one has the earlier release", () => {
  const { stderr } = fabric.tryHeddle("s1", "network", "update", "office", "--routed-clients", "closed");
  expect(stderr).toContain("node h2 (0.8.0) lacks");
});

test("a server of the earlier release keeps the settings, and finds a declared network unchanged", async () => {
  await fabric.install("s1", open, "--rollback", open.version);
  expect(JSON.parse(fabric.heddle("s1", "apply", declaration, "--json"))).toMatchObject({ steps: [] });
  for (const name of ["shop", "office"])
    fabric.heddle("s1", "network", "update", name, "--label", "stage=dev");
  fabric.heddle("h1", "wait");
  await expectOpen("office");
  expect(problems()).toEqual([]);
});

test("after a rollback of the node, the earlier release takes the rules over and purges them", async () => {
  const plan = fabric.heddle(
    "h1",
    "down",
    "--rollback",
    open.version,
    "--dry-run",
    "--data-dir",
    host.dataDir,
  );
  expect(plan).toContain("release 0.8.0 will leave routed clients to the firewall");
  await fabric.install("h1", open, "--rollback", open.version);
  await expectOpen("shop", "office", "fresh");
  expect(sh(host, "iptables -S; ip6tables -S")).not.toContain("0x1800");
  await fabric.install("h1", current);
  await expectOpen("office");
  await fabric.down("h1", "--rollback", open.version);
  await fabric.purge("h1", open);
  expect(sh(host, "nft list ruleset")).not.toMatch(/heddle/i);
});
