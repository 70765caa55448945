/**
 * Three servers at three providers, two of which have the same private address behind their NAT. The features of the production
 * fabric work across that NAT and 100 ms. The tests build on each other.
 */
import { afterAll, beforeAll, beforeEach, expect, onTestFailed, test } from "vitest";
import type { FabricStatus, ServerList } from "../../api/index.ts";
import type { LinkStatus } from "../../control/index.ts";
import { everyFeatureOptions, testEveryFeature } from "../e2e/every-feature.ts";
import { ready, waitFor } from "../lab/command.ts";
import { DistantLab, sites } from "../lab/distant-lab.ts";
import { changePublicAddress } from "../lab/distant-servers.ts";
import type { Host } from "../lab/host.ts";
import { askApi } from "../lab/local-api.ts";
import { openProduction, type ProductionCluster } from "../lab/production-fabric.ts";

let lab: DistantLab;
let cluster: ProductionCluster;
let [s1, s2, s3, n1] = [] as unknown as [Host, Host, Host, Host];

beforeAll(async () => {
  lab = new DistantLab();
  const hosts = { s1: sites.cloud, s2: sites.twin, s3: sites.hosting, n1: sites.office };
  cluster = await openProduction({
    lab,
    hosts,
    server: ["--public-range", "198.51.100.50-198.51.100.60"],
    agent: () => ["--wireguard-go", ...everyFeatureOptions.agent()],
  });
  [s1, s2, s3, n1] = cluster.hosts as [Host, Host, Host, Host];
}, 300_000);
afterAll(() => cluster?.dispose());
beforeEach(() => onTestFailed(() => void process.stderr.write(cluster.fabric.logs())));

const writes = (host: Host) =>
  waitFor(
    `a write on ${host.name}`,
    async () => (await cluster.http(host, "PUT", "/v1/kv/probe", "1")).status === 200,
    60_000,
  );
const problemsAt = (host: Host) => askApi<FabricStatus>(host, "status/fabric").problems;
const slowly = { timeout: 90_000, interval: 1000 };
/** For a poll that starts a command. */
const rarely = { ...slowly, interval: 2000 };
const connects = (from: Host, to: string | undefined, port: number) =>
  from.tryRun(["timeout", "3", "bash", "-c", `exec 3<>/dev/tcp/${to}/${port}`]).status === 0;

test("the members of etcd have the public addresses", () => {
  expect(s1.address).toBe(s2.address);
  const { servers, problems } = askApi<ServerList>(s2, "servers");
  expect(servers.map(({ name, state, role, etcd }) => [name, state, role, etcd?.address])).toEqual(
    [s1, s2, s3].map(({ name, publicAddress }) => [name, "present", "voter", publicAddress]),
  );
  expect(problems).toEqual([]);
});

test("the ports of etcd admit only the servers, also after a reload of the firewall", async () => {
  for (const port of [8504, 8505]) {
    expect(connects(s2, s3.publicAddress, port)).toBe(true);
    expect(connects(n1, s3.publicAddress, port)).toBe(false);
  }
  s1.run(["nft", "delete", "table", "inet", "heddle_etcd"]);
  await waitFor("the filter to return", () => !connects(n1, s1.publicAddress, 8504), 30_000);
  expect(connects(s3, s1.publicAddress, 8504)).toBe(true);
});

testEveryFeature(() => cluster, "n1", []);

test("a server's DNS names that server by its private address, and the others by their public ones", async () => {
  const masters = cluster.fabric.servers.map((each) => (each !== s2 && each.publicAddress) || each.address);
  await cluster.resolves("master.mesos", masters, [s2]);
});

test("one cut link between two running servers is one problem, which its repair ends", async () => {
  // The follower behind the cut also loses its leader.
  const { servers } = askApi<ServerList>(s1, "servers");
  const leader = cluster.host(servers.find(({ isLeader }) => isLeader)?.name ?? "");
  const [follower, third] = [s1, s2, s3].filter((host) => host !== leader) as [Host, Host];
  lab.cut(lab.siteOf(leader), lab.siteOf(follower));
  await expect
    .poll(() => problemsAt(third), slowly)
    .toEqual([
      expect.objectContaining({
        code: "servers-apart",
        subject: [leader.name, follower.name].toSorted().join(", "),
        fix: expect.not.stringMatching(/start|forget/),
      }),
    ]);
  for (const host of [leader, follower, third])
    await expect
      .poll(() => askApi<ServerList>(host, "servers").problems.join(), slowly)
      .toMatch(/^(?!.*(start|forget)).*repair the network/);
  lab.heal();
  await expect.poll(() => problemsAt(third), slowly).toEqual([]);
}, 200_000);

test("the status tells a stopped server from a dead machine, although its member has another address", async () => {
  await cluster.fabric.agent(s2).killHard();
  await expect
    .poll(() => problemsAt(s1).map(({ summary }) => summary), slowly)
    .toContainEqual(expect.stringMatching(/machine s2 .* whose etcd still answers/));
}, 200_000);

