/**
 * A host loses power, and a script of its boot creates the network namespaces again before the agent starts. The first
 * boot runs the previous release. The tests build on each other.
 */
import { randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { afterAll, beforeAll, expect, test } from "vitest";
import { run } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import { Fabric } from "../lab/fabric.ts";
import type { Host } from "../lab/host.ts";
import { componentOf, componentsOf } from "../lab/local-api.ts";
import { previous, programOf } from "../lab/releases.ts";
import { TestCluster } from "../lab/test-cluster.ts";

let cluster: TestCluster<Fabric>;
let h1: Host;
let db: Container;

/** The test file has its own mounts, so no other test sees this boot id. */
const bootIdFile = "/run/boot-id";
const portMappings = [{ hostPort: 8080, containerPort: 80, protocol: "tcp" }];
const attach = (containerId: string) =>
  cluster.cni(h1).add({ containerId, netns: db.netns, capabilityArgs: { portMappings } });
const owners = async () =>
  [...new Set((await cluster.leases(h1)).map(({ owner }) => owner.containerId))].sort();
const problems = () => componentsOf(h1).flatMap((row) => row.problems ?? []);

async function startAgent(program?: string): Promise<void> {
  cluster.fabric.programOf = () => program;
  await cluster.startAgent(h1);
  await cluster.connected();
}

async function cutPower(): Promise<void> {
  await cluster.fabric.agent(h1).killHard();
  await db.dispose();
  await expect.poll(() => h1.run(["ip", "-br", "link"])).not.toMatch(/^hd[0-9a-f]{12}/m);
  writeFileSync(bootIdFile, `${randomUUID()}\n`);
  db = h1.addContainer("db");
}

beforeAll(async () => {
  writeFileSync(bootIdFile, `${randomUUID()}\n`);
  run(["mount", "--bind", bootIdFile, "/proc/sys/kernel/random/boot_id"]);
  cluster = await TestCluster.openWith({ hosts: { s1: 1, h1: 1 } }, (host) => {
    const fabric = new Fabric(host);
    // Only a fabric that the previous release has created accepts its agents.
    fabric.programOf = (each) => (each === host ? programOf(previous) : undefined);
    return fabric;
  });
  h1 = cluster.host("h1");
  db = h1.addContainer("db");
});

afterAll(() => cluster?.dispose());

test("the previous release reads the endpoints of this one", async () => {
  await attach("first");
  const down = h1.heddle("down", "--data-dir", h1.dataDir);
  expect(await h1.runAsync(down)).toMatchObject({ status: 0 });
  await cluster.fabric.agent(h1).ended;
  await startAgent(programOf(previous));
  await cluster.cni(h1).check({ containerId: "first", netns: db.netns, capabilityArgs: { portMappings } });
  await cluster.cni(h1).del({ containerId: "first", netns: db.netns });
  await attach("second");
});

test("an endpoint of the previous release outlasts the upgrade but not the next boot, which frees its port", async () => {
  await cluster.fabric.agent(h1).stop();
  await startAgent();
  expect(await owners()).toEqual(["second"]);
  await cutPower();
  await startAgent();
  await attach("third");
  expect(await owners()).toEqual(["third"]);
  await expect.poll(problems).toEqual([]);
});

test("a restart of the agent keeps an address of another plugin's container, and a reboot frees it", async () => {
  const ipam = cluster.cniWith(h1, { type: "bridge", ipam: { type: "heddle", network: "demo" } });
  const variables = {
    CNI_COMMAND: "ADD",
    CNI_CONTAINERID: "bridged",
    CNI_NETNS: db.netns,
    CNI_IFNAME: "eth1",
  };
  const conf = JSON.stringify({ cniVersion: "1.0.0", name: "bridged", ...ipam.list.plugins[0] });
  expect(await ipam.run("heddle", variables, conf)).toMatchObject({ status: 0 });
  await cluster.fabric.agent(h1).killHard();
  await startAgent();
  expect(await owners()).toEqual([".gateway", "bridged", "third"]);
  await cutPower();
  await startAgent();
  await attach("fourth");
  expect(await owners()).toEqual([".gateway", "fourth"]);
  await expect.poll(problems).toEqual([]);
  expect(componentOf(h1, "overlay")?.summary).toMatch(/^1 endpoint,/);
});
