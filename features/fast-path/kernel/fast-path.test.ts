/** Needs Linux: the cache between two containers of one node, with single datagrams whose fate is certain. */
import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { readdirSync, readlinkSync } from "node:fs";
import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  describe,
  expect,
  onTestFinished,
  test,
  vi,
} from "vitest";
import { parseCidr, parseIp } from "../../../base/addr/index.ts";
import { type Clock, systemClock } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { readUnknownRules, systemHost } from "../../../host/index.ts";
import { EventFeed } from "../../../kernel/event-feed.ts";
import { applyAll, type KernelTopic, mainTable, openKernel } from "../../../kernel/index.ts";
import { withinNetns, withNetns } from "../../../kernel/libc/netns.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { run, tryRun, waitFor } from "../../../test/lab/command.ts";
import { Sniffer } from "../../../test/lab/sniffer.ts";
import { requireSandbox } from "../../../test/world.ts";
import { declared } from "../declared.ts";
import type { Settings } from "./conntrack-settings.ts";
import { FastPath, type FastPathOptions } from "./fast-path.ts";
import { fastPathLimits } from "./limits.ts";
import { removeFastPath } from "./removal.ts";

requireSandbox();

const kernel = openKernel();
const sh = (script: string) => run(["sh", "-ec", script]);
const addresses = { web: "10.1.0.1", db: "10.1.0.2", spare: "10.1.0.3" } as const;
const port = 5000;
const settings = "net.netfilter.nf_conntrack_tcp";

let former: Settings = {};
let fastPath: FastPath;
let web: Socket;
let db: Socket;
let received: string[];

const start = (changes: Partial<FastPathOptions> = {}) =>
  FastPath.start({
    kernel,
    clock: systemClock,
    former: {
      load: () => former,
      save(saved) {
        former = saved;
      },
    },
    underlay: () => [],
    readFirewall: async () => ({ rules: [], unread: [], filtersBridges: false }),
    onChanged: () => undefined,
    ...changes,
  });

async function restart(changes: Partial<FastPathOptions>): Promise<void> {
  await fastPath.stop();
  fastPath = await start(changes);
}

/** Never starts periodic work, which would make up for a missed notification. */
const withoutPeriods: Clock = {
  ...systemClock,
  setTimer: (delayMs, callback) =>
    delayMs < fastPathLimits.fastPathWatchMs ? systemClock.setTimer(delayMs, callback) : { cancel() {} },
};

/** Runs a script now, and another one after the test. */
function change(script: string, undo: string): void {
  sh(script);
  onTestFinished(() => void sh(undo));
}

function addContainer(name: keyof typeof addresses): void {
  sh(`ip netns add ${name}; ip link add hd${name} type veth peer name eth0 netns ${name}
    ip link set hd${name} alias heddle:${name} address 02:00:00:00:00:01 arp off up
    ip -n ${name} link set eth0 address 02:00:00:00:00:01 arp off up
    ip -n ${name} address add ${addresses[name]}/32 dev eth0; ip -n ${name} route add default dev eth0
    ip route add ${addresses[name]} dev hd${name}`);
}

async function socketIn(name: keyof typeof addresses, on = 0): Promise<Socket> {
  // With a synchronous lookup, `bind` creates the socket before the thread leaves the namespace.
  const socket = createSocket({ type: "udp4", lookup: (address, _, done) => done(null, address, 4) });
  const listening = once(socket, "listening");
  withNetns(`/run/netns/${name}`, (fd) => withinNetns(fd, () => socket.bind(on, addresses[name])));
  await listening;
  return socket;
}

/** A veth pair forwards within the system call, so the packet has met its fate when this resolves. */
function send(
  text = "x",
  from = web,
  to: { address: string; port: number } = { address: addresses.db, port },
) {
  return new Promise((resolve) => from.send(text, to.port, to.address, resolve));
}

/** Returns how many of these packets came from the cache. */
async function hitsOf(packets: number, text = "x"): Promise<number> {
  const { hits } = fastPath.status;
  for (let i = 0; i < packets; i++) await send(text);
  return fastPath.status.hits - hits;
}

async function establish(): Promise<void> {
  await send();
  await send("x", db, web.address());
}

async function cache(text = "x"): Promise<void> {
  await establish();
  await waitFor("a cached flow", async () => (await hitsOf(64, text)) > 0 && (await hitsOf(1, text)) === 1);
}

const countingRule = (verdict: string) =>
  `table inet host { chain forward { type filter hook forward priority 0; udp dport ${port} counter ${verdict}; }; }`;
