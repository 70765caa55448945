/** Egress by DNS name on one host, from a real upstream server to real connections. The tests build on each other. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { allApplied } from "../lab/barrier.ts";
import { waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import type { Host } from "../lab/host.ts";
import { OutsideNames, outsideDns, outsideServer } from "../lab/outside-names.ts";
import { ipv4Of, TestCluster } from "../lab/test-cluster.ts";

const poll = { interval: 50, timeout: 60_000 };
/** The upstream server only returns these. No packet is sent to them. */
const insideAddresses = [
  "10.90.0.77",
  "10.77.1.10",
  "192.0.2.7",
  "127.0.0.2",
  "169.254.7.7",
  "fd90::77",
  "::1",
  "fe80::7",
  "::ffff:10.90.0.77",
  "::ffff:169.254.7.7",
];
const manyAddresses = Array.from({ length: 100 }, (_, index) => `203.0.113.${index + 1}`);
const records = [
  `host-record=edge.cdn.example,${outsideServer(3)}`,
  "cname=hop.cdn.example,edge.cdn.example",
  "cname=www.example.net,hop.cdn.example",
  `host-record=cached.example.net,${outsideServer(4)}`,
  `host-record=git.corp.example,${outsideServer(5)}`,
  `host-record=early.example.net,${outsideServer(6)}`,
  "cname=alias.example.net,target.cdn.example",
  `host-record=target.cdn.example,${outsideServer(7)}`,
  ...insideAddresses.map((ip) => `host-record=inside.example.net,${ip}`),
  ...manyAddresses.map((ip) => `host-record=many.example.net,${ip}`),
];
const spec = {
  podSelector: { matchLabels: { app: "web" } },
  policyTypes: ["Egress"],
  egress: [
    {
      to: [{ domainNames: ["api.example.org", "*.example.net", "git.corp.example"] }],
      ports: [{ port: 80 }],
    },
  ],
};

let cluster: TestCluster;
let h1: Host;
let outside: OutsideNames;
let web: Container;
let webAddress: string;
let twin: Container;
let guest: Container;

async function attach(args: string): Promise<readonly [Container, string]> {
  const container = cluster.container(h1);
  return [container, ipv4Of(await cluster.cni(h1).add({ ...container.attachment, args }))];
}

const dig = (from: Container, ...args: readonly string[]) =>
  from.run(["dig", "+tries=1", "+time=10", "@169.254.1.1", ...args]);
const resolve = (from: Container, name: string, ...options: readonly string[]) =>
  dig(from, "+short", ...options, name, "A", name, "AAAA")
    .trim()
    .split("\n");
const rcode = (from: Container, ...args: readonly string[]) => /status: (\w+)/.exec(dig(from, ...args))?.[1];
const row = (name = "egress names") => cluster.fabric.component(h1, name);
const learned = () =>
  [4, 6].map((family) => h1.run(["nft", "list", "set", "inet", "heddle_policy", `names${family}`])).join("");

/** Returns a result per family. */
function connects(from: Container, server: number, seconds: number, port = 80): Promise<boolean[]> {
  return Promise.all(
    outsideServer(server).map(async (ip) => {
      const { status, stderr } = await from.runAsync([
        "env",
        "LC_ALL=C",
        "timeout",
        `${seconds}`,
        "bash",
        "-c",
        `exec 3<>/dev/tcp/${ip}/${port}`,
      ]);
      return status === 0 || stderr.includes("Connection refused");
    }),
  );
}

const isOpen = async (from: Container, server: number) =>
  expect(await connects(from, server, 20)).toEqual([true, true]);
const isClosed = async (from: Container, server: number, port?: number) =>
  expect(await connects(from, server, 0.3, port)).toEqual([false, false]);

