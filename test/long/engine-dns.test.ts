/**
 * Heddle as the name server of whole engines, and the names of Compose's and podman's containers, on two hosts. The tests
 * build on each other.
 */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { FabricStatus } from "../../api/index.ts";
import { waitFor } from "../lab/command.ts";
import { createNetwork } from "../lab/docker-fabric.ts";
import { Engine, image } from "../lab/engine.ts";
import { Fabric } from "../lab/fabric.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { buildMuslLookup } from "../lab/musl-lookup.ts";
import { OutsideNames, outsideDns, outsideServer } from "../lab/outside-names.ts";
import { Podman } from "../lab/podman.ts";

const lab = new Lab();
const h1 = lab.addHost("h1", 1);
const h2 = lab.addHost("h2", 1);
const fabric = new Fabric(h1);
const config = join(lab.directory, "daemon.json");
const settings = '{\n\t"log-level": "warn"\n}\n';
const first = new Engine(h1, { flags: [`--config-file=${config}`] });
const second = new Engine(h2, { flags: ["--dns=169.254.1.1"] });
const polling = { interval: 300 };
let podman: Podman | undefined;
let outside: OutsideNames;

/** Starts a container and returns its address in that network. */
function run(engine: Engine, network: string, name: string, ...options: readonly string[]): string {
  const own = ["--name", name, "--network", network, "--stop-timeout", "0", ...options];
  engine.docker("run", "-d", ...own, image, "/bin/sleep", "3600");
  return engine.docker("inspect", "-f", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", name);
}

function addressesIn(nslookup: string): readonly string[] {
  const [, answer = ""] = nslookup.split(/\n\n/, 2);
  return [...answer.matchAll(/Address:\s+(\S+)/g)].map((match) => match[1] ?? "").toSorted();
}

function lookUp(engine: Engine, container: string, name: string): readonly string[] {
  return addressesIn(engine.tryDocker("exec", container, "/bin/nslookup", "-type=a", `${name}.`).stdout);
}

function ofCompose(project: string, service: string): readonly string[] {
  const labels = [`com.docker.compose.project=${project}`, `com.docker.compose.service=${service}`];
  return ["--network-alias", service, ...labels.flatMap((label) => ["-l", label])];
}

function problems(): readonly string[] {
  const { stdout } = h1.tryRun(h1.heddle("status", "--fabric", "--json"));
  return (JSON.parse(stdout) as FabricStatus).problems.map(({ summary }) => summary);
}

function startAgent(host: Host, { socketPath, pluginDir }: Engine): Promise<unknown> {
  const docker = ["--docker", socketPath, "--docker-plugin-dir", pluginDir, "--docker-tags", "traefik"];
  return fabric.startAgent(host, ...docker, "--upstream", outsideDns);
}

beforeAll(async () => {
  writeFileSync(config, settings);
  [outside] = await Promise.all([OutsideNames.start(lab), fabric.startServer()]);
  await Promise.all(
    [first, second].map(async (engine) => {
      await startAgent(engine.host, engine);
      await engine.start();
      engine.loadImage();
    }),
  );
  for (const [name, pool] of Object.entries({ front: "10.8.0.0/16", back: "10.9.0.0/16" })) {
    fabric.ask(h1, "network", "create", name, "--pool", pool);
    for (const engine of [first, second]) engine.docker(...createNetwork, "--subnet", pool, name);
  }
});

afterAll(async () => {
  podman?.dispose();
  await Promise.all([first.stop(), second.stop()]);
  await lab.dispose();
});

test("the status names a container that uses another resolver, and its fix works", async () => {
  const row = () => fabric.component(h1, "docker dns");
  run(first, "front", "client", "--restart", "always");
  await expect.poll(row, polling).toMatchObject({ state: "ok", summary: expect.stringContaining("client") });
  const remote = run(second, "front", "remote");
  await expect
    .poll(() => problems().join(), polling)
    .toContain("cannot look up those of other hosts (client)");
  expect(row()?.summary).toContain("run `heddle docker install --dns` and restart Docker");

  const installed = h1.tryRun(h1.heddle("docker", "install", "--dns", "--plugin-dir", first.specDir));
  expect(installed.stdout).toContain(`write  ${config}  "dns": unset -> 169.254.1.1`);
  expect(readFileSync(config, "utf8")).toBe('{\n\t"dns": ["169.254.1.1"],\n\t"log-level": "warn"\n}\n');
  await expect.poll(() => row()?.summary, polling).toContain("so that it reads its new DNS setting");
  await first.stop();
  await first.start();
  await expect.poll(() => lookUp(first, "client", "remote"), polling).toEqual([remote]);
  await expect.poll(row, polling).toBeUndefined();
});

test("the status names the containers whose musl asks a further server of the engine, and both fixes work", async () => {
  const row = () => fabric.component(h1, "docker dns");
  const musl = ["-v", `${buildMuslLookup(lab.directory)}:/lookup`, "--restart", "always"];
  const restartWith = async (text: string) => {
    writeFileSync(config, text);
    await first.stop();
    await first.start();
  };
  const name = "remote.front.docker.consul";
  const leaked = () => outside.asked.filter((each) => each === name).length;
  const asksOnlyHeddle = async (container: string) => {
    const before = leaked();
    await waitFor(`${container} to run`, () => first.docker("exec", container, "/bin/echo", "ok"));
    expect(first.docker("exec", container, "/lookup", name)).toMatch(/^10\.8\./);
    // The server logs its queries in order.
    first.tryDocker("exec", container, "/lookup", `${container}.example.org`);
    await expect.poll(() => outside.asked).toContain(`${container}.example.org`);
    expect(leaked()).toBe(before);
  };
  const installed = readFileSync(config, "utf8");
  await restartWith(JSON.stringify({ dns: ["169.254.1.1", outsideDns] }));
  const networks = ["bridge", "host"];
  for (const network of networks) {
    run(first, network, `own-${network}`, ...musl, "--dns", "169.254.1.1");
    await asksOnlyHeddle(`own-${network}`);
    run(first, network, `alpine-${network}`, ...musl);
  }
  await expect.poll(() => row()?.summary, polling).toContain(": alpine-bridge, alpine-host; start them");
  expect(row()).toMatchObject({ state: "ok", summary: expect.stringContaining(`also ask ${outsideDns}`) });
  for (const network of networks) {
    const before = leaked();
    first.tryDocker("exec", `alpine-${network}`, "/lookup", name);
    await expect.poll(leaked).toBeGreaterThan(before);
  }

  // The agent has that server as its upstream already.
  await restartWith(installed);
  for (const network of networks) await asksOnlyHeddle(`alpine-${network}`);
  await expect.poll(row, polling).toBeUndefined();
  first.docker("rm", "-f", ...networks.flatMap((network) => [`own-${network}`, `alpine-${network}`]));
});

test("an engine with the flag --dns is refused, because it would not start with both settings", () => {
  const other = join(lab.directory, "other.json");
  const { stderr } = h2.tryRun(
    h2.heddle("docker", "install", "--dns", "--engine-config", other, "--plugin-dir", second.specDir),
  );
  expect([stderr, existsSync(other)]).toEqual([expect.stringContaining("dockerd runs with --dns"), false]);
});

test("containers on Docker's own bridges and in the host's network resolve outside names, and another host does not", async () => {
  first.docker("network", "create", "plain");
  first.docker("network", "create", "-o", "com.docker.network.bridge.name=chosen0", "chosen");
  for (const network of ["bridge", "plain", "chosen", "host"]) {
    run(first, network, `on-${network}`);
    await expect
      .poll(() => lookUp(first, `on-${network}`, "api.example.org"), polling)
      .toEqual([outsideServer(1)[0]]);
    expect(lookUp(first, `on-${network}`, "remote")).toEqual([]);
  }
  const neighbour = lab.addHost("neighbour", 1);
  neighbour.run(["ip", "route", "add", "169.254.1.1", "via", h1.address]);
  expect(neighbour.tryRun(["dig", "+tries=1", "@169.254.1.1", "api.example.org"]).stdout).toMatch(
    /REFUSED|timed out/,
  );
});

test("a container in two networks finds the names of both, also beside one of Docker's bridges", async () => {
  const cache = run(second, "back", "cache");
  first.docker("network", "connect", "back", "client");
  await expect.poll(() => lookUp(first, "client", "cache"), polling).toEqual([cache]);
  expect(lookUp(first, "client", "remote")).toHaveLength(1);
  first.docker("network", "connect", "back", "on-plain");
  await expect.poll(() => lookUp(first, "on-plain", "cache"), polling).toEqual([cache]);
});

test("a separate network and Docker's bridges reach only each other's published ports, and open connections end", async () => {
  const inside = (container: string, script: string) =>
    first.tryDocker("exec", container, "/bin/sh", "-c", script);
  const serve = (engine: Engine, network: string, name: string, ...options: readonly string[]) => {
    const address = run(engine, network, name, ...options);
    engine.docker("exec", name, "/bin/sh", "-c", "echo ok > /index.html; httpd -p 80 -h /");
    return address;
  };
  const near = serve(first, "front", "near", "-p", "8001:80");
  const far = serve(second, "front", "far", "-p", "8002:80");
  const legacy = serve(first, "bridge", "legacy", "-p", "8003:80");
  const service = { Name: "far", Address: far, Port: 80, Meta: { "heddle-virtual": "true" } };
  h2.run(["curl", "-fsX", "PUT", "-d", JSON.stringify(service), "127.0.0.1:8500/v1/agent/service/register"]);
  const balanced = await waitFor("a service address", () => lookUp(first, "near", "far.virtual.consul")[0]);
  const direct = [near, far, balanced].map((to) => ["legacy", to]).concat([["near", legacy]]);
  const published = [
    ["legacy", `${h1.address}:8001`],
    ["legacy", `${h2.address}:8002`],
    ["near", `${h1.address}:8003`],
  ];
  const reached = () =>
    [...direct, ...published].filter(([from = "", to]) =>
      inside(from, `busybox timeout 1 wget -qO- ${to}`).stdout.includes("ok"),
    );
  await expect.poll(reached, polling).toEqual(published);
  fabric.ask(h1, "network", "update", "front", "--no-separate");
  await expect.poll(reached, polling).toEqual([...direct, ...published]);
  second.docker("exec", "-d", "far", "/bin/sh", "-c", "busybox nc -l -p 81 -e /bin/cat");
  const talk = `while echo; do sleep 0.2; done | busybox nc ${far} 81 > /heard; touch /ended`;
  first.docker("exec", "-d", "legacy", "/bin/sh", "-c", talk);
  await waitFor("an open connection", () => inside("legacy", "test -s /heard -a ! -e /ended").status === 0);

  fabric.ask(h1, "network", "update", "front", "--separate");
  h1.run(h1.heddle("wait"));
  expect(reached()).toEqual(published);
  await waitFor("the end of the connection", () => inside("legacy", "test -e /ended").status === 0);
  for (const to of [near, far, balanced]) expect(h1.run(["curl", "-fsm", "5", to])).toContain("ok");
  expect(lookUp(first, "legacy", "api.example.org")).toEqual([outsideServer(1)[0]]);
  const trace = (from: string, to: string) => h1.tryRun(h1.heddle("trace", from, to)).stdout;
  expect(trace("legacy", far)).toContain("network front is separate: containers on docker0 do not reach it");
  expect(trace("near", legacy)).toContain("network front is separate: its containers do not reach docker0");
  first.docker("network", "connect", "front", "legacy");
  expect(inside("legacy", `busybox timeout 5 wget -qO- ${far}`).stdout).toContain("ok");
  first.docker("network", "disconnect", "front", "legacy");

  fabric.ask(h1, "network", "update", "front", "--no-separate");
  await expect.poll(reached, polling).toEqual([...direct, ...published]);
});

test("the command and the status name a macvlan network, and the fix returns outside names", async () => {
  const lan = ["--subnet", "10.77.1.0/24", "--ip-range", "10.77.1.128/28"];
  const gateway = h1.run(["ip", "route", "show", "default"]).split(" ")[2] ?? "";
  first.docker(
    "network",
    "create",
    "-d",
    "macvlan",
    "-o",
    "parent=eth0",
    "--gateway",
    gateway,
    ...lan,
    "office",
  );
  const { stderr } = h1.tryRun(h1.heddle("docker", "install", "--dns", "--plugin-dir", first.specDir));
  expect(stderr).toContain("networks office cannot reach Heddle");
  const row = () => fabric.component(h1, "docker dns")?.summary ?? "";
  run(first, "office", "camera");
  await expect.poll(row, polling).toContain("camera in office");
  first.docker("rm", "-f", "camera");
  run(first, "office", "camera", "--dns", outsideDns);
  await expect.poll(() => lookUp(first, "camera", "api.example.org"), polling).toEqual([outsideServer(1)[0]]);
  expect(row()).not.toContain("camera");
});

test("port 53 can be published beside the agent; beside another name server, the error names a form that works", async () => {
  const everywhere = [
    "run",
    "--rm",
    "--network",
    "front",
    "-p",
    "53:53/udp",
    "-p",
    "53:53",
    image,
    "/bin/true",
  ];
  first.docker(...everywhere);
  const flags = ["--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--bind-interfaces"];
  const stub = h1.start(["dnsmasq", ...flags, "--listen-address=127.0.0.53"]);
  await waitFor("dnsmasq", () => stub.stderr.includes("started") || undefined);
  expect(first.tryDocker(...everywhere).stderr).toContain("HOST_ADDRESS:53:53");
  run(first, "front", "hole", "-p", `${h1.address}:53:53/udp`, "-p", `${h1.address}:53:53/tcp`);
  expect(lookUp(first, "client", "remote")).toHaveLength(1);
  await stub.stop();
});

test("two projects in one network each find their own db, and the other one by its full name", async () => {
  const [shop, blog] = ["shop", "blog"].map((project) => {
    run(first, "back", `${project}-app-1`, ...ofCompose(project, "app"));
    return run(second, "back", `${project}-database`, ...ofCompose(project, "db"));
  });
  await expect.poll(() => lookUp(first, "client", "db"), polling).toEqual([shop, blog].toSorted());
  await expect
    .poll(() => ["shop-app-1", "blog-app-1"].map((app) => lookUp(first, app, "db")), polling)
    .toEqual([[shop], [blog]]);
  expect(lookUp(first, "shop-app-1", "blog-db")).toEqual([blog]);
  first.docker("exec", "shop-app-1", "/bin/busybox", "ping", "-c1", "-W5", `${shop}`);
  await expect.poll(() => h1.run(h1.heddle("flows")), polling).toContain("shop-database [shop-db]");
  expect(h1.tryRun(h1.heddle("trace", "shop-app-1", "shop-db")).stdout).toContain("→ shop-database");
});

test("the status names a router whose rule differs between hosts, until the labels are the same", async () => {
  const start = (engine: Engine, host: string) => {
    const labels = ["traefik.enable=true", `traefik.http.routers.site.rule=Host(\`${host}\`)`];
    run(engine, "front", "site", "--expose", "80", ...labels.flatMap((label) => ["-l", label]));
  };
  start(first, "new.example");
  start(second, "old.example");
  const conflict = "Traefik drops router site, because its rule differs between site on h1 and site on h2";
  await expect.poll(problems, polling).toContain(conflict);
  second.docker("rm", "-f", "site");
  start(second, "new.example");
  await expect.poll(problems, polling).not.toContain(conflict);
});

test("podman's containers and Docker's find each other by name and alias, also after a restart of the agent", async () => {
  fabric.ask(h2, "cni", "install", "--network", "front", "--bin-dir", h2.binDir, "--conf-dir", h2.confDir);
  podman = new Podman(h2, "front");
  podman.serve("Queue", "--network", "front", "--network-alias", "jobs");
  const addresses = podman.addressesOf("Queue", "eth0");
  const found = () =>
    ["queue", "jobs", "queue.front.docker.consul"].map((name) => lookUp(first, "client", name));
  await expect.poll(found, polling).toEqual([addresses, addresses, addresses]);
  expect(addressesIn(podman.exec("Queue", "busybox", "nslookup", "-type=a", "client."))).toHaveLength(1);
  await fabric.agent(h2).killHard();
  await startAgent(h2, second);
  h1.run(h1.heddle("wait"));
  expect(found()).toEqual([addresses, addresses, addresses]);
  podman.podman("rm", "-f", "-t", "0", "Queue");
  await expect.poll(found, polling).toEqual([[], [], []]);
});

test("a purge restores the engine's file, and says that the engine needs a restart", async () => {
  first.docker("rm", "-f", ...first.docker("ps", "-aq").split("\n"));
  const { stdout, stderr } = await h1.runAsync(
    h1.heddle("down", "--purge", "--yes", "--data-dir", h1.dataDir),
  );
  expect(stdout).toContain(`restore ${config}`);
  expect(stderr).toContain("until Docker starts again");
  expect([readFileSync(config, "utf8"), existsSync(`${config}.heddle`)]).toEqual([settings, false]);
});
