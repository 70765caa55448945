/** Gateways that are alive and of no use, and the hosts that `--nodes` must not cut off from their servers. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import { commandPoll } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import {
  askCommand,
  type Client,
  comesFrom,
  lan,
  RoutedSite,
  routesRow,
  Sessions,
  serveSources,
  sourceAt,
} from "../lab/routed-site.ts";
import { startAgent, startServer } from "../lab/start.ts";

const slowly = { ...commandPoll, timeout: 30_000 };

let site: RoutedSite;
let [s1, s2, near, far] = [] as unknown as [Host, Host, Host, Host];
let [client, secret] = [] as unknown as [Client, Client];

/** Adds a route through both gateways until the test ends. */
async function addRoute(range: string, more = "--network demo secret"): Promise<string> {
  onTestFinished(() => site.change(`route rm ${range}`).then(() => undefined));
  return site.change(`route add ${range} --via s1 s2 ${more}`);
}

/** Loads a table of nftables until the test ends. */
function addTable(host: Host, chains: string): void {
  host.run(["nft", "-f", "-"], { input: `table inet site { ${chains}; }` });
  onTestFinished(() => void host.run(["nft", "delete", "table", "inet", "site"]));
}

/** Takes the LAN from s1 until the test ends. */
function loseLan(): void {
  s1.run(["ip", "link", "set", "eth1", "down"]);
  onTestFinished(() => void s1.run(["ip", "link", "set", "eth1", "up"]));
}

const shown = (range: string) => near.run(near.heddle("route", "show", range));
const tokenOf = (...options: readonly string[]) =>
  (site.cluster.fabric.ask(near, "token", "create", ...options) as { token: string }).token;

beforeAll(async () => {
  site = await RoutedSite.open(["--wireguard-go"]);
  [s1, s2, near, far] = ["s1", "s2", "near", "far"].map((name) => site.cluster.host(name)) as [
    Host,
    Host,
    Host,
    Host,
  ];
  await serveSources(site.db);
  await site.change("network create secret --pool 10.93.0.0/16 --encrypt");
  client = await site.attach("far", "demo");
  secret = await site.attach("far", "secret");
}, 180_000);
afterAll(() => site?.cluster.dispose());

