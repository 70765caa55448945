/**
 * The names and labels of stacks where Docker is of least help: on this machine's version, which does not wait for the agent at a start,
 * and with name servers that are not Heddle. The worker's is on loopback. The tests build on each other.
 */
import { afterAll, beforeAll, expect, test } from "vitest";
import { taskImage } from "../lab/engine.ts";
import type { Host } from "../lab/host.ts";
import { SwarmFabric, webServer } from "../lab/swarm-fabric.ts";

const serverOf = ({ name, address }: Host) => (name === "h1" ? address.replace(/\d+$/, "1") : "127.0.0.53");
const lab = new SwarmFabric(2, (host) => [`--dns=${serverOf(host)}`, "--dns-search=."]);
const manager = lab.host(0);
const worker = lab.host(1);
const serviceAddress = expect.stringMatching(/^240\.72\./);
const docker = (...args: readonly string[]) => lab.docker(manager, ...args);
const inStack = (stack: string) => `--container-label=com.docker.stack.namespace=${stack}`;
/** Logs the answer to its very first query. */
const asksFirst = (name: string) => [taskImage, "/bin/sh", "-c", `nslookup -type=a ${name}.; exec sleep 999`];
let web: string;
let db: string[];

function create(stack: string, name: string, network: string, ...more: readonly string[]): void {
  lab.createService(`${stack}_${name}`, inStack(stack), `--network=name=${network},alias=${name}`, ...more);
}

const firstAnswer = (task: string) =>
  lab.until("the first answer", () => /Name:.*\nAddress: (\S+)/.exec(lab.docker(worker, "logs", task))?.[1]);

beforeAll(async () => {
  lab.agentOptions = ["--docker-tags", "traefik"];
  await lab.start();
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
  const labels = ["--label=heddle.service=postgres", "--label=heddle.port=80"];
  create("prod", "db", "shop", "--network=name=inner,alias=db", lab.on(manager), ...labels, ...webServer);
  create("test", "db", "shop", lab.on(worker), ...webServer);
  await Promise.all([lab.task(manager, "prod_db"), lab.task(worker, "test_db")]);
}, 400_000);
afterAll(() => lab.dispose());

test("the first query of a task gets the address of its own stack's service, also with ndots or only an internal network", async () => {
  create("prod", "web", "shop", lab.on(worker), "--replicas=4", "--dns-option=ndots:2", ...asksFirst("db"));
  create("prod", "job", "inner", lab.on(worker), ...asksFirst("db"));
  await lab.until("the tasks", () => lab.tasks(worker, "prod_web").length === 4);
  web = await lab.task(worker, "prod_web");
  db = lab.resolve(worker, web, "prod_db");
  expect(db).toEqual([serviceAddress]);
  for (const task of lab.tasks(worker, "prod_web")) expect([await firstAnswer(task)]).toEqual(db);
  const job = await lab.task(worker, "prod_job");
  expect(await firstAnswer(job)).toEqual(serviceAddress);
  for (const task of [web, job])
    await expect.poll(() => lab.get(worker, task, "db")).toBe(await lab.task(manager, "prod_db"));
}, 400_000);

test("tasks have the names in Heddle's domains", async () => {
  const task = await lab.task(manager, "prod_db");
  const address = lab.inspect(manager, "shop", task).ipv4;
  await expect.poll(() => lab.resolve(worker, web, "postgres.service.consul")).toContain(address);
  expect(lab.resolve(manager, task, "prod_db.shop.docker.heddle")).toEqual([address]);
});

