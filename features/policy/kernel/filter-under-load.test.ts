/** Floods a node with admitted and refused packets while its filter changes, so that packets meet each commit halfway. */
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { parseCidr, parseIp } from "../../../base/addr/index.ts";
import { systemClock } from "../../../base/clock/index.ts";
import { openKernel } from "../../../kernel/index.ts";
import { nodeTable } from "../../../overlay/nft/ruleset.ts";
import { OwnTable } from "../../../overlay/reconcile/own-table.ts";
import { coreTables } from "../../../overlay/tables/index.ts";
import { labelSelector } from "../../../policy/index.ts";
import { canonicalTable } from "../../../test/fixtures/nft-objects.ts";
import { Background, run } from "../../../test/lab/command.ts";
import { requireSandbox } from "../../../test/world.ts";
import type { FilterInput } from "./filter-input.ts";
import { PolicyFilter } from "./policy-filter.ts";

requireSandbox();

const kernel = openKernel();
const web = parseIp("10.1.0.1");
const db = parseIp("10.1.0.2");
const sh = (script: string) => run(["sh", "-ec", script]);

beforeAll(() => {
  sh(`sysctl -qw net.ipv4.ip_forward=1; ip netns add web
    ip link add hdweb type veth peer name eth0 netns web; ip link add hddb type veth peer name sink
    for link in hdweb hddb sink; do ip link set $link address 02:00:00:00:00:01 arp off up; done
    ip -n web link set eth0 address 02:00:00:00:00:01 arp off up
    ip -n web address add ${web}/32 dev eth0; ip -n web route add default dev eth0
    ip route add ${web} dev hdweb; ip route add ${db} dev hddb`);
});
afterAll(() => kernel.close());

/** Admits web to the ports from 81 to `last` of db. */
function inputOf(last = 81, hasSegment = false): FilterInput {
  const endpoints = labelSelector([{ key: "app", operator: "In", values: ["web"] }]);
  const rule = {
    peers: [{ kind: "endpoints", endpoints }],
    ports: [{ protocol: "udp", first: 81, last }],
  } as const;
  return {
    policies: [{ name: "db", network: "a", endpoints: [], ingress: [rule] }],
    networks: [{ name: "a", pools: [parseCidr("10.1.0.0/24")], hasSegment }],
    endpoints: [{ network: "a", ips: [db], labels: {}, ...(hasSegment && { port: "hddb" }) }],
    remoteMembers: () => [web],
  };
}

async function restart(input = inputOf()): Promise<void> {
  const filter = new PolicyFilter({ kernel, clock: systemClock, input: () => input });
  await filter.update();
  await filter.stop();
}

/** Lists all tables without the numbers of selections and ports, which a restart may choose anew. */
function listed(): string[] {
  const tables = sh("nft list tables").trim().split("\n").sort();
  const text = tables
    .map((table) => `${table} ${canonicalTable(JSON.parse(sh(`nft --json list ${table}`)).nftables)}`)
    .join("\n");
  return text
    .replace(/e_p\w+|\b\d\b/g, "N")
    .split("\n")
    .sort();
}

async function underFlood(rounds: number, change: () => Promise<void>) {
  sh(`nft 'add table ip tally; delete table ip tally; table ip tally {
    chain before { type filter hook prerouting priority -500; udp dport 81 counter; }
    chain after { type filter hook forward priority 9; udp dport 81 counter; udp dport 80 counter; drop; }
  }'`);
  const counts = () =>
    [...sh("nft list table ip tally").matchAll(/packets (\d+)/g)].map(([, n]) => Number(n));
  const loop = `exec 3>/dev/udp/${db}/80 4>/dev/udp/${db}/81; while ((SECONDS < 300)); do echo >&3; echo >&4; done`;
  const flood = new Background(["nsenter", "--net=/run/netns/web", "bash", "-c", loop]);
  try {
    await vi.waitFor(() => expect(counts()[1]).toBeGreaterThan(0));
    for (let round = 0; round < rounds; round++) await change();
  } finally {
    await flood.killHard();
  }
  const [sent = 0, passed = 0, leaked] = counts();
  return { lost: sent - passed, leaked };
}

