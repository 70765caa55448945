/**
 * FRR as the router, with the configuration of docs/guides/bgp.md word for word. Where the status prints a command, the
 * test runs that command. The router's kernel judges the result. The tests run in order, on one lab.
 *
 * h2 starts without an IPv6 address.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, onTestFailed, test } from "vitest";
import type { ComponentStatus, FabricStatus, ProcessStatus } from "../../api/index.ts";
import { type BgpSession, birdPid } from "../../bgp/index.ts";
import { waitFor } from "../lab/command.ts";
import { FrrRouter } from "../lab/frr-router.ts";
import type { Host } from "../lab/host.ts";
import { addressesOf, TestCluster } from "../lab/test-cluster.ts";

const guide = readFileSync(join(import.meta.dirname, "../../docs/guides/bgp.md"), "utf8");
const [, configuration = ""] = /^```\n(router bgp [^`]+)```/m.exec(guide) ?? [];
const publicAddress = "198.51.100.1";

let cluster: TestCluster;
let frr: FrrRouter;
let router: Host;
let h1: Host;
let h2: Host;
const containers = new Map<Host, readonly string[]>();

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 1 }, server: ["--public-range", publicAddress] });
  [router, h1, h2] = [cluster.lab.router, cluster.host("h1"), cluster.host("h2")];
  // The addresses of the guide.
  ip(router, "address add 10.1.0.1/24 dev s1");
  for (const host of cluster.hosts) ip(host, `address add ${peerAddress(host)}/24 dev eth0`);
  ip(h2, "-6 address flush dev eth0 scope global");
  frr = await FrrRouter.start(router, configuration);
});
beforeEach(() => onTestFailed(() => void process.stderr.write(cluster.fabric.logs())));
afterAll(async () => {
  // BIRD survives the agents.
  const birds = (cluster?.hosts ?? []).flatMap(({ runDir }) => birdPid(runDir) ?? []);
  await cluster?.dispose();
  for (const pid of birds) process.kill(pid, "SIGKILL");
});

function ip(host: Host, command: string): string {
  return host.run(["ip", ...command.split(" ")]);
}

function peerAddress({ address }: Host): string {
  return address.replace("10.77.1.", "10.1.0.");
}

function heddle(command: string): string {
  return h1.run(h1.heddle(...command.split(" ")));
}

function configure(...lines: readonly string[]): void {
  frr.configure("router bgp 65000", ...lines);
}

function declare(peer: object): string {
  const file = join(h1.dataDir, "rack.json");
  writeFileSync(
    file,
    JSON.stringify({ set: "rack", bgpPeers: [{ address: "10.1.0.1", as: 65_000, ...peer }] }),
  );
  return heddle(`apply ${file} --adopt --yes`);
}

/** Waits until the row `bgp` of the node matches, and returns it. */
function rowSays(host: Host, pattern: RegExp): Promise<ComponentStatus> {
  return waitFor(`the row of ${host.name} to match`, async () => {
    const { components } = JSON.parse(
      (await cluster.http(host, "GET", "/v1/heddle/status")).body,
    ) as ProcessStatus;
    const row = components.find(({ name }) => name === "bgp");
    expect(`${row?.state} ${row?.summary}`).toMatch(pattern);
    return row;
  });
}

function sessionOf({ details }: ComponentStatus): BgpSession | undefined {
  return (details?.["sessions"] as readonly BgpSession[] | undefined)?.[0];
}

