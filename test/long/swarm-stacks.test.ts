/**
 * The stack files of stacks/ on Docker 29, compared with their recording on an overlay (test/vm/stacks.ts).
 * Heddle is the name server of the manager's engine, and the worker's has another one.
 */
import { randomUUID } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, expect, test, vi } from "vitest";
import { parse } from "yaml";
import { compiledDocker } from "../lab/compiled-runtimes.ts";
import type { Host } from "../lab/host.ts";
import { programs } from "../lab/programs.ts";
import { SwarmFabric } from "../lab/swarm-fabric.ts";
import { projectRoot } from "../rules/source-files.ts";
import { Deployer, type StackFile, stackFile } from "./stacks/deployer.ts";
import { describeLosses, readRecording, withoutCounts } from "./stacks/recording.ts";
import { observe, type StackName } from "./stacks/scenario.ts";

const nameServerOf = ({ name, address }: Host) =>
  name === "h1" ? "169.254.1.1" : address.replace(/\d+$/, "1");
const lab = new SwarmFabric(2, (host) => [`--dns=${nameServerOf(host)}`, "--dns-search=."], compiledDocker);
const manager = lab.host(0);
const worker = lab.host(1);
const serviceAddress = expect.stringMatching(/^240\.72\./);
const deployer = new Deployer(lab, programs("traefik").traefik);
const outside = lab.lab.addHost("client", 3);

/** Heddle's network for each network of a file. `physics` belongs to a tenant. */
const networksOf = {
  proxy: { default: "physics" },
  peers: { default: "shop" },
  votes: { front: "shop", back: "inner" },
  routed: { public: "physics" },
  blog: { default: "shop" },
} as const satisfies Record<StackName, object>;

const docker = (...args: readonly string[]) => lab.docker(manager, ...args);
const exec = (host: Host, task: string, script: string) =>
  lab.engine(host).tryDocker("exec", task, "sh", "-c", script).stdout.trim();
const allRun = () =>
  lab.until("all tasks", () =>
    docker("service", "ls", "--format={{.Replicas}}")
      .split("\n")
      .every((each) => /^(\d+)\/\1$/.test(each)),
  );

/** Makes all edits that a file needs for Heddle: the names of its networks, and for a tenant the mode of its ports. */
function edited(name: StackName): StackFile {
  const file = stackFile(name);
  const networks = Object.entries(networksOf[name]);
  if (networks.some(([, network]) => network === "physics"))
    for (const port of Object.values(file.services).flatMap(({ ports = [] }) => ports))
      Object.assign(port, { mode: "host" });
  return {
    ...file,
    networks: Object.fromEntries(networks.map(([key, network]) => [key, { name: network, external: true }])),
  };
}

function deployGuidesTraefik(token: string): void {
  const guide = readFileSync(join(projectRoot, "docs/guides/swarm.md"), "utf8");
  const [, block = ""] = /```yaml\n([^`]*image: traefik[^`]*)```/.exec(guide) ?? [];
  deployer.deploy(parse(block) as StackFile, "edge", { TRAEFIK_TOKEN: token });
}

async function expectAsOnOverlay(name: StackName) {
  const overlay = readRecording()[name];
  if (!overlay) throw new Error(`${name} has no recording; run \`node test/vm/stacks.ts --record ${name}\``);
  const seen = await observe({ deployer, outside }, name, edited(name));
  console.info(
    `lost requests of ${name}\n  overlay: ${describeLosses(overlay)}\n  Heddle: ${describeLosses(seen)}`,
  );
  expect(withoutCounts(seen)).toEqual(withoutCounts(overlay));
  expect(Object.entries(seen).filter(([step, { lost }]) => lost > (overlay[step]?.lost ?? 0))).toEqual([]);
  return seen;
}

beforeAll(async () => {
  const token = randomUUID();
  vi.stubEnv("HEDDLE_TOKEN", token);
  const tokenFile = join(lab.lab.directory, "token");
  writeFileSync(tokenFile, token, { mode: 0o600 });
  lab.agentOptions = ["--docker-tags", "traefik", "--acl-dns-token-file", tokenFile];
  await lab.start("--acl", "deny", "--acl-initial-token-file", tokenFile);
  deployer.tagImages();
  lab.initSwarm();
  lab.joinSwarm(worker);
  lab.fabric.ask(manager, "network", "create", "shop", "--swarm", "--pool=10.50.0.0/16");
  lab.fabric.ask(
    manager,
    "network",
    "create",
    "inner",
    "--swarm",
    "--pool=10.51.0.0/16",
    "--policy=internal",
  );
  lab.fabric.ask(manager, "tenant", "add", "physics", "--swarm", "--pool=10.61.0.0/16");
  const announced = () =>
    docker(
      "node",
      "inspect",
      "-f",
      "{{.Description.Engine.Plugins}}",
      ...lab.hosts.map((host) => lab.nodeId(host)),
    );
  await lab.until("the plugins", () => announced().match(/heddle-swarm/g)?.length === 2);
}, 400_000);
afterEach(() => deployer.clear(), 300_000);
afterAll(() => lab.dispose());

test.each(["blog", "votes", "peers"] as const)(
  "the clients of the stack %s see the same as on an overlay, and lose no more requests",
  async (name) => {
    await expectAsOnOverlay(name);
  },
  600_000,
);

