/** Floods a service address while its table changes, so that new connections meet each commit halfway. */
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { cidrNth, parseCidr, parseIp } from "../../../../base/addr/index.ts";
import { systemClock } from "../../../../base/clock/index.ts";
import { openKernel } from "../../../../kernel/index.ts";
import type { ServiceTarget } from "../../../../overlay/service-address.ts";
import { Background, run } from "../../../../test/lab/command.ts";
import { requireSandbox } from "../../../../test/world.ts";
import { ServiceBalancer } from "./balancer.ts";

requireSandbox();

const kernel = openKernel();
const range = parseCidr("240.72.0.0/16");
const pool = parseCidr("10.1.0.0/16");
const web = parseIp("240.72.0.1");
const sh = (script: string) => run(["sh", "-ec", script]);

beforeAll(() => {
  sh(`ip netns add client; ip link add hdclient type veth peer name eth0 netns client
      ip link set hdclient address 02:00:00:00:00:01 arp off up
      ip -n client link set eth0 address 02:00:00:00:00:01 arp off up
      ip -n client address add 10.2.0.1/32 dev eth0; ip -n client route add default dev eth0`);
});
afterAll(() => kernel.close());

/** Runs a new balancer, whose service has each of these numbers of instances in turn. */
async function balance(...counts: readonly number[]): Promise<void> {
  const balancer = new ServiceBalancer({ kernel, clock: systemClock });
  balancer.start();
  for (const length of counts) {
    const targets = Array.from({ length }, (_, i): ServiceTarget => {
      return { key: `${i}`, addresses: [cidrNth(pool, i + 1)], ports: [[80, 8080]], weight: 1 };
    });
    const services = new Map([["web", { addresses: [web], isSticky: false, targets }]]);
    balancer.set({ ranges: [range], pools: [pool], fabric: [], services });
    await balancer.settled();
    expect(balancer.status.problem).toBeUndefined();
  }
  await balancer.stop();
}

/** Returns the number of packets that got no instance. Each is dropped before conntrack keeps it, so each is new. */
async function missedDuring(change: () => Promise<void>): Promise<number> {
  sh(`nft 'add table ip tally; delete table ip tally; table ip tally {
    chain before { type filter hook prerouting priority -150; counter; }
    chain after { type filter hook prerouting priority 0; ip daddr ${pool} counter; drop; }
  }'`);
  const counts = () =>
    [...sh("nft list table ip tally").matchAll(/packets (\d+)/g)].map(([, n]) => Number(n));
  const loop = `exec 3>/dev/udp/${web}/80; while ((SECONDS < 300)); do echo >&3; done`;
  const flood = new Background(["nsenter", "--net=/run/netns/client", "bash", "-c", loop]);
  try {
    await vi.waitFor(() => expect(counts()[1]).toBeGreaterThan(0));
    await change();
  } finally {
    await flood.killHard();
  }
  const [sent = 0, balanced = 0] = counts();
  return sent - balanced;
}

test("restarts refuse no connection", async () => {
  await balance(3);
  const restarts = async () => {
    for (let round = 0; round < 30; round++) await balance(3);
  };
  expect(await missedDuring(restarts)).toBe(0);
});

test("instances that come and go refuse no connection", async () => {
  await balance(1);
  const counts = Array.from({ length: 40 }, (_, i) => i + 1);
  expect(await missedDuring(() => balance(...counts, ...counts.toReversed()))).toBe(0);
});

test("a restart keeps the table and its maps", async () => {
  const handles = () =>
    sh("nft --handle list table inet heddle_services").match(/(table|map) .*\{ # handle \d+/g);
  await balance(3);
  const before = handles();
  await balance(2);
  expect(before).toHaveLength(9);
  expect(handles()).toEqual(before);
});

test.each([
  "add element inet heddle_services services4 { 240.72.0.9 . 1 : drop }",
  "insert rule inet heddle_services prerouting accept",
  "add chain inet heddle_services refuse { policy drop; }",
  "add chain inet heddle_services other { type filter hook forward priority 0; policy drop; }",
  "add table inet heddle_services { flags dormant; }",
  "flush table inet heddle_services; delete set inet heddle_services own6",
])("a restart undoes: %s", async (command) => {
  const listed = () => sh("nft list table inet heddle_services");
  run(["nft", "flush ruleset"]);
  await balance(1);
  const before = listed();
  run(["nft", command]);
  await balance(1);
  expect(listed()).toBe(before);
});
