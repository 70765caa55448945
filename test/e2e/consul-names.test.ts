/** The names on which the clients of a Consul site rely, on a fabric with that site's `domain` and `alt_domain`. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { allApplied } from "../lab/barrier.ts";
import type { Host } from "../lab/host.ts";
import { TestCluster } from "../lab/test-cluster.ts";
import { letEverybodyReadNames } from "../lab/twin-tenants.ts";

const domains = ["--dns-domain", "SD.example.org.", "alt.test"];
const patiently = { timeout: 30_000 };
let cluster: TestCluster;
let h1: Host;
let h2: Host;

beforeAll(async () => {
  cluster = await TestCluster.open({
    hosts: { h1: 1, h2: 1 },
    server: [...domains, "--https", "0.0.0.0:8511"],
    agent: ({ name }) => [
      ...domains,
      ...(name === "h2" ? ["--https", "0.0.0.0:8501", "--wireguard-go"] : []),
    ],
  });
  [h1, h2] = [cluster.host("h1"), cluster.host("h2")];
  await cluster.registered(h2, { Name: "web", Port: 80 });
  await allApplied(h1);
});
afterAll(() => cluster?.dispose());

test("hosts and containers get answers in the domain of their question, and reverse names in the first", async () => {
  const { container } = await cluster.attach(h1);
  for (const domain of ["sd.example.org", "alt.test", "consul", "heddle"]) {
    const question = [`web.service.${domain}`, "SRV"] as const;
    const answer = `1 1 80 h2.node.dc1.${domain}.`;
    expect(cluster.dig(h1, ...question)).toEqual([answer]);
    expect(container.run(["dig", "+short", "@169.254.1.1", ...question]).trim()).toBe(answer);
  }
  expect(cluster.dig(h1, "-x", h2.address)).toContain("h2.node.dc1.sd.example.org.");
});

test("an external node with a host name is an alias, and so are its services without an address", async () => {
  const register = (Node: string, Address: string, Service: object) =>
    cluster.http(h2, "PUT", "/v1/catalog/register", { Node, Address, Service: { Port: 5432, ...Service } });
  await register("rds", "db.example.net", { Service: "orders" });
  await register("rds", "db.example.net", { Service: "own", Address: "192.0.2.5" });
  await register("inner", "h2.node.consul.", { Service: "inner" });
  await allApplied(h1);
  const ask = (name: string, type = "A") => cluster.dig(h1, `${name}.consul`, type, "+norecurse");
  for (const type of ["A", "AAAA", "CNAME"])
    for (const name of ["rds.node", "orders.service"]) expect(ask(name, type)).toEqual(["db.example.net."]);
  expect(ask("orders.service", "SRV")).toEqual(["1 1 5432 db.example.net."]);
  expect(ask("own.service")).toEqual(["192.0.2.5"]);
  for (const name of ["inner.node", "inner.service"])
    expect(ask(name)).toEqual([h2.address, "h2.node.consul."]);
  expect(h1.run(h1.heddle("node", "show", "rds"))).toContain("db.example.net");

  await register("rds", "db2.example.net", { Service: "orders" });
  await allApplied(h1);
  for (const name of ["rds.node", "orders.service"]) expect(ask(name)).toEqual(["db2.example.net."]);
});

test("the certificates of an agent and of a server have names in these domains", async () => {
  const authority = join(h1.dataDir, "ca.pem");
  writeFileSync(authority, h1.run(h1.heddle("ca", "show")));
  for (const [name, { address }] of [
    ["h2.node.sd.example.org:8501", h2],
    ["server.dc1.alt.test:8511", h1],
  ] as const) {
    const curl = ["curl", "-sS", "-m", "5", "--cacert", authority, "--resolve", `${name}:${address}`];
    const ask = () => h1.tryRun([...curl, `https://${name}/v1/catalog/datacenters`]).stdout;
    await expect.poll(ask, patiently).toBe('["dc1"]');
  }
});

test("the file of a peer sends these domains to the fabric", () => {
  const add = h1.heddle("peer", "add", "laptop", "--network", "demo", "--via", "h2", "--dns", "resolved");
  expect(h1.run(add)).toContain("'~sd.example.org' '~alt.test' '~consul' '~heddle'");
  h1.run(h1.heddle("peer", "rm", "laptop"));
});

test("a tenant has its own names in these domains, and nobody has those of another tenant", async () => {
  const admin = "3f1c9a52-7b1e-4d0a-9c55-2e8f6b7d4a10";
  const asAdmin = (line: string) => h1.run(h1.heddle(...line.split(" ")), { env: { HEDDLE_TOKEN: admin } });
  const file = join(h1.dataDir, "admin.token");
  writeFileSync(file, admin);
  await cluster.fabric.server.stop();
  await cluster.fabric.startServer(...domains, "--acl", "deny", "--acl-initial-token-file", file);
  h1.token = admin;
  await cluster.connected();
  letEverybodyReadNames(h1, admin);
  const guests = [];
  for (const [at, tenant] of ["physics", "genomics"].entries()) {
    asAdmin(`tenant add ${tenant} --pool 10.6${at}.0.0/16`);
    await allApplied(h1);
    const guest = cluster.container(h1);
    const conf = { ...cluster.cni(h1).list.plugins[0], type: "heddle", network: tenant };
    await cluster.cniWith(h1, conf).add(guest.attachment);
    guests.push(guest);
  }
  const service = JSON.stringify({ Name: "physics-db", Address: "10.60.0.9", Port: 5432 });
  h1.run([
    "curl",
    "-sf",
    "-XPUT",
    "--oauth2-bearer",
    admin,
    "-d",
    service,
    "127.0.0.1:8500/v1/agent/service/register",
  ]);
  await allApplied(h1);
  for (const name of ["db.service.alt.test", "physics-db.service.alt.test"]) {
    const answers = guests.map((guest) => guest.run(["dig", "+short", "@169.254.1.1", name]).trim());
    expect(answers).toEqual(["10.60.0.9", ""]);
  }
});
