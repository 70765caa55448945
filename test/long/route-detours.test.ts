/** Packets that would not go where their route leads: into the bridges of hosts, and through a relay to another gateway. */
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { type Background, waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import {
  askCommand,
  type Client,
  comesFrom,
  echoPort,
  gatewayOf,
  lan,
  RoutedSite,
  Sessions,
  seenBy,
  serveSources,
  sourceAt,
} from "../lab/routed-site.ts";

let site: RoutedSite;
let [s1, near, far] = [] as unknown as [Host, Host, Host];
let [client, secret] = [] as unknown as [Client, Client];

async function addRoute(range: string, more: string): Promise<void> {
  onTestFinished(() => site.change(`route rm ${range}`).then(() => undefined));
  await site.change(`route add ${range} ${more}`);
}

/** Loads a table of nftables until the test ends. */
function addTable(host: Pick<Host, "run">, chains: string): void {
  host.run(["nft", "-f", "-"], { input: `table inet site { ${chains}; }` });
  onTestFinished(() => void host.run(["nft", "delete", "table", "inet", "site"]));
}

beforeAll(async () => {
  site = await RoutedSite.open(["--wireguard-go"], "near");
  [s1, near, far] = ["s1", "near", "far"].map((name) => site.cluster.host(name)) as [Host, Host, Host];
  await serveSources(site.db);
  await site.change("network create secret --pool 10.93.0.0/16 --encrypt");
  client = await site.attach("far", "demo");
  secret = await site.attach("far", "secret");
}, 180_000);
afterAll(() => site?.cluster.dispose());

describe("a range that contains the bridges of the hosts", { timeout: 120_000 }, () => {
  const guest = "172.17.0.2";
  const guests = new Map<Host, Background>();
  const published = { port: 8003 };
  const publishing = `chain c { type nat hook prerouting priority -100; fib daddr type local tcp dport ${published.port} dnat ip to ${guest}:${echoPort}; }`;

  beforeAll(async () => {
    for (const host of [s1, far]) {
      const container = host.addContainer("guest");
      const commands = [
        "link add br0 up type bridge",
        "address add 172.17.0.1/16 dev br0",
        `link add veth0 up master br0 type veth peer name eth0 netns ${container.attachment.netns}`,
      ];
      for (const command of commands) host.run(["ip", ...command.split(" ")]);
      for (const command of [
        "link set eth0 up",
        `address add ${guest}/16 dev eth0`,
        "route add default via 172.17.0.1",
      ])
        container.run(["ip", ...command.split(" ")]);
      guests.set(host, await serveSources(container));
    }
  });

  test("opens only the published ports of the gateway's bridge", async () => {
    addTable(s1, publishing);
    await addRoute("172.16.0.0/12", "--via s1 --network demo --nodes");
    for (const from of [client.container, near]) expect(await sourceAt(from, guest)).toBeUndefined();
    expect(await seenBy(near, "172.17.0.1", published)).toBeDefined();
  });

  test("leaves a container the published ports of its own node", async () => {
    addTable(far, publishing);
    await addRoute("172.16.0.0/12", "--via s1 --network demo");
    const seen = await seenBy(client.container, far.address, published);
    await expect.poll(() => guests.get(far)?.stdout).toContain(`${seen?.ip} ${seen?.port}`);
  });

  test("a route to the bridge's own subnet opens it", async () => {
    await addRoute("172.17.0.0/16", "--via s1 --nodes");
    await comesFrom(near, guest, "172.17.0.1");
  });
});

describe("a client that reaches its first gateway through a relay", { timeout: 180_000 }, () => {
  async function cutFarFromS1(): Promise<void> {
    const between = (from: Host, to: Host) => `ip saddr ${from.address} ip daddr ${to.address} drop`;
    const rules = `${between(far, s1)}; ${between(s1, far)}; meta nfproto ipv6 drop`;
    addTable(site.cluster.lab.router, `chain c { type filter hook forward priority 0; ${rules}; }`);
    await waitFor("the relay", () => /^s1 .* relay/m.test(far.run(far.heddle("node", "ls"))), 60_000);
  }

  test("stays with the spare, as the relay does, also after its reboot", async () => {
    const s2 = site.cluster.host("s2");
    await cutFarFromS1();
    await addRoute(lan.range4, "--via s1 s2 --network secret");
    await comesFrom(secret.container, lan.db4, "10.0.5.1");
    s1.run(["ip", "link", "set", "eth1", "down"]);
    for (const host of [near, far]) await waitFor("the spare", () => gatewayOf(host) === "s2");
    s1.run(["ip", "link", "set", "eth1", "up"]);
    await site.cluster.fabric.agent(far).killHard();
    await site.cluster.startAgent(far);
    const { stdout } = await secret.container.runAsync(askCommand(lan.db4, { protocol: "udp", times: 60 }));
    expect(gatewayOf(far)).toBe("s2");
    expect(stdout.split("10.0.5.2 ").length).toBeGreaterThan(50);

    const session = await (await Sessions.serve(site.db)).open(secret.container, lan.db4);
    // The first gateway has become a client of the spare too.
    for (const host of [far, s1, near]) await site.cluster.fabric.agent(host).killHard();
    near.run(["sh", "-c", "nft flush ruleset; conntrack -F; while ip rule delete protocol 72; do :; done"]);
    const idle = () => !s2.run(["nft", "list", "table", "inet", "heddle"]).includes("{ ip expires");
    await waitFor("the spare to seem unused", idle);
    await site.cluster.startAgent(near);
    expect(gatewayOf(near), "the relay after a reboot").toBe("s2");
    for (const host of [far, s1]) await site.cluster.startAgent(host);
    await site.cluster.connected();
    await site.change("wait");
    expect([near, far].map(gatewayOf)).toEqual(["s2", "s2"]);
    expect(await session.ask()).toBe("10.0.5.2");
  });

  test("follows a relay that is a gateway itself", async () => {
    await cutFarFromS1();
    await addRoute("10.77.3.0/24", "--via near --network secret");
    await site.change("route update 10.77.3.0/24 --via s1 near");
    expect([near, far].map(gatewayOf)).toEqual(["near", "near"]);
  });

  test("passes through such a relay while its firewall blocks the range", async () => {
    const partner = site.cluster.lab.addHost("partner", 4);
    await serveSources(partner);
    await cutFarFromS1();
    await addRoute("10.77.4.0/24", "--via near s1 --network secret");
    await comesFrom(secret.container, partner.address, near.address);
    const accepted = ['iifname "hd*"', 'oifname "hd*"', 'oifname "heddle*"'].map((each) => `${each} accept`);
    addTable(near, `chain c { type filter hook forward priority 0; policy drop; ${accepted.join("; ")}; }`);
    await comesFrom(secret.container, partner.address, s1.address, 60_000);
    expect(near.run(near.heddle("route", "ls"))).toContain("near (blocked)");
  });
});

test("a relay without containers passes over a gateway whose WireGuard is silent", {
  timeout: 120_000,
}, async () => {
  await addRoute(lan.range4, "--via s1 s2 --network secret");
  addTable(s1, "chain c { type filter hook input priority 0; udp dport 51873 drop; }");
  await waitFor("the spare", () => gatewayOf(near) === "s2", 40_000);
});
