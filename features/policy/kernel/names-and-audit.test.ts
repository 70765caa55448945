/** Against the real nft: the life of learned addresses, the node's other resolvers, and the records of audit mode. */
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from "vitest";
import { type Ip, parseIp } from "../../../base/addr/index.ts";
import { systemClock } from "../../../base/clock/index.ts";
import { type Kernel, type LoggedPacket, openKernel } from "../../../kernel/index.ts";
import { gateway4 } from "../../../overlay/entry/ownership.ts";
import { refusalCountsSet, refusalLogGroup } from "../../../overlay/nft/refusals.ts";
import type { NetworkPolicy } from "../../../policy/index.ts";
import { writtenPolicy } from "../../../test/fakes/random-policies.ts";
import { countAudits, expected, inputOf, members, outside } from "../../../test/lab/filter-members.ts";
import { FilterRig } from "../../../test/lab/filter-rig.ts";
import { requireSandbox } from "../../../test/world.ts";
import { unsampledAuditMark } from "./audit-recording.ts";
import type { FilterInput, LearnedAddress } from "./filter-input.ts";
import { PolicyFilter } from "./policy-filter.ts";

requireSandbox();

const all = [...members.slice(0, 2), outside];
const web = parseIp("10.1.0.1");
const server = parseIp("192.0.2.9");
const node = parseIp("192.0.2.1");
const audit = { "heddle.io/mode": "audit" };
const ofWeb = { podSelector: { matchLabels: { app: "web" } }, policyTypes: ["Egress"] };
const byName = (...domainNames: string[]) =>
  writtenPolicy("a", "web", { ...ofWeb, egress: [{ to: [{ domainNames }] }] });

let main: Kernel;
let kernel: Kernel;
let rig: FilterRig;
let input: FilterInput;
let learned: LearnedAddress[] = [];
let filter: PolicyFilter;

beforeAll(async () => {
  main = openKernel();
  rig = new FilterRig(all);
  kernel = await main.inside(rig.netns);
});

afterEach(async () => {
  await filter.stop();
  learned = [];
  vi.restoreAllMocks();
  rig.inNode("nft flush ruleset");
});

afterAll(() => {
  rig.close();
  kernel.close();
  main.close();
});

function apply(policies: readonly NetworkPolicy[], endpoints = all): Promise<void> {
  input = { ...inputOf(policies, endpoints), learned: (ip) => learned.filter(({ source }) => source === ip) };
  return filter.update();
}

function start(...policies: readonly NetworkPolicy[]): Promise<void> {
  filter = new PolicyFilter({ kernel, clock: systemClock, input: () => input });
  return apply(policies);
}

function lookUp(name: string, lifetimeMs = 600_000, destination = server): Promise<void> {
  const address = { source: web, destination, name, expiresAtMs: Date.now() + lifetimeMs };
  learned.push(address);
  return filter.learn([address]);
}

const reachesServer = () => rig.probe().includes("a1 outside:80");
const elements = () => rig.inNode("nft list set inet heddle_policy names4");

