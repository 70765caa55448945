/** Needs Linux: the cache between two containers of one node, with single datagrams whose fate is certain. */
import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { readdirSync, readlinkSync } from "node:fs";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { parseCidr } from "../../base/addr/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { applyAll, mainTable, openKernel } from "../../kernel/index.ts";
import { withinNetns, withNetns } from "../../kernel/libc/netns.ts";
import { run, tryRun, waitFor } from "../../test/lab/command.ts";
import { requireSandbox } from "../../test/world.ts";
import type { Settings } from "./conntrack-settings.ts";
import { FastPath, type FastPathOptions } from "./fast-path.ts";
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

describe("the cache leaves to Linux", () => {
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

test("the setting returns within seconds after the host has reset it", async () => {
  sh(`sysctl -qw ${settings}_be_liberal=0`);
  await waitFor("the setting", () => sh(`sysctl -n ${settings}_be_liberal`) === "1\n", 30_000);
});

test("a start restores the further settings that 0.9.0 has changed", async () => {
  await fastPath.stop();
  sh(`sysctl -qw ${settings}_timeout_unacknowledged=432000 ${settings}_ignore_invalid_rst=1`);
  former = {
    ...former,
    nf_conntrack_tcp_timeout_unacknowledged: "300",
    nf_conntrack_tcp_ignore_invalid_rst: "0",
  };
  fastPath = await start();
  expect(sh(`sysctl -n ${settings}_timeout_unacknowledged ${settings}_ignore_invalid_rst`)).toBe("300\n0\n");
  expect(former).toEqual({ nf_conntrack_tcp_be_liberal: "0" });
  expect(sh("nft list table inet heddle_fast_path")).toContain("ct expiration <= 15h");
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