describe("a gateway is passed over", { timeout: 120_000 }, () => {
  test("after the loss of its LAN, whatever else changes in the route", async () => {
    await addRoute(lan.range4);
    loseLan();
    await comesFrom(client.container, lan.db4, "10.0.5.2");
    expect(await site.change(`route update ${lan.range4} --network demo --yes`)).toMatch(/s1 +failed/);
    expect(await site.change(`route update ${lan.range4} --via s1 s2`)).toMatch(/s1 +ready .*default route/);
  });

  test("after the loss of a LAN that is only a part of the range", async () => {
    expect(await addRoute("10.0.0.0/16")).toMatch(/must admit .*10\.0\.5\.1, .*10\.0\.5\.2\./);
    const { router } = site.cluster.lab;
    addTable(
      router,
      `chain c { type filter hook prerouting priority 0; iifname != s5 ip daddr ${lan.range4} counter; }`,
    );
    const sender = client.container.start(askCommand(lan.db4, { protocol: "udp", times: 600 }));
    onTestFinished(() => sender.killHard().then(() => undefined));
    await waitFor("the first answer", () => sender.stdout.includes("10.0.5.1 "));
    loseLan();
    await waitFor("the spare", () => sender.stdout.includes("10.0.5.2 "));
    expect(router.run(["nft", "list", "table", "inet", "site"])).toContain("packets 0 ");
  });

  test("while its firewall blocks the range, but not while connections pass it", async () => {
    await addRoute(lan.range4);
    await comesFrom(client.container, lan.db4, "10.0.5.1");
    // The checks of the host take this firewall for closed too.
    const forward =
      'type filter hook forward priority 0; policy drop; ct state established accept; iifname "hd*" accept';
    addTable(s2, `chain c { ${forward}; ip daddr ${lan.db4} accept; }`);
    await expect.poll(() => shown(lan.range4), slowly).toMatch(/s2 +blocked +10\.0\.5\.2 +its firewall/);
    const rules = () => s2.run(["nft", "-a", "list", "chain", "inet", "heddle", "routes_probes"]);
    const before = rules();
    const sessions = await Sessions.serve(site.db);
    await site.change("wait");
    expect(rules(), "the agent finds its rule as it wrote it").toBe(before);
    site.cluster.lab.cable(s1, false);
    await comesFrom(client.container, lan.db4, "10.0.5.2");
    const session = await sessions.open(client.container, lan.db4);
    await expect.poll(() => shown(lan.range4), slowly).toMatch(/s2 +ready/);
    site.cluster.lab.cable(s1, true);
    await site.cluster.fabric.agent(s2).killHard();
    await site.cluster.startAgent(s2);
    await site.cluster.connected();
    await waitFor("the diagnosis", () => routesRow(s2, "host")?.summary.includes(lan.range4));
    await waitFor("the return", () => routesRow(far)?.state === "ok");
    const { stdout } = await client.container.runAsync(askCommand(lan.db4, { protocol: "udp", times: 40 }));
    expect(stdout).not.toContain("10.0.5.1 ");
    expect(await session.ask()).toBe("10.0.5.2");
    s2.run(["nft", "add", "rule", "inet", "site", "c", "accept"]);
    for (const via of ["s1 --yes", "s1 s2"]) await site.change(`route update ${lan.range4} --via ${via}`);
    await comesFrom(client.container, lan.db4, "10.0.5.1");
    addTable(s1, `chain c { ${forward}; }`);
    await comesFrom(client.container, lan.db4, "10.0.5.2");
  });

  test("for an encrypted network while its WireGuard is silent, but not while only its agent is", async () => {
    await addRoute(lan.range4);
    await comesFrom(secret.container, lan.db4, "10.0.5.1");
    const sender = secret.container.start(askCommand(lan.db4, { protocol: "udp", times: 600 }));
    onTestFinished(() => sender.killHard().then(() => undefined));
    const answers = () => sender.stdout.split("\n").length;
    await site.cluster.fabric.agent(s1).killHard();
    await waitFor("ten seconds of answers", () => answers() > 100);
    await site.cluster.startAgent(s1);
    await site.cluster.fabric.agent(far).killHard();
    await site.cluster.startAgent(far);
    const afterStart = answers();
    await waitFor("five seconds of answers", () => answers() > afterStart + 50);
    expect(sender.stdout).not.toContain("10.0.5.2 ");
    addTable(s1, "chain c { type filter hook input priority 0; udp dport 51873 drop; }");
    await comesFrom(secret.container, lan.db4, "10.0.5.2");
  });
});

test("the nodes in a route's range find their direct paths", { timeout: 120_000 }, async () => {
  await addRoute("10.77.1.0/24");
  const { ipv4 } = await site.attach("s1", "demo");
  await site.attach("s2", "demo");
  for (const host of [s1, s2]) await site.cluster.fabric.agent(host).killHard();
  for (const host of [s1, s2]) await site.cluster.startAgent(host);
  await waitFor("a direct path", () => s2.run(["ip", "route", "get", ipv4]).includes("dev eth0"));
  expect(near.run(near.heddle("flows", "--dropped"))).not.toContain("7272/udp");
});

