/** A connection to the range of a route keeps its way, and both of its ends get a reset when it cannot. */
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import {
  type Client,
  comesFrom,
  gatewayOf,
  lan,
  RoutedSite,
  routesRow,
  type Session,
  Sessions,
  serveSources,
  sourceAt,
} from "../lab/routed-site.ts";

/** Every node reaches it by its default route. */
const partner = {
  range4: "10.77.4.0/24",
  range6: "fd77:0:0:4::/64",
  ip4: "10.77.4.100",
  ip6: "fd77:0:0:4::100",
} as const;

let site: RoutedSite;
let [s1, late, near, far] = [] as unknown as [Host, Host, Host, Host];
let [client, secret] = [] as unknown as [Client, Client];
let [atDb, atPartner] = [] as unknown as [Sessions, Sessions];

function ip(place: Pick<Host, "run">, ...commands: readonly string[]): void {
  for (const command of commands) place.run(["ip", ...command.split(" ")]);
}

async function addRoute(range: string, more: string): Promise<void> {
  onTestFinished(async () => {
    near.tryRun(near.heddle("route", "rm", range));
    await site.change("wait");
  });
  await site.change(`route add ${range} ${more}`);
}

async function expectAlive(sessions: readonly Session[]): Promise<void> {
  expect(await Promise.all(sessions.map(({ ask }) => ask()))).toEqual(sessions.map(({ source }) => source));
}

async function restart(host: Host, meanwhile?: () => unknown): Promise<void> {
  await site.cluster.fabric.agent(host).killHard();
  await meanwhile?.();
  await site.cluster.startAgent(host);
}

/** Starts the agent on a kernel without its rules and flows. */
function reboot(host: Host, meanwhile?: () => unknown): Promise<void> {
  const rules = "for f in 4 6; do while ip -$f rule delete protocol 72; do :; done; done";
  return restart(host, () => {
    host.run(["sh", "-c", `nft flush ruleset; conntrack -F; ${rules}`]);
    return meanwhile?.();
  });
}

/** Loads a table of nftables, and returns the function that deletes it. */
function addTable(host: Pick<Host, "run" | "tryRun">, chain: string): () => void {
  host.run(["nft", "-f", "-"], { input: `table inet site { chain c { ${chain}; }; }` });
  const remove = () => void host.tryRun(["nft", "delete", "table", "inet", "site"]);
  onTestFinished(remove);
  return remove;
}

const hasSpare = (host: Host) => waitFor(`a spare of ${host.name}`, () => routesRow(host)?.state === "ok");

beforeAll(async () => {
  site = await RoutedSite.open(["--wireguard-go", "--fast-path"], "near", { late: 2 });
  [s1, late, near, far] = ["s1", "late", "near", "far"].map((name) => site.cluster.host(name)) as [
    Host,
    Host,
    Host,
    Host,
  ];
  const server = site.cluster.lab.addHost("partner", 4);
  ip(server, `address add ${partner.ip4}/24 dev eth0`, `address add ${partner.ip6}/64 dev eth0 nodad`);
  for (const each of [server, site.db]) await serveSources(each);
  [atDb, atPartner] = await Promise.all([Sessions.serve(site.db), Sessions.serve(server)]);
  await site.change("network create secret --pool 10.93.0.0/16 fd93::/64 --encrypt");
  await site.change("network create plain --pool 10.91.0.0/16 --no-masquerade");
  client = await site.attach("far", "demo");
  secret = await site.attach("far", "secret");
}, 180_000);
afterAll(() => site?.cluster.dispose());

