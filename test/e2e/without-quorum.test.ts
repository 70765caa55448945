/** `heddle up` on a machine whose server cannot have the store. The tests are steps, in order. */

import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, onTestFailed, test } from "vitest";
import type { ServerList } from "../../api/index.ts";
import { GrownFabric } from "../lab/grown-fabric.ts";
import { Lab } from "../lab/lab.ts";

const lab = new Lab();
const voter = lab.addHost("voter", 1);
const learner = lab.addHost("learner", 1);
const fabric = new GrownFabric("up");
const polling = { timeout: 30_000 };

afterAll(async () => {
  await fabric.dispose();
  await lab.dispose();
});

test("the agent answers DNS without its server, and the server follows when the quorum is back", async () => {
  onTestFailed(() => void process.stderr.write(fabric.logs()));
  await fabric.grow([voter, learner], "--acl", "deny");
  const anonymous = { TemplatedPolicies: [{ TemplateName: "builtin/dns" }] };
  await fabric.api(voter).json("PUT", "/v1/acl/token/00000000-0000-0000-0000-000000000002", anonymous);
  const service = JSON.stringify({ Name: "web", Address: "192.0.2.7" });
  await fabric.api(voter).send("PUT", "/v1/agent/service/register", service);
  const resolve = () =>
    learner.tryRun(["dig", "+short", "@127.0.0.1", "-p", "8600", "web.service.consul"]).stdout;
  await expect.poll(resolve, polling).toBe("192.0.2.7\n");
  await fabric.process(learner).stop();

  await fabric.kill(voter);
  const https = ["--https", "127.0.0.1:8501"];
  await fabric.start(learner, ...https);
  expect(resolve()).toBe("192.0.2.7\n");
  const ofLearner = ["--data-dir", learner.dataDir];
  for (const command of [["status"], ["status", "--fabric"], ["server", "ls"]]) {
    const { stdout, stderr } = await learner.runAsync(learner.heddle(...command, ...ofLearner));
    expect(stdout + stderr).toContain("start voter or repair the network");
  }
  const doctor = await learner.runAsync(learner.heddle("doctor", ...ofLearner));
  expect(doctor).toMatchObject({
    status: 1,
    stdout: expect.stringMatching(/^store has failed: .*\n +fix +start voter/m),
  });
  // Without the right, and without a server that could check a token, nothing is open.
  expect(
    learner.run(["curl", "-s", "-X", "PUT", "-d", service, "127.0.0.1:8500/v1/agent/service/register"]),
  ).toContain("Permission denied");

  await fabric.start(voter, "--acl", "deny");
  await expect.poll(async () => (await fabric.api(learner).status()).mode, polling).toBe("up");
  expect(await fabric.api(learner).kvPut("back", "1")).toBe(true);
  // This route shows the last look at the members, which a server takes every 2 s.
  const leader = () => learner.run(["curl", "-sk", "https://127.0.0.1:8501/v1/status/leader"]);
  await expect.poll(leader, polling).toContain(voter.address);
  expect(resolve()).toBe("192.0.2.7\n");

  // A stop does not wait for the store.
  await fabric.process(learner).stop();
  await fabric.kill(voter);
  const waiting = await fabric.start(learner);
  await waiting.stop();
  expect(await waiting.ended).toBe(0);
}, 90_000);

test("a server that was forgotten while it was off stops serving when it returns", async () => {
  onTestFailed(() => void process.stderr.write(fabric.logs()));
  await fabric.kill(learner);
  await fabric.start(voter, "--acl", "deny");
  const forget = () => fabric.api(voter).exchange("DELETE", "/v1/heddle/servers/learner");
  await expect.poll(forget, polling).toMatchObject({ status: 204 });

  await fabric.start(learner);
  const store = async () =>
    (await fabric.api(learner).status()).components.find(({ name }) => name === "store");
  const removed = { state: "failed", summary: expect.stringContaining("is no longer a member of etcd") };
  await expect.poll(store, polling).toMatchObject(removed);
  await expect(fabric.api(learner).kvPut("removed", "1")).rejects.toThrow("no server is connected");
}, 90_000);

test("a node whose name differs from that of its host is one machine, which one command forgets", async () => {
  const first = lab.addHost("first", 1);
  const renamed = lab.addHost("renamed", 1);
  await (await fabric.start(renamed, "--node", "before")).stop();
  for (const name of readdirSync(renamed.dataDir))
    if (!["node.json", "identity"].includes(name)) rmSync(join(renamed.dataDir, name), { recursive: true });
  await fabric.grow([first, renamed]);
  const names = async () =>
    (await fabric.api(first).json<ServerList>("GET", "/v1/heddle/servers")).servers.map(({ name }) => name);
  await expect.poll(names, polling).toEqual(["before", "first"]);
  await fabric.kill(renamed);
  await expect.poll(() => first.tryRun(first.heddle("forget", "before")).status, polling).toBe(0);
  expect(await names()).toEqual(["first"]);
  expect(first.run(first.heddle("node", "ls"))).not.toContain("before");
}, 90_000);
