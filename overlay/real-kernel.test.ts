/** The data path on the real kernel: two hosts on a switch and a third behind a router, all in one sandbox. */
import { execFileSync, spawnSync } from "node:child_process";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Ip, parseCidr, parseIp, parseMac, parseVni } from "../base/addr/index.ts";
import { type Kernel, openKernel } from "../kernel/index.ts";
import { dualStackNetwork, endpointSpec } from "../test/fixtures/overlay-nodes.ts";
import { requireSandbox } from "../test/world.ts";
import type { NodeDesired, RemoteNode } from "./desired.ts";
import type { EndpointSpec } from "./endpoint/spec.ts";
import { hostInterfaceName } from "./entry/ownership.ts";
import type { HostState } from "./host/host-state.ts";
import { Reconciler } from "./reconcile/reconciler.ts";

requireSandbox();

function run(command: string): string {
  const [program = "", ...args] = command.split(" ");
  return execFileSync(program, args, { encoding: "utf8" });
}

function inside(netns: string, command: string): { status: number | null; output: string } {
  const result = spawnSync("nsenter", [`--net=/run/netns/${netns}`, ...command.split(" ")], {
    encoding: "utf8",
  });
  return { status: result.status, output: result.stdout + result.stderr };
}

function ping(netns: string, target: string, ...options: string[]): boolean {
  return inside(netns, ["ping", "-n", "-c1", "-W1", ...options, target].join(" ")).status === 0;
}

/** Echo requests that a namespace has received, of both families. */
function echosAt(netns: string): number {
  const [names = "", values = ""] = inside(netns, "grep ^Icmp: /proc/net/snmp").output.split("\n");
  const ipv4 = Number(values.split(" ")[names.split(" ").indexOf("InEchos")]);
  const ipv6 = inside(netns, "grep Icmp6InEchos /proc/net/snmp6").output.trim().split(/\s+/).at(-1);
  return ipv4 + Number(ipv6);
}

interface Host {
  readonly name: string;
  readonly kernel: Kernel;
  readonly reconciler: Reconciler;
  readonly remote: RemoteNode;
}

/** h1 and h2 in 192.0.2.0/24, h3 in 198.51.100.0/24 behind the router. */
const underlay: Readonly<Record<string, readonly [address: string, gateway: string]>> = {
  h1: ["192.0.2.1/24", "192.0.2.254"],
  h2: ["192.0.2.2/24", "192.0.2.254"],
  h3: ["198.51.100.3/24", "198.51.100.254"],
};
/** The fallbacks outlast the tests, so only a notification repairs drift, and only a detachment deletes a link. */
const limits = { probeEveryMs: 100, fullDumpMs: 3_600_000, orphanGraceMs: 3_600_000 };

let main: Kernel;
const hosts: Host[] = [];

function makeUnderlay(): void {
  run("ip netns add router");
  for (const [name, [address, gateway]] of Object.entries(underlay)) {
    run(`ip netns add ${name}`);
    run(`ip link add ${name} netns router type veth peer name eth0 netns ${name}`);
    run(`ip -n ${name} link set lo up`);
    run(`ip -n ${name} link set eth0 up`);
    run(`ip -n ${name} address add ${address} dev eth0`);
    run(`ip -n ${name} route add default via ${gateway}`);
    run(`ip -n router link set ${name} up`);
  }
  run("ip -n router link add switch type bridge");
  run("ip -n router link set switch up");
  for (const name of ["h1", "h2"]) run(`ip -n router link set ${name} master switch`);
  run("ip -n router address add 192.0.2.254/24 dev switch");
  run("ip -n router address add 198.51.100.254/24 dev h3");
  inside("router", "sysctl -qw net.ipv4.ip_forward=1");
}

async function openHost(name: string): Promise<Host> {
  const kernel = await main.inside(`/run/netns/${name}`);
  const number = Number(name.slice(1));
  const saved: HostState[] = [];
  const journal = {
    load: async () => saved.at(-1),
    save: async (state: HostState) => void saved.push(state),
  };
  const [address = ""] = underlay[name]?.[0].split("/") ?? [];
  const remote: RemoteNode = {
    name,
    underlay: [parseIp(address)],
    vtepMac: parseMac(`02:00:00:00:0${number}:00`),
    vxlanPort: 4789,
    zone: "z",
    prefixes: [
      { network: "web", cidr: parseCidr(`10.1.${number}.0/26`) },
      { network: "web", cidr: parseCidr(`fd00:1:${number}::/122`) },
    ],
  };
  return {
    name,
    kernel,
    remote,
    reconciler: new Reconciler({ kernel, journal, limits }),
  };
}