const counted = () => Number(/packets (\d+)/.exec(sh("nft list table inet host"))?.[1]);

beforeAll(() => {
  sh("sysctl -qw net.ipv4.ip_forward=1");
  addContainer("web");
  addContainer("db");
});
beforeEach(async () => {
  fastPath = await start();
  web = await socketIn("web");
  db = await socketIn("db", port);
  received = [];
  db.on("message", (text) => received.push(text.toString()));
});
afterEach(async () => {
  vi.restoreAllMocks();
  await fastPath.stop();
  for (const socket of [web, db]) await once(socket.close(), "close");
  sh("nft flush ruleset");
  await kernel.deleteFlows(() => true);
});
afterAll(() => kernel.close());

test("an established flow skips netfilter, and its packets arrive", async () => {
  await kernel.nftApply(countingRule("accept"));
  await cache();
  const before = counted();
  const hits = await hitsOf(100);
  expect(hits).toBeGreaterThan(50);
  expect(counted() - before).toBe(100 - hits);
  await waitFor("a datagram", () => send("y").then(() => received.includes("y")));
});

describe("the very next packet of a cached flow meets", () => {
  test("a rule that the agent adds", async () => {
    await cache();
    await kernel.nftApply(countingRule("drop"));
    expect(await hitsOf(100)).toBe(0);
    expect(counted()).toBe(100);
  });

  test("conntrack, after the agent has deleted the flow", async () => {
    await cache();
    await kernel.deleteFlows(() => true);
    expect(await hitsOf(100)).toBe(0);
  });

  test("the routes, after the agent has changed them", async () => {
    await cache();
    const to = parseCidr(`${addresses.db}/32`);
    const route = { to, type: "unicast", protocol: 3, table: mainTable, link: "hddb" } as const;
    await applyAll(kernel, [{ op: "route.delete", route }]);
    expect(await hitsOf(100)).toBe(0);
    await applyAll(kernel, [{ op: "route.put", route }]);
  });
});

test("a rule of the host stops a cached flow, even without an agent", async () => {
  await cache();
  await fastPath.stop();
  run(["nft", countingRule("drop")]);
  await waitFor("the rule to drop a packet", () => send().then(() => counted() > 0));
  const before = counted();
  for (let i = 0; i < 100; i++) await send();
  expect(counted() - before).toBe(100);
});

test("cached packets pass the queue of their outgoing link", async () => {
  await cache();
  // The first packets use up the burst, and the others find the queue full.
  change("tc qdisc add dev hddb root tbf rate 8bit burst 1600 limit 1600", "tc qdisc delete dev hddb root");
  const dropped = () => Number(/dropped (\d+)/.exec(sh("tc -s qdisc show dev hddb"))?.[1]);
  await cache();
  await hitsOf(100);
  const before = dropped();
  expect(await hitsOf(100)).toBeGreaterThan(50);
  expect(dropped() - before).toBeGreaterThan(90);
});

test("the counters of nf_conntrack_acct miss cached packets", async () => {
  change("sysctl -qw net.netfilter.nf_conntrack_acct=1", "sysctl -qw net.netfilter.nf_conntrack_acct=0");
  const accounted = () => Number(/packets=(\d+)/.exec(sh(`conntrack -L -p udp --dport ${port}`))?.[1]);
  await cache();
  const before = accounted();
  const hits = await hitsOf(100);
  expect(hits).toBeGreaterThan(50);
  expect(accounted() - before).toBe(100 - hits);
});

test("after `conntrack -D`, the answer to a cached packet creates the entry in the opposite direction", async () => {
  // The step of the flow may end before its next packet.
  await waitFor("a cached packet without an entry", async () => {
    await cache();
    sh("conntrack -D -p udp");
    return (await hitsOf(1)) === 1;
  });
  // No step of the other direction applies to this answer.
  db.setTTL(9);
  await send("x", db, web.address());
  expect(sh("conntrack -L -p udp").match(/src=\S+/g)).toEqual([
    `src=${addresses.db}`,
    `src=${addresses.web}`,
  ]);
});

