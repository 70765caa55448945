/**
 * The bad days of replicated servers, in the order of a seed and under load. Each day follows the advice of the status
 * word for word, and ends with three servers. `PROPERTY_SEED` chooses another order and other victims.
 */

import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFailed, test } from "vitest";
import type { ServerList } from "../../api/index.ts";
import { type Random, seeded } from "../fuzz/mutate.ts";
import { waitFor } from "../lab/command.ts";
import { GrownFabric } from "../lab/grown-fabric.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { commandIn, ServerDays } from "../lab/server-days.ts";
import { joinLine } from "../lab/start.ts";
import { seed } from "../seed.ts";

/** The servers come in random order. */
type Day = (days: ServerDays, a: Host, b: Host, c: Host, random: Random) => Promise<void>;

const polling = { interval: 300, timeout: 60_000 };

function shuffled<T>(items: readonly T[], random: Random): T[] {
  const rest = [...items];
  return items.flatMap(() => rest.splice(random(rest.length), 1));
}

async function joinByAdvice(days: ServerDays, host: Host, by: Host, advice: string): Promise<void> {
  const { token } = JSON.parse(await days.run(by, `${advice} --json`)) as { token: string };
  await days.fabric.start(host, ...joinLine([by], token));
}

/** Waits until `heddle status` prints the text. The command fails for a moment while a removed server stops. */
function statusWith(days: ServerDays, host: Host, text: string): Promise<string> {
  const status = async () => {
    const { stdout, stderr } = await days.attempt(host, "heddle status");
    expect(stdout + stderr).toContain(text);
    return stdout + stderr;
  };
  return waitFor("the status", status, polling.timeout);
}

async function expectOneDown(days: ServerDays, down: Host, at: Host): Promise<void> {
  await days.advice(at, `heddle forget ${down.name}`);
  expect(await days.list(at)).toMatchObject({ hasQuorum: true, lossesSurvived: 0 });
  const health = await days.fabric.api(at).exchange("GET", "/v1/operator/autopilot/health");
  expect([health.status, JSON.parse(String(health.body)).FailureTolerance]).toEqual([429, 0]);
  await days.progress();
}

/** The server is cut off first, so the other hosts get no farewell, as in a real loss. */
const replaced: Day = async (days, a, b, c) => {
  await days.lose(() => days.lab.cable(a, false));
  await expectOneDown(days, a, b);
  await expect.poll(() => days.list(a), polling).toMatchObject({ hasQuorum: false });
  expect((await days.attempt(b, `heddle recover quorum --force --gone ${a.name}`)).stderr).toContain(
    "has a quorum",
  );
  await days.fabric.kill(a);
  await days.run(b, await days.advice(b, `heddle forget ${a.name}`));
  const fresh = days.newHost();
  await joinByAdvice(days, fresh, c, await days.advice(c, "heddle token create"));
  days.servers = [fresh, b, c];
};

const left: Day = async (days, a, b, c) => {
  expect((await days.attempt(b, `heddle server forget ${a.name}`)).stderr).toContain("`heddle server leave`");
  await days.run(a, "heddle server leave");
  const roles = async () => (await days.list(b)).servers.map(({ name }) => name);
  await expect.poll(roles, polling).toEqual([b.name, c.name].toSorted());
  const advice = commandIn(
    await statusWith(days, a, "no longer a member"),
    "heddle token create --role server",
  );
  await days.fabric.process(a).stop();
  await joinByAdvice(days, a, b, advice);
};