function desiredOf(host: Host, backend: "auto" | "vxlan" = "auto"): NodeDesired {
  const { name, underlay: own, vtepMac, zone, vxlanPort } = host.remote;
  return {
    self: { name, underlay: own, vtepMac, vni: parseVni(7272), vxlanPort, zone, fabric: fabricOf(name) },
    networks: [{ ...dualStackNetwork, backend }],
    remotes: hosts.filter((other) => other !== host).map((other) => other.remote),
    endpoints: [],
  };
}

/** The node's own addresses, the first ones of its blocks. */
function fabricOf(host: string): readonly Ip[] {
  return [addressOf(host, 0, 4), addressOf(host, 0, 6)];
}

/** Waits until packets from a host to an address leave by this link. */
async function leavesBy(host: string, link: string, address: string): Promise<void> {
  const way = () => inside(host, `ip route get ${address}`).output;
  await until(`${host} to reach ${address} by ${link}`, () => way().includes(`dev ${link} `));
}

function specOf(host: Host, n: number): EndpointSpec {
  const number = host.name.slice(1);
  return {
    ...endpointSpec(`${host.name}c${n}`, `10.1.${number}.${n}`, `fd00:1:${number}::${n}`),
    mac: parseMac(`02:00:00:0${number}:0${n}:01`),
    hostMac: parseMac(`02:00:00:0${number}:0${n}:02`),
  };
}

function addressOf(host: string, n: number, family: 4 | 6): Ip {
  return parseIp(family === 4 ? `10.1.${host.slice(1)}.${n}` : `fd00:1:${host.slice(1)}::${n}`);
}

/** The state that purge must restore, without counters and times. */
function stateOf(netns: string): string {
  const commands = [
    "ip -br link",
    "ip -br address",
    "ip rule",
    "ip -6 rule",
    "ip route show table all",
    "ip -6 route show table all",
  ];
  const sysctls = "sysctl net.ipv4.ip_forward net.ipv6.conf.all.forwarding net.ipv4.conf.eth0.rp_filter";
  const all = [...commands, sysctls, "nft list ruleset"].map((command) => inside(netns, command).output);
  const byTraffic = / pref medium| expires \d+sec| packets \d+ bytes \d+|\tset record_.*?\n\t}/gs;
  return all.join("\n").replace(byTraffic, "");
}

async function until(what: string, isSo: () => boolean | Promise<boolean>): Promise<number> {
  const limitMs = 60_000;
  const startMs = performance.now();
  while (!(await isSo())) {
    if (performance.now() - startMs > limitMs) throw new Error(`${what}: not within ${limitMs} ms`);
    await new Promise((resolve) => setTimeout(resolve, 1));
  }
  return performance.now() - startMs;
}

/** `npm test -- overlay/real-kernel --silent=false` shows these figures. */
function report(line: string): void {
  // biome-ignore lint/suspicious/noConsole: Vitest hides the console of a test that passes
  console.info(line);
}

const before = new Map<string, string>();

beforeAll(async () => {
  main = openKernel();
  makeUnderlay();
  for (const name of Object.keys(underlay)) hosts.push(await openHost(name));
  for (const name of Object.keys(underlay)) {
    const ownAddress = () => inside(name, "ip -6 address show dev eth0 -tentative").output.includes("fe80");
    await until("duplicate address detection", ownAddress);
  }
  for (const name of Object.keys(underlay)) before.set(name, stateOf(name));
  for (const host of hosts) {
    for (const n of [1, 2]) {
      run(`ip netns add ${host.name}c${n}`);
      run(`ip -n ${host.name}c${n} link set lo up`);
      await host.reconciler.attach(specOf(host, n));
    }
    host.reconciler.setDesired(desiredOf(host));
    host.reconciler.start();
    expect((await host.reconciler.reconcileNow()).problems).toEqual([]);
  }
  await leavesBy("h1", "eth0", "10.1.2.1");
});