describe("a cached flow follows a change without a notification:", () => {
  beforeEach(() => {
    // Any other notification would end the flow's step too.
    vi.spyOn(kernel, "events").mockImplementation((_, signal) =>
      new EventFeed([], systemClock).events(signal),
    );
    return restart({ clock: withoutPeriods });
  });

  test("another address of its neighbour", async () => {
    const mac = "02:00:00:00:00:02";
    const sniffer = await Sniffer.start("/run/netns/db", "eth0", `ether dst ${mac}`);
    onTestFinished(() => sniffer.stop());
    change(
      `ip link set hddb arp on; ip neighbour replace ${addresses.db} lladdr 02:00:00:00:00:01 dev hddb`,
      "ip link set hddb arp off; ip neighbour flush dev hddb nud all",
    );
    await cache();
    sh(`ip neighbour replace ${addresses.db} lladdr ${mac} dev hddb`);
    await waitFor("a packet to the new address", () => send().then(() => sniffer.lines.length > 0));
  });

  test("an IPsec policy that blocks it", async () => {
    await cache();
    change(`ip xfrm policy add dst ${addresses.db} dir fwd action block`, "ip xfrm policy flush");
    await waitFor("the end of the hits", async () => (await hitsOf(100)) === 0);
    const { hits, misses } = fastPath.status;
    await hitsOf(1000);
    expect(fastPath.status).toMatchObject({ hits, misses });
  });
});

describe("a notification alone", () => {
  const addUplink = (name: string) =>
    change(`ip link add ${name} up type veth peer name cable; ip link set cable up`, "ip link delete cable");

  test.each([
    ["route", `prohibit ${addresses.db}/32 table local`],
    ["rule", `to ${addresses.db} prohibit`],
  ] as const)("ends a cached flow that another program's %s refuses", async (topic, entry) => {
    const handled = new Set<KernelTopic>();
    const events = kernel.events.bind(kernel);
    vi.spyOn(kernel, "events").mockImplementation(async function* (topics, signal) {
      for await (const event of events(topics, signal)) {
        yield event;
        if (event.kind === "changed") for (const each of event.topics) handled.add(each);
      }
    });
    await restart({ clock: withoutPeriods });
    await cache();
    handled.clear();
    change(`ip ${topic} add ${entry}`, `ip ${topic} delete ${entry}`);
    await waitFor("the notification", () => handled.has(topic));
    expect(await hitsOf(100)).toBe(0);
  });

  test("brings the programs to a link that gets an address", async () => {
    addUplink("wan0");
    await restart({ clock: withoutPeriods });
    expect(fastPath.status.uplinks).toEqual([]);
    sh("ip address add 192.0.2.1/24 dev wan0");
    await expect.poll(() => fastPath.status.uplinks).toEqual(["wan0"]);
    expect(await removeFastPath(kernel, {}, true)).toContain(
      "detach the BPF program heddle_arrive from wan0",
    );
  });

  test("serves a new container and drops a former one, without a dump of the links", async () => {
    await restart({ clock: withoutPeriods });
    const dumps = vi.spyOn(kernel, "links");
    addContainer("spare");
    onTestFinished(() => void sh("ip netns delete spare"));
    await expect.poll(() => fastPath.status.containers).toBe(3);
    expect(dumps).not.toHaveBeenCalled();
    expect(await removeFastPath(kernel, {}, true)).toContain(
      "detach the BPF program heddle_arrive from hdspare",
    );
    dumps.mockClear();
    sh("ip link delete hdspare");
    await expect.poll(() => fastPath.status.containers).toBe(2);
    expect(dumps).not.toHaveBeenCalled();
  });

  test("keeps a renamed link out, if its chain has followed it", async () => {
    addUplink("wan0");
    sh("ip address add 192.0.2.1/24 dev wan0");
    // Recent kernels bind a chain to a name instead, so this reading plays the part of the others.
    const readFirewall = async () => {
      const names = (await kernel.links()).map(({ name }) => name).filter((name) => name.startsWith("wan"));
      const rule = { what: "a rule", reach: { kind: "links", names } } as const;
      return { rules: [rule], unread: [], filtersBridges: false };
    };
    const outAt = (name: string) => ({ uplinks: [], unknowns: [{ reach: { names: [name] } }] });
    await restart({ clock: withoutPeriods, readFirewall });
    expect(fastPath.status).toMatchObject(outAt("wan0"));
    sh("ip link set wan0 down; ip link set wan0 name wan1 up");
    await expect.poll(() => fastPath.status).toMatchObject(outAt("wan1"));
  });

  test("of an overrun restores the table, and makes up for the lost notifications", async () => {
    const feed = new EventFeed([], systemClock);
    const events = kernel.events.bind(kernel);
    vi.spyOn(kernel, "events").mockImplementation((topics, signal) =>
      topics.includes("link") ? feed.events(signal) : events(topics, signal),
    );
    await restart({ clock: withoutPeriods });
    sh("nft flush ruleset");
    feed.overrun();
    await expect.poll(() => sh("nft list tables")).toContain("heddle_fast_path");
    await cache();
    change("tc qdisc add dev hdweb ingress", "tc qdisc delete dev hdweb ingress");
    feed.overrun();
    await expect.poll(() => fastPath.status.shaped).toEqual(["hdweb"]);
  });
});