test("restarts neither lose nor leak a packet", async () => {
  await restart();
  expect(await underFlood(50, restart)).toEqual({ lost: 0, leaked: 0 });
});

test.each(["routed", "layer-2"])(
  "restarts with a changed policy in a %s network neither lose nor leak a packet",
  async (kind) => {
    let last = 81;
    const change = () => restart(inputOf(last++, kind === "layer-2"));
    await change();
    const handle = () => /handle \d+/.exec(sh("nft --handle list table inet heddle_policy"))?.[0];
    const before = handle();
    expect(await underFlood(100, change)).toEqual({ lost: 0, leaked: 0 });
    expect(handle()).toBe(before);
  },
);

test("published ports and new networks cost an isolated network no packet", async () => {
  const own = new OwnTable(kernel, coreTables.packets);
  const network = (name: string, pool: string) =>
    ({ name, pools: [parseCidr(pool)], backend: "vxlan", masquerade: true, policy: "isolated" }) as const;
  let round = 0;
  const change = async () => {
    const isOdd = round++ % 2 === 1;
    const table = nodeTable({
      self: { underlay: [], vxlanPort: 4789 },
      networks: [network("b", "10.1.0.0/24"), ...(isOdd ? [network("a", "10.0.0.0/24")] : [])],
      published: isOdd ? [] : [{ protocol: "tcp", hostPort: 80, ip: db, port: 80 }],
    });
    expect(await own.load(own.design({ round }, () => table))).toEqual([]);
  };
  await Promise.all([own.refresh(), restart()]);
  await change();
  expect(await underFlood(100, change)).toEqual({ lost: 0, leaked: 0 });
});

test.each([
  ["routed", "routed"],
  ["routed", "layer-2"],
  ["layer-2", "routed"],
  ["layer-2", "layer-2"],
])("a restart from a %s to a %s network leaves nothing of the former tables", async (from, to) => {
  const after = inputOf(90, to === "layer-2");
  sh("nft flush ruleset");
  await restart(after);
  const fresh = listed();
  sh("nft flush ruleset");
  await restart(inputOf(81, from === "layer-2"));
  sh("nft 'add set inet heddle_policy other { type mark; }; add chain inet heddle_policy other'");
  await restart(after);
  expect(listed()).toEqual(fresh);
});

test.each(["routed", "layer-2"])(
  "changes of a policy in a %s network neither lose nor leak a packet",
  async (kind) => {
    let last = 81;
    const filter = new PolicyFilter({
      kernel,
      clock: systemClock,
      input: () => inputOf(last++, kind === "layer-2"),
    });
    await filter.update();
    expect(await underFlood(1500, () => filter.update())).toEqual({
      lost: 0,
      leaked: 0,
    });
    await filter.stop();
  },
);

test.each([
  ["routed", "running"],
  ["layer-2", "running"],
  ["routed", "restarted"],
])("removing the last policy of a %s network loses no packet on a %s agent", async (kind, agent) => {
  const closed = inputOf(81, kind === "layer-2");
  const opened = { ...closed, policies: [] };
  let input = closed;
  const filter = new PolicyFilter({ kernel, clock: systemClock, input: () => input });
  const update = agent === "running" ? () => filter.update() : () => restart(input);
  const change = async () => {
    for (input of [closed, opened]) await update();
  };
  expect(await underFlood(40, change)).toMatchObject({ lost: 0 });
  expect(sh("nft list tables")).not.toContain("heddle_policy");
  await filter.stop();
});

test.each([
  "add element inet heddle_policy peers4 { 10.1.0.9 . 1 }",
  "insert rule inet heddle_policy ingress accept",
  "add chain inet heddle_policy ingress { policy drop; }",
  "add chain inet heddle_policy other { type filter hook forward priority 0; policy drop; }",
  "add table inet heddle_policy { flags dormant; }",
])("a restart undoes: %s", async (command) => {
  sh("nft flush ruleset");
  await restart();
  const before = listed();
  run(["nft", command]);
  await restart();
  expect(listed()).toEqual(before);
});
