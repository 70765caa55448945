/**
 * No network fills a node's conntrack table. The limit belongs to the whole machine, so the test writes entries until the
 * table of one host is nearly full, and then opens real connections. The tests build on each other.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { NewTenant, Tenant } from "../../features/index.ts";
import { allApplied } from "../lab/barrier.ts";
import { type Background, waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import type { Host } from "../lab/host.ts";
import { openProduction, type ProductionCluster } from "../lab/production-fabric.ts";
import { addressesOf } from "../lab/test-cluster.ts";

const max = Number(readFileSync("/proc/sys/net/netfilter/nf_conntrack_max", "utf8"));
const table = ["inet", "heddle_conntrack"];
const pools = { crawl: 60, shop: 61 } as const;
type Team = keyof typeof pools;

interface Box {
  readonly container: Container;
  readonly addresses: readonly string[];
  remove(): Promise<unknown>;
}

let cluster: ProductionCluster;
let s2: Host;
let n1: Host;
let outsider: Host;
const tokens = new Map<Team, string>();
let crawler: Box;
let crawlWeb: Box;
let remoteCrawler: Box;
let shopWeb: Box;
let shopClient: Box;
let plain: Box;
let remotePlain: Box;
let stream: Background;

const echo =
  "net.createServer((c) => c.on('error', () => {}).pipe(c)).listen(80, () => console.log('ready'))";

async function box(host: Host, network: string, hostPort?: number): Promise<Box> {
  const container = cluster.container(host);
  const portMappings = hostPort ? [{ hostPort, containerPort: 80, protocol: "tcp" }] : [];
  const plugin = { ...cluster.cni(host).list.plugins[0], type: "heddle", network };
  const runtime = cluster.cniWith(host, { ...plugin, runtimeConfig: { portMappings } });
  const addresses = addressesOf(await runtime.add(container.attachment));
  if (hostPort) {
    const server = container.start([process.execPath, "-e", echo]);
    await waitFor("the server to listen", () => server.stdout.includes("ready") || undefined);
  }
  return { container, addresses, remove: () => runtime.del(container.attachment) };
}

/** Returns for each target whether it accepts a connection. */
async function connects(from: Pick<Host | Container, "runAsync">, targets: readonly string[], port = 80) {
  const script = `Promise.all(${JSON.stringify(targets)}.map((host) => new Promise((resolve) =>
    net.connect(${port}, host, () => resolve(true)).setTimeout(2500, () => resolve(false)).on("error", () => resolve(false)),
  ))).then((all) => { console.log(JSON.stringify(all)); process.exit(); })`;
  return JSON.parse((await from.runAsync([process.execPath, "-e", script])).stdout) as boolean[];
}

async function fill(
  client: string,
  share: number,
  { server = "198.19.0.1", status = "SEEN_REPLY,ASSURED" } = {},
) {
  const lines = Array.from({ length: Math.round(max * share) }, (_, i) => {
    const ends = `-s ${client} --sport ${1024 + (i % 50_000)} -d ${server} --dport ${1 + Math.floor(i / 50_000)}`;
    return `-I -p udp ${ends} -t 900 -u ${status}\n`;
  });
  const file = join(cluster.lab.directory, "flows");
  writeFileSync(file, lines.join(""));
  const { status: exit, stderr } = await n1.runAsync(["conntrack", "--load-file", file], {
    timeoutMs: 200_000,
  });
  expect(exit, stderr).toBe(0);
}

/** Resolves when some container probes have passed the place of the refusal, which takes a few seconds. */
async function probesPass(source: string): Promise<void> {
  const rule = `iifname hdprobe ip saddr ${source} limit rate 1/second burst 1 packets counter`;
  n1.run(["nft", `table inet site { chain c { type filter hook forward priority -130; ${rule}; }; }`]);
  await expect.poll(() => n1.run(["nft", "list table inet site"])).toMatch(/packets [3-9]/);
  n1.run(["nft", "delete table inet site"]);
}

