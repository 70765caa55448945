/** A team reads its problems with `heddle tenant show`, and another team on the same nodes sees none of them. */
import { afterAll, beforeAll, expect, test } from "vitest";
import type { NewTenant, Tenant } from "../../features/index.ts";
import { allApplied } from "../lab/barrier.ts";
import { waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { openProduction, type ProductionCluster } from "../lab/production-fabric.ts";
import { ipv4Of } from "../lab/test-cluster.ts";

const pools = { physics: "10.60.0.0/16", genomics: "10.61.0.0/16" } as const;
type Team = keyof typeof pools;
const tokens = new Map<string, string>();
const patiently = { timeout: 40_000, interval: 500 };
let cluster: ProductionCluster;
let s1: Host;
let s2: Host;
let n1: Host;
let address: string;

async function show(team: Team, ...options: string[]): Promise<string> {
  const env = { HEDDLE_TOKEN: tokens.get(team) ?? "", HEDDLE_HTTP: "http://127.0.0.1:8500" };
  return (await s1.runAsync(s1.heddle("tenant", "show", team, ...options), { env })).stdout;
}

const problemsOf = async (team: Team) =>
  (JSON.parse(await show(team, "--json")) as Tenant).problems.map(({ summary }) => summary);

async function attach(host: Host, network: Team, hostPort: number): Promise<string> {
  const portMappings = [{ hostPort, containerPort: 80, protocol: "tcp" }];
  const runtime = cluster.cniWith(host, { type: "heddle", network, runtimeConfig: { portMappings } });
  return ipv4Of(await runtime.add(cluster.container(host).attachment));
}

beforeAll(async () => {
  cluster = await openProduction();
  s1 = cluster.host("s1");
  s2 = cluster.host("s2");
  n1 = cluster.host("n1");
  for (const [team, pool] of Object.entries(pools))
    tokens.set(
      team,
      (cluster.fabric.ask(s1, "tenant", "add", team, "--pool", pool) as NewTenant).token.secret,
    );
  await allApplied(s1);
  address = await attach(n1, "physics", 8001);
  await attach(s2, "physics", 8001);
  await attach(s2, "genomics", 8002);
}, 300_000);
afterAll(() => cluster?.dispose());

test("a port that a program of the host has too is a problem of the container's tenant, until it ends", async () => {
  expect(await problemsOf("physics")).toEqual([]);
  // The agent holds the port as long as it runs.
  await cluster.fabric.agent(s2).stop();
  const rival = s2.start([process.execPath, "-e", "net.createServer().listen(8001, '0.0.0.0')"]);
  await waitFor("the rival", () => s2.run(["ss", "-Hltn", "sport = 8001"]) !== "");
  await cluster.startAgent(s2);
  await expect
    .poll(() => problemsOf("physics"), patiently)
    .toEqual([expect.stringMatching(/^node s2: something else on the host .*8001\/tcp of container/)]);
  expect(await problemsOf("genomics")).toEqual([]);
  await rival.stop();
  await expect.poll(() => problemsOf("physics"), patiently).toEqual([]);
});

test("a container that outlasts its tenant's network loses its interface", async () => {
  cluster.fabric.ask(
    s1,
    "network",
    "create",
    "genomics-batch",
    "--tenant",
    "genomics",
    "--pool",
    "10.78.0.0/16",
  );
  await allApplied(s1);
  const container = cluster.container(s2);
  await cluster.cniWith(s2, { type: "heddle", network: "genomics-batch" }).add(container.attachment);
  const addresses = () => container.run(["ip", "-o", "address"]);
  expect(addresses()).toContain("10.78.");
  cluster.fabric.ask(s1, "network", "rm", "genomics-batch", "--force");
  await expect.poll(addresses, patiently).not.toContain("10.78.");
});

test("a node that is down replaces its failing checks, and concerns only the tenants that use it", async () => {
  const Check = { TTL: "10m", Status: "warning" };
  await cluster.registered(n1, { Name: "physics-db", Address: address, Port: 80, Check });
  await expect
    .poll(() => problemsOf("physics"), patiently)
    .toEqual(["checks of service physics-db have a warning"]);
  await cluster.fabric.agent(n1).stop();
  await expect
    .poll(() => problemsOf("physics"), patiently)
    .toEqual([expect.stringMatching(/^node n1: the agent is down/)]);
  expect(await show("physics")).toContain("fix: ask the operator");
  expect(await problemsOf("genomics")).toEqual([]);
  const { body } = await cluster.http(s1, "GET", "/v1/agent/metrics?format=prometheus");
  expect(body).toContain('heddle_tenant_problems{tenant="physics"} 1');
});