test("a shared overlay takes no name of the stack, and a name that the stack has only there is reported if another one has it too", async () => {
  docker("network", "create", "-d", "overlay", "public");
  const common = ["--endpoint-mode=dnsrr", lab.on(worker), ...webServer];
  create("other", "db", "public", ...common);
  create("prod", "cache", "public", ...common);
  create("prod", "front", "shop", "--network=public", ...common);
  await lab.task(worker, "other_db");
  const front = await lab.task(worker, "prod_front");
  const cache = lab.inspect(worker, "public", await lab.task(worker, "prod_cache")).ipv4;
  expect(lab.resolve(worker, front, "db")).toEqual(db);
  await expect.poll(() => lab.resolve(worker, front, "cache")).toEqual([cache]);

  create("test", "cache", "shop", ...common);
  const ambiguous = () => lab.problems(manager).filter(({ code }) => code === "swarm-name-ambiguous");
  await expect.poll(ambiguous).toMatchObject([{ summary: expect.stringContaining("prod_front (cache)") }]);
  docker(
    "service",
    "update",
    "-d",
    "--no-resolve-image",
    "--network-add=name=shop,alias=cache",
    "prod_cache",
  );
  await expect.poll(ambiguous).toEqual([]);
  docker("service", "rm", "other_db", "prod_cache", "test_cache", "prod_front");
}, 400_000);

test("a policy selects by deploy.labels, and follows their change without a new task", async () => {
  const ofService = { matchLabels: { "com.docker.swarm.service.name": "prod_db" } };
  const from = [{ podSelector: { matchLabels: { tier: "front" } } }];
  lab.fabric.applyPolicy("db", { podSelector: ofService, ingress: [{ from }] }, "shop");
  const page = () => lab.get(worker, web, "db");
  await expect.poll(page).toBeUndefined();
  docker("service", "update", "-d", "--no-resolve-image", "--label-add=tier=front", "prod_web");
  await expect.poll(page).toBe(await lab.task(manager, "prod_db"));
  docker("service", "update", "-d", "--no-resolve-image", "--label-rm=tier", "prod_web");
  await expect.poll(page).toBeUndefined();
  expect(lab.tasks(worker, "prod_web")).toContain(web);
}, 400_000);

test("the catalog has the deploy.labels of a service in the network host, such as Traefik's middlewares", async () => {
  const middleware = "traefik.http.middlewares.https.redirectscheme.scheme=https";
  const labels = ["traefik.enable=true", "traefik.http.services.own.loadbalancer.server.port=80", middleware];
  const options = ["--network=host", lab.on(worker), ...labels.map((each) => `--label=${each}`)];
  lab.createService("proxy", ...options, taskImage, "/bin/sleep", "999");
  await lab.task(worker, "proxy");
  await expect
    .poll(() => manager.run(["curl", "-sf", "http://127.0.0.1:8500/v1/catalog/service/proxy"]))
    .toContain(middleware);
}, 400_000);

test("while no agent runs, Docker answers, but never a name that two stacks have", async () => {
  await lab.fabric.agent(worker).stop();
  const task = lab.inspect(manager, "shop", await lab.task(manager, "prod_db")).ipv4;
  expect(lab.resolve(worker, web, "prod_db")).toEqual([task]);
  expect(lab.resolve(worker, web, "web")).toHaveLength(4);
  const query = worker.runAsync(lab.digIn(worker, web, "+time=2", "+tries=30", "db"), { timeoutMs: 70_000 });
  await lab.startAgent(worker);
  expect((await query).stdout.match(/^[\d.]+$/gm)).toEqual(db);
}, 400_000);

test("without a server, known names keep their address, Docker answers new ones, and no name gives tasks for a missing address", async () => {
  const asker = await lab.task(manager, "prod_db");
  const ofWeb = lab.resolve(manager, asker, "web");
  expect(ofWeb).toEqual([serviceAddress]);
  await lab.fabric.server.stop();
  expect(lab.resolve(manager, asker, "web")).toEqual(ofWeb);
  expect(lab.resolve(manager, asker, "test_db")).toHaveLength(1);

  create("prod", "late", "shop", lab.on(manager), ...webServer);
  await lab.task(manager, "prod_late");
  const answer = () =>
    manager.tryRun(lab.digIn(manager, asker, "+noshort", "+comments", "+tries=1", "+time=9", "late")).stdout;
  await expect.poll(answer, { timeout: 30_000 }).toContain("status: SERVFAIL");
  await lab.fabric.startServer();
  await expect.poll(() => lab.resolve(manager, asker, "late")).toEqual([serviceAddress]);
}, 400_000);