const ipv4 = ({ addresses }: Box) => addresses.find((ip) => ip.includes(".")) ?? "";
const problems = () => cluster.fabric.component(n1, "conntrack")?.problems ?? [];
const entries = () => Number(n1.run(["conntrack", "--count"]));
const listed = () => n1.tryRun(["nft", "list", "table", ...table]).stdout;
const as = async (team: Team, ...args: string[]) =>
  (
    await n1.runAsync(n1.heddle(...args), {
      env: { HEDDLE_TOKEN: tokens.get(team) ?? "", HEDDLE_HTTP: "http://127.0.0.1:8500" },
    })
  ).stdout;
const problemsOf = async (team: Team) =>
  (JSON.parse(await as(team, "tenant", "show", team, "--json")) as Tenant).problems;

beforeAll(async () => {
  cluster = await openProduction();
  s2 = cluster.host("s2");
  n1 = cluster.host("n1");
  outsider = cluster.lab.addHost("outsider", 2);
  for (const [team, number] of Object.entries(pools)) {
    const pool = [`10.${number}.0.0/16`, `fd${number}::/64`];
    const { token } = cluster.fabric.ask(s2, "tenant", "add", team, "--pool", ...pool) as NewTenant;
    tokens.set(team as Team, token.secret);
  }
  await allApplied(s2);
  crawler = await box(n1, "crawl");
  crawlWeb = await box(n1, "crawl", 8001);
  remoteCrawler = await box(s2, "crawl");
  shopWeb = await box(n1, "shop", 8002);
  shopClient = await box(n1, "shop");
  plain = await box(n1, "default", 8003);
  remotePlain = await box(s2, "default");
  await allApplied(s2);
}, 300_000);
afterAll(() => cluster?.dispose());

test("a node with room has no rule, and every connection works", async () => {
  expect(listed()).toBe("");
  expect(await connects(remoteCrawler.container, crawlWeb.addresses)).toEqual([true, true]);
  expect(await connects(outsider, [n1.address], 8001)).toEqual([true]);
  const script = `const c = net.connect(80, "${ipv4(crawlWeb)}"); c.pipe(process.stdout); setInterval(() => c.write("x"), 50)`;
  stream = crawler.container.start([process.execPath, "-e", script]);
  await waitFor("the first echo", () => stream.stdout.length > 0 || undefined);
});

test("near the limit, only the new connections of the network with the most are refused", async () => {
  await fill(ipv4(crawler), 0.86);
  await expect.poll(problems).toMatchObject([{ code: "conntrack-refusing" }]);
  expect(problems()[0]?.summary).toMatch(/^network crawl of tenant crawl fills/);
  const echoed = stream.stdout.length;
  const dig = (...options: string[]) =>
    crawler.container.runAsync(["dig", "+tries=1", "@169.254.1.1", "consul.service.consul", ...options]);
  const [local, remote, published, other, otherPublished, ofNode, udp, tcp] = await Promise.all([
    connects(crawler.container, crawlWeb.addresses),
    connects(remoteCrawler.container, crawlWeb.addresses),
    connects(outsider, [n1.address], 8001),
    connects(shopClient.container, shopWeb.addresses),
    connects(outsider, [n1.address], 8002),
    connects(n1, crawlWeb.addresses),
    dig(),
    dig("+tcp"),
  ]);
  expect([...local, ...remote]).toEqual(Array(4).fill(false));
  expect([...published, ...other, ...otherPublished, ...ofNode]).toEqual(Array(6).fill(true));
  expect([udp.status, tcp.status]).toEqual([0, 0]);
  expect(stream.stdout.length).toBeGreaterThan(echoed);
}, 300_000);