function apply(annotations: Readonly<Record<string, string>> = {}): void {
  const kind = { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy" };
  const input = JSON.stringify({ ...kind, metadata: { name: "web", namespace: "demo", annotations }, spec });
  h1.run(h1.heddle("policy", "apply", "-", "--yes"), { input });
}

beforeAll(async () => {
  const dns = ["--upstream", outsideDns, "--forward", `corp.example=${outsideDns}`];
  cluster = await TestCluster.open({
    hosts: { h1: 1 },
    server: ["--public-range", "192.0.2.0/28"],
    agent: ({ address }) => ["--no-docker", "--dns", `${address}:8600`, ...dns],
  });
  h1 = cluster.host("h1");
  outside = await OutsideNames.start(cluster.lab, records);
  [web, webAddress] = await attach("app=web");
  [twin] = await attach("app=web");
  [guest] = await attach("app=guest");
});
afterAll(() => cluster?.dispose());

test("a new policy admits the names that a container has already looked up, and no other", async () => {
  await expect.poll(() => resolve(web, "early.example.net"), poll).toEqual(outsideServer(6));
  resolve(web, "other.example.org");
  apply();
  await allApplied(h1);
  expect(learned()).toContain("set names4");
  await isOpen(web, 6);
  await Promise.all([isClosed(web, 2), isClosed(web, 1), isClosed(twin, 6)]);
  expect(row()).toMatchObject({
    state: "ok",
    summary: expect.stringMatching(/no lookup yet by \S+-c1; .*169\.254\.1\.1/),
  });
});

test("an answer admits its addresses for that container, in both families and at the rule's port", async () => {
  expect(resolve(web, "API.example.org")).toEqual(outsideServer(1));
  await isOpen(web, 1);
  await Promise.all([isClosed(web, 1, 81), isClosed(twin, 1)]);
});

test("so do an answer over TCP, one from the cache or a forward zone, and the end of a CNAME chain", async () => {
  resolve(web, "www.example.net", "+tcp");
  resolve(guest, "cached.example.net");
  resolve(web, "cached.example.net");
  resolve(web, "git.corp.example");
  expect(outside.asked.filter((name) => name === "cached.example.net")).toHaveLength(2);
  await Promise.all([3, 4, 5].map((server) => isOpen(web, server)));
});

test("a truncated answer admits all its addresses", () => {
  expect(dig(web, "+noedns", "+ignore", "many.example.net")).toMatch(/flags:[^;]* tc/);
  expect(
    learned()
      .match(/203\.0\.113\.\d+/g)
      ?.toSorted(),
  ).toEqual(manyAddresses.toSorted());
});

test("no name admits an address of the fabric, of a node, or of a link-local or loopback range", () => {
  const elements = () => learned().match(/ timeout /g)?.length;
  const before = elements();
  expect(resolve(web, "inside.example.net").toSorted()).toEqual(insideAddresses.toSorted());
  expect(elements()).toBe(before);
  expect(row()?.summary).toMatch(/inside\.example\.net gave \S+ the internal address/);
});

test("addresses survive a repair of the table, and kill -9 right after the answer", async () => {
  h1.run(["nft", "delete", "table", "inet", "heddle_policy"]);
  // Its last step: an answer waits for a repair for only a second.
  await waitFor("the repair", () => h1.run(["nft", "list table inet heddle_policy"]).includes("log group"));
  await Promise.all([isOpen(web, 1), isClosed(web, 2)]);
  resolve(twin, "git.corp.example");
  await cluster.fabric.agent(h1).killHard();
  await isOpen(twin, 5);
  h1.run(["nft", "delete", "table", "inet", "heddle_policy"]);
  await cluster.startAgent(h1);
  await Promise.all([isOpen(web, 1), isOpen(twin, 5), isClosed(twin, 1)]);
});

test("the next container at the same address inherits nothing", async () => {
  await cluster.cni(h1).del(web.attachment);
  const previous = webAddress;
  [web, webAddress] = await attach(`app=web;IP=${previous}`);
  expect(webAddress).toBe(previous);
  expect(learned()).not.toContain(`${previous} `);
  await isClosed(web, 1);
});

test("in audit mode, a query beyond the allowed names is answered and reported", async () => {
  apply({ "heddle.io/dns": "allowed-names", "heddle.io/mode": "audit" });
  await expect.poll(() => row("policies")?.summary, poll).toContain("2 endpoints are only audited");
  expect(resolve(web, "other.example.org")).toEqual(outsideServer(2));
  expect(row()?.summary).toMatch(/2 queries would be refused, last other\.example\.org by /);
});

test("with limited queries, no other name reaches the upstream server, and the fabric's names resolve", async () => {
  apply({ "heddle.io/dns": "allowed-names" });
  await expect.poll(() => rcode(web, "other.example.org"), poll).toBe("NXDOMAIN");
  resolve(guest, "first.example.org");
  const askedSince = () => outside.asked.slice(outside.asked.lastIndexOf("first.example.org") + 1);
  const queries = [
    ["secret.example.org", "TXT"],
    ["secret.corp.example", "+tcp"],
    ["api.example.org.secret.example"],
    ["secret\\.example.net"],
    ["example.net"],
    ["-x", "198.51.100.2"],
  ];
  for (const query of queries) expect(rcode(web, ...query), query.join(" ")).toBe("NXDOMAIN");
  expect(web.run(["dig", `@${h1.address}`, "-p", "8600", "secret.example"])).toContain("EDE: 15");
  expect(dig(web, "+short", "h1.node.consul")).toContain(h1.address);
  expect(rcode(web, "-x", h1.address)).toBe("NOERROR");
  expect(rcode(guest, "last.example.org")).toBe("NXDOMAIN");
  await expect.poll(() => new Set(askedSince()), poll).toEqual(new Set(["last.example.org"]));
  expect(resolve(web, "api.example.org")).toEqual(outsideServer(1));
  await isOpen(web, 1);
});

test("status, metrics and `heddle explain` show refused queries", async () => {
  expect(row()?.summary).toMatch(/ 8 queries refused, last secret\.example by /);
  const explained = h1.tryRun(h1.heddle("explain", "other.example.org", "--client", webAddress));
  expect(explained.stdout).toContain("a network policy limits the queries of this client");
  const { body } = await cluster.http(h1, "GET", "/v1/agent/metrics?format=prometheus");
  expect(body).toMatch(/^heddle_egress_names_limited_queries_total\{.*verdict="refused".*\} 8$/m);
});

test("a client may ask for the target of an allowed name itself, and reaches its addresses", async () => {
  expect(rcode(web, "target.cdn.example")).toBe("NXDOMAIN");
  expect(dig(web, "+short", "alias.example.net", "CNAME").trim()).toBe("target.cdn.example.");
  expect(resolve(web, "target.cdn.example")).toEqual(outsideServer(7));
  await isOpen(web, 7);
  expect(rcode(twin, "target.cdn.example")).toBe("NXDOMAIN");
});

test("a layer-2 network has rules by name too", async () => {
  cluster.fabric.ask(
    h1,
    "network",
    "create",
    "lan",
    "--pool",
    "10.91.0.0/24",
    "fd91::/64",
    "--backend",
    "bridge",
  );
  cluster.fabric.applyPolicy("web", spec, "lan");
  await expect.poll(() => row("policies")?.summary, poll).toMatch(/^2 policies/);
  const container = cluster.container(h1);
  await cluster
    .cniWith(h1, { type: "heddle", network: "lan" })
    .add({ ...container.attachment, args: "app=web" });
  await isClosed(container, 1);
  expect(resolve(container, "api.example.org")).toEqual(outsideServer(1));
  await isOpen(container, 1);
});

test("a purge removes the files of admitted addresses and aliases", () => {
  const files = ["egress-names", "egress-aliases"].map((name) => join(h1.runDir, name));
  expect(files.map(existsSync)).toEqual([true, true]);
  h1.run(h1.heddle("down", "--purge", "--yes", "--data-dir", h1.dataDir));
  expect(files.map(existsSync)).toEqual([false, false]);
});