describe("a change of a route", { timeout: 180_000 }, () => {
  test("cuts no open connection, whatever it adds", async () => {
    const plain = await site.attach("far", "plain");
    const onGateway = await site.attach("s1", "plain");
    ip(
      site.cluster.lab.router,
      `route add ${plain.ipv4} via ${far.address}`,
      `route add ${onGateway.ipv4} via ${s1.address}`,
    );
    const open: Session[] = [];
    const openFrom = async (from: Client["container"] | Host, address: string = partner.ip4) => {
      const session = await atPartner.open(from, address);
      open.push(session);
      return session.source;
    };
    for (const from of [client.container, secret.container, far])
      expect(await openFrom(from)).toBe(far.address);
    for (const each of [plain, onGateway]) expect(await openFrom(each.container)).toBe(each.ipv4);
    const own6 = await openFrom(secret.container, partner.ip6);

    await addRoute(partner.range4, "--via s1 --network demo plain");
    await addRoute(partner.range6, "--via s1 --network secret");
    await expectAlive(open);
    for (const each of [client, plain, onGateway]) expect(await openFrom(each.container)).toBe(s1.address);
    expect(await openFrom(secret.container, partner.ip6)).not.toBe(own6);
    for (const from of [secret.container, far]) expect(await openFrom(from)).toBe(far.address);

    await site.change(`route update ${partner.range4} --via s2 s1 --network demo plain secret --nodes`);
    await restart(far);
    await site.change("wait");
    await expectAlive(open);
    for (const from of [secret.container, far]) expect(await sourceAt(from, partner.ip4)).toBe(s1.address);

    expect(await openFrom(far)).toBe(s1.address);
    await site.change(`route update ${partner.range4} --via far near s2 s1`);
    await expectAlive(open);
  });

  test("resets both ends of the connections through a gateway that it removes, and of a removed route", async () => {
    await addRoute(partner.range4, "--via s1 s2 --network demo secret --nodes");
    for (const change of [`update ${partner.range4} --via s2 --yes`, `rm ${partner.range4}`]) {
      const open = await Promise.all(
        [client.container, secret.container, far].map((from) => atPartner.open(from, partner.ip4)),
      );
      await site.change(`route ${change}`);
      for (const session of open) await Promise.all([session.clientReset(), session.serverReset()]);
    }
  });
});

describe("the return of the first gateway", { timeout: 240_000 }, () => {
  test("resets the connections that it had, moves no node, and needs no server", async () => {
    for (const range of [lan.range4, lan.range6])
      await addRoute(range, "--via s1 s2 --network demo secret --nodes");
    const openAll = () =>
      Promise.all([
        atDb.open(client.container, lan.db4),
        atDb.open(secret.container, lan.db6),
        atDb.open(far, lan.db4),
      ]);
    const lost = await openAll();
    expect(lost.map(({ source }) => source)).toEqual(["10.0.5.1", "fd05::1", "10.0.5.1"]);
    await site.cluster.fabric.server.killHard();
    site.cluster.lab.cable(s1, false);
    for (const session of lost) await session.clientReset();
    const open = await openAll();
    expect(open.map(({ source }) => source)).toEqual(["10.0.5.2", "fd05::2", "10.0.5.2"]);
    await restart(far);
    site.cluster.lab.cable(s1, true);
    for (const session of lost) await session.serverReset();
    await hasSpare(far);
    await expectAlive(open);
    await site.cluster.fabric.startServer();
    await site.cluster.connected();

    await reboot(near);
    await site.cluster.connected();
    await site.change("wait");
    expect([near, far].map(gatewayOf), "a relay without its kernel's state, as after a reboot").toEqual([
      "s2",
      "s2",
    ]);
    await expectAlive(open);
  });

  test("after a link was set down resets its servers, and leaves a new client and its own containers with the spare", async () => {
    const own = await site.attach("s1", "demo");
    await addRoute(lan.range4, "--via s1 s2 --network demo");
    const openAll = () => Promise.all([own, client].map(({ container }) => atDb.open(container, lan.db4)));
    const lost = await openAll();
    await site.change("wait");
    ip(s1, "link set eth1 down");
    for (const session of lost) await session.clientReset();
    await comesFrom(own.container, lan.db4, "10.0.5.2");
    const open = await openAll();
    ip(s1, "link set eth1 up");
    for (const session of lost) await session.serverReset();
    for (const host of [s1, far]) await hasSpare(host);
    await restart(s1);
    await site.cluster.connected();
    await site.change("wait");
    await expectAlive(open);

    expect(routesRow(late)).toBeUndefined();
    const { container } = await site.attach("late", "demo");
    expect((await atDb.open(container, lan.db4)).source).toBe("10.0.5.2");
  });

  test("after a loss of its carrier resets its servers, also as a relay and behind a port that forwards late", async () => {
    const { lab } = site.cluster;
    lab.addUplink(near, "eth1", 5);
    onTestFinished(() => ip(near, "link delete eth1"));
    ip(near, "address add 10.0.5.3/24 dev eth1");
    await addRoute(lan.range4, "--via near s2 --network demo");
    const lost = await atDb.open(client.container, lan.db4);
    expect(lost.source).toBe("10.0.5.3");
    ip(lab.router, "link set p-near-5 down");
    await lost.clientReset();
    await waitFor("the relay to move", () => gatewayOf(near) === "s2");
    const open = addTable(site.db, "type filter hook input priority 0; ip saddr 10.0.5.3 counter drop");
    ip(lab.router, "link set p-near-5 up");
    await waitFor("a lost prompt", () => /packets [1-9]/.test(site.db.run(["nft", "list", "ruleset"])));
    open();
    await lost.serverReset();
  });

  test("that is a relay makes it follow the other nodes", async () => {
    await addRoute(partner.range4, "--via near s1 --network demo");
    const lost = await atPartner.open(client.container, partner.ip4);
    expect(lost.source).toBe(near.address);
    site.cluster.lab.cable(near, false);
    await lost.clientReset();
    const open = await atPartner.open(client.container, partner.ip4);
    site.cluster.lab.cable(near, true);
    await lost.serverReset();
    await waitFor("the relay to follow", () => gatewayOf(near) === "s1");
    await expectAlive([open]);
    await site.cluster.connected();
  });
});

