/**
 * The networks of the previous release stay as they are until `heddle upgrade finish` gives them the closed defaults. The
 * records of `shop` and `office` are older than the setting for routed clients.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { ipamKeys } from "../../ipam/index.ts";
import { connects } from "../chaos/status/probes.ts";
import { compiledDocker } from "../lab/compiled-runtimes.ts";
import { Engine } from "../lab/engine.ts";
import { commandPoll } from "../lab/heddle.ts";
import { current, MixedFabric, type Workload } from "../lab/mixed-fabric.ts";
import { addBridgeGuest, addMetadataService, metadataStandIn } from "../lab/outsiders.ts";
import { previous } from "../lab/releases.ts";
import { changeRecord } from "../lab/stored-records.ts";
import { forward, serve, sh } from "./machines.ts";

const fabric = new MixedFabric(previous);
const host = fabric.host("h1");
const engine = new Engine(host);
/** Their gateways are h1 and h2. */
const clients = fabric.agents.map((name) => {
  const client = fabric.lab.addHost(`${name}-c`, 1);
  sh(client, `ip route replace default via ${fabric.host(name).address}`);
  return client;
});
const guest = addBridgeGuest(fabric.host("h2")).container;
const metadata = addMetadataService(host).container;
const declaration = join(fabric.lab.directory, "fresh.yaml");
const workloads = new Map<string, Workload>();
const all = ["shop", "office", "fresh"];

beforeAll(async () => {
  await fabric.startServers();
  const earlier = ["shop", "office"];
  for (const [i, name] of earlier.entries())
    fabric.heddle("s1", "network", "create", name, "--pool", `10.5${i}.0.0/16`, "--backend", "vxlan");
  declare("");
  await fabric.down("s1");
  for (const name of earlier)
    await changeRecord(fabric.host("s1"), ipamKeys.network(name), (record) => ({ ...record, generation: 0 }));
  await fabric.start("s1", { release: current });
  for (const name of fabric.agents) {
    sh(fabric.host(name), forward(1));
    await fabric.start(name, { release: current });
  }
  await engine.start();
  // Docker's policy would refuse the replies of the stand-in.
  sh(host, "iptables -I FORWARD -i metadata -j ACCEPT");
  await serve(metadata);
  fabric.heddle("h1", "wait");
  for (const name of all) {
    const workload = await fabric.attach("h1", name);
    await serve(workload.container);
    workloads.set(name, workload);
  }
});
afterAll(async () => {
  await engine.stop();
  await fabric.dispose();
});

function declare(fields: string): unknown {
  const network = `{ name: fresh, pools: [10.52.0.0/16], backend: vxlan, ${fields} }`;
  writeFileSync(declaration, `set: fresh\nnetworks:\n  - ${network}\n`);
  return JSON.parse(fabric.heddle("s1", "apply", declaration, "--json"));
}

/** Waits until each way is open for exactly these networks. */
async function expectOpen(open: { routed: string[]; bridges: string[]; metadata: string[] }): Promise<void> {
  const scan = async (isOpen: (workload: Workload) => Promise<boolean>) =>
    (
      await Promise.all([...workloads].map(async ([name, each]) => ((await isOpen(each)) ? [name] : [])))
    ).flat();
  const from = ({ netns }: { netns: string }) => scan(({ addresses: [ip = ""] }) => connects(netns, ip, 80));
  const toMetadata = () => scan(({ container }) => connects(container.netns, metadataStandIn, 80));
  await expect
    .poll(() => Promise.all([...clients.map(from), from(guest), toMetadata()]), commandPoll)
    .toEqual([open.routed, open.routed, open.bridges, open.metadata]);
}

test("beside an engine that leaves its bridges open, all networks stay open after the upgrade", async () => {
  await expectOpen({ routed: all, bridges: all, metadata: all });
});

test("the upgrade to Docker 29 closes only the new network to routed clients", async () => {
  await engine.stop();
  engine.install(compiledDocker);
  await engine.start();
  await expectOpen({ routed: ["shop", "office"], bridges: all, metadata: all });
});

test("the dry run names the flows that will end, and its commands keep them through the finish", async () => {
  const plan = fabric.heddle("s1", "upgrade", "finish", "--dry-run");
  const [office = "", shop = ""] = ["office", "shop"].map((name) => workloads.get(name)?.addresses[0]);
  expect(plan).toContain(`172.17.0.2 to ${office} (80/tcp) on h2`);
  expect(plan).toMatch(
    new RegExp(`(${clients.map(({ address }) => address).join("|")}) to ${office} .80/tcp. on h1`),
  );
  expect(plan).toContain(`${shop} to ${metadataStandIn} (80/tcp) on h1`);
  const commands = [...plan.matchAll(/In use in office; to keep it, first run `heddle ([^`]+)`/g)];
  expect(commands).toHaveLength(3);
  for (const [, line = ""] of commands) fabric.heddle("s1", ...line.split(" "));
  expect(plan).toContain("in a declaration, write `separate: false`");
  declare("separate: false");
  expect(fabric.heddle("s1", "upgrade", "finish", "--dry-run")).not.toContain("office");

  fabric.heddle("s1", "upgrade", "finish", "--yes");
  await expectOpen({ routed: ["office"], bridges: ["office", "fresh"], metadata: ["office"] });
});

test("the choices survive other changes, and a declared network follows its file", async () => {
  expect(declare("separate: false")).toMatchObject({ steps: [] });
  declare("");
  for (const name of ["shop", "office"])
    fabric.heddle("s1", "network", "update", name, "--label", "stage=dev");
  fabric.heddle("h1", "wait");
  await expectOpen({ routed: ["office"], bridges: ["office"], metadata: ["office"] });
  expect(declare("")).toMatchObject({ steps: [] });
});

test("a purge removes the rules that close the networks", async () => {
  await fabric.purge("h1", current);
  expect(sh(host, "nft list ruleset")).not.toMatch(/heddle/i);
});
