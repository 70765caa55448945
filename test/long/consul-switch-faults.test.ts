/**
 * A process is killed or a host is cut off at each step of `heddle consul switch` and of the way back, on a site of three
 * servers and a client agent with writers and lock contenders on every host. The command always runs on s1.
 */
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { type Background, waitFor } from "../lab/command.ts";
import { ConsulRelay } from "../lab/consul-relay.ts";
import { ConsulSite } from "../lab/consul-site.ts";
import type { Host } from "../lab/host.ts";
import { SwitchClients } from "../lab/switch-clients.ts";

type Side = "Consul" | "Heddle";
type Repair = () => unknown;
/** Causes a fault, and returns its repair. */
type Fault = (command: Background) => Promise<Repair>;

const directions = {
  switch: { from: "Consul", to: "Heddle", held: "switching" },
  "switch --back": { from: "Heddle", to: "Consul", held: "returning" },
} as const;
const stages = { Consul: "beside", Heddle: "switched" };
const rows = {
  Consul: /Consul is the authority.*next, run `heddle consul switch`/,
  Heddle: /Heddle is the authority.*next, .*`heddle consul finish`.*`heddle consul switch --back`/,
};
const settleMs = 120_000;
const testMs = 400_000;

let site: ConsulSite;
let s1: Host;
let s2: Host;
let s3: Host;
let c1: Host;
let relays: { readonly s1: ConsulRelay; readonly c1: ConsulRelay };
let clients: SwitchClients;
/** Holds the key `kept` from the beginning to the end. */
let keeper: string;
let repair: Repair | undefined;

const optionsOf = (host: Host) => (host.name in relays ? ConsulRelay.options : []);
const stageOn = (host: Host) => site.row(host)?.details?.["stage"];
/** Asks Consul itself, from a source address that passes the redirect. */
const inConsul = (host: Host, path: string) =>
  site.ask(host, `GET ${path}`, undefined, { curl: ["--interface", "127.85.0.1"] });

async function killHeddle(host: Host): Promise<Repair> {
  await (site.servers.includes(host) ? site.fabric.kill(host) : site.heddle(host).killHard());
  return () => site.restartHeddle(host, ...optionsOf(host));
}

async function killConsul(host: Host): Promise<Repair> {
  await site.stopConsul([host]);
  return () => site.startConsul(host);
}

async function cutOff(host: Host): Promise<Repair> {
  site.lab.cable(host, false);
  return () => site.lab.cable(host, true);
}

const faults = {
  "the command is killed": async (command) => {
    await command.killHard();
    return () => {};
  },
  "its server is killed": () => killHeddle(s1),
  "its server is cut off": () => cutOff(s1),
  "its server's Consul is killed": () => killConsul(s1),
  "another server is killed": () => killHeddle(s2),
  "another server is cut off": () => cutOff(s2),
  "the client's agent is killed": () => killHeddle(c1),
  "the client is cut off": () => cutOff(c1),
  "the client's Consul is killed": () => killConsul(c1),
  "Consul's leader is killed": async () => {
    const leader = await inConsul(s1, "/v1/status/leader");
    return killConsul(site.servers.find(({ address }) => leader === `${address}:8300`) as Host);
  },
} satisfies Record<string, Fault>;

/** A copy reads the prepared queries after it has written the keys, and the command reads the members before its first copy. */
const endOfCopy = "/v1/query";
/** An agent reads this before it redirects, and before it confirms a hold. */
const registrations = "/v1/agent/services";

/** Each step makes a relay stop the command there, and returns that relay. */
const steps = {
  "during the first copy": () => stall(relays.s1, { path: endOfCopy, after: "/v1/agent/members" }),
  "during the redirect": () => stall(relays.c1, { path: registrations, order: { isRedirected: true } }),
  "before all have confirmed the hold": (stage) =>
    stall(relays.c1, { path: registrations, order: { stage } }),
  "during the final copy": (stage) => stall(relays.s1, { path: endOfCopy, order: { stage } }),
  "just after the decision": (stage) => stall(relays.s1, { path: endOfCopy, order: { stage } }),
} satisfies Record<string, (held: string) => ConsulRelay>;

function stall(relay: ConsulRelay, rule: Parameters<ConsulRelay["stall"]>[0]): ConsulRelay {
  relay.stall(rule);
  return relay;
}

/** `either`: the result depends on an election, or on the time that the repair takes. */
type Case = readonly [keyof typeof directions, keyof typeof steps, keyof typeof faults, Side | "either"];

/** The directions alternate, so each test begins on the side where the previous one has ended. */
const cases: readonly Case[] = [
  ["switch", "during the first copy", "its server is killed", "Consul"],
  ["switch --back", "during the first copy", "its server's Consul is killed", "Heddle"],
  ["switch", "during the redirect", "the client's agent is killed", "either"],
  ["switch --back", "before all have confirmed the hold", "the command is killed", "Consul"],
  ["switch", "before all have confirmed the hold", "the client is cut off", "Consul"],
  ["switch --back", "before all have confirmed the hold", "the client's Consul is killed", "Heddle"],
  ["switch", "before all have confirmed the hold", "another server is killed", "either"],
  ["switch --back", "during the final copy", "its server is killed", "Heddle"],
  ["switch", "during the final copy", "its server is cut off", "Consul"],
  ["switch --back", "during the final copy", "another server is cut off", "either"],
  ["switch", "during the final copy", "Consul's leader is killed", "either"],
  ["switch --back", "just after the decision", "the client's agent is killed", "Consul"],
  ["switch", "just after the decision", "its server is killed", "Heddle"],
  ["switch --back", "just after the decision", "the client is cut off", "Consul"],
];