afterAll(async () => {
  for (const host of hosts) {
    await host.reconciler.stop();
    host.kernel.close();
  }
  main.close();
});

describe("an endpoint", () => {
  test.each([4, 6] as const)("reaches its neighbour on the same host by IPv%d", (family) => {
    expect(ping("h1c1", addressOf("h1", 2, family))).toBe(true);
  });

  test.each([4, 6] as const)("reaches a container on the same link by IPv%d", (family) => {
    expect(ping("h1c1", addressOf("h2", 1, family))).toBe(true);
  });

  test.each([4, 6] as const)("reaches a container behind a router by IPv%d", (family) => {
    expect(ping("h1c1", addressOf("h3", 1, family))).toBe(true);
    expect(ping("h3c2", addressOf("h2", 1, family))).toBe(true);
  });

  test("accepts packets up to its MTU without fragmenting and no larger ones, also over VXLAN", () => {
    const ip4 = 20;
    const icmp = 8;
    const size = (bytes: number) => `${bytes - ip4 - icmp}`;
    for (const peer of ["h2", "h3"]) {
      expect(ping("h1c1", addressOf(peer, 1, 4), "-M", "do", "-s", size(1450))).toBe(true);
      expect(ping("h1c1", addressOf(peer, 1, 4), "-M", "do", "-s", size(1451))).toBe(false);
    }
  });

  test("reaches the gateway address, where the DNS listener is, and the outside with the node's address", () => {
    expect(ping("h1c1", "169.254.1.1")).toBe(true);
    expect(ping("h1c1", "198.51.100.254")).toBe(true);
  });

  test("cannot send from another endpoint's address or from the host's", () => {
    const spoofs = [
      ["10.1.1.2", "10.1.1.2/32"],
      ["203.0.113.7", "203.0.113.7/32"],
      ["192.0.2.1", "192.0.2.1/32"],
    ] as const;
    for (const [source, address] of spoofs) {
      run(`ip -n h1c1 address add ${address} dev eth0`);
      const received = echosAt("h2c1");
      expect(ping("h1c1", "10.1.2.1", "-I", source)).toBe(false);
      expect(echosAt("h2c1"), source).toBe(received);
      run(`ip -n h1c1 address del ${address} dev eth0`);
    }
    run("ip -n h1c1 address add fd00:1:1::2/128 dev eth0 nodad");
    const received = echosAt("h2c1");
    expect(ping("h1c1", "fd00:1:2::1", "-I", "fd00:1:1::2")).toBe(false);
    expect(echosAt("h2c1")).toBe(received);
    run("ip -n h1c1 address del fd00:1:1::2/128 dev eth0");
    expect(ping("h1c1", "fd00:1:2::1")).toBe(true);
    expect(echosAt("h2c1")).toBe(received + 1);
  });

  test("replies to the hosts of its fabric, also over VXLAN", () => {
    for (const host of ["h1", "h2", "h3"]) expect(ping(host, "10.1.3.1"), host).toBe(true);
  });
});

