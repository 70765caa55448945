/** Swarm's services in a network of Heddle, on Docker 29. The ingress mesh needs IPVS, and is in test/vm/swarm.ts. */
import { randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { compiledDocker } from "../lab/compiled-runtimes.ts";
import { taskImage } from "../lab/engine.ts";
import type { Host } from "../lab/host.ts";
import { SwarmFabric, webClient, webServer } from "../lab/swarm-fabric.ts";

const lab = new SwarmFabric(3, ["--dns=169.254.1.1", "--dns-search=."], compiledDocker);
const h1 = lab.host(0);
const h2 = lab.host(1);
const h3 = lab.host(2);

const heddle = (...args: readonly string[]) => h1.tryRun(h1.heddle(...args));
const docker = (...args: readonly string[]) => lab.docker(h1, ...args);
const update = (...args: readonly string[]) =>
  docker("service", "update", "-d", "--no-resolve-image", ...args);
const ownParts = (host: Host) =>
  [lab.docker(host, "network", "ls", "--format", "{{.Name}} {{.Driver}}"), lab.docker(host, "plugin", "ls")]
    .flatMap((text) => text.split("\n"))
    .filter((line) => line.includes("heddle"));
const lookUp = (host: Host, container: string, name: string) =>
  lab
    .engine(host)
    .tryDocker("exec", container, "/bin/nslookup", "-type=a", `${name}.`)
    .stdout.match(/10\.50\.\d+\.\d+/g) ?? [];
const file = (name: string, text: string) => {
  const path = join(lab.lab.directory, name);
  writeFileSync(path, text, { mode: 0o600 });
  return path;
};

/** Waits until the client on the manager reaches the task of `web` on the host, and no other. */
async function servedOnlyBy(host: Host): Promise<void> {
  const client = await lab.task(h1, "client");
  await lab.until(`web to be served by ${host.name}`, () => {
    const [task = "none", other] = lab.tasks(host, "web");
    return !other && lookUp(h1, client, "tasks.web").length === 1 && lab.get(h1, client, "web") === task;
  });
}

/** Returns the number of requests that the client has lost during the work and just after it. */
async function lostDuring(work: () => Promise<unknown>): Promise<number> {
  const client = await lab.task(h1, "client");
  const log = () => docker("logs", client).split("\n");
  await lab.until("the client to be served", () => log().at(-1) === "ok");
  const before = log().length;
  await work();
  const after = log().length;
  await lab.until("further requests", () => log().length > after + 5);
  return log()
    .slice(before)
    .filter((line) => line !== "ok").length;
}

beforeAll(async () => {
  // Tenants need ACLs.
  const token = randomUUID();
  vi.stubEnv("HEDDLE_TOKEN", token);
  const tokenFile = file("token", token);
  lab.agentOptions = ["--acl-token-file", tokenFile];
  await lab.start("--acl", "deny", "--acl-initial-token-file", tokenFile);
  lab.initSwarm();
  lab.joinSwarm(h2);
});
afterAll(() => lab.dispose());

test("no command gives Docker a network with the name of an overlay", () => {
  docker("network", "create", "-d", "overlay", "--attachable", "taken");
  const declaration = file("taken.yaml", "set: taken\nnetworks:\n  - { name: taken, docker: true }\n");
  const refusal = /the Swarm of node h1 has a network of that name, of the driver overlay/;
  expect(heddle("network", "create", "taken", "--docker").stderr).toMatch(refusal);
  expect(heddle("network", "create", "taken", "--swarm").stderr).toMatch(refusal);
  expect(heddle("tenant", "add", "taken", "--docker").stderr).toMatch(refusal);
  expect(heddle("apply", declaration).stderr).toMatch(refusal);
  expect(heddle("network", "create", "taken", "--pool", "10.60.0.0/16").status).toBe(0);
  expect(heddle("network", "update", "taken", "--docker").stderr).toMatch(refusal);
});

test("a worker asks a manager itself, and a host gives the name up when it joins the Swarm", async () => {
  await lab.fabric.agent(h1).stop();
  h2.run(h2.heddle("network", "update", "taken", "--docker"));
  await expect
    .poll(() => lab.problems(h2))
    .toContainEqual(
      expect.objectContaining({
        summary: expect.stringContaining("no manager tells whether the Swarm has that name"),
      }),
    );
  await expect.poll(() => ownParts(h3)).toEqual(["taken heddle"]);
  await lab.startAgent(h1);
  lab.joinSwarm(h3);
  const problem = { fix: expect.stringContaining("`heddle network update taken --no-docker`") };
  for (const host of lab.hosts) {
    await expect.poll(() => lab.problems(host)).toMatchObject([problem]);
    await expect.poll(() => ownParts(host)).toEqual([]);
  }
  expect(heddle("network", "update", "taken", "--no-docker").status).toBe(0);
  for (const host of lab.hosts) await expect.poll(() => lab.problems(host)).toEqual([]);
  lab.docker(h3, "swarm", "leave");
});

test("tasks on the manager and on a worker call each other by the names of their services", async () => {
  expect(heddle("network", "create", "shop", "--swarm", "--docker", "--pool", "10.50.0.0/16")).toMatchObject({
    status: 0,
    stderr: "",
  });
  const health = ["--health-cmd=wget -qO /dev/null http://127.0.0.1/", "--health-interval=3s"];
  const labels = ["heddle.service=web", "heddle.port=80"].map((label) => `--container-label=${label}`);
  lab.createService(
    "web",
    "--network=shop",
    "--constraint=node.role==worker",
    ...health,
    ...labels,
    ...webServer,
  );
  lab.createService("client", "--network=shop", lab.on(h1), ...webClient("web"));
  await servedOnlyBy(h2);
  const client = await lab.task(h1, "client");
  const web = await lab.task(h2, "web");
  for (const name of ["tasks.web", "web.shop.docker.heddle", "web.service.consul"])
    await expect.poll(() => lab.get(h1, client, name)).toBe(web);
  expect(lookUp(h2, web, "tasks.client")).toHaveLength(1);
});

test("single containers reach a service, in the Swarm and outside of it", async () => {
  const web = await lab.task(h2, "web");
  for (const host of [h2, h3]) {
    lab.run(host, "shop", "single");
    await expect.poll(() => lab.get(host, "single", "web")).toBe(web);
    lab.docker(host, "rm", "-f", "single");
  }
});

test("a stack's tasks have their aliases, publish ports in host mode, and obey policies", async () => {
  const service = {
    image: taskImage,
    command: webServer.slice(1),
    stop_signal: "KILL",
    networks: ["shop"],
    ports: [{ target: 80, published: 8080, mode: "host" }],
    deploy: { placement: { constraints: ["node.role==worker"] }, labels: { "heddle.service": "api" } },
  };
  const stack = { version: "3.8", services: { api: service }, networks: { shop: { external: true } } };
  docker("stack", "deploy", "--resolve-image=never", "-c", file("stack.yaml", JSON.stringify(stack)), "app");
  const api = await lab.task(h2, "app_api");
  const client = await lab.task(h1, "client");
  for (const name of ["api", "app_api", "tasks.app_api", "api.shop.docker.heddle"])
    await expect.poll(() => lab.get(h1, client, name)).toBe(api);
  expect(h3.run(["curl", "-sm5", `http://${h2.address}:8080/`]).trim()).toBe(api);

  const ofService = (name: string) => ({ matchLabels: { "com.docker.swarm.service.name": name } });
  lab.fabric.applyPolicy(
    "api",
    { podSelector: ofService("app_api"), ingress: [{ from: [{ podSelector: ofService("web") }] }] },
    "shop",
  );
  lab.fabric.ask(h1, "wait");
  expect(lab.get(h2, await lab.task(h2, "web"), "api")).toBe(api);
  expect(lab.get(h1, client, "api")).toBeUndefined();
  await expect
    .poll(() => heddle("flows", "--network", "shop").stdout)
    .toMatch(/client\.1\.\S+.*app_api\.1\./);

  await expect.poll(() => lookUp(h1, client, "api.service.consul")).toHaveLength(1);
  docker("stack", "rm", "app");
  await expect.poll(() => lab.tasks(h2, "app_api")).toEqual([]);
});

test("rolling updates replace a host's last task in both orders, and start-first loses no request", async () => {
  const replace = async (order: string) => {
    const previous = await lab.task(h2, "web");
    update("--force", `--update-order=${order}`, "web");
    await lab.until("the end of the previous task", () => !lab.tasks(h2, "web").includes(previous));
    await servedOnlyBy(h2);
  };
  const config = () => lab.docker(h2, "network", "ls", "-qf", "name=heddle-config-shop");
  const before = config();
  await replace("stop-first");
  expect(config()).toBe(before);
  expect(await lostDuring(() => replace("start-first"))).toBe(0);
});

test("a restart of the agents, as in an upgrade, loses no request", async () => {
  const restart = async () => {
    for (const host of [h1, h2]) {
      await lab.fabric.agent(host).stop();
      await lab.startAgent(host);
    }
  };
  expect(await lostDuring(restart)).toBe(0);
});

test("a host that joins later takes the tasks of a drained one", async () => {
  lab.joinSwarm(h3);
  docker("node", "update", "--availability=drain", lab.nodeId(h2));
  await servedOnlyBy(h3);
  await lab.nothingLeft(h2);
  for (const host of lab.hosts) await expect.poll(() => lab.problems(host)).toEqual([]);
});

test("a worker has its tasks and containers again after a crash, also if Docker starts long before the agent", async () => {
  lab.run(h3, "shop", "single", "--restart=always");
  const previous = await lab.task(h3, "web");
  const pids = lab.docker(h3, "inspect", "-f", "{{.State.Pid}}", previous, "single");
  await lab.fabric.agent(h3).killHard();
  await lab.engine(h3).killHard();
  h3.tryRun(["kill", "-KILL", ...pids.split("\n")]);
  await lab.engine(h3).start();
  await lab.startAgent(h3);
  await servedOnlyBy(h3);
  expect(lab.tasks(h3, "web")).not.toContain(previous);
  await lab.until("the single container", () => lab.get(h3, "single", "web"));
  lab.docker(h3, "rm", "-f", "single");
  await expect.poll(() => lab.problems(h3)).toEqual([]);
});

test("without a manager, tasks keep their addresses and names; after its return, it schedules again", async () => {
  docker("node", "update", "--availability=active", lab.nodeId(h2));
  lab.createService("other", "--network=shop", lab.on(h2), ...webServer);
  const other = await lab.task(h2, "other");
  const web = await lab.task(h3, "web");
  await lab.engine(h1).stop();
  await lab.fabric.agent(h1).stop();
  await lab.fabric.agent(h2).stop();
  await lab.startAgent(h2);
  await expect
    .poll(() => lab.fabric.component(h2, "docker networks")?.summary)
    .toContain("no manager answers");
  expect(lab.get(h2, other, "web")).toBe(web);
  await lab.engine(h1).start();
  await lab.startAgent(h1);
  await lab.until(
    "the client to be served",
    () => lab.get(h1, lab.tasks(h1, "client")[0] ?? "", "other") !== undefined,
  );
  for (const host of lab.hosts) await expect.poll(() => lab.problems(host)).toEqual([]);
});

test("a tenant's task with a port of the ingress mesh is reported", async () => {
  expect(heddle("tenant", "add", "physics", "--swarm", "--pool=10.61.0.0/16").status).toBe(0);
  lab.createService("physics-web", "--network=physics", lab.on(h2), "--publish=8081:80", ...webServer);
  await expect.poll(() => lab.problems(h2)).toMatchObject([{ fix: expect.stringContaining("mode=host") }]);
  update("--publish-rm=80", "--publish-add=published=8081,target=80,mode=host", "physics-web");
  await expect.poll(() => h3.tryRun(["curl", "-sfm3", `http://${h2.address}:8081/`]).status).toBe(0);
  await expect.poll(() => lab.problems(h2)).toEqual([]);
});

test("the service of a removed tenant does not start in the network of a successor with the same pool", async () => {
  update("--replicas=0", "physics-web");
  await lab.until("the removal", () => heddle("tenant", "rm", "physics", "--yes").status === 0);
  expect(heddle("tenant", "add", "physics", "--swarm", "--pool=10.61.0.0/16").status).toBe(0);
  update("--replicas=1", "physics-web");
  const errors = () => docker("service", "ps", "--no-trunc", "--format={{.Error}}", "physics-web");
  await expect.poll(errors).toContain("which had another owner");
  expect(lab.tasks(h2, "physics-web")).toEqual([]);
  docker("service", "rm", "physics-web");
  for (const host of [h1, h2]) await expect.poll(() => lab.problems(host)).toEqual([]);
});

test("the purge of a worker removes the plugin, and Swarm moves its tasks", async () => {
  update("--constraint-add", `node.id==${lab.nodeId(h3)}`, "web");
  await servedOnlyBy(h3);
  const purge = await h3.runAsync(h3.heddle("down", "--purge", "--yes", "--data-dir", h3.dataDir));
  expect(purge).toMatchObject({ status: 0 });
  expect(ownParts(h3)).toEqual([]);
  update("--constraint-rm", `node.id==${lab.nodeId(h3)}`, "web");
  await servedOnlyBy(h2);
});

test("--no-swarm is refused while services use the network, and afterwards leaves nothing in the Swarm", async () => {
  const turnOff = (name: string) => heddle("network", "update", name, "--no-swarm");
  expect(turnOff("shop").stderr).toContain("Swarm's services use it (client, other");
  docker("service", "rm", "client", "other");
  update("--network-rm=shop", "web");
  lab.run(h2, "shop", "last");
  for (const name of ["shop", "physics"]) expect(turnOff(name).status).toBe(0);
  lab.docker(h2, "rm", "-f", "last");
  for (const host of [h1, h2]) {
    await expect.poll(() => ownParts(host)).toEqual(["shop heddle"]);
    await expect.poll(() => lab.problems(host)).toEqual([]);
    await lab.nothingLeft(host);
  }
});
