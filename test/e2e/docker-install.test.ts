/** How an engine finds the plugin, and what is left on a host when Heddle is removed. */
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import { Engine, image } from "../lab/engine.ts";
import { Fabric } from "../lab/fabric.ts";
import { Lab } from "../lab/lab.ts";
import { componentsOf } from "../lab/local-api.ts";
import { projectRoot } from "../rules/source-files.ts";

const lab = new Lab();
const host = lab.addHost("h1", 1);
const fabric = new Fabric(host);
const engine = new Engine(host);
const otherDir = join(lab.directory, "other-plugins");
const create = ["network", "create", "-d", "heddle", "--ipam-driver", "heddle", "demo"];

beforeAll(async () => {
  await engine.start();
  engine.loadImage();
  await fabric.startServer();
  await fabric.startAgent(host, "--docker", engine.socketPath, "--docker-plugin-dir", otherDir);
});

afterAll(async () => {
  await engine.stop();
  await lab.dispose();
});

test("an engine that does not see the socket finds it by the file that install writes", async () => {
  // An engine looks for a plugin for 15 s.
  const created = host.runAsync(["docker", "-H", `unix://${engine.socketPath}`, ...create], {
    timeoutMs: 60_000,
  });
  await waitFor(
    "the engine to look for it",
    () => engine.log().includes("Unable to locate plugin: heddle") || undefined,
  );
  fabric.ask(host, "docker", "install", "--plugin-dir", engine.specDir);
  expect(readFileSync(join(engine.specDir, "heddle.spec"), "utf8")).toBe(
    `unix://${host.runDir}/docker.sock\n`,
  );
  expect(await created).toMatchObject({ status: 0 });
  engine.docker(
    "run",
    "-d",
    "--network",
    "demo",
    "--name",
    "c1",
    "-p",
    "8080:80",
    image,
    "/bin/sleep",
    "1000",
  );
  expect(engine.docker("exec", "c1", "/bin/busybox", "ping", "-c1", "-W2", "10.77.1.1")).toContain(
    "1 packets received",
  );
});

const networks = () =>
  engine.docker("network", "ls", "-f", "driver=heddle", "--format", "{{.Name}}").split("\n");

test("a network with --docker returns after a prune, and goes with the fabric's network", async () => {
  for (const name of ["shop", "brief"]) fabric.ask(host, "network", "create", name, "--docker");
  engine.docker("run", "--network", "shop", "--name", "ended", image, "/bin/true");
  expect(engine.docker("network", "prune", "-f", "--filter", "label!=heddle.managed")).toBe("");
  const guide = readFileSync(join(projectRoot, "docs/guides/docker.md"), "utf8");
  writeFileSync(
    join(lab.directory, "config.json"),
    /```json\n(.*?pruneFilters.*?)```/s.exec(guide)?.[1] ?? "",
  );
  expect(engine.docker("--config", lab.directory, "network", "prune", "-f")).toBe("");
  expect(engine.docker("network", "prune", "-f")).toContain("shop");
  fabric.ask(host, "wait");
  expect(networks()).toHaveLength(3);
  expect(engine.tryDocker("start", "ended").stderr).toMatch(/network \w+ not found/);
  const problems = () =>
    componentsOf(host).flatMap((row) => (row.name === "docker networks" && row.problems) || []);
  await expect
    .poll(problems)
    .toMatchObject([{ summary: expect.stringMatching(/^stopped containers .* "shop" .*: ended$/) }]);
  engine.docker("network", "connect", "shop", "ended");
  engine.docker("start", "-a", "ended");
  await expect.poll(problems).toEqual([]);
  fabric.ask(host, "network", "rm", "brief");
  expect(networks()).toEqual(["demo", "shop"]);
});

test("docker-compose 1.29 takes the manual's block, and refuses a wrong name", () => {
  const guide = readFileSync(join(projectRoot, "docs/guides/compose.md"), "utf8");
  const [, block = ""] = /```yaml\n(networks:.*?)```/s.exec(guide) ?? [];
  const service = `services: { job: { image: ${image}, command: [/bin/busybox, ip, address] } }\n`;
  const compose = (networks: string) =>
    host.tryRun(["docker-compose", "-p", "old", "-f", "-", "run", "--rm", "-T", "job"], {
      input: service + networks,
      env: { DOCKER_HOST: `unix://${engine.socketPath}` },
    });
  expect(compose(block).stdout).toMatch(/inet [\d.]+\/32 /);
  expect(compose(block.replace("shop", "ship")).stderr).toContain(
    "declared as external, but could not be found",
  );
});

test("down --purge removes its own Docker networks, sockets, interfaces and rules, even after kill -9; uninstall removes the file", async () => {
  const rules = () => host.run(["iptables", "-S"]);
  expect(rules()).toContain("-j HEDDLE-FORWARD");
  engine.docker("rm", "-f", "c1");
  engine.docker(
    "run",
    "-d",
    "--network",
    "shop",
    "--name",
    "c2",
    "-p",
    "8080:80",
    image,
    "/bin/sleep",
    "1000",
  );
  expect(fabric.ask(host, "down", "--purge", "--dry-run", "--data-dir", host.dataDir)).toMatchObject({
    steps: expect.arrayContaining(["docker network rm shop"]),
  });
  await fabric.agent(host).killHard();
  expect(existsSync(join(otherDir, "heddle.sock"))).toBe(true);
  fabric.ask(host, "down", "--purge", "--yes", "--data-dir", host.dataDir);
  fabric.ask(host, "docker", "uninstall", "--plugin-dir", engine.specDir);
  expect(networks()).toEqual(["demo"]);
  expect(engine.log()).not.toContain("Unable to connect to plugin");
  engine.docker("rm", "-f", "c2");
  expect(rules()).not.toMatch(/heddle/i);
  expect(readdirSync(otherDir)).toEqual([]);
  expect(readdirSync(engine.specDir)).toEqual([]);
  expect(readdirSync(host.runDir).filter((name) => name.endsWith(".sock"))).toEqual([]);
  expect(host.run(["ip", "-br", "link"])).not.toMatch(/^(hd|hp|heddle)/m);
  expect(host.run(["nft", "list", "tables"])).not.toContain("heddle");
  expect(host.run(["ip", "route", "show", "proto", "72"])).toBe("");
});