describe("learned addresses", () => {
  test("are admitted when learn() resolves, and only for a name of the rule", async () => {
    await start(byName("*.example.org"));
    await lookUp("example.org");
    expect(reachesServer()).toBe(false);
    await lookUp("api.example.org");
    expect(reachesServer()).toBe(true);
  });

  test("expire in the kernel, which is no damage, and can be learned or forgotten afterwards", async () => {
    await start(byName("example.org"));
    filter.follow();
    await lookUp("example.org", 500);
    await lookUp("example.org", 500, parseIp("192.0.2.10"));
    const nftApply = vi.spyOn(kernel, "nftApply");
    await vi.waitFor(() => expect(elements()).not.toContain("192.0.2."), 10_000);
    expect(reachesServer()).toBe(false);
    await lookUp("example.org");
    await filter.forget([web]);
    expect(reachesServer()).toBe(true);
    expect(nftApply.mock.calls.join()).not.toContain("add table");
  });

  test("are renewed by a later answer, but not by each one", async () => {
    await start(byName("example.org"));
    await lookUp("example.org", 600_000);
    const renew = vi.spyOn(kernel, "nftRenewElements");
    await lookUp("example.org", 600_000);
    await lookUp("example.org", 3_600_000);
    expect(renew).toHaveBeenCalledOnce();
    expect(elements()).toMatch(/expires 1h/);
  });

  test("stay while another name of the rule has the address", async () => {
    await start(byName("example.org", "example.net"));
    await Promise.all([lookUp("example.org"), lookUp("example.net")]);
    for (const isOpen of [true, false]) {
      learned.pop();
      await filter.forget([web]);
      expect(reachesServer()).toBe(isOpen);
    }
  });

  test("count for a later policy, survive its change, a repair and a restart, and go with the container", async () => {
    await start();
    await lookUp("example.org");
    await apply([byName("example.org")]);
    expect(reachesServer()).toBe(true);
    await apply([byName("example.org", "example.net")]);
    expect(reachesServer()).toBe(true);
    filter.follow();
    rig.inNode("nft flush set inet heddle_policy names4");
    await vi.waitFor(() => expect(reachesServer()).toBe(true), 10_000);
    for (const _ of ["replaces the table", "refills it"]) {
      await filter.stop();
      await start(byName("example.org"));
      expect(reachesServer()).toBe(true);
    }
    await apply([byName("example.org")], all.slice(1));
    expect(elements()).not.toContain(server);
  });

  test("reach a table that another program has just deleted", async () => {
    await start(byName("example.org"));
    rig.inNode("nft delete table inet heddle_policy");
    await lookUp("example.org");
    expect(elements()).toContain(server);
  });
});

describe("a policy that limits queries", () => {
  const limit = { "heddle.io/dns": "allowed-names" };
  /** Returns the queries of `web` that pass the filter. */
  const passing = (to: Ip, port = 53) => {
    rig.inNode(
      `nft 'table inet seen { chain c { type filter hook input priority 9; udp dport ${port} counter; }; }'`,
    );
    rig.send("a1", "query", to, port);
    const listed = rig.inNode("nft list table inet seen");
    rig.inNode("nft delete table inet seen");
    return Number(/packets (\d+)/.exec(listed)?.[1]);
  };

  test("closes port 53 of the node, except on the gateway address", async () => {
    rig.inNode(`ip address add ${gateway4} dev lo`);
    await start(writtenPolicy("a", "web", ofWeb, limit));
    expect([passing(node), passing(gateway4), passing(node, 54)]).toEqual([0, 1, 1]);
    await apply([writtenPolicy("a", "web", ofWeb)]);
    expect(passing(node)).toBe(1);
    expect(rig.inNode("nft list ruleset")).not.toContain("hook input");
  });

  test("only counts those queries in audit mode, also beside an enforced policy", async () => {
    await start(writtenPolicy("a", "web", ofWeb), writtenPolicy("a", "trial", ofWeb, { ...limit, ...audit }));
    expect(countAudits(kernel, filter, () => expect(passing(node)).toBe(1))).toEqual({ "egress a/trial": 1 });
  });
});