const listedOn = (host: Host) => () =>
  host.tryRun(host.heddle("server", "ls", "--data-dir", host.dataDir)).stdout;

test("a server names the firewall that blocks its new public address, and its node works meanwhile", async () => {
  const address = "203.0.113.100";
  await cluster.fabric.kill(s2);
  changePublicAddress(lab, s2, address);
  // The security groups of the other servers admit only the previous address.
  const rule = `ip saddr ${address} tcp dport { 8504, 8505 } drop`;
  lab.router.run(["nft", `table ip group { chain pass { type filter hook forward priority 0; ${rule}; }; }`]);
  await cluster.startAgent(s2);
  await writes(s1);
  await expect.poll(listedOn(s2), rarely).toContain(`admit ${address} to TCP ports 8504 and 8505`);
  await writes(s2);
  await expect
    .poll(() => problemsAt(s1).map(({ summary }) => summary), slowly)
    .toEqual([expect.stringContaining(`new public address ${address}`)]);

  const members = [s1, s3].map((host) => cluster.fabric.etcdPid(host));
  lab.router.run(["nft", "delete table ip group"]);
  await expect.poll(listedOn(s3), rarely).toMatch(/s2 +203\.0\.113\.100:8502 +voter.* present .* answering/);
  await cluster.fabric.whole();
  expect([s1, s3].map((host) => cluster.fabric.etcdPid(host))).toEqual(members);
}, 400_000);

test("the status names a node and a linked datacenter that reach one server, until the port is open", async () => {
  const at = (address: string | undefined) => `${address}:8502`;
  const polling = { interval: 1000, timeout: 120_000 };
  // An address that the node has never reached is only unobserved, and s2 has a new one.
  await expect
    .poll(() => cluster.fabric.component(n1, "known servers")?.details, polling)
    .toMatchObject({ learned: expect.arrayContaining([at(s2.publicAddress)]), unverified: [] });
  const other = lab.addHost("dc2", sites.office);
  const gateway = lab.gatewayOf(n1);
  const closed = `ip daddr { ${s2.publicAddress}, ${s3.publicAddress} } tcp dport 8502 reject with tcp reset`;
  gateway.run([
    "nft",
    `table ip outbound { chain out { type filter hook forward priority 0; ${closed}; }; }`,
  ]);
  await ready(other.start(other.heddle("up", "--datacenter", "dc2", "--data-dir", other.dataDir, "--json")));
  const { token } = cluster.fabric.ask(s1, "token", "create", "--datacenter", "dc2") as { token: string };
  other.run(other.heddle("link", "add", "dc1", "--server", at(s1.publicAddress), "--token", token));
  await cluster.fabric.startAgent(lab.addHost("n3", sites.office), "--wireguard-go");
  const problemsOfOther = () => problemsAt(other);
  await expect.poll(problemsOfOther, polling).toMatchObject([{ code: "link-one-server" }]);
  const named = (code: string, summary: RegExp) => ({ code, summary: expect.stringMatching(summary) });
  await expect
    .poll(() => problemsAt(s3).toSorted((a, b) => a.summary.localeCompare(b.summary)), polling)
    .toMatchObject([
      named("node-one-server", /^node n3 reaches only one server/),
      named("server-unreachable", /^server s2 .* node n1 cannot connect/),
      named("server-unreachable", /^server s3 .* node n1 cannot connect/),
    ]);

  gateway.run(["nft", "delete table ip outbound"]);
  await expect.poll(problemsOfOther, polling).toEqual([]);
  await expect.poll(() => problemsAt(s3), polling).toEqual([]);
  expect(askApi<LinkStatus[]>(other, "links")).toMatchObject([
    { learnedServers: [s3.publicAddress, s2.publicAddress].map(at) },
  ]);
}, 400_000);

test("the others write without the first provider, and its forgotten server learns of its removal behind their closed ports", async () => {
  lab.cut(sites.cloud);
  await Promise.all([writes(s2), writes(s3)]);
  const forget = () => s3.runAsync(s3.heddle("server", "forget", "s1"), { timeoutMs: 100_000 });
  await waitFor("s1 to be forgotten", async () => (await forget()).status === 0, 120_000);
  await cluster.fabric.kill(s1);
  lab.heal();
  // Two voters become a voter and a learner, which joins again through the filter.
  const roles = () =>
    askApi<ServerList>(s2, "servers").servers.map(({ name, role, etcd }) => `${name} ${role} ${etcd?.state}`);
  await expect.poll(roles, slowly).toEqual(["s2 voter answering", "s3 learner answering"]);
  for (const { publicAddress } of [s2, s3])
    await waitFor("the port to close", () => !connects(s1, publicAddress, 8504), 30_000);
  await cluster.startAgent(s1);
  await expect.poll(listedOn(s1), rarely).toContain("s1 is no longer a member of etcd");

  s3.run(s3.heddle("down", "--purge", "--yes", "--data-dir", s3.dataDir));
  expect(s3.run(["nft", "list", "tables"])).not.toContain("heddle_etcd");
}, 400_000);
