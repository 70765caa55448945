/**
 * The bad days of replicated servers, in the order of a seed and under load. Each day follows the advice of the status
 * word for word, and ends with three servers. `PROPERTY_SEED` chooses another order and other victims.
 */
import { expect, onTestFailed, test } from "vitest";
import { type Random, seeded } from "../fuzz/mutate.ts";
import { waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { commandIn, ServerDays } from "../lab/server-days.ts";

/** The servers come in random order. */
type Day = (days: ServerDays, a: Host, b: Host, c: Host, random: Random) => Promise<void>;

const seed = Number(process.env["PROPERTY_SEED"] ?? 1);
const polling = { interval: 300, timeout: 60_000 };

function shuffled<T>(items: readonly T[], random: Random): T[] {
  const rest = [...items];
  return items.flatMap(() => rest.splice(random(rest.length), 1));
}

async function joinByAdvice(days: ServerDays, host: Host, by: Host, advice: string): Promise<void> {
  const { token } = JSON.parse(await days.run(by, `${advice} --json`)) as { token: string };
  await days.fabric.start(host, "--server", `${by.address}:8502`, "--join-token", token);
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

const outage: Day = async (days, a, b, _, random) => {
  if (random(2) === 0) {
    await days.lose(() => days.fabric.kill(a));
    await expectOneDown(days, a, b);
    await days.fabric.start(a);
    return;
  }
  await days.lose(() => days.lab.cable(a, false));
  await expectOneDown(days, a, b);
  await expect.poll(() => days.list(a), polling).toMatchObject({ hasQuorum: false });
  expect((await days.attempt(b, `heddle recover quorum --force --gone ${a.name}`)).stderr).toContain(
    "has a quorum",
  );
  days.lab.cable(a, true);
};

const replaced: Day = async (days, a, b, c) => {
  // The other hosts get no farewell, as in a real loss.
  await days.lose(() => {
    days.lab.cable(a, false);
    return days.fabric.kill(a);
  });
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
  const advice = commandIn(await statusWith(days, a, "no longer a member"), "heddle token create");
  await days.fabric.process(a).stop();
  await joinByAdvice(days, a, b, advice);
};

const lostQuorum: Day = async (days, survivor, b, c, random) => {
  const { fabric, lab } = days;
  // The survivor misses writes and claims. Writes from the last moment before may not have reached it either.
  const safe = days.written.length;
  await days.progress();
  lab.cable(survivor, false);
  await days.progress(8);
  for (const host of [b, c]) await fabric.kill(host);
  lab.cable(survivor, true);
  const recover = await days.advice(survivor, "heddle recover quorum");
  const state = (["running", "waiting", "ended"] as const)[random(3)];
  if (state !== "running") await fabric.kill(survivor);
  if (state === "waiting") fabric.launch(survivor);
  expect(await days.attempt(survivor, "heddle server ls")).toMatchObject({
    status: 1,
    stdout: expect.stringContaining(`\`${recover}\``),
  });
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
  await days.progress(8);

  for (const host of [b, c]) host.run(["ip", "route", "del", "prohibit", survivor.address]);
  for (const host of [b, c]) {
    await expect.poll(() => fabric.etcdPid(host), polling).toBeUndefined();
    const reason = `${survivor.name} has recovered the quorum without ${host.name}`;
    await statusWith(days, host, reason);
    await fabric.process(host).killHard();
    const { stderr } = await days.attempt(host, "heddle status");
    expect(stderr).toContain(reason);
    await joinByAdvice(days, host, survivor, commandIn(stderr, "heddle token create"));
  }
};

test(`servers grow, fail, leave and recover without a lost write or a duplicate address (seed ${seed})`, async () => {
  await using days = new ServerDays();
  const diary: string[] = [];
  onTestFailed(() => void process.stderr.write(`${days.logs()}\n${diary.join("\n")}\n`));
  const random = seeded(seed);
  const first = await days.start();
  expect(await days.list(first)).toMatchObject({ store: "embedded", lossesSurvived: 0 });
  expect((await days.attempt(first, "heddle server leave")).stderr).toContain("this is the only server");
  days.servers.push(days.newHost(), days.newHost());
  await Promise.all(days.servers.slice(1).map((host) => days.fabric.join(host, first)));
  await days.whole();

  for (const [name, day] of shuffled(Object.entries({ outage, replaced, left, lostQuorum }), random)) {
    const order = shuffled(days.servers, random) as [Host, Host, Host];
    diary.push(`${new Date().toISOString()} ${name}: ${order.map((host) => host.name).join(" ")}`);
    await day(days, ...order, random);
    await days.whole();
  }
  process.stdout.write(`Writes worked again ${days.pausesMs.join(" and ")} ms after the loss of a server.\n`);
}, 600_000);