describe("a policy in audit mode", () => {
  const trial = writtenPolicy("a", "trial", ofWeb, audit);
  const send = (port = 80) => rig.send("a1", "packet", server, port);

  async function samplesOf(action: () => void, isLast: (packet: LoggedPacket) => boolean) {
    const samples: LoggedPacket[] = [];
    const stop = new AbortController();
    kernel.traffic.followPacketLog(refusalLogGroup, (packet) => samples.push(packet), stop.signal);
    action();
    await vi.waitFor(() => expect(samples.some(isLast)).toBe(true), 10_000).finally(() => stop.abort());
    return samples;
  }

  test("logs a packet under its cause, and leaves the packet's own mark", async () => {
    await start(trial);
    rig.inNode(`nft 'table inet other {
      chain before { type filter hook prerouting priority 0; meta mark set 0x4000; }
      chain after { type filter hook forward priority 9; meta mark != 0x4000 drop; }; }'`);
    const [sample] = await samplesOf(send, () => true);
    expect(rig.received()).toEqual(["packet"]);
    expect(sample?.connection).toMatchObject({ source: web, destination: server, destinationPort: 80 });
    expect(filter.refusals.get(sample?.mark ?? 0)).toMatchObject({ policies: ["a/trial"], isAudit: true });
    expect([filter.restricts("egress", web), filter.audits("egress", web)]).toEqual([false, true]);
  });

  test("samples a rare connection after a flood of another kind, and counts kinds without a sample", async () => {
    await start(trial);
    const unsampled = () =>
      kernel.traffic.nftCounts("inet", "heddle_policy", refusalCountsSet)?.packets.get(unsampledAuditMark);
    const flood = () => {
      for (let i = 0; i < 2000; i++) send(82);
      send(83);
    };
    const samples = await samplesOf(flood, ({ connection }) => connection.destinationPort === 83);
    expect(samples.length).toBeLessThan(2000);
    expect(unsampled()).toBeUndefined();
    for (let port = 1000; port < 4000; port++) send(port);
    expect(unsampled()).toBeGreaterThan(0);
  });

  test("is known by its mark before the kernel logs a packet, in a new table and in a changed one", async () => {
    const nftApply = kernel.nftApply.bind(kernel);
    const known: boolean[] = [];
    vi.spyOn(kernel, "nftApply").mockImplementation((script, options) => {
      for (const [, mark] of String(script).matchAll(/log prefix "mark (\d+)"/g))
        known.push(filter.refusals.has(Number(mark)));
      return nftApply(script, options);
    });
    await start(trial);
    await apply([{ ...trial, name: "second" }]);
    expect(known).toEqual([true, true]);
  });

  test("closes no container that is unknown or lacks its labels", async () => {
    await start(trial);
    const [own, ...others] = input.endpoints;
    for (const endpoints of [others, own ? [{ ...own, labels: undefined }, ...others] : []]) {
      input = { ...input, endpoints };
      await filter.update();
      expect(rig.probe()).toEqual(expected([], 4, all));
    }
  });

  test("keeps counting, once per packet, after a restart and after the rules are saved and restored", async () => {
    await start(trial);
    await filter.stop();
    await start(trial);
    expect(countAudits(kernel, filter, () => send(82))).toEqual({ "egress a/trial": 1 });
    rig.inNode("sh -c '{ echo flush ruleset; nft list ruleset; } | nft -f -'");
    expect(countAudits(kernel, filter, () => send(82))).toEqual({ "egress a/trial": 1 });
  });

  test("does not keep a kernel without nflog from enforcing other policies", async () => {
    const nftApply = kernel.nftApply.bind(kernel);
    vi.spyOn(kernel, "nftApply").mockImplementation((script, options) =>
      nftApply(String(script).replaceAll(" log ", " unknown "), options),
    );
    const policies = [trial, writtenPolicy("a", "db", { podSelector: { matchLabels: { app: "db" } } })];
    await start(...policies);
    expect(rig.probe()).toEqual(expected(policies, 4, all));
    expect(filter.status.recordingProblem).toBeDefined();
  });
});

test("a label of the image restricts an open container, and gives a restricted one nothing", async () => {
  const toServer = writtenPolicy("a", "web", {
    ...ofWeb,
    egress: [{ to: [{ ipBlock: { cidr: `${server}/32` } }] }],
  });
  const denial = writtenPolicy("a", "deny", { podSelector: {}, policyTypes: ["Egress"] });
  const reachedWith = async (ownLabels: object, ...policies: readonly NetworkPolicy[]) => {
    const endpoints = all.map((each) => (each.name === "a1" ? { ...each, ownLabels } : each));
    await apply(policies, endpoints);
    expect(rig.probe()).toEqual(expected(policies, 4, endpoints));
    return ["outside", "a2"].filter((to) => rig.probe().includes(`a1 ${to}:80`));
  };
  await start();
  expect(await reachedWith({}, toServer)).toEqual(["outside"]);
  expect(await reachedWith({}, toServer, denial)).toEqual([]);
  expect(await reachedWith({ app: "web" }, toServer, denial)).toEqual(["outside"]);
});