describe("a packet from a pool to an unassigned pool address", () => {
  const rules = () => inside("h1", "ip rule").output;
  const leaks = () => inside("router", "nft list table bridge leaks").output.match(/packets \d+/g);

  beforeAll(() => {
    run("ip -n router address add 2001:db8::fe/64 dev switch nodad");
    run("ip -n router address add 192.0.2.253/24 dev switch");
    run("ip -n h1 route add default via 2001:db8::fe dev eth0 onlink");
    inside("router", "nft add table bridge leaks");
    inside("router", "nft add chain bridge leaks ports { type filter hook prerouting priority 0 ; }");
    for (const unassigned of ["ip daddr { 10.1.77.7 , 10.1.1.9 }", "ip6 daddr fd00:1:77::7"])
      inside("router", `nft add rule bridge leaks ports iifname h1 ${unassigned} counter`);
  });
  afterAll(() => {
    run("ip -n h1 -6 route del default");
    run("ip -n h1 route flush table 9");
  });

  async function isRefused(): Promise<void> {
    await hosts[0]?.reconciler.reconcileNow();
    await leavesBy("h2", "eth0", "10.1.1.9");
    expect(inside("h1c1", "ping -n -c1 -W5 10.1.77.7").output).toContain("Host Unreachable");
    expect(inside("h1c1", "ping -n -c1 -W5 fd00:1:77::7").output).toContain("No route");
    expect(ping("h2c1", "10.1.1.9"), "in the node's own block").toBe(false);
    expect(ping("h1", "10.1.77.7", "-I", "10.1.1.0"), "from the node's pool address").toBe(false);
    expect(leaks()).toEqual(["packets 0", "packets 0"]);
    for (const address of ["10.1.2.1", "10.1.3.1"]) expect(ping("h1c1", address), address).toBe(true);
  }

  test("gets an ICMP error instead of the default route, without a policy rule", async () => {
    inside("h1", "sysctl -qw net.ipv4.icmp_ratemask=0 net.ipv6.icmp.ratelimit=0");
    await isRefused();
    expect(rules() + inside("h1", "ip -6 rule").output).not.toContain("proto 72");
    expect(await hosts[0]?.reconciler.isUnassigned(parseIp("10.1.77.7"))).toBe(true);
    expect(await hosts[0]?.reconciler.isUnassigned(parseIp("10.1.2.1"))).toBe(false);
  });

  test("is refused after the host got another gateway", async () => {
    run("ip -n h1 route replace default via 192.0.2.253");
    await isRefused();
    run("ip -n h1 route replace default via 192.0.2.254");
  });

  test.each([
    [
      "a route with two gateways",
      ["route replace default nexthop via 192.0.2.253 nexthop via 192.0.2.254"],
      "route replace default via 192.0.2.254",
    ],
    [
      "a rule that sends everything to a VPN",
      ["route add default via 192.0.2.253 table 9", "rule add priority 9000 to 10.0.0.0/8 table 9"],
      "rule del priority 9000",
    ],
  ])("is refused by rules while the host has %s", async (_what, commands, undo) => {
    for (const command of commands) run(`ip -n h1 ${command}`);
    await isRefused();
    const state = stateOf("h1");
    for (const entry of ["rule del priority 7273", "rule del priority 7272", "route flush table 7272"]) {
      run(`ip -n h1 ${entry}`);
      await until(`the repair after "${entry}"`, () => stateOf("h1") === state);
    }
    run(`ip -n h1 ${undo}`);
    await isRefused();
    expect(rules() + inside("h1", "ip route show table all").output).not.toContain("7272");
  });
});

describe("a peer of the host whose address lies in a pool", () => {
  const peer = "10.1.200.1";

  beforeAll(() => void run(`ip -n router address add ${peer}/32 dev lo`));
  afterAll(() => void run(`ip -n router address del ${peer}/32 dev lo`));

  test.each([
    ["the default route", "ip route show default"],
    ["a VPN's route for 10.0.0.0/8", "ip route add 10.0.0.0/8 via 192.0.2.254"],
  ])("behind %s still reaches the host and is reached by it, but not by containers", (_what, command) => {
    expect(inside("h1", command).status).toBe(0);
    expect(ping("h1", peer)).toBe(true);
    expect(ping("router", "192.0.2.1", "-I", peer)).toBe(true);
    const received = echosAt("router");
    expect(ping("h1c1", peer)).toBe(false);
    expect(echosAt("router")).toBe(received);
    expect(ping("h1c1", "10.1.2.1")).toBe(true);
    inside("h1", "ip route del 10.0.0.0/8");
  });
});

