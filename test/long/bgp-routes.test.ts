/** The routes that a node takes from its BGP peers: a real BIRD on both sides, and the node's BGP without an agent. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { type BgpSession, birdPid, defineBgpPeer, type IgnoredRoute } from "../../bgp/index.ts";
import { readFabricView } from "../../daemon/agent/dataplane/fabric-view.ts";
import { NodeBgp } from "../../features/bgp/agent/node-bgp.ts";
import { type Kernel, openKernel } from "../../kernel/index.ts";
import { BgpRouter } from "../lab/bgp-router.ts";
import { waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";

const nodeAs = 64_512;

let lab: Lab;
let node: Host;
let kernel: Kernel;
let bgp: NodeBgp;

beforeEach(() => {
  lab = new Lab();
  node = lab.addHost("node", 1);
  kernel = openKernel({ netns: node.netns });
  const program = join(node.dataDir, "bird");
  writeFileSync(program, `#!/bin/sh\nexec nsenter --net=${node.netns} bird "$@"\n`, { mode: 0o700 });
  const log = { info: vi.fn(), warn: vi.fn() };
  const servers = () => ["10.60.0.5:8502", "[fd60::5]:8502"];
  bgp = new NodeBgp({ kernel, clock: systemClock, runDir: node.runDir, servers, log, program });
});
afterEach(async () => {
  await removePeer();
  await bgp.close();
  kernel.close();
  await lab.dispose();
});

function follow(peer?: { readonly address: string; readonly as: number }): void {
  const items = new Map<string, unknown>([
    ["ipam/networks/flat", { name: "flat", backend: "bgp", pools: [{ cidr: "10.30.0.0/16" }] }],
    ["ipam/blocks/flat/7", { network: "flat", cidr: "10.30.7.0/24", node: "node", serial: 1 }],
  ]);
  if (peer) items.set("bgp/peers/p", defineBgpPeer({ name: "p", ...peer }));
  const self = { name: "node", zone: "", underlay: [parseIp(node.address)] };
  bgp.follow({ view: readFabricView(items), items, self, isMember: true });
}

async function removePeer(): Promise<void> {
  follow();
  await waitFor("BIRD and its routes to go", () => !birdPid(node.runDir) && installed().length === 0);
}

interface Announcing {
  readonly as: number;
  readonly routes: readonly string[];
  /** Default: the peer's first address of each family. */
  readonly nextHops?: readonly [ipv4: string, ipv6: string];
  readonly addresses?: { readonly node: string; readonly peer: string };
}

async function peerWith(host: Host, { as, routes, nextHops, addresses }: Announcing): Promise<void> {
  const { node: neighbour, peer: address } = addresses ?? { node: node.address, peer: host.address };
  const [, , segment, number] = host.address.split(".");
  const [hop4, hop6] = nextHops ?? [address, `fd77:0:0:${segment}::${number}`];
  const statics = (family: 4 | 6) => {
    const own = routes.filter((route) => route.includes(":") === (family === 6));
    return `protocol static { ipv${family}; ${own.map((route) => `route ${route} blackhole;`).join(" ")} }`;
  };
  const session = `protocol bgp node {
    local ${address} as ${as}; neighbor ${neighbour} as ${nodeAs}; ${segment === "1" ? "direct" : "multihop"};
    connect delay time 1; connect retry time 1; error wait time 1, 1;
    ipv4 { import none; export all; next hop address ${hop4}; };
    ipv6 { import none; export all; next hop address ${hop6}; };
  }`;
  await BgpRouter.start(host, { as, statements: [statics(4), statics(6), session] });
  follow({ address, as });
}

function ip(command: string): string {
  return node.run(["ip", ...command.split(" ")]);
}

/** The destinations of the learned routes in the kernel; one that refuses packets has its type in front. */
function installed(): string[] {
  const lines = ["-4", "-6"].flatMap((family) => ip(`${family} route show proto bird`).split("\n"));
  return lines.flatMap((line) => /^(?:unreachable )?\S+/.exec(line) ?? []).sort();
}