test("the only gateway resets both ends after its reboot, and after a new address", {
  timeout: 180_000,
}, async () => {
  const s2 = site.cluster.host("s2");
  await addRoute(lan.range4, "--via s2 --network demo");
  const beforeReboot = await atDb.open(client.container, lan.db4);
  await site.change("wait");
  await reboot(s2, () => waitFor("the silence", () => routesRow(far)?.state !== "ok"));
  await Promise.all([beforeReboot.serverReset(), beforeReboot.clientReset()]);
  await site.cluster.connected();

  await comesFrom(client.container, lan.db4, "10.0.5.2");
  const beforeMove = await atDb.open(client.container, lan.db4);
  await site.change("wait");
  s2.run(["sysctl", "-qw", "net.ipv4.conf.eth1.promote_secondaries=1"]);
  ip(s2, "address add 10.0.5.12/24 dev eth1", "address delete 10.0.5.2/24 dev eth1");
  await beforeMove.clientReset();
  ip(s2, "address add 10.0.5.2/24 dev eth1", "address delete 10.0.5.12/24 dev eth1");
  await beforeMove.serverReset();
});

test("a short loss of the only gateway's carrier ends no connection", { timeout: 120_000 }, async () => {
  await addRoute(lan.range4, "--via s2 --network demo");
  const session = await atDb.open(client.container, lan.db4);
  ip(site.cluster.lab.router, "link set p-s2-5 down");
  await waitFor("the loss", () => routesRow(far)?.state !== "ok");
  ip(site.cluster.lab.router, "link set p-s2-5 up");
  await hasSpare(far);
  await expectAlive([session]);
});