const readRealFirewall = () =>
  readUnknownRules(systemHost(), {
    ownTables: Object.values(declared.tables),
    tunnelPort: undefined,
    harmless: [],
  });

test("a rule of iptables-legacy counts at the next watch, and one of the same size in its place at the next check", async () => {
  const clock = new ManualClock();
  const rule = (state: string) => `-m conntrack --ctstate ${state} -m limit -j ACCEPT`;
  const isActiveAfter = (deltaMs: number) => clock.advance(deltaMs).then(() => fastPath.status.isActive);
  await restart({ clock, readFirewall: readRealFirewall });
  await cache();
  change(`iptables-legacy -w -A FORWARD ${rule("ESTABLISHED")}`, "iptables-legacy -w -F");
  await clock.advance(fastPathLimits.fastPathWatchMs);
  await expect.poll(() => isActiveAfter(0)).toBe(false);
  sh(`iptables-legacy -w -R FORWARD 1 ${rule("NEW")}`);
  await expect.poll(() => isActiveAfter(fastPathLimits.fastPathCheckMs)).toBe(true);
});

test("a bridged uplink is left out while br_netfilter is on, or the family bridge has a foreign rule", async () => {
  const setNetfilter = (value: number) =>
    sh(`sysctl -qw net.bridge.bridge-nf-call-iptables=${value} net.bridge.bridge-nf-call-ip6tables=0`);
  const options = { readFirewall: readRealFirewall, underlay: () => [parseIp("192.0.2.1")] };
  change("ip link add br0 up type bridge; ip address add 192.0.2.1/24 dev br0", "ip link delete br0");
  setNetfilter(0);
  const clock = new ManualClock();
  await restart({ ...options, clock });
  expect(fastPath.status.uplinks).toEqual(["br0"]);
  // Linux does not announce this setting.
  await cache();
  setNetfilter(1);
  await clock.advance(fastPathLimits.fastPathWatchMs);
  await expect.poll(() => fastPath.status.uplinks).toEqual([]);

  setNetfilter(0);
  await restart({ ...options, clock: withoutPeriods });
  expect(fastPath.status.uplinks).toEqual(["br0"]);
  run(["nft", "table bridge host { chain forward { type filter hook forward priority 0; accept; }; }"]);
  await expect.poll(() => fastPath.status.uplinks).toEqual([]);
});