async function status() {
  const [component = expect.unreachable()] = await bgp.components();
  const details = component.details as { sessions: BgpSession[]; ignored: IgnoredRoute[] };
  const learned = details.sessions
    .flatMap(({ families }) => families)
    .reduce((sum, each) => sum + each.learned, 0);
  return { ...component, ...details, learned };
}

async function installs(...routes: readonly string[]): Promise<void> {
  await waitFor(`the routes ${routes.join(" ")}`, () => {
    expect(installed()).toEqual(routes.toSorted());
    return true;
  });
}

test.each([
  ["a router on the link", 1, 65_000],
  ["a reflector on the link", 1, nodeAs],
  ["a router behind the gateway", 2, 65_000],
  ["a reflector behind the gateway", 2, nodeAs],
])("%s adds routes, and takes none from the host", async (_title, segment, as) => {
  // NetworkManager gives such a metric to a link without internet access.
  ip("route add default via 10.77.1.1 metric 20100");
  ip("route delete default metric 0");
  for (const range of ["10.8.0.0/16", "10.30.0.0/15", "10.30.9.0/24"])
    ip(`route add ${range} via 10.77.1.99`);
  ip("route add fd08::/32 via fd77:0:0:1::99");
  const added = ["10.50.0.0/24", "fd50::/64", "10.30.1.0/24"];
  const overriding = [
    "10.60.0.0/16",
    "fd60::/16",
    "10.77.1.128/25",
    "fd77:0:0:1::/80",
    "10.8.1.0/24",
    "fd08:0:1::/48",
    "10.30.9.0/26",
  ];
  const coveringPeer = "10.77.0.0/16";
  const routes = ["0.0.0.0/0", "::/0", "fd77::/32", coveringPeer, ...added, ...overriding];
  await peerWith(lab.addHost("peer", segment), { as, routes });

  await waitFor("all routes", async () => (await status()).learned === routes.length);
  await installs("fd77::/32", ...added, ...(segment === 1 ? [coveringPeer] : []));
  const { state, ignored } = await status();
  expect(state).toBe("ok");
  const expected = [...overriding, ...(segment === 1 ? [] : [coveringPeer])];
  expect(ignored.map(({ to, peer, reason }) => `${to} ${peer} ${reason}`).sort()).toEqual(
    expected.map((to) => `${to} p host`).sort(),
  );
});

test("takes nothing from rejecting routes, from tables after main, or from the node's own block", async () => {
  ip("route add blackhole 10.65.0.0/16");
  ip("route add unreachable 10.64.0.1 metric 9000");
  ip("route add prohibit fd65::/48");
  ip("route add 10.66.0.0/16 via 10.77.1.99 table 100");
  ip("route add fd66::/48 via fd77:0:0:1::99 table 100");
  ip("route add 10.50.0.0/16 via 10.77.1.99 table 99");
  for (const family of ["-4", "-6"]) {
    ip(`${family} rule add pref 99 from ${family === "-4" ? "192.0.2.1" : "2001:db8::1"} lookup 99`);
    ip(`${family} rule add pref 100 lookup main suppress_prefixlength 0`);
    ip(`${family} rule add pref 101 lookup 100`);
  }
  const rejected = ["10.65.0.0/16", "10.65.1.0/24", "10.64.0.1/32", "fd65::/48", "fd65::/64"];
  const inLaterTable = ["10.66.0.0/15", "10.66.0.0/16", "10.66.1.0/24", "fd66::/32", "fd66::/64"];
  const routes = [...rejected, ...inLaterTable, "10.30.7.128/25", "10.30.7.9/32", "10.50.0.0/24"];
  await peerWith(lab.addHost("peer", 1), { as: 65_000, routes });
  await waitFor("all routes", async () => (await status()).learned === routes.length);
  await installs("10.30.7.9", "10.50.0.0/24");
});