const lostQuorum: Day = async (days, survivor, b, c, random) => {
  const { fabric, lab } = days;
  await days.judge();
  // The survivor misses writes and claims. Writes from the last moment before may not have reached it either.
  const safe = days.written.length;
  await days.progress();
  lab.cable(survivor, false);
  await days.progress(8);
  for (const host of [b, c]) await fabric.kill(host);
  lab.cable(survivor, true);
  const recover = await days.advice(survivor, "heddle recover quorum");
  const list = () => days.attempt(survivor, "heddle server ls");
  expect(await list()).toMatchObject({ status: 1, stdout: expect.stringContaining(`\`${recover}\``) });
  const state = (["running", "ended", "waiting"] as const)[random(3)];
  if (state !== "running") await fabric.kill(survivor);
  if (state === "waiting") fabric.launch(survivor);
  // A member that has not run since has no evidence that the others are still gone.
  if (state === "ended")
    expect((await list()).stdout).toMatch(/start .* or repair the network; this server's own/);
  expect((await days.attempt(survivor, "heddle recover quorum --force")).stderr).toContain(`\`${recover}\``);
  days.written.length = safe;
  const outcome = await days.run(survivor, recover);
  // A server that waits for its store gives up after a while, and no service manager starts it again here.
  if (state !== "waiting")
    expect(outcome).toContain(state === "ended" ? "recovery prepared" : "quorum recovered");
  if (!fabric.process(survivor).running) await fabric.start(survivor);
  const reported = async () => (await fabric.api(survivor).recovery()).nodes.map(({ node }) => node);
  await expect.poll(reported, polling).toEqual(["n1", "n2", survivor.name]);

  // The lost servers return with a quorum of their own. They reach the nodes, but not the survivor.
  for (const host of [b, c]) host.run(["ip", "route", "add", "prohibit", survivor.address]);
  await Promise.all([b, c].map((host) => fabric.start(host)));
  const isRefused = (name: string) => new RegExp(`── ${name}\\n[^─]*STORE_REPLACED`).test(days.logs());
  await waitFor("both nodes to refuse them", () => (isRefused("n1") && isRefused("n2")) || undefined);
  const finish = async () =>
    commandIn(await days.run(survivor, "heddle recover status"), "heddle recover finish");
  await days.run(survivor, await waitFor("the advice to finish", finish, polling.timeout));
  expect((await days.list(survivor)).problems.join()).toContain("only 1 of its 3 servers");
  await days.progress(8);

  for (const host of [b, c]) host.run(["ip", "route", "del", "prohibit", survivor.address]);
  for (const host of [b, c]) {
    await expect.poll(() => fabric.etcdPid(host), polling).toBeUndefined();
    const reason = `${survivor.name} has recovered the quorum or reset the CA without ${host.name}`;
    await statusWith(days, host, reason);
    await fabric.process(host).killHard();
    const { stderr } = await days.attempt(host, "heddle status");
    expect(stderr).toContain(reason);
    await joinByAdvice(days, host, survivor, commandIn(stderr, "heddle token create"));
  }
  await days.hold();
};

/** The default route of a NAT adapter is there before the address that leads to the fabric. */
const lateAddress: Day = async (days, a, b) => {
  await days.lose(async () => {
    await days.fabric.kill(a);
    days.lab.renumber(a);
  });
  await days.fabric.start(a);
  await statusWith(days, a, `this host lacks its address ${a.address}`);
  expect(days.fabric.etcdPid(a)).toBeUndefined();
  const removeAdapter = addNatAdapter(a);
  await expectOneDown(days, a, b);
  removeAdapter();
  days.lab.renumber(a, a.address);
};

const renumbered: Day = async (days, a) => {
  await days.lose(() =>
    days.lab.renumber(
      a,
      a.address.replace(/\d+$/, (last) => `${Number(last) + 100}`),
    ),
  );
  const learned = (node: Host) => readFileSync(join(node.dataDir, "servers.json"), "utf8");
  const entry = JSON.stringify({ address: `${a.address}:8502`, isVerified: true });
  for (const node of days.nodes) await expect.poll(() => learned(node), polling).toContain(entry);
};

const swapped: Day = async (days, a, b) => {
  const { address } = a;
  days.lab.renumber(a, b.address);
  days.lab.renumber(b, address);
};

/** The leader's disk stands still, or all three do, as during a snapshot of their storage. */
const stalled: Day = async (days, a, b, c, random) => {
  const leader = (await days.list(a)).servers.find(({ isLeader }) => isLeader)?.name;
  const victims = random(2) === 0 ? [a, b, c].filter(({ name }) => name === leader) : [a, b, c];
  await Promise.all(victims.map((host) => days.fabric.stallDisk(host, 15)));
};

/** Returns a further machine with the server's disk. With `hasSameId`, only its address tells it from the original. */
function copyOf(days: ServerDays, original: Host, hasSameId = false): Host {
  const copy = days.newHost();
  cpSync(original.dataDir, copy.dataDir, { recursive: true });
  if (hasSameId) cpSync(days.fabric.machineIdPath(original), days.fabric.machineIdPath(copy));
  return copy;
}

/** Starts a copy, which must refuse that, and returns the advice of its status. */
async function refusedCopy(days: ServerDays, copy: Host): Promise<string> {
  expect([await days.fabric.launch(copy).ended, days.fabric.etcdPid(copy)]).toEqual([5, undefined]);
  return statusWith(days, copy, "heddle recover machine");
}

const copied: Day = async (days, a, b, c) => {
  await refusedCopy(days, copyOf(days, a, true));
  const further = copyOf(days, a);
  const advice = await refusedCopy(days, further);
  const moved = commandIn(advice, "heddle recover machine --moved");
  expect((await days.attempt(further, moved)).stderr).toContain(`which runs at ${a.address}`);
  expect((await days.attempt(a, "heddle recover machine --new")).stderr).toContain(
    "nothing shows that it is a copy",
  );
  await days.run(further, commandIn(advice, "heddle recover machine --new"));
  await joinByAdvice(days, further, b, "heddle token create --role server");
  await days.run(further, "heddle server leave");
  await days.fabric.process(further).stop();
  await waitFor(
    "the machine to be forgotten",
    () => days.run(b, `heddle forget ${further.name} --force`),
    polling.timeout,
  );

  // The disk of a server moves to new hardware.
  await days.lose(() => days.fabric.kill(a));
  days.fabric.newMachineId(a);
  await days.run(a, commandIn(await refusedCopy(days, a), "heddle recover machine --moved"));
  await days.fabric.start(a);
  await expect.poll(() => days.list(c), polling).toMatchObject({ lossesSurvived: 1 });
};

/** No node can learn the new addresses, so this day comes last. */
async function newSubnet(days: ServerDays, at: Host): Promise<void> {
  days.lab.router.run(["ip", "address", "add", "10.78.1.1/24", "dev", "s1"]);
  for (const host of days.servers) days.lab.renumber(host, host.address.replace("10.77.", "10.78."));
  const advice = commandIn(
    await statusWith(days, at, "heddle recover addresses"),
    "heddle recover addresses",
  );
  const wrong = await days.attempt(at, `heddle recover addresses ${days.nodes[0]?.address}`);
  expect(wrong.stderr).toContain("no server of this fabric answers");
  const addressOf = (_: string, name: string) =>
    days.servers.find((host) => host.name === name)?.address ?? "";
  // The nodes come first, as in the guide, because the servers wait only some seconds for them once they have a quorum.
  await days.redirectNodes(at, () => days.run(at, advice.replaceAll(/ADDRESS_OF_(\w+)/g, addressOf)));
}

/** Gives the host a default route that leads nowhere, as under Vagrant. Returns a function that removes it. */
function addNatAdapter(host: Host): () => void {
  host.run(["ip", "link", "add", "nat0", "up", "type", "veth", "peer", "name", "nat1"]);
  host.run(["ip", "link", "set", "nat1", "up"]);
  host.run(["ip", "address", "add", "10.0.2.15/24", "dev", "nat0"]);
  host.run(["ip", "route", "replace", "default", "via", "10.0.2.2"]);
  return () => host.run(["ip", "link", "delete", "nat0"]);
}

/** The third server has its default route on another link, and first tries that link's address. */
async function grow(days: ServerDays, first: Host): Promise<void> {
  const second = days.newHost();
  const third = days.newHost();
  await days.fabric.join(second, first);
  const removeAdapter = addNatAdapter(third);
  const options = await days.fabric.joinOptions(first);
  const refused = days.fabric.launch(third, ...options, "--advertise", "10.0.2.15");
  await refused.ended;
  expect(refused.stderr).toMatch(/cannot reach this one at 10\.0\.2\.15 .*--advertise/);
  expect((await days.list(first)).servers.map(({ role }) => role)).toEqual(["voter", "learner"]);
  await days.fabric.start(third, ...options);
  days.servers.push(second, third);
  await days.whole();
  removeAdapter();
  days.lab.renumber(third, third.address);
}

test(`servers grow, fail, leave and recover without a lost write or a duplicate address (seed ${seed})`, async () => {
  await using days = new ServerDays();
  const diary: string[] = [];
  onTestFailed(() => void process.stderr.write(`${days.logs()}\n${diary.join("\n")}\n`));
  const random = seeded(seed);
  const first = await days.start();
  expect(await days.list(first)).toMatchObject({ store: "embedded", lossesSurvived: 0 });
  expect((await days.attempt(first, "heddle server leave")).stderr).toContain("this is the only server");
  await grow(days, first);

  const all = { replaced, left, lostQuorum, lateAddress, renumbered, swapped, stalled, copied };
  for (const [name, day] of shuffled(Object.entries(all), random)) {
    const order = shuffled(days.servers, random) as [Host, Host, Host];
    diary.push(`${new Date().toISOString()} ${name}: ${order.map((host) => host.name).join(" ")}`);
    await day(days, ...order, random);
    await days.whole();
  }
  diary.push(`${new Date().toISOString()} newSubnet`);
  await newSubnet(days, days.servers[random(3)] as Host);
  await days.whole();
  await days.judge();
  process.stdout.write(`Writes worked again ${days.pausesMs.join(" and ")} ms after the loss of a server.\n`);
}, 900_000);

test("two servers without agents, on hosts with only IPv6, follow their addresses one by one and together", async () => {
  const lab = new Lab();
  const fabric = new GrownFabric("server", "[::]");
  await using ending = new AsyncDisposableStack();
  ending.defer(() => lab.dispose());
  ending.defer(() => fabric.dispose());
  onTestFailed(() => void process.stderr.write(fabric.logs()));
  const voter = lab.addHost("s1", 1);
  const learner = lab.addHost("s2", 1);
  const addresses = new Map<Host, string>();
  const move = (host: Host, last: string) => {
    const address = `fd77:0:0:1::${last}`;
    addresses.set(host, address);
    lab.renumber(host);
    // Linux adds a temporary address, and prefers it as the source.
    host.run(["sysctl", "-qw", "net.ipv6.conf.eth0.use_tempaddr=2"]);
    host.run(["ip", "address", "add", `${address}/64`, "dev", "eth0", "nodad", "mngtmpaddr"]);
  };
  const expectFound = async () => {
    const servers = [...addresses.values()].map((address) => ({
      address: `[${address}]:8502`,
      state: "present",
      etcd: { address, state: "answering" },
    }));
    for (const host of addresses.keys()) {
      const list = () => fabric.api(host).json<ServerList>("GET", "/v1/heddle/servers");
      await expect.poll(list, polling).toMatchObject({ hasQuorum: true, servers, problems: [] });
      await waitFor("a write", () => fabric.api(host).kvPut("a", "1"));
    }
  };
  move(voter, "a1");
  move(learner, "b1");
  await fabric.start(voter);
  const { token } = await fabric.api(voter).createToken({ role: "server" });
  await fabric.start(learner, ...joinLine([`[${addresses.get(voter)}]:8502`], token));
  await expectFound();
  move(voter, "a2");
  await expectFound();
  move(learner, "b2");
  await expectFound();

  move(voter, "a3");
  await fabric.kill(learner);
  move(learner, "b3");
  // Without a quorum, the server has no socket yet.
  const waiting = fabric.launch(learner);
  const heddle = (...args: string[]) =>
    learner.runAsync([...fabric.machine(learner), ...learner.heddle(...args)], {
      env: { HEDDLE_DATA_DIR: learner.dataDir },
      timeoutMs: polling.timeout,
    });
  await expect
    .poll(async () => (await heddle("status")).stderr, polling)
    .toContain("recover addresses ADDRESS_OF_s1");
  await waiting.killHard();
  fabric.launch(learner);
  expect(await heddle("recover", "addresses", `${addresses.get(voter)}`)).toMatchObject({ status: 0 });
  await expectFound();
}, 300_000);