test("the tenant, a trace, the flows and the metrics name the cause, and the other tenant sees nothing", async () => {
  const summary = expect.stringContaining("network crawl has too many connections");
  await expect.poll(() => problemsOf("crawl")).toMatchObject([{ summary }]);
  expect(await problemsOf("shop")).toEqual([]);
  const trace = await as("crawl", "trace", crawler.container.id, `${ipv4(crawlWeb)}:80`, "--json");
  expect(JSON.parse(trace).broken).toMatchObject({ hop: "connections", text: summary });
  expect(await as("crawl", "flows", "--json")).toMatch(/"rule": ?"conntrack"/);
  const { body } = await cluster.http(n1, "GET", "/v1/agent/metrics?format=prometheus");
  expect(body).toContain('heddle_conntrack_refused{network="crawl"} 1');
  expect(cluster.fabric.component(n1, "fast path")?.summary ?? "").not.toMatch(/aside|heddle_conntrack/);
});

test("the refusal returns after another program has deleted it", async () => {
  n1.run(["nft", "delete", "table", ...table]);
  await expect.poll(listed).toMatch(/expires/);
});

test("without an agent the refusal has a timeout, and the next agent takes it over", async () => {
  await cluster.fabric.agent(n1).killHard();
  expect(listed()).toMatch(/ip timeout 1m expires/);
  expect(await connects(crawler.container, crawlWeb.addresses)).toEqual([false, false]);
  expect(n1.run(n1.heddle("down", "--purge", "--dry-run", "--data-dir", n1.dataDir))).toContain(
    table.join(" "),
  );
  // As the timeout does.
  n1.run(["nft", "flush", "set", ...table, "renewed"]);
  expect(await connects(crawler.container, crawlWeb.addresses)).toEqual([true, true]);
  await cluster.startAgent(n1);
  await expect.poll(problems).toMatchObject([{ code: "conntrack-refusing" }]);
  expect(await connects(crawler.container, crawlWeb.addresses)).toEqual([false, false]);
});

test("the fix ends the refusal, and the table goes", async () => {
  expect(problems()[0]?.fix).toMatch(`stop the container at ${ipv4(crawler)} `);
  await crawler.container.stopProcesses();
  await crawler.remove();
  await expect.poll(problems).toEqual([]);
  expect(listed()).toBe("");
  expect(await connects(remoteCrawler.container, crawlWeb.addresses)).toEqual([true, true]);
  await expect.poll(() => problemsOf("crawl")).toEqual([]);
  // The refusal ends at three quarters, while the agent still deletes the container's entries.
  await expect.poll(entries, { timeout: 150_000, interval: 1000 }).toBeLessThan(max / 100);
}, 300_000);

test("entries that Linux can evict cause no refusal", async () => {
  await fill(ipv4(plain), 0.9, { status: "SEEN_REPLY" });
  await probesPass("0.0.0.0/0");
  expect(listed()).toBe("");
  expect(await connects(plain.container, [n1.address], 8003)).toEqual([true]);
  n1.run(["conntrack", "--flush"]);
}, 300_000);

test("a refusal of the network in which nodes have their addresses meets no node and no probe", async () => {
  await fill(ipv4(plain), 0.86);
  await expect.poll(problems).toMatchObject([{ summary: expect.stringMatching(/^network default fills/) }]);
  const [own, ofNode, remote] = await Promise.all([
    connects(plain.container, [n1.address], 8003),
    connects(s2, shopWeb.addresses),
    connects(remotePlain.container, [ipv4(plain)]),
    probesPass(ipv4(plain)),
  ]);
  expect([...own, ...ofNode, ...remote]).toEqual([false, true, true, true]);
}, 300_000);

test("outside clients that take half of the rest close only their own way in", async () => {
  await fill(outsider.address, 0.1, { server: ipv4(shopWeb) });
  await expect.poll(() => JSON.stringify(problems())).toMatch("outside clients of network shop");
  const [outside, ...others] = await Promise.all([
    connects(outsider, [n1.address], 8002),
    connects(outsider, [n1.address], 8001),
    connects(s2, [n1.address], 8002),
    connects(shopClient.container, shopWeb.addresses),
  ]);
  expect([outside, others.flat()]).toEqual([[false], Array(4).fill(true)]);
}, 300_000);