test("a tenant's nginx answers as on an overlay, and loses no request to a backend with a health check", async () => {
  const seen = await expectAsOnOverlay("proxy");
  expect(Object.values(seen).filter(({ lost }) => lost > 0)).toEqual([]);
}, 600_000);

test("the status leads to the guide's Traefik, which serves a tenant's stack by its own labels as on an overlay", async () => {
  const fixes = () => lab.hosts.flatMap((host) => lab.problems(host).map(({ fix }) => fix));
  deployer.deploy(edited("routed"), "routed-prod", { STAGE: "prod" });
  const usual = { image: "traefik:v3", command: ["--providers.swarm=true"], deploy: { replicas: 0 } };
  deployer.deploy({ version: "3.8", services: { traefik: usual } }, "old");
  await expect.poll(fixes).toEqual([expect.stringContaining("with the provider consulcatalog")]);
  docker("stack", "rm", "old");
  deployGuidesTraefik("");
  await expect.poll(fixes).toEqual([expect.stringContaining("`heddle acl token create --for traefik`")]);
  deployGuidesTraefik(manager.run(manager.heddle("acl", "token", "create", "--for", "traefik")).trim());
  await expectAsOnOverlay("routed");
  await expect.poll(fixes).toEqual([]);
}, 600_000);

test("two deployments of one file each have their own database, also while one has no task, and while an agent restarts", async () => {
  for (const stack of ["prod", "test"]) deployer.deploy(edited("blog"), stack);
  const prod = await lab.task(worker, "prod_app");
  const other = await lab.task(worker, "test_app");
  const database = (task: string, name: string) =>
    exec(worker, task, `/usr/lib/postgresql/*/bin/psql -h ${name} -U postgres -Atc 'show cluster_name'`);
  await lab.until(
    "both databases",
    () => database(prod, "test_db") === "test" && database(prod, "prod_db") === "prod",
  );
  const addresses = lab.resolve(worker, prod, "db");
  expect(addresses).toEqual([serviceAddress]);
  expect([database(prod, "db"), database(other, "db")]).toEqual(["prod", "test"]);
  const db = await lab.task(manager, "prod_db");
  expect(lab.resolve(manager, db, "db")).toEqual(addresses);
  expect(lab.resolve(worker, prod, "tasks.db")).toEqual([lab.inspect(manager, "shop", db).ipv4]);

  docker("service", "scale", "-d", "prod_db=0");
  await lab.until("the end of the database", () => lab.tasks(manager, "prod_db").length === 0);
  await expect.poll(() => lab.resolve(worker, prod, "db")).toEqual([]);
  expect(database(other, "db")).toBe("test");

  // The worker's queries go to another name server, which must not get them while the agent is away.
  const ofOther = lab.resolve(worker, other, "db");
  const dig = lab.digIn(worker, other, "+time=3", "+tries=15", "db");
  await lab.fabric.agent(worker).stop();
  const query = worker.runAsync(dig, { timeoutMs: 60_000 });
  await lab.startAgent(worker);
  expect((await query).stdout.match(/^[\d.]+$/gm)).toEqual(ofOther);
}, 400_000);

test("aliases lead to a service in an internal network, from there and from a task with two networks", async () => {
  deployer.deploy(edited("votes"), "votes");
  await allRun();
  for (const [host, service] of [
    [worker, "votes_vote"],
    [worker, "votes_worker"],
    [manager, "votes_worker"],
  ] as const) {
    const task = await lab.task(host, service);
    for (const name of ["redis", "cache", "cache.example.org"]) {
      await expect
        .poll(() => lab.resolve(host, task, name), { message: `${name} for ${service}` })
        .toEqual([serviceAddress]);
      await expect.poll(() => exec(host, task, `busybox timeout 5 redis-cli -h ${name} ping`)).toBe("PONG");
    }
  }
}, 400_000);

test("with dnsrr, a name leads to all tasks, and deploy.labels register them through a restart of the agents", async () => {
  deployer.deploy(edited("peers"), "peers");
  const tasks = await Promise.all(lab.hosts.map((host) => lab.task(host, "peers_member")));
  const addresses = lab.hosts.map((host, at) => lab.inspect(host, "shop", tasks[at] ?? "").ipv4).toSorted();
  for (const [at, host] of lab.hosts.entries())
    await expect.poll(() => lab.resolve(host, tasks[at] ?? "", "member")).toEqual(addresses);
  const registered = () =>
    JSON.parse(
      manager.run([
        "curl",
        "-sf",
        "--oauth2-bearer",
        process.env["HEDDLE_TOKEN"] ?? "",
        "http://127.0.0.1:8500/v1/catalog/service/member",
      ]),
    ) as { ServiceAddress: string; CreateIndex: number }[];
  await expect
    .poll(() =>
      registered()
        .map((each) => each.ServiceAddress)
        .toSorted(),
    )
    .toEqual(addresses);
  const indexes = () => registered().map((each) => each.CreateIndex);
  const before = indexes();
  for (const host of lab.hosts) {
    await lab.fabric.agent(host).stop();
    await lab.startAgent(host);
  }
  await lab.connected();
  lab.fabric.ask(manager, "wait");
  expect(indexes()).toEqual(before);
}, 400_000);
