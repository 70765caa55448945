/** Gateways whose way to the range is more than a plain link: bridges, additional addresses, and paths with a small MTU. */
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { allApplied } from "../lab/barrier.ts";
import { waitFor } from "../lab/command.ts";
import { commandPoll } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import {
  askCommand,
  type Client,
  comesFrom,
  lan,
  RoutedSite,
  seenBy,
  serveSources,
  sourceAt,
} from "../lab/routed-site.ts";

const slowly = { ...commandPoll, timeout: 30_000 };
const partner = {
  range4: "10.77.4.0/24",
  range6: "fd77:0:0:4::/64",
  ip4: "10.77.4.100",
  ip6: "fd77:0:0:4::100",
} as const;

let site: RoutedSite;
let [s1, s2, near, far] = [] as unknown as [Host, Host, Host, Host];
let secret: Client;

async function addRoute(range: string, via = "s1 s2"): Promise<string> {
  onTestFinished(() => site.change(`route rm ${range}`).then(() => undefined));
  return site.change(`route add ${range} --via ${via} --network secret --nodes`);
}

function ip(place: Pick<Host, "run">, ...commands: readonly string[]): void {
  for (const command of commands) place.run(["ip", ...command.split(" ")]);
}

/** Gives s1 a bridge with one guest, until the test ends. */
async function addBridge(name: string, own: string, guest: string): Promise<void> {
  const container = s1.addContainer(name);
  ip(
    s1,
    `link add ${name} up type bridge`,
    `link add v${name} up master ${name} type veth peer name eth0 netns ${container.netns}`,
    `address add ${own} dev ${name}`,
  );
  onTestFinished(() => void s1.tryRun(["ip", "link", "delete", name]));
  ip(container, "link set eth0 up", `address add ${guest} dev eth0`);
  await serveSources(container);
}

const shown = (range: string) => near.run(near.heddle("route", "show", range));

/** A table that the agent lists otherwise than it wrote it would be replaced at every pass. */
async function expectSettled(): Promise<void> {
  const rules = () => s1.run(["nft", "-a", "list", "chain", "inet", "heddle", "routes_nat"]);
  const before = rules();
  await site.cluster.fabric.agent(s1).killHard();
  await site.cluster.startAgent(s1);
  await site.cluster.connected([s1]);
  await allApplied(near);
  expect(rules()).toBe(before);
}

beforeAll(async () => {
  site = await RoutedSite.open(["--wireguard-go"]);
  [s1, s2, near, far] = ["s1", "s2", "near", "far"].map((name) => site.cluster.host(name)) as [
    Host,
    Host,
    Host,
    Host,
  ];
  const server = site.cluster.lab.addHost("partner", 4);
  ip(server, `address add ${partner.ip4}/24 dev eth0`, `address add ${partner.ip6}/64 dev eth0 nodad`);
  // Its answers by UDP must come from the address that was asked.
  ip(server, `route replace default via 10.77.4.1 src ${partner.ip4}`);
  for (const each of [server, site.db]) await serveSources(each);
  await site.change("network create secret --pool 10.93.0.0/16 --pool fd93::/64 --encrypt");
  // Linux sends no ICMPv6 error of its own to the first address of a block behind WireGuard, which it takes for anycast.
  await site.attach("far", "secret");
  secret = await site.attach("far", "secret");
}, 180_000);
afterAll(() => site?.cluster.dispose());

describe("a client behind WireGuard learns a smaller MTU", { timeout: 120_000 }, () => {
  async function expectMtu(address: string, mtu: number): Promise<void> {
    await waitFor("the route", () => sourceAt(secret.container, address));
    await waitFor(`the MTU to ${address}`, () => {
      secret.container.tryRun(["ping", "-c1", "-W1", "-Mdo", "-s1320", address]);
      return secret.container.run(["ip", "route", "get", address]).includes(`mtu ${mtu}`);
    });
  }

  test("from a router between the gateway and the range", async () => {
    const { router } = site.cluster.lab;
    ip(router, "link set s4 mtu 1300");
    onTestFinished(() => ip(router, "link set s4 mtu 1500"));
    for (const range of [partner.range4, partner.range6]) await addRoute(range);
    for (const address of [partner.ip4, partner.ip6]) await expectMtu(address, 1300);
  });

  test("from the gateway itself", async () => {
    ip(s1, "link set eth1 mtu 1310");
    onTestFinished(() => ip(s1, "link set eth1 mtu 1500"));
    for (const range of [lan.range4, lan.range6]) await addRoute(range);
    for (const address of [lan.db4, lan.db6]) await expectMtu(address, 1310);
  });
});