describe("the cache leaves to Linux", () => {
  test("a flow with a conntrack helper", async () => {
    const helper = 'ct helper files { type "tftp" protocol udp; }';
    const chain = `chain helped { type filter hook prerouting priority 0; udp dport ${port} ct helper set "files"; }`;
    await kernel.nftApply(`table inet host { ${helper}; ${chain}; }`);
    await establish();
    expect(await hitsOf(1000)).toBe(0);
    expect(sh("conntrack -L -p udp")).toContain("helper=tftp");
  });

  test("a flow without a reply, whatever priority and mark its container sets", async () => {
    const marks = "meta priority set 7273:0 meta mark set 1";
    run([
      "ip",
      "netns",
      "exec",
      "web",
      "nft",
      `table ip own { chain out { type filter hook output priority 0; ${marks}; }; }`,
    ]);
    expect(await hitsOf(1000)).toBe(0);
    expect(fastPath.status.misses).toBe(0);
    sh("ip netns exec web nft flush ruleset");
  });

  test("the same addresses and ports from another container's link", async () => {
    addContainer("spare");
    await expect.poll(() => fastPath.status.containers).toBe(3);
    sh(`ip -n spare address add ${addresses.web}/32 dev eth0`);
    const rewrite = `ip saddr set ${addresses.web} udp sport set ${web.address().port}`;
    run([
      "ip",
      "netns",
      "exec",
      "spare",
      "nft",
      `table ip own { chain out { type filter hook output priority 0; ${rewrite}; }; }`,
    ]);
    await kernel.nftApply(
      'table inet host { chain raw { type filter hook prerouting priority raw; iifname "hdspare" udp dport 5000 counter drop; }; }',
    );
    const spare = await socketIn("spare");
    await cache();
    for (let i = 0; i < 100; i++) await send("x", spare);
    expect(counted()).toBe(100);
    spare.close();
    sh("ip link delete hdspare; ip netns delete spare");
    await expect.poll(() => fastPath.status).toMatchObject({ containers: 2, problems: [] });
  });

  test("a packet whose TTL ends here", async () => {
    await cache();
    web.setTTL(1);
    expect(await hitsOf(100)).toBe(0);
  });

  test("a packet that is too long for the outgoing link", async () => {
    sh("ip link set hddb mtu 1300");
    await cache();
    expect(await hitsOf(1, "x".repeat(1400))).toBe(0);
    expect(sh(`ip -n web route get ${addresses.db}`)).toContain("mtu 1300");
    sh("ip link set hddb mtu 1500; ip -n web route flush cache");
  });

  test.each(["meta mark set 5", "meta priority set 1:5 accept"])(
    "a flow to which the host applies `%s`",
    async (statement) => {
      await kernel.nftApply(countingRule(statement));
      await establish();
      expect(await hitsOf(1000)).toBe(0);
    },
  );

  test("the packets of a link while a class of its queue has an unknown tc filter", async () => {
    const filter = "tc filter add dev hddb protocol ip prio 1";
    sh(`tc qdisc add dev hddb root handle 1: htb; tc class add dev hddb parent 1: classid 1:1 htb rate 1gbit quantum 1500
      ${filter} parent 1: u32 match ip protocol 1 0xff classid 1:1`);
    await cache();
    sh(`${filter} parent 1:1 bpf bytecode '1,6 0 0 0'`);
    await expect.poll(() => fastPath.status.unknowns).toMatchObject([{ what: "the tc filter bpf" }]);
    expect(await hitsOf(1000)).toBe(0);
    sh("tc qdisc delete dev hddb root");
    await cache();
  });

  test("the packets of a link while it has an ingress qdisc", async () => {
    await cache();
    sh("tc qdisc add dev hdweb ingress");
    await expect.poll(() => fastPath.status.shaped).toEqual(["hdweb"]);
    expect(await hitsOf(1000)).toBe(0);
    sh("tc qdisc delete dev hdweb ingress");
    await cache();
  });
});

test("the table returns after `nft flush ruleset`", async () => {
  sh("nft flush ruleset");
  await expect.poll(() => sh("nft list tables")).toContain("heddle_fast_path");
  await cache();
});

test("the earlier agent's programs step aside while the first pass fails, and the pass is repeated soon", async () => {
  await kernel.nftApply(countingRule("accept"));
  await cache();
  await fastPath.stop();
  let isFailing = true;
  fastPath = await start({
    underlay() {
      if (isFailing) throw new FabricError("KERNEL_REFUSED", "list addresses: refused");
      return [];
    },
  });
  expect(fastPath.status).toMatchObject({ isActive: false, problems: [{ code: "KERNEL_REFUSED" }] });
  const before = counted();
  await hitsOf(1000);
  expect(counted() - before).toBe(1000);
  isFailing = false;
  await waitFor("the next pass", () => fastPath.status.isActive, 50_000);
  await cache();
});

test("a stop closes all descriptors, also those of inherited maps", async () => {
  const open = () => readdirSync("/proc/self/fd").filter((fd) => targetOf(fd).includes("bpf-"));
  expect(open()).not.toEqual([]);
  await fastPath.stop();
  expect(open()).toEqual([]);
});

test("the status stays readable after the stop, because the watch of the host ends later", async () => {
  await cache();
  const { hits } = fastPath.status;
  await fastPath.stop();
  expect(fastPath.status.hits).toBe(hits);
});

test("the setting returns within seconds after the host has reset it", async () => {
  sh(`sysctl -qw ${settings}_be_liberal=0`);
  await waitFor("the setting", () => sh(`sysctl -n ${settings}_be_liberal`) === "1\n", 30_000);
});

test("the removal restores the first value of the setting, and is complete", async () => {
  await cache();
  await fastPath.stop();
  const planned = await removeFastPath(kernel, former, true);
  expect(planned).toContain(`sysctl -w ${settings}_be_liberal=0`);
  expect(await removeFastPath(kernel, former, false)).toEqual(planned);
  expect(await removeFastPath(kernel, former, true)).toEqual([]);
  expect(tryRun(["nft", "list table inet heddle_fast_path"]).status).not.toBe(0);
});

function targetOf(fd: string): string {
  try {
    return readlinkSync(`/proc/self/fd/${fd}`);
  } catch {
    // The descriptor of the listing itself.
    return "";
  }
}
