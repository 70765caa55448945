/** Routed clients while Docker is upgraded, in a new network and in two whose records are older than the setting. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { ipamKeys } from "../../ipam/index.ts";
import { connects } from "../chaos/status/probes.ts";
import { compiledDocker } from "../lab/compiled-runtimes.ts";
import { Engine } from "../lab/engine.ts";
import { commandPoll } from "../lab/heddle.ts";
import { current, MixedFabric } from "../lab/mixed-fabric.ts";
import { changeRecord } from "../lab/stored-records.ts";
import { forward, serve, sh } from "./machines.ts";

const fabric = new MixedFabric(current);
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
  const earlier = ["shop", "office"];
  for (const [i, name] of earlier.entries())
    fabric.heddle("s1", "network", "create", name, "--pool", `10.5${i}.0.0/16`, "--backend", "vxlan");
  await fabric.down("s1");
  for (const name of earlier)
    await changeRecord(fabric.host("s1"), ipamKeys.network(name), (record) => ({ ...record, generation: 0 }));
  await fabric.start("s1");
  for (const name of fabric.agents) {
    sh(fabric.host(name), forward(1));
    await fabric.start(name);
  }
  await engine.start();
  for (const name of earlier) await addContainer(name);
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

test("the settings survive other changes, and a declared network is unchanged", async () => {
  expect(JSON.parse(fabric.heddle("s1", "apply", declaration, "--json"))).toMatchObject({ steps: [] });
  for (const name of ["shop", "office"])
    fabric.heddle("s1", "network", "update", name, "--label", "stage=dev");
  fabric.heddle("h1", "wait");
  await expectOpen("office");
  expect(problems()).toEqual([]);
});

test("a purge removes the rules that close the networks", async () => {
  await fabric.purge("h1", current);
  expect(sh(host, "nft list ruleset")).not.toMatch(/heddle/i);
});