describe("drift", () => {
  const link1 = hostInterfaceName("h1c1", "eth0");
  const losses: readonly (readonly [string, string])[] = [
    ["direct route", "ip route del 10.1.2.0/26"],
    ["VXLAN route", "ip route del 10.1.3.0/26"],
    ["IPv6 route", "ip -6 route del fd00:1:3::/122"],
    ["FDB entry", "bridge fdb del 02:00:00:00:03:00 dev heddle0 dst 198.51.100.3 self"],
    ["VXLAN neighbour", "ip neigh del 198.51.100.3 dev heddle0"],
    ["VXLAN device", "ip link del heddle0"],
    ["VXLAN device state", "ip link set heddle0 down"],
    ["endpoint route", "ip route del 10.1.1.1/32"],
    ["endpoint neighbour", `ip neigh replace 10.1.1.1 lladdr 02:00:00:00:00:99 nud permanent dev ${link1}`],
    ["endpoint link state", `ip link set ${link1} down`],
    ["endpoint gateway", `ip address del fe80::1/64 dev ${link1}`],
    ["endpoint MAC", `ip link set ${link1} address 02:00:00:00:00:98`],
    ["route of the gateway", "ip route del local 169.254.1.1 dev lo proto 72"],
    ["foreign row of ours", "ip route add 10.1.99.0/26 via 192.0.2.2 proto 72"],
    ["nftables table", "nft delete table inet heddle"],
    ["nftables chain", "nft flush chain inet heddle antispoof"],
    ["forwarding setting", "sysctl -qw net.ipv4.ip_forward=0"],
    ["IPv6 forwarding setting", "sysctl -qw net.ipv6.conf.all.forwarding=0"],
  ];

  test.each(losses)("of a %s is repaired", async (what, command) => {
    const [h1] = hosts;
    const done = h1?.reconciler.status.operations ?? 0;
    expect(inside("h1", command)).toEqual({ status: 0, output: "" });
    const repairedMs = await until(`repair ${what}`, () => (h1?.reconciler.status.operations ?? 0) > done);
    report(`repaired ${what} after ${repairedMs.toFixed(0)} ms`);
    // The quick repair of single entries comes first, and a pass does the rest.
    await expect.poll(async () => (await h1?.reconciler.dryRun())?.words).toEqual([]);
    await expect.poll(async () => (await h1?.reconciler.dryRun())?.ruleset).toBeUndefined();
    await until(
      "ways",
      () => ping("h1c1", "10.1.3.1") && ping("h1c1", "fd00:1:3::1") && ping("h1c1", "10.1.2.1"),
    );
  });
});

describe("a change of backend", () => {
  test("moves every path to VXLAN and back", async () => {
    for (const backend of ["vxlan", "auto"] as const) {
      for (const host of hosts) {
        host.reconciler.setDesired(desiredOf(host, backend));
        expect((await host.reconciler.reconcileNow()).problems).toEqual([]);
      }
      await leavesBy("h1", backend === "vxlan" ? "heddle0" : "eth0", "10.1.2.1");
      for (const family of [4, 6] as const) expect(ping("h1c1", addressOf("h2", 1, family))).toBe(true);
    }
  });
});

describe("a network that drops packets whose source is not the port's own address", () => {
  /** Filters like EC2's source check, OpenStack's port security and Azure. */
  function filter(): void {
    inside("router", "nft add table bridge cloud");
    inside("router", "nft add chain bridge cloud ports { type filter hook forward priority 0 ; }");
    for (const n of [1, 2]) {
      inside("router", `nft add rule bridge cloud ports iifname h${n} ip saddr != 192.0.2.${n} drop`);
      inside("router", `nft add rule bridge cloud ports iifname h${n} ip6 saddr fd00::/8 drop`);
    }
  }

  test("is crossed over VXLAN within seconds, and directly again when the filter is gone", async () => {
    filter();
    expect(ping("h1c1", "10.1.2.1")).toBe(false);
    await leavesBy("h1", "heddle0", "10.1.2.1");
    await leavesBy("h2", "heddle0", "10.1.1.1");
    for (const family of [4, 6] as const) expect(ping("h1c1", addressOf("h2", 1, family))).toBe(true);
    expect(ping("h1", "10.1.2.1")).toBe(true);
    expect(hosts[0]?.reconciler.status.paths).toContainEqual({
      history: expect.arrayContaining([expect.objectContaining({ way: "direct" })]),
      node: "h2",
      network: "web",
      family: 4,
      way: "vxlan",
      reason: "direct packets between fabric addresses have stopped arriving",
      sinceMs: expect.any(Number),
    });
    inside("router", "nft delete table bridge cloud");
    await leavesBy("h1", "eth0", "10.1.2.1");
    expect(ping("h1c1", "10.1.2.1")).toBe(true);
  });
});

