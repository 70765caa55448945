/** The names of a running stack through the upgrade from the previous release, a downgrade, and the finish. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { compiledDocker } from "../lab/compiled-runtimes.ts";
import type { Host } from "../lab/host.ts";
import { previous, programOf } from "../lab/releases.ts";
import { SwarmFabric, webServer } from "../lab/swarm-fabric.ts";

/** The name server knows no container, and the agents have to divert its queries. */
const lab = new SwarmFabric(
  2,
  (host) => [`--dns=${host.address.replace(/\d+$/, "1")}`, "--dns-search=."],
  compiledDocker,
);
const manager = lab.host(0);
const worker = lab.host(1);
const otherOf = (host: Host) => (host === manager ? worker : manager);

const heddle = (...args: readonly string[]) => manager.run(manager.heddle(...args));
const taskOn = (host: Host) => lab.tasks(host, `on-${host.name}`)[0] ?? "none";
/** Returns the first byte of the address by which the task of a host knows the service of the other one. */
const rangeSeenOn = (host: Host) =>
  lab.resolve(host, taskOn(host), `on-${otherOf(host).name}`)[0]?.split(".")[0];

async function callEachOther(): Promise<void> {
  for (const host of lab.hosts)
    await lab.until(
      `the call from ${host.name}`,
      () => lab.get(host, taskOn(host), `on-${otherOf(host).name}`) === taskOn(otherOf(host)),
    );
}

async function restartAgent(host: Host, program?: string): Promise<void> {
  await lab.fabric.agent(host).stop();
  lab.fabric.programOf = () => program;
  await lab.startAgent(host);
}

beforeAll(async () => {
  lab.fabric.programOf = () => programOf(previous);
  await lab.start();
  lab.initSwarm();
  lab.joinSwarm(worker);
  manager.run([
    programOf(previous),
    "network",
    "create",
    "shop",
    "--swarm",
    "--pool=10.50.0.0/16",
    "--run-dir",
    manager.runDir,
  ]);
  await lab.until("the network", () => lab.docker(manager, "network", "ls").includes(" shop "));
  for (const host of lab.hosts)
    lab.createService(
      `on-${host.name}`,
      "--network=shop",
      `--label=team=${host.name}`,
      lab.on(host),
      ...webServer,
    );
  await callEachOther();
}, 400_000);
afterAll(() => lab.dispose());

test("until the finish, Docker answers the names, so a node can go back", async () => {
  await lab.fabric.server.stop();
  lab.fabric.programOf = () => undefined;
  await lab.fabric.startServer();
  await restartAgent(worker);
  await callEachOther();
  await restartAgent(worker, programOf(previous));
  await callEachOther();
  for (const host of lab.hosts) await restartAgent(host);
  expect(lab.hosts.map(rangeSeenOn)).toEqual(["10", "10"]);
}, 400_000);

test("the finish gives running tasks the stable addresses, and lets policies see deploy.labels, as its dry run says", async () => {
  await lab.connected();
  const ofService = { matchLabels: { "com.docker.swarm.service.name": "on-h2" } };
  const from = [{ podSelector: { matchLabels: { team: "h1" } } }];
  lab.fabric.applyPolicy("team", { podSelector: ofService, ingress: [{ from }] }, "shop");
  const call = () => lab.get(manager, taskOn(manager), "on-h2");
  await lab.until("the refusal", () => call() === undefined);
  expect(heddle("upgrade", "finish", "--dry-run")).toMatch(/by their `deploy\.labels`.*\n +on h1: on-h1\n/);
  expect(call()).toBeUndefined();
  const tasks = lab.hosts.map(taskOn);
  heddle("upgrade", "finish", "--yes");
  await expect.poll(() => lab.hosts.map(rangeSeenOn)).toEqual(["240", "240"]);
  await callEachOther();
  expect(lab.hosts.map(taskOn)).toEqual(tasks);
}, 400_000);