test("follows the host's routes as they come and go", async () => {
  await peerWith(lab.addHost("peer", 1), {
    as: 65_000,
    routes: ["0.0.0.0/0", "10.8.1.0/24", "10.60.0.0/16"],
  });
  await installs("10.8.1.0/24");
  ip("route add 10.8.0.0/16 via 10.77.1.99");
  ip("route delete default");
  await installs("default", "10.60.0.0/16");
});

test("reports routes whose next hop is unreachable, and installs them once it is reachable", async () => {
  ip("route add 10.77.2.0/24 via 10.77.1.1");
  for (const family of ["-4", "-6"]) ip(`${family} route delete default`);
  const routes = ["10.50.0.0/24", "fd50::/64"];
  await peerWith(lab.addHost("peer", 2), { as: nodeAs, routes, nextHops: ["10.70.0.1", "fd70::1"] });
  await waitFor("both routes", async () => (await status()).ignored.length === 2);
  expect(await status()).toMatchObject({
    state: "degraded",
    summary: expect.stringContaining("p: the next hop of 10.50.0.0/24 is unreachable; add a route"),
    ignored: routes.map((to) => ({ to, reason: "unresolved" })),
  });
  expect(installed()).toEqual([]);

  ip("route add 10.70.0.0/24 nexthop via 10.77.1.1 nexthop via 10.77.1.2");
  ip("route add fd70::/64 nexthop via fd77:0:0:1::1 nexthop via fd77:0:0:1::2");
  await installs(...routes);
  expect((await status()).state).toBe("ok");
});

test("keeps resolved routes in the kernel while a killed BIRD starts again", async () => {
  const routes = ["10.50.0.0/24", "fd50::/64"];
  await peerWith(lab.addHost("peer", 2), { as: nodeAs, routes });
  await installs(...routes);
  const monitor = node.start(["ip", "monitor", "route"]);
  const mark = (to: string) =>
    waitFor("the monitor", () => {
      for (const verb of ["add", "delete"]) ip(`route ${verb} ${to} dev eth0`);
      return monitor.stdout.includes(to);
    });
  await mark("192.0.2.1");
  const first = birdPid(node.runDir) ?? expect.unreachable();
  process.kill(first, "SIGKILL");
  await waitFor("the end of the recovery", async () => {
    const shown = node.run(["birdc", "-s", join(node.runDir, "bird.ctl"), "show status"]);
    return birdPid(node.runDir) !== first && !shown.includes("recovery") && (await status()).learned === 2;
  });
  await mark("192.0.2.2");
  expect(monitor.stdout).not.toMatch(/^Deleted .*proto bird/m);
  await installs(...routes);
});

test("has a session with a router in 169.254.0.0/16", async () => {
  const peer = lab.addHost("peer", 1);
  ip("address add 169.254.10.1/29 dev eth0");
  peer.run(["ip", "address", "add", "169.254.10.2/29", "dev", "eth0"]);
  const addresses = { node: "169.254.10.1", peer: "169.254.10.2" };
  await peerWith(peer, { as: 65_000, routes: ["10.50.0.0/24"], addresses });
  await installs("10.50.0.0/24");
});

test("reports that port 179 is taken, and starts the session when it is free", async () => {
  const other = node.start([process.execPath, "-e", "require('net').createServer().listen(179, '0.0.0.0')"]);
  await waitFor("the listener", () => node.run(["ss", "-ltn"]).includes(":179"));
  await peerWith(lab.addHost("peer", 1), { as: 65_000, routes: ["10.50.0.0/24"] });
  await waitFor("the report", async () =>
    (await status()).summary?.includes("another program has TCP port 179"),
  );
  await other.killHard();
  await installs("10.50.0.0/24");
  expect((await status()).state).toBe("ok");
});