describe("a node whose underlay address changes", () => {
  test("loses no packet between containers once the others know the new address", async () => {
    const [h1, h2, h3] = hosts;
    if (!h1 || !h2 || !h3) throw new Error("no hosts");
    const index = (await h3.kernel.link("heddle0"))?.index;
    const movedTo = async (address: string) => {
      const underlay = [parseIp(address)];
      const remote = { ...h3.remote, underlay };
      for (const host of [h1, h2]) {
        const desired = desiredOf(host);
        const remotes = desired.remotes.map((each) => (each.name === "h3" ? remote : each));
        host.reconciler.setDesired({ ...desired, remotes });
        expect((await host.reconciler.reconcileNow()).problems).toEqual([]);
      }
      const desired = desiredOf(h3);
      h3.reconciler.setDesired({ ...desired, self: { ...desired.self, underlay } });
      expect((await h3.reconciler.reconcileNow()).problems).toEqual([]);
      for (const family of [4, 6] as const) expect(ping("h1c1", addressOf("h3", 1, family))).toBe(true);
    };
    // Like a DHCP client: adds the new address beside the old one, then removes the old one.
    run("ip -n h3 address add 198.51.100.33/24 dev eth0");
    await movedTo("198.51.100.33");
    expect((await h3.kernel.link("heddle0"))?.index).toBe(index);
    await movedTo("198.51.100.3");
    run("ip -n h3 address del 198.51.100.33/24 dev eth0");
  });
});

describe("the cost of an endpoint", () => {
  test("is a few milliseconds to attach and to detach", async () => {
    const [h1] = hosts;
    if (!h1) throw new Error("no host");
    run("ip netns add h1c3");
    const spec = specOf(h1, 3);
    const attachMs: number[] = [];
    const detachMs: number[] = [];
    for (let i = 0; i < 20; i++) {
      const startMs = performance.now();
      await h1.reconciler.attach(spec);
      const attachedMs = performance.now();
      await h1.reconciler.detach(spec);
      attachMs.push(attachedMs - startMs);
      detachMs.push(performance.now() - attachedMs);
      await until("reaping", async () => (await h1.kernel.link(spec.hostIfname)) === undefined);
    }
    const median = (values: number[]) => values.sort((a, b) => a - b)[values.length >> 1]?.toFixed(2);
    report(`attach ${median(attachMs)} ms, detach ${median(detachMs)} ms (medians of ${attachMs.length})`);
    expect(ping("h1c1", "10.1.1.3")).toBe(false);
  });
});

describe("a container that comes and goes", () => {
  const id = "h1c4";

  /** Like a CNI runtime, which waits only for the reply. */
  test("is attached again right after its detachment, into the same namespace", async () => {
    const [h1] = hosts;
    if (!h1) throw new Error("no host");
    run(`ip netns add ${id}`);
    const spec = specOf(h1, 4);
    for (let i = 0; i < 5; i++) {
      await h1.reconciler.attach(spec);
      await h1.reconciler.check(spec);
      await h1.reconciler.detach(spec);
    }
    const other = { ...spec, containerId: "again", hostIfname: hostInterfaceName("again", "eth0") };
    await h1.reconciler.attach(other);
    await h1.reconciler.check(other);
    expect(ping("h1c1", addressOf("h1", 4, 4))).toBe(true);
    await h1.reconciler.detach(other);
  });

  test("may lose its namespace before its link is deleted, and come back in a new one", async () => {
    const [h1] = hosts;
    if (!h1) throw new Error("no host");
    const spec = specOf(h1, 4);
    for (const isQuick of [true, false]) {
      await h1.reconciler.attach(spec);
      await h1.reconciler.detach(spec);
      run(`ip netns del ${id}`);
      if (!isQuick)
        await until("its link goes", async () => (await h1.kernel.link(spec.hostIfname)) === undefined);
      run(`ip netns add ${id}`);
      await h1.reconciler.attach(spec);
      await h1.reconciler.check(spec);
      expect(ping("h1c1", addressOf("h1", 4, 4))).toBe(true);
      await h1.reconciler.detach(spec);
    }
    run(`ip netns del ${id}`);
    await h1.reconciler.detach(spec);
    await until("its link goes", async () => (await h1.kernel.link(spec.hostIfname)) === undefined);
    expect((await h1.reconciler.reconcileNow()).problems).toEqual([]);
  });
});

describe("purge", () => {
  test("restores each host", async () => {
    for (const host of hosts) {
      expect((await host.reconciler.purge()).problems).toEqual([]);
      expect(stateOf(host.name)).toBe(before.get(host.name));
    }
  });
});