describe("a container with two networks", { timeout: 120_000 }, () => {
  test("takes the route of its second one, and keeps its open connections", async () => {
    const { container } = await site.attach("far", "demo");
    await site.attach("far", "secret", container);
    const open = [await atPartner.open(container, partner.ip4), await atPartner.open(container, partner.ip6)];
    for (const range of [partner.range4, partner.range6]) await addRoute(range, "--via s1 --network secret");
    for (const address of [partner.ip4, partner.ip6])
      expect(await sourceAt(container, address)).toBe(await sourceAt(s1, address));
    await expectAlive(open);
    expect(await sourceAt(client.container, partner.ip4)).toBe(far.address);
  });

  test("has that route when its attachment ends", async () => {
    await addRoute(partner.range4, "--via s1 --network secret");
    const { container } = await site.attach("far", "demo");
    await site.attach("far", "secret", container);
    expect(container.run(["ip", "route", "get", partner.ip4])).toContain("dev eth1");
  });

  test("is reported if another interface has a subnet in the range", async () => {
    const { container } = await site.attach("far", "demo");
    ip(container, "link add own up type bridge", "address add 10.0.5.65/28 dev own");
    const { ipv4 } = await site.attach("far", "secret", container);
    await addRoute(lan.range4, "--via s1 --network secret");
    expect(routesRow(far, "container routes")?.summary).toContain(`${ipv4} has another way to 10.0.5.78`);
    await site.change(`route rm ${lan.range4}`);
    expect(routesRow(far, "container routes")).toBeUndefined();
  });
});

test("the status reports whatever takes the range from a host, until the fix", {
  timeout: 180_000,
}, async () => {
  for (const range of [lan.range4, lan.range6]) await addRoute(range, "--via s1 --network secret --nodes");
  const vpn = `route add ${lan.db4} dev eth0 table 52`;
  const cases: readonly (readonly [
    Host,
    cause: readonly string[],
    fix: readonly string[],
    summary: string,
  ])[] = [
    [
      far,
      [vpn, "rule add lookup 52 priority 5270"],
      ["rule add lookup 52 priority 7274", "rule delete priority 5270"],
      `${lan.db4} to eth0`,
    ],
    [
      far,
      [`-6 rule add to ${lan.range6} prohibit priority 100`],
      ["-6 rule delete priority 100"],
      "discards packets for fd05::1",
    ],
    [
      far,
      [`route add local ${lan.range4} dev lo`],
      [`route delete local ${lan.range4} dev lo`],
      "10.0.5.1 to lo",
    ],
    [
      far,
      ["link add br0 up type bridge", "address add 10.0.5.1/24 dev br0"],
      ["link delete br0"],
      `subnet ${lan.range4}`,
    ],
    [
      s1,
      [vpn, "rule add from 10.93.0.0/16 lookup 52 priority 100"],
      ["rule delete priority 100"],
      `${lan.db4} to eth0`,
    ],
  ];
  for (const [host, cause, fix, summary] of cases) {
    ip(host, ...cause);
    await expect.poll(() => routesRow(host)?.summary).toContain(summary);
    expect(routesRow(host)?.problems?.map(({ code }) => code)).toEqual(["route-range-taken"]);
    ip(host, ...fix);
    await hasSpare(host);
    await comesFrom(secret.container, lan.db4, "10.0.5.1");
  }
  const translate = `ip daddr ${lan.db4} dnat ip to ${partner.ip4}`;
  const removeNat = addTable(far, `type nat hook prerouting priority -100; ${translate}`);
  expect(await sourceAt(secret.container, lan.db4)).toBe(far.address);
  await site.change("wait");
  expect(routesRow(far)?.summary).toContain(`translates packets for ${lan.db4} to ${partner.ip4}`);
  removeNat();
  far.run(["conntrack", "-D", "-d", lan.db4]);
  await site.change("wait");
  expect(routesRow(far)?.state).toBe("ok");

  const removeDrop = addTable(far, `type filter hook forward priority 0; ip daddr ${lan.range4} drop`);
  await waitFor("the firewall's report", () =>
    routesRow(far, "host")?.summary.includes(`route to ${lan.range4}`),
  );
  removeDrop();

  ip(far, `route add blackhole ${lan.range4}`);
  await site.change("wait");
  expect(await sourceAt(secret.container, lan.db4), "the table main takes nothing").toBe("10.0.5.1");
  expect(routesRow(far)?.state).toBe("ok");
});
