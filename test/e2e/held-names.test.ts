/** A tenant's name does not lead to the operator's service during a deployment, on any node and after restarts. Its ports do not lead away from Heddle. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { allApplied } from "../lab/barrier.ts";
import { waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import type { Host } from "../lab/host.ts";
import { openProduction, type ProductionCluster } from "../lab/production-fabric.ts";
import { ipv4Of } from "../lab/test-cluster.ts";
import { letEverybodyReadNames } from "../lab/twin-tenants.ts";

const shared = "192.0.2.9";
const names = ["db.service.consul", "main.db.service.consul", "db.query.consul", "geo-db.query.consul"];
let cluster: ProductionCluster;
let s1: Host;
let n1: Host;
let clients: Container[] = [];

beforeAll(async () => {
  cluster = await openProduction();
  s1 = cluster.host("s1");
  n1 = cluster.host("n1");
  letEverybodyReadNames(s1, cluster.fabric.adminToken ?? "");
  await cluster.registered(s1, { Name: "db", Tags: ["main"], Address: shared, Port: 80 });
  for (const Name of ["", "geo-"]) {
    // biome-ignore lint/suspicious/noTemplateCurlyInString: the syntax of Consul's templates
    const query = { Name, Template: { Type: "name_prefix_match" }, Service: { Service: "${name.suffix}" } };
    expect((await cluster.http(s1, "POST", "/v1/query", query)).status).toBe(200);
  }
  await addTenant();
});
afterAll(() => cluster?.dispose());

/** Each owner of the network has a list with a name of its own. */
let owners = 0;
const plugins = [{ type: "heddle", network: "physics", capabilities: { portMappings: true } }];
const runtime = (host: Host) =>
  cluster.cniWith(host, { cniVersion: "1.1.0", name: `physics${owners}`, plugins });

async function addTenant(): Promise<void> {
  cluster.fabric.ask(s1, "tenant", "add", "physics", "--pool", "10.61.0.0/16");
  await allApplied(s1);
  clients = [s1, n1].map((host) => cluster.container(host));
  if (owners > 0)
    await expect(runtime(s1).add(cluster.container(s1).attachment)).rejects.toThrow(/a new .*name/);
  owners++;
  for (const [at, host] of [s1, n1].entries()) await runtime(host).add((clients[at] as Container).attachment);
}

function answers(client: Container | undefined): readonly string[] {
  const dig = (name: string) =>
    client?.tryRun(["dig", "+tries=1", "+time=4", "@169.254.1.1", name]).stdout ?? "";
  return names
    .map(dig)
    .map((text) => /\sA\s+([\d.]+)$/m.exec(text)?.[1] ?? /status: (\w+)/.exec(text)?.[1] ?? "");
}

const all = (answer: string) => names.map(() => answer);

test("a name stays the tenant's after its last instance, also on a node that has never asked", async () => {
  const [first, second] = clients;
  await expect.poll(() => answers(first)).toEqual(all(shared));
  const db = cluster.container(s1);
  const Address = ipv4Of(await runtime(s1).add(db.attachment));
  await cluster.registered(s1, { Name: "physics-db", Tags: ["main"], Address, Port: 80 });
  await expect.poll(() => answers(first)).not.toContain(shared);
  expect(answers(first)[0]).toBe(Address);
  await cluster.http(s1, "PUT", "/v1/agent/service/deregister/physics-db");
  await runtime(s1).del(db.attachment);
  await allApplied(s1);
  for (const client of [first, second]) expect(answers(client)).toEqual(all("NXDOMAIN"));
  expect(cluster.dig(n1, "db.service.consul")).toEqual([shared]);
});

test("a tenant publishes no port of a server's machine, such as those of its etcd", async () => {
  const { attachment } = cluster.container(s1);
  const ports = s1.run(["ss", "-Hlnt"]).match(/(?<=:)\d+(?= )/g) ?? [];
  expect(ports).toEqual(expect.arrayContaining(["8500", "8502", "8504", "8505"]));
  for (const port of new Set(ports.filter((each) => each !== "53"))) {
    const portMappings = [{ hostPort: Number(port), containerPort: 80, protocol: "tcp" }];
    const adding = runtime(s1).add({ ...attachment, capabilityArgs: { portMappings } });
    const refusal = await adding.then(() => s1.run(["ss", "-Hlntp", `sport = :${port}`]), String);
    expect(refusal).toContain("is in use by Heddle");
  }
});

test("`heddle cni install` needs no token on a node, and says what it could not check", () => {
  const install = n1.heddle("cni", "install", "--bin-dir", n1.binDir, "--conf-dir", n1.confDir);
  const { status, stderr } = n1.tryRun([...install, "--also", "physics"], { env: { HEDDLE_TOKEN: "" } });
  expect(status).toBe(0);
  expect(stderr).toMatch(/^heddle: the names of the networks were not checked[^\n]*\n$/);
});

test("it stays so while the servers are away, and after all processes have restarted", async () => {
  const servers = cluster.hosts.filter((host) => host !== n1);
  await Promise.all(servers.map((host) => cluster.fabric.agent(host).stop()));
  await cluster.fabric.agent(n1).stop();
  await cluster.startAgent(n1);
  await waitFor("the node's DNS", () => answers(clients[1])[0] !== "" || undefined);
  expect(answers(clients[1])).not.toContain(shared);
  await Promise.all(servers.map((host) => cluster.startAgent(host)));
  await cluster.connected();
  for (const client of clients) await expect.poll(() => answers(client)).toEqual(all("NXDOMAIN"));
});

test("a later tenant of the same name gets the operator's service", async () => {
  for (const [at, host] of [s1, n1].entries()) await runtime(host).del((clients[at] as Container).attachment);
  await waitFor("the removal", () => cluster.fabric.ask(s1, "tenant", "rm", "physics", "--yes"));
  await addTenant();
  for (const client of clients) await expect.poll(() => answers(client)).toEqual(all(shared));
});
