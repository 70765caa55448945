/** Real agents that vanish, return and stop, and the commands that forget ordinary nodes. Each test builds on the previous one. */
import { afterAll, beforeAll, beforeEach, expect, onTestFailed, test } from "vitest";
import type { FabricNode, FabricStatus } from "../../api/index.ts";
import { reaches } from "../e2e/conditions.ts";
import { waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { askApi } from "../lab/local-api.ts";
import { type Member, TestCluster } from "../lab/test-cluster.ts";

let cluster: TestCluster;
let h1: Host;
let spot: Host;
let member: Member;

const heddle = (...args: readonly string[]) => h1.run(h1.heddle(...args));
const nodes = () =>
  askApi<FabricNode[]>(h1, "nodes", { prefer: "server" }).filter(({ epoch }) => epoch !== undefined);
const nodeOf = (wanted: string) => nodes().find(({ name }) => name === wanted);
const slowly = { timeout: 90_000, interval: 500 };

beforeAll(async () => {
  let token: string | undefined;
  const agent = (host: Host) => {
    if (host.name === "h1") h1 = host;
    if (host.name !== "spot") return [];
    if (token === undefined) heddle("lease", "--ephemeral", "30s");
    token ??= heddle("token", "create", "--ephemeral").trim();
    return ["--join-token", token];
  };
  cluster = await TestCluster.open({ hosts: { h1: 1, spot: 1, db1: 1, db2: 1, db3: 1 }, agent });
  spot = cluster.host("spot");
}, 300_000);
afterAll(() => cluster?.dispose());
beforeEach(() => onTestFailed(() => void process.stderr.write(cluster.fabric.logs())));

test("node forget says that a running node joins again, which it does with a new lease", async () => {
  const epoch = nodeOf("db1")?.epoch ?? expect.unreachable();
  expect(heddle("node", "forget", "db1", "--yes")).toContain("it joins again");
  await cluster.fabric.agent(cluster.host("db1")).stop();
  await cluster.startAgent(cluster.host("db1"));
  await expect.poll(() => nodeOf("db1")?.epoch ?? 0, slowly).toBeGreaterThan(epoch);
}, 200_000);

test("node forget takes several names, and forget --down takes the other ordinary nodes", async () => {
  for (const name of ["db1", "db2", "db3"]) await cluster.fabric.agent(cluster.host(name)).stop();
  expect(h1.tryRun(h1.heddle("node", "forget", "db1", "typo", "--yes")).stderr).toContain(
    'forget node "typo"',
  );
  expect(nodes()).toHaveLength(5);
  expect(heddle("node", "forget", "db1", "db2", "--yes")).toMatch(
    /^removed node db1: .*\nremoved node db2: /,
  );
  await expect.poll(() => heddle("forget", "--down", "--yes"), slowly).toMatch(/^removed node db3: /);
  expect(nodes().map(({ name }) => name)).toEqual(["h1", "spot"]);
}, 200_000);

test("a node that is cut off is no problem, is forgotten after its lease, and returns with its container", async () => {
  member = await cluster.attach(spot);
  expect(heddle("node", "ls")).toMatch(/^spot +yes \(ephemeral\) /m);
  expect(h1.tryRun(h1.heddle("node", "forget", "spot")).stderr).toContain("a running ephemeral node");
  cluster.lab.cable(spot, false);
  const states = () => {
    const status = askApi<FabricStatus>(h1, "status/fabric");
    return [status.problems, status.unobserved, status.nodes.find(({ name }) => name === "spot")?.state];
  };
  await expect.poll(states, slowly).toEqual([[], [], "away"]);
  const leave = () => spot.tryRun(spot.heddle("node", "leave")).stderr;
  await expect.poll(leave, slowly).toContain("switch the machine off");
  await waitFor("the node to be forgotten", () => !nodeOf("spot"), 90_000);

  cluster.lab.cable(spot, true);
  await expect.poll(() => nodeOf("spot"), slowly).toMatchObject({ alive: true, ephemeral: true });
  await cluster.connected([spot]);
  await reaches(await cluster.attach(h1), member);
}, 300_000);

test("a stopped agent stays while a container is attached, and otherwise leaves", async () => {
  await cluster.fabric.agent(spot).stop();
  expect(nodeOf("spot")).toBeDefined();
  await cluster.startAgent(spot);
  await cluster.connected([spot]);
  await cluster.cni(spot).del(member.container.attachment);
  await cluster.fabric.agent(spot).stop();
  expect(nodeOf("spot")).toBeUndefined();
  expect(heddle("ipam", "show")).not.toContain("spot");
}, 200_000);

test("the advice after a revocation keeps the node ephemeral, and a new name does not touch the old one", async () => {
  await cluster.startAgent(spot);
  await cluster.connected([spot]);
  const [, create = ""] = /`heddle (token create .*?)`/.exec(heddle("node", "revoke", "spot")) ?? [];
  await cluster.fabric.agent(spot).stop();
  await cluster.fabric.startAgent(spot, "--join-token", heddle(...create.split(" ")).trim());
  await expect.poll(() => nodeOf("spot"), slowly).toMatchObject({ alive: true, ephemeral: true });

  await cluster.fabric.agent(spot).killHard();
  const { stdout, stderr } = await cluster.fabric.startAgent(spot, "--node", "renamed");
  expect(stdout + stderr).toContain("the new name creates a new node");
  expect(stdout + stderr).not.toContain("node forget");
}, 200_000);
