/** The problems of networks for Swarm with their fixes, and a Swarm without quorum, on Debian's Docker. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { SwarmFabric, webServer } from "../lab/swarm-fabric.ts";

const lab = new SwarmFabric(2);
const h1 = lab.host(0);
const h2 = lab.host(1);

const heddle = (...args: readonly string[]) => h2.tryRun(h2.heddle(...args));
const fixes = (host: typeof h1) => lab.problems(host).map(({ fix }) => fix);
const inspect = (format: string) =>
  lab.engine(h1).tryDocker("network", "inspect", "-f", format, "shop").stdout.trim();

beforeAll(async () => {
  await lab.fabric.startServer();
  for (const host of lab.hosts) lab.engine(host).allowPlugins();
  await Promise.all(lab.hosts.map((host) => lab.engine(host).start()));
  for (const host of lab.hosts) {
    lab.engine(host).loadImage();
    lab.engine(host).tagTaskImage();
  }
  lab.initSwarm();
  lab.joinSwarm(h2);
  await lab.startAgent(h2);
});
afterAll(() => lab.dispose());

test("if no manager runs Heddle, a local network comes with a warning, and one for Swarm waits for the manager", async () => {
  expect(heddle("network", "create", "local", "--docker").stderr).toContain(
    "no manager of this host's Swarm runs Heddle",
  );
  lab.docker(h2, "network", "inspect", "local");
  expect(heddle("network", "create", "shop", "--swarm", "--pool", "10.50.0.0/16").status).toBe(0);
  await expect.poll(() => fixes(h2)).toEqual([expect.stringContaining("run `heddle join` on every manager")]);
  await lab.startAgent(h1);
  await expect.poll(() => inspect("{{.Scope}}")).toBe("swarm");
  await expect.poll(() => fixes(h2)).toEqual([]);
});

test("a worker reports a local network of the same name", async () => {
  lab.docker(h2, "network", "create", "shop");
  await expect.poll(() => fixes(h2)).toEqual([expect.stringContaining("`docker network rm shop`")]);
  lab.docker(h2, "network", "rm", "shop");
  await expect.poll(() => fixes(h2)).toEqual([]);
});

test("the network of an earlier one is replaced when its services are gone", async () => {
  lab.createService("idle", "--network=shop", "--replicas=0", ...webServer);
  expect(heddle("network", "rm", "shop").status).toBe(0);
  expect(
    heddle("network", "create", "shop", "--swarm", "--policy=internal", "--pool=10.51.0.0/16").status,
  ).toBe(0);
  await expect.poll(() => fixes(h1)).toEqual([expect.stringContaining("`docker service rm`")]);
  lab.docker(h1, "service", "rm", "idle");
  await expect.poll(() => inspect("{{.Internal}}")).toBe("true");
  for (const host of lab.hosts) await expect.poll(() => fixes(host)).toEqual([]);
});

test("the agents restore what `docker network prune` and `docker plugin rm` have removed, and report stopped containers", async () => {
  const before = inspect("{{.Id}}");
  lab.run(h1, "shop", "stopped");
  lab.docker(h1, "kill", "stopped");
  await lab.until("the prune", () => lab.docker(h1, "network", "prune", "-f").includes("shop"));
  lab.docker(h2, "plugin", "rm", "-f", "heddle-swarm");
  await expect.poll(() => inspect("{{.Id}}")).toMatch(new RegExp(`^(?!${before})\\w+$`));
  await expect.poll(() => fixes(h1)).toEqual([expect.stringContaining("`docker network connect shop")]);
  lab.docker(h1, "network", "connect", "shop", "stopped");
  lab.docker(h1, "start", "stopped");
  await expect.poll(() => fixes(h1)).toEqual([]);
  lab.docker(h1, "rm", "-f", "stopped");
  lab.createService("web", "--network=shop", "--mode=global", ...webServer);
  const near = await lab.task(h1, "web");
  const far = await lab.task(h2, "web");
  const { ipv4 } = lab.inspect(h2, "shop", far);
  expect(ipv4).toMatch(/^10\.51\./);
  await expect.poll(() => lab.get(h1, near, ipv4)).toBe(far);
});

test("a manager without quorum keeps its tasks in the network", async () => {
  const near = await lab.task(h1, "web");
  const far = await lab.task(h2, "web");
  lab.docker(h1, "node", "promote", lab.nodeId(h2));
  await lab.until("the second manager", () => lab.docker(h2, "node", "ls").includes("Reachable"));
  // Both managers have stored this change, so the second one knows its peer after a restart.
  lab.docker(h2, "node", "update", "--label-add=role=second", lab.nodeId(h2));
  await lab.engine(h2).stop();
  await expect.poll(() => lab.fabric.component(h1, "docker networks")?.summary).toContain("has no leader");
  await lab.fabric.agent(h1).stop();
  await lab.startAgent(h1);
  await expect.poll(() => lab.fabric.component(h1, "docker networks")?.summary).toContain("has no leader");
  expect(fixes(h1)).toEqual([]);
  expect(lab.left(h1)).toContain(`lease ${lab.inspect(h1, "shop", near).ipv4}`);
  await lab.engine(h2).start();
  await lab.until("a new task", () => lab.tasks(h2, "web").some((task) => task !== far));
});

test("the purge of a manager leaves the Swarm's network to its services", async () => {
  const purge = await h2.runAsync(h2.heddle("down", "--purge", "--yes", "--data-dir", h2.dataDir));
  expect(purge).toMatchObject({ status: 0 });
  expect(lab.docker(h2, "plugin", "ls", "-q")).toBe("");
  expect(lab.tasks(h2, "web")).toEqual([]);
  expect(inspect("{{.Scope}}")).toBe("swarm");
});