beforeAll(async () => {
  site = await ConsulSite.open({ hosts: ["s1", "s2", "s3", "c1"] });
  s1 = site.host("s1");
  s2 = site.host("s2");
  s3 = site.host("s3");
  c1 = site.host("c1");
  relays = { s1: await ConsulRelay.start(s1), c1: await ConsulRelay.start(c1) };
  await site.ask(c1, "PUT /v1/agent/service/register", { Name: "web", Port: 80 });
  keeper = (await site.ask(c1, "PUT /v1/session/create", { Checks: [], NodeChecks: [] })).ID;
  await site.ask(c1, `PUT /v1/kv/kept?acquire=${keeper}`);
  await site.startHeddle(optionsOf);
  await site.move("import");
  clients = new SwitchClients([s1, s2, s3, c1]);
}, testMs);
afterEach(repairAll);
afterAll(() => site?.dispose());

async function repairAll(): Promise<void> {
  for (const relay of Object.values(relays)) relay.release();
  const pending = repair;
  repair = undefined;
  await pending?.();
}

/** Waits until Heddle and Consul each have all their members again, which an operator would do before the next command. */
async function recovered(): Promise<void> {
  await site.whole();
  for (const host of site.hosts) {
    const isWhole = async () => {
      const members: { Status: number }[] = await inConsul(host, "/v1/agent/members");
      const checks: { CheckID: string }[] = await inConsul(host, "/v1/health/state/passing?consistent");
      const alive = [
        members.filter(({ Status }) => Status === 1),
        checks.filter(({ CheckID }) => CheckID === "serfHealth"),
      ];
      return alive.every(({ length }) => length === site.hosts.length);
    };
    await waitFor(`Consul on ${host.name} to have all members`, isWhole, settleMs);
  }
}

/** Returns the side that all hosts report, once none of them has a problem with the move. */
function settledSide(): Promise<Side> {
  const probe = () => {
    const side = stageOn(s1) === stages.Heddle ? "Heddle" : "Consul";
    for (const host of site.hosts) {
      const { state, summary } = site.row(host) ?? {};
      if (state !== "ok" || !rows[side].test(summary ?? ""))
        throw new Error(`${host.name}: ${state}: ${summary}`);
    }
    return side;
  };
  return waitFor("all hosts to report one side", probe, settleMs);
}

/** Every host leads its clients to that side, which has all that was acknowledged anywhere. */
async function expectWhollyOn(side: Side, prefix: string): Promise<void> {
  await clients.progress();
  const acknowledged = clients.acknowledgedKeys();
  for (const host of site.hosts) {
    await expect.poll(() => site.isRedirected(host), { timeout: settleMs }).toBe(side === "Heddle");
    expect(await site.answering(host), host.name).toBe(side);
    const entries: { Key: string; Value: string }[] = await site.ask(
      host,
      `GET /v1/kv/${prefix}/keys/?recurse&consistent`,
    );
    const values = new Map(entries.map(({ Key, Value }) => [Key, atob(Value)]));
    expect(
      acknowledged.filter((key) => values.get(key) !== key),
      `keys lost on ${host.name}`,
    ).toEqual([]);
    expect(await site.ask(host, "GET /v1/kv/kept?consistent")).toMatchObject([{ Session: keeper }]);
    await expect
      .poll(() => site.dig(host, "web.service.consul"), { timeout: settleMs })
      .toEqual([c1.address]);
  }
  expect(clients.overlaps()).toEqual([]);
}

test.for(cases)(
  "%s: %s, %s, and the site ends on one side: %s",
  { timeout: testMs },
  async ([line, step, fault, expected], { onTestFailed, task }) => {
    const { from, to, held } = directions[line];
    const prefix = `case-${task.id}`;
    if ((await settledSide()) !== from) await site.move(line === "switch" ? "switch --back" : "switch");
    clients.use(prefix);
    await waitFor("a holder of the lock", () => clients.tenures().length > 0);

    const relay = steps[step](held);
    const command = s1.start(s1.heddle("consul", ...line.split(" ")));
    onTestFailed(() => void process.stderr.write(`The command:\n${command.stdout}${command.stderr}`));
    await waitFor("the step", () => relay.hasStalled || !command.running);
    expect(command.running).toBe(true);
    if (step === "before all have confirmed the hold")
      await waitFor("the hold of s3", () => stageOn(s3) === held);
    if (step === "just after the decision") {
      // The client has confirmed the hold and misses the decision, so the command waits for it.
      site.heddle(c1).kill("SIGSTOP");
      repair = () => site.heddle(c1).kill("SIGCONT");
      relay.release();
      await waitFor("the decision", () => stageOn(s2) === stages[to]);
    }
    repair = await faults[fault](command);
    site.heddle(c1).kill("SIGCONT");
    relay.release();

    // Only the redirect waits for a repair, for half a minute. A server that is cut off needs long to give up.
    if (step !== "during the redirect" && fault !== "its server is cut off") await command.ended;
    await waitFor("s3 to hold no requests, without a repair", () => stageOn(s3) !== held);
    await repairAll();
    const status = await command.ended;
    await recovered();
    const side = await settledSide();
    if (expected !== "either") expect(side).toBe(expected);
    if (status === 0) expect(side).toBe(to);
    if (command.stderr.includes("is still the authority")) expect(side).toBe(from);
    if (fault.startsWith("the client") && side === from) expect(command.stderr).toContain("node c1");
    await expectWhollyOn(side, prefix);

    expect(await site.move(line)).toMatchObject({ stage: stages[to] });
    expect(await settledSide()).toBe(to);
    await expectWhollyOn(to, prefix);
    clients.use("between");
    await site.ask(s1, `DELETE /v1/kv/${prefix}/keys/?recurse`);
  },
);