describe("a route of the gateway's host that prescribes a source address", { timeout: 120_000 }, () => {
  const floating4 = "10.77.1.200";
  const floating6 = "fd77:0:0:1::200";

  test("gives containers and hosts that address, as the command prints", async () => {
    ip(
      s1,
      `address add ${floating4}/32 dev eth0`,
      `address add ${floating6}/128 dev eth0 nodad preferred_lft 0`,
      `route add ${partner.range4} via 10.77.1.1 src ${floating4}`,
      `route add ${partner.range6} via fd77:0:0:1::1 src ${floating6}`,
    );
    onTestFinished(() =>
      ip(
        s1,
        `route delete ${partner.range6}`,
        `address delete ${floating4}/32 dev eth0`,
        `address delete ${floating6}/128 dev eth0`,
      ),
    );
    for (const [range, address, source] of [
      [partner.range4, partner.ip4, floating4],
      [partner.range6, partner.ip6, floating6],
    ] as const) {
      expect(await addRoute(range)).toContain(`must admit ${source}, `);
      for (const from of [secret.container, far]) await comesFrom(from, address, source);
      const low = { localPort: 800 };
      expect((await seenBy(secret.container, address, low))?.port).toBeGreaterThan(1023);
      expect((await seenBy(far, address, low))?.port).toBeLessThan(1024);
    }
    await expectSettled();
  });

  test("ends its flows when the address is removed", async () => {
    const route = "route replace default via 10.77.1.1";
    ip(s1, `address add ${floating4}/32 dev eth0`, `${route} src ${floating4}`);
    await addRoute(partner.range4, "s1");
    const sender = secret.container.start(askCommand(partner.ip4, { protocol: "udp", times: 600 }));
    onTestFinished(() => sender.killHard().then(() => undefined));
    await waitFor("the first answer", () => sender.stdout.includes(`${floating4} `));
    ip(s1, route, `address delete ${floating4}/32 dev eth0`);
    await waitFor("the other address", () => sender.stdout.includes(`${s1.address} `));
  });
});

describe("a gateway is passed over", { timeout: 120_000 }, () => {
  test("while a new bridge of its containers covers the range", async () => {
    await addRoute(partner.range4);
    await comesFrom(secret.container, partner.ip4, s1.address);
    await addBridge("compose", "10.77.4.1/23", `${partner.ip4}/23`);
    await comesFrom(secret.container, partner.ip4, s2.address);
    expect(shown(partner.range4)).toMatch(/s1 +failed .*bridge compose/);
    ip(s1, "link delete compose");
    await expect.poll(() => shown(partner.range4), slowly).toMatch(/s1 +ready/);
  });

  test("while its link to the range does not forward", async () => {
    await addRoute(lan.range4);
    await comesFrom(secret.container, lan.db4, "10.0.5.1");
    s1.run(["sysctl", "-qw", "net.ipv4.conf.eth1.forwarding=0"]);
    await comesFrom(secret.container, lan.db4, "10.0.5.2");
    expect(shown(lan.range4)).toMatch(/s1 +failed .*does not forward on eth1/);
    s1.run(["sysctl", "-qw", "net.ipv4.conf.eth1.forwarding=1"]);
    await expect.poll(() => shown(lan.range4), slowly).toMatch(/s1 +ready/);
  });

  test("when the bridge of its LAN loses the cable, though a virtual machine keeps its carrier", async () => {
    ip(s1, "address delete 10.0.5.1/24 dev eth1");
    await addBridge("vmbr0", "10.0.5.1/24", "10.0.5.50/24");
    // A veth would count as the port of a guest.
    ip(s1, "link add nic link eth1 up type macvlan mode passthru", "link set nic master vmbr0");
    await addRoute(lan.range4);
    await comesFrom(secret.container, lan.db4, "10.0.5.1");
    ip(site.cluster.lab.router, "link set p-s1-5 down");
    await comesFrom(secret.container, lan.db4, "10.0.5.2");
    await site.change(`route update ${lan.range4} --via s1 --yes`);
    expect(await site.change(`route update ${lan.range4} --via s1`)).toMatch(/s1 +ready/);
    await comesFrom(secret.container, "10.0.5.50", "10.0.5.1");
  });
});

test("a bridge at the edge of a wide range stays closed", { timeout: 120_000 }, async () => {
  await addBridge("edge", "172.16.0.254/24", "172.16.0.2/24");
  expect(await addRoute("172.16.0.0/12", "s1")).toMatch(/s1 +ready .*default route/);
  expect(await sourceAt(secret.container, "172.16.0.2")).toBeUndefined();
});