describe("--nodes", { timeout: 120_000 }, () => {
  const range = "10.77.3.0/24";

  test("lets a node whose lease has ended look up its server, though the name server is in the range", async () => {
    const { lab } = site.cluster;
    const names = lab.addHost("names", 3);
    const laptop = lab.addHost("laptop", 2);
    const zone = [`--address=/heddle.corp.example/${near.address}`, "--local=/corp.example/"];
    names.start(["dnsmasq", "-k", "--conf-file=", "--pid-file=", "--no-resolv", ...zone]);
    await serveSources(names);
    const file = join(laptop.confDir, "resolv.conf");
    writeFileSync(file, `nameserver ${names.address}\noptions timeout:1\n`);
    await site.change("lease --ephemeral 15s");
    await addRoute(range, "--nodes");
    const spec = {
      servers: ["heddle.corp.example:8502"],
      token: tokenOf("--ephemeral"),
      prefix: ["unshare", "--mount", "sh", "-c", `mount --bind ${file} /etc/resolv.conf && exec "$@"`, "sh"],
      options: ["--no-docker", "--wireguard-go"],
    };
    const agent = await startAgent(laptop, spec);
    await comesFrom(laptop, names.address, s1.address);
    await agent.killHard();
    const lease = () => laptop.run(["nft", "list", "set", "inet", "heddle", "node_lease"]);
    await waitFor("the lease to end", () => !lease().includes("elements"), 40_000);
    await startAgent(laptop, spec);
    await waitFor("the server", () => routesRow(laptop, "server")?.state === "ok", 60_000);
    await comesFrom(laptop, names.address, s1.address);
  });

  test("leaves the store of a server alone", async () => {
    const lab = new Lab();
    onTestFinished(() => lab.dispose());
    const [home, gateway, store, beside] = [1, 1, 3, 3].map((segment, index) =>
      lab.addHost(`h${index}`, segment),
    ) as [Host, Host, Host, Host];
    const url = `http://${store.address}:2379`;
    store.start([
      "etcd",
      "--data-dir",
      store.dataDir,
      "--listen-client-urls",
      url,
      "--advertise-client-urls",
      url,
    ]);
    await Promise.all([store, beside].map((host) => serveSources(host)));
    await waitFor("etcd", () => home.run(["curl", "-s", `${url}/health`]).includes("true"));
    await startServer(home, { options: ["--store", `etcd:${url}`, "--http", "127.0.0.1:8510"] });
    const { token } = JSON.parse(home.run(home.heddle("token", "create", "--uses", "2", "--json"))) as {
      token: string;
    };
    for (const host of [home, gateway])
      await startAgent(host, { servers: [home], token, options: ["--no-docker"] });
    await waitFor("the route", () =>
      home.run(home.heddle("route", "add", range, "--via", gateway.name, "--nodes")),
    );
    await comesFrom(home, beside.address, gateway.address);
    expect(await sourceAt(home, store.address)).toBe(home.address);
  });
});

test("another machine with the name of a gateway is none", { timeout: 120_000 }, async () => {
  await site.change(`route add ${lan.range4} --via s2 s1 --network demo`);
  await comesFrom(client.container, lan.db4, "10.0.5.2");
  await site.cluster.fabric.agent(s2).killHard();
  site.cluster.lab.cable(s2, false);
  await waitFor("s2 to be forgotten", () => near.run(near.heddle("node", "forget", "s2", "--force")), 60_000);
  const options = ["--node", "s2", "--no-docker", "--wireguard-go"];
  await startAgent(site.cluster.lab.addHost("other", 2), { servers: [near], token: tokenOf(), options });
  await expect.poll(() => shown(lan.range4), slowly).toMatch(/s2 +failed +- +it is another machine/);
  await site.change("wait");
  expect(await sourceAt(client.container, lan.db4)).toBe("10.0.5.1");
  expect(routesRow(far)?.problems?.map(({ code }) => code)).toEqual(["route-without-spare"]);
});

test("a purge right after the removal of the last route leaves none of its tables", {
  timeout: 60_000,
}, async () => {
  const entries = () => far.snapshot().filter((line) => /(lookup|table) 747[2-5]/.test(line));
  await site.cluster.fabric.agent(far).killHard();
  near.run(near.heddle("route", "rm", lan.range4));
  expect(entries()).not.toEqual([]);
  far.run(far.heddle("down", "--purge", "--yes", "--data-dir", far.dataDir));
  expect(entries()).toEqual([]);
});