function carryOut(advice: string, number = ""): void {
  const [, command = "no command"] = /`heddle (bgp peer update [^`]+)`/.exec(advice) ?? [];
  heddle(command.replace("NUMBER", number));
}

/** Waits until the router reaches the node's container. Nothing but BGP gives it a route. */
async function reached(host: Host, family: 4 | 6 = 4): Promise<void> {
  const address = containers.get(host)?.find((each) => each.includes(":") === (family === 6)) ?? "";
  await waitFor(
    `a ping to ${address}`,
    async () => (await router.runAsync(["ping", "-c1", "-W1", address])).status === 0,
  );
}

function routesVia(host: Host): string {
  return ip(router, `route show via ${peerAddress(host)}`);
}

function isServedBy(host: Host): boolean {
  return ip(router, `route show ${publicAddress}`).includes(`via ${peerAddress(host)} `);
}

/** Returns the IPv4 routes of BGP that the router's kernel has lost during the work. */
async function lostDuring(work: () => Promise<unknown>): Promise<readonly string[]> {
  const monitor = router.start(["ip", "-4", "monitor", "route"]);
  const mark = (to: string) =>
    waitFor("the monitor", () => {
      for (const verb of ["add", "delete"]) ip(router, `route ${verb} ${to} dev s1`);
      return monitor.stdout.includes(to);
    });
  await mark("192.0.2.1");
  await work();
  await mark("192.0.2.2");
  await monitor.killHard();
  return [...monitor.stdout.matchAll(/^Deleted (\S+) .*proto bgp/gm)].map(([, to = ""]) => to);
}

test("the first advertised network takes no public address from the router", async () => {
  heddle("bgp peer add tor1 --address 10.1.0.1 --as 65000 --node h1");
  await cluster.registered(h1, { Name: "web", Port: 80, Meta: { "heddle-virtual-advertise": "true" } });
  await waitFor("the public address", () => isServedBy(h1));
  const lost = await lostDuring(async () => {
    heddle("network create shop --pool 10.20.0.0/16 fd20::/64 --advertise");
    for (const host of cluster.hosts) {
      const runtime = cluster.cniWith(host, {
        ...cluster.cni(host).list.plugins[0],
        type: "heddle",
        network: "shop",
      });
      containers.set(host, addressesOf(await runtime.add(cluster.container(host).attachment)));
    }
    await reached(h1);
  });
  expect(lost).toEqual([]);
});

test("the configuration of the guide carries both families, and admits more than 100 nodes", async () => {
  await reached(h1, 6);
  const row = await rowSays(h1, /^ok 1 of 1 sessions established, 3 prefixes announced/);
  expect(sessionOf(row)?.holdTimeSeconds).toBe(9);
  expect(frr.ask("show running-config")).toMatch(/bgp listen limit \d{4}/);
});

test("a peer gets a further node and another name, and the session of the first node stays", async () => {
  const drops = () =>
    /Connections established \d+; dropped \d+/.exec(frr.ask(`show bgp neighbors ${peerAddress(h1)}`))?.[0];
  const before = drops();
  expect(before).toBeDefined();
  const lost = await lostDuring(async () => {
    declare({ name: "tor1", nodes: ["h1", "h2"] });
    await reached(h2);
    declare({ name: "tor", nodes: ["h1"] });
    await waitFor("the new name", async () => sessionOf(await rowSays(h1, /^ok/))?.peer === "tor");
    await waitFor("h2 to withdraw its block", () => routesVia(h2) === "");
    heddle("set rm rack --keep");
    heddle("bgp peer update tor --all-nodes");
    await reached(h2);
  });
  // The block of h2.
  expect(lost).toHaveLength(1);
  expect(drops()).toBe(before);
});

test("an IPv6 address that comes late or changes is used without a new session, and until then the status asks for it", async () => {
  await rowSays(
    h2,
    /^degraded .*1 prefix announced, 1 not announced.*no IPv6 address on the link to the peer, so fd20:/,
  );
  const lost = await lostDuring(async () => {
    for (const address of ["fd77:0:0:1::77", "fd77:0:0:1::78"]) {
      ip(h2, "-6 address flush dev eth0 scope global");
      ip(h2, `address add ${address}/64 dev eth0 nodad`);
      await waitFor(`the next hop ${address}`, () =>
        ip(router, `-6 route show via ${address}`).includes("fd20:"),
      );
    }
    await reached(h2, 6);
  });
  expect(lost).toEqual([]);
  await rowSays(h2, /^ok .*2 prefixes announced/);
});

test("a public address outlasts a restart of its agent, but not an agent that hangs or is dead; the blocks stay", async () => {
  const lost = await lostDuring(async () => {
    await cluster.fabric.agent(h1).stop();
    await cluster.startAgent(h1);
    await rowSays(h1, /^ok .*3 prefixes announced/);
  });
  expect(lost).toEqual([]);
  const agent = cluster.fabric.agent(h1);
  for (const [signal, resume] of [
    ["SIGSTOP", () => agent.kill("SIGCONT")],
    ["SIGKILL", () => cluster.startAgent(h1)],
  ] as const) {
    const withdrawn = await lostDuring(async () => {
      agent.kill(signal);
      await waitFor("the withdrawal", () => !isServedBy(h1));
      await reached(h1);
      await resume();
      await waitFor("the announcement", () => isServedBy(h1));
    });
    expect(withdrawn).toEqual([publicAddress]);
  }
});

test("a family that the router has not activated is named, and not counted as announced", async () => {
  configure("address-family ipv6 unicast", "no neighbor heddle activate");
  const { summary, details } = await rowSays(
    h1,
    /^degraded .*2 prefixes announced, 1 not announced.*not agreed to IPv6/,
  );
  expect(details?.["announced"]).not.toContainEqual(expect.stringContaining("fd20:"));
  expect(heddle("bgp status")).toMatch(/^not announced: fd20:/m);
  configure(/`(.+)`/.exec(summary)?.[1] ?? "", "neighbor heddle activate");
  await reached(h1, 6);
});

test("the status names BFD that the router does not use", async () => {
  heddle("bgp peer update tor --bfd");
  carryOut(
    (await rowSays(h1, /^degraded .*BFD is not up, so a dead node is noticed only after 9 s/)).summary,
  );
  await rowSays(h1, /^ok/);
  await reached(h1);
});

test("the fabric's status names the option for a router that demands a longer hold time", async () => {
  configure("bgp minimum-holdtime 30");
  frr.ask("clear bgp *");
  await rowSays(h1, /^degraded .*0 prefixes announced.*refuses a hold time of 9 s/);
  const { fix } = await waitFor("the problem", async () => {
    const { problems } = JSON.parse(
      (await cluster.http(h1, "GET", "/v1/heddle/status/fabric")).body,
    ) as FabricStatus;
    return problems.find(({ kind, fix }) => kind === "bgp" && fix.includes("--hold-time"));
  });
  carryOut(fix);
  await reached(h1);
  expect(sessionOf(await rowSays(h1, /^ok/))?.holdTimeSeconds).toBe(90);
});

test.each([
  ["--as", "is not in AS 65001", "65000"],
  ["--local-as", "does not expect AS 65001", "64512"],
])("the status names the option %s if its number is wrong", async (option, cause, number) => {
  heddle(`bgp peer update tor ${option} 65001`);
  carryOut((await rowSays(h1, new RegExp(cause))).summary, number);
  await reached(h1);
});

// FRR 8.4 does not check the TTL of dynamic neighbours, so the router's kernel does it here.
test("the status names the option for a router with TTL security, and not the error of the previous session", async () => {
  const rule = "type filter hook input priority 0; tcp dport 179 ip ttl < 255 drop";
  router.run(["nft", `table ip ttl_security { chain input { ${rule}; }; }`]);
  // This ends the session with a message.
  configure("neighbor heddle ttl-security hops 1");
  const row = await rowSays(h1, /^degraded .*no answer in state Connect/);
  expect(sessionOf(row)?.lastError).toBeUndefined();
  await waitFor("the router to lose the routes", () => routesVia(h1) === "");
  carryOut(row.summary);
  await reached(h1);
  await rowSays(h1, /^ok/);
});

// FRR checks the TTL of a listed neighbour from accept(2) on, so it still answers an OPEN message that arrived earlier.
test("the status names that option too if the router drops the node's packets only after the session has opened", async () => {
  const neighbour = peerAddress(h1);
  const isInState = (state: string) =>
    frr.ask(`show bgp neighbors ${neighbour}`).includes(`BGP state = ${state}`);
  heddle("bgp peer update tor --no-ttl-security");
  await waitFor("the router to forget the node", () => !isInState(""));
  configure("neighbor heddle passive", `neighbor ${neighbour} peer-group heddle`);
  await waitFor("the router to expect the node", () => isInState("Active"));
  await frr.whileSuspended(async () => {
    router.run(["nft", "delete table ip ttl_security"]);
    const queues = () => router.run(["ss", "-Htn", `sport = 179 and dst ${neighbour}`]);
    await waitFor("the node's OPEN message", () => /^ESTAB +[1-9]/m.test(queues()));
  });
  const { summary } = await rowSays(
    h1,
    /^degraded 0 of 1 sessions established, 0 prefixes announced, 3 not announced.*does not acknowledge/,
  );
  expect(h1.run(["birdc", "-s", join(h1.runDir, "bird.ctl"), "show protocols"])).toContain("Established");
  expect(routesVia(h1)).toBe("");
  carryOut(summary);
  await reached(h1);
  await rowSays(h1, /^ok 1 of 1 sessions established, 3 prefixes announced/);
});
