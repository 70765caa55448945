/**
 * The same published ports on a bridge of a real Docker Engine and in a network of Heddle, as another machine and the host
 * itself reach them, by both families and by TCP and UDP. The previous release starts the containers.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Background, ready, waitFor } from "../lab/command.ts";
import { createNetwork } from "../lab/docker-fabric.ts";
import { Engine, image } from "../lab/engine.ts";
import { heddleCommand } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { askApi, componentOf } from "../lab/local-api.ts";
import { previous, programOf } from "../lab/releases.ts";

const ipv4 = "10.77.1.10";
const ipv6 = "fd77:0:0:1::10";
const bridge = "com.docker.network.bridge";
const firstPort = { docker: 7000, heddle: 8000 };
type Driver = keyof typeof firstPort;

/** Each network has one container, with a host address for each offset from the driver's first port. */
const networks = {
  dual: {
    options: [],
    ports: { 1: "", 2: "0.0.0.0:", 3: "[::]:", 4: "127.0.0.1:", 5: "[::1]:", 6: `${ipv4}:`, 7: `[${ipv6}]:` },
  },
  local: { options: ["-o", `${bridge}.host_binding_ipv4=127.0.0.1`], ports: { 8: "", 9: "0.0.0.0:" } },
};
const offsets = Object.values(networks).flatMap(({ ports }) => Object.keys(ports).map(Number));
/** The offsets at which Docker's bridge answers. */
const open = { [ipv4]: [1, 2, 6, 9], [ipv6]: [1, 3, 7], "127.0.0.1": [1, 2, 4, 8, 9], "::1": [1, 3, 5] };
const reference = Object.entries(open)
  .flatMap(([ip, all]) => all.flatMap((at) => [`tcp ${ip} ${at}`, `udp ${ip} ${at}`]))
  .toSorted();
const polling = { timeout: 20_000 };

let lab: Lab;
let host: Host;
let neighbour: Host;
let engine: Engine;
let agent: Background | undefined;

async function startHeddle(program: readonly string[]): Promise<void> {
  await agent?.stop();
  const folders = [
    "--data-dir",
    host.dataDir,
    "--run-dir",
    host.runDir,
    "--docker-plugin-dir",
    engine.pluginDir,
  ];
  agent = host.start([...program, "up", ...folders, "--docker", engine.socketPath, "--json"]);
  await ready(agent);
  // The first request loads the API, which on a busy machine takes longer than a call of Docker may.
  askApi(host, "networks");
}

function runArguments(name: string, network: string, ...ports: readonly string[]): string[] {
  const published = ports.flatMap((port) => ["-p", `${port}:80/tcp`, "-p", `${port}:80/udp`]);
  return ["run", "-d", "--name", name, "--network", network, ...published, image, "sleep", "9999"];
}

async function serveIn(container: string): Promise<void> {
  const pid = engine.docker("inspect", "-f", "{{.State.Pid}}", container);
  const who = [process.execPath, join(import.meta.dirname, "../lab/who.ts"), "serve", container, "80"];
  const server = host.start(["nsenter", `--net=/proc/${pid}/ns/net`, ...who]);
  await waitFor(`${container} to listen`, () => server.stdout.includes("ready"));
}

async function answered(from: Host, ips: readonly string[], ports: readonly number[]): Promise<string[]> {
  const targets = ips.flatMap((ip) => ports.flatMap((port) => [`tcp ${ip} ${port}`, `udp ${ip} ${port}`]));
  const program = join(import.meta.dirname, "../lab/answered.ts");
  const { status, stdout, stderr } = await from.runAsync([process.execPath, program, ...targets]);
  if (status !== 0) throw new Error(stderr);
  return stdout.split("\n").filter(Boolean).toSorted();
}

/** Returns lines such as `tcp ::1 5`, with the offset of the port. */
async function reached(driver: Driver): Promise<string[]> {
  const ports = offsets.map((offset) => firstPort[driver] + offset);
  const lines = await Promise.all([
    answered(neighbour, [ipv4, ipv6], ports),
    answered(host, ["127.0.0.1", "::1"], ports),
  ]);
  return lines
    .flat()
    .map((line) => line.replace(/\d+$/, (port) => `${Number(port) - firstPort[driver]}`))
    .toSorted();
}

const loopbackFromOutside = () => answered(neighbour, ["127.0.0.1"], [8001, 8004, 8008]);
const row = (name: string) => componentOf(host, name);

beforeAll(async () => {
  lab = new Lab();
  host = lab.addHost("h1", 1);
  neighbour = lab.addHost("neighbour", 1);
  neighbour.run(["ip", "address", "delete", "127.0.0.1/8", "dev", "lo"]);
  neighbour.run(["sysctl", "-qw", "net.ipv4.conf.eth0.route_localnet=1"]);
  neighbour.run(["ip", "route", "add", "127.0.0.1", "via", ipv4]);
  engine = new Engine(host);
  await engine.start();
  engine.loadImage();
  await startHeddle([programOf(previous)]);
  // Created in advance, because the tests name them.
  for (const cidrs of [["10.53.0.0/16", "fd53::/64"], ["10.54.0.0/16", "fd54::/64"], ["10.60.0.0/16"]]) {
    const pools = cidrs.map((cidr) => ({ cidr }));
    askApi(host, "networks", { body: { name: `net${cidrs[0]?.split(".")[1]}`, pools } });
  }
  let number = 50;
  for (const driver of ["docker", "heddle"] as const) {
    for (const [kind, { options, ports }] of Object.entries(networks)) {
      const name = `${driver}-${kind}`;
      const subnets = ["--subnet", `10.${++number}.0.0/16`, "--ipv6", "--subnet", `fd${number}::/64`];
      engine.docker(
        ...(driver === "heddle" ? createNetwork : ["network", "create"]),
        ...subnets,
        ...options,
        name,
      );
      const bindings = Object.entries(ports).map(
        ([offset, at]) => `${at}${firstPort[driver] + Number(offset)}`,
      );
      engine.docker(...runArguments(name, name, ...bindings));
      await serveIn(name);
    }
  }
  engine.docker(...createNetwork, "--subnet", "10.60.0.0/16", "plain");
}, 180_000);

afterAll(async () => {
  engine?.tryDocker("rm", "-f", ...engine.tryDocker("ps", "-aq").stdout.split("\n").filter(Boolean));
  await engine?.stop();
  await lab?.dispose();
});

test("running containers have the ports of Docker's bridge, before and after the upgrade", async () => {
  await expect.poll(() => reached("docker"), polling).toEqual(reference);
  await expect.poll(() => reached("heddle"), polling).toEqual(reference);
  await startHeddle(heddleCommand());
  await expect.poll(() => reached("heddle"), polling).toEqual(reference);
  expect(row("docker differences")?.summary).toMatch(/0\.0\.0\.0:8002:80/);
});

test("a neighbour that routes 127.0.0.1 to the host reaches no port there", async () => {
  expect(await loopbackFromOutside()).toEqual([]);
});

test("a port on IPv6 alone is served, and a bridge option that Heddle cannot follow is refused", async () => {
  engine.docker(...runArguments("six", "heddle-dual", "[::]:8100"));
  await serveIn("six");
  await expect.poll(() => answered(neighbour, [ipv6], [8100]), polling).toHaveLength(2);
  await expect.poll(() => row("docker differences")?.state, polling).toBe("ok");
  engine.docker("network", "rm", "plain");
  const create = (icc: string) =>
    engine.tryDocker(
      ...createNetwork,
      "--subnet",
      "10.61.0.0/16",
      "-o",
      `${bridge}.enable_icc=${icc}`,
      "plain",
    );
  expect(create("false").stderr).toContain("DOCKER_OPTION_INVALID");
  expect(create("true").status).toBe(0);
  expect(row("docker-driver")?.state).toBe("ok");
});

test("restarted containers have the ports of Docker's bridge, and one port can be on both wildcards", async () => {
  engine.docker("restart", "-t0", "heddle-dual", "heddle-local");
  engine.docker(...runArguments("both", "heddle-dual", "0.0.0.0:8101", "[::]:8101"));
  await Promise.all(["heddle-dual", "heddle-local", "both"].map(serveIn));
  await expect.poll(() => reached("heddle"), polling).toEqual(reference);
  await expect.poll(() => answered(neighbour, [ipv4, ipv6], [8101]), polling).toHaveLength(4);
});

test("without IPv6 in the network, a port on IPv6 is refused, and a note names a port without an address", async () => {
  expect(engine.tryDocker(...runArguments("named", "plain", `[${ipv6}]:8102`)).stderr).toContain(
    "no IPv6 address",
  );
  engine.docker(...runArguments("content", "plain", "0.0.0.0:8103"));
  engine.docker(...runArguments("shop", "plain", "8104"));
  await expect
    .poll(() => row("docker differences"), polling)
    .toMatchObject({ state: "ok", summary: expect.stringContaining("IPv6 addresses: shop;") });
});

test("with a public IPv6 address on the host, that note is a problem, and both of its cures end it", async () => {
  const differences = () => expect.poll(() => row("docker differences"), polling);
  const recreate = (network: string, port: string) => {
    engine.docker("rm", "-f", "shop");
    engine.docker(...runArguments("shop", network, port));
  };
  const cured = {
    state: "ok",
    details: { differences: [{ id: "docker-port", containers: expect.stringContaining("shop") }] },
  };
  host.run(["ip", "address", "add", "2001:db8::10/128", "dev", "eth0"]);
  await differences().toMatchObject({
    problems: [{ fix: expect.stringContaining("`heddle network update NAME --ipv6`") }],
  });
  const addIpv6 = () => host.run(host.heddle("network", "update", "net60", "--ipv6"));
  const added = addIpv6();
  expect(addIpv6()).toBe(added);
  const subnets = ["--subnet", "10.60.0.0/16", "--ipv6", "--subnet", ...(added.match(/fd\S+\/64/g) ?? [])];
  await waitFor("the network with IPv6", () => engine.docker(...createNetwork, ...subnets, "grown"));
  recreate("grown", "8104");
  await serveIn("shop");
  await expect.poll(() => answered(neighbour, [ipv4, ipv6], [8104]), polling).toHaveLength(4);
  await differences().toMatchObject(cured);
  recreate("plain", "0.0.0.0:8104");
  await differences().toMatchObject(cured);
  host.run(["ip", "address", "delete", "2001:db8::10/128", "dev", "eth0"]);
});

test("a port takes no traffic for an address that has moved to another machine", async () => {
  const moved = "10.77.1.99";
  host.run(["ip", "address", "add", `${moved}/32`, "dev", "eth0"]);
  engine.docker(...runArguments("moved", "plain", `${moved}:8105`));
  await serveIn("moved");
  await expect.poll(() => answered(host, [moved], [8105]), polling).toHaveLength(2);
  host.run(["ip", "address", "delete", `${moved}/32`, "dev", "eth0"]);
  expect(await answered(host, [moved], [8105])).toEqual([]);
  expect(engine.tryDocker("restart", "-t0", "moved").stderr).toContain("does not have that address");
});

test("a port of a program or of Docker's bridge is refused, and they can take one of Heddle only while the agent is stopped", async () => {
  const conflicts = () =>
    expect.poll(() => row("published ports")?.problems?.map(({ summary }) => summary), polling);
  expect(engine.tryDocker(...runArguments("late", "heddle-dual", "7001")).stderr).toContain(
    "DOCKER_PORT_TAKEN",
  );
  await conflicts().toBeUndefined();
  // Heddle has 8002 by IPv4 only, and 8003 by IPv6 only.
  engine.docker(...runArguments("apart", "docker-dual", "[::]:8002", "0.0.0.0:8003"));
  engine.docker("rm", "-f", "apart");
  const listen = [process.execPath, join(import.meta.dirname, "../lab/who.ts"), "serve", "host", "8002"];
  expect((await host.runAsync(["timeout", "20", ...listen])).stderr).toContain("EADDRINUSE");
  expect(engine.tryDocker(...runArguments("rival", "docker-dual", "[::]:8001")).stderr).toContain("in use");
  await agent?.stop();
  engine.docker("start", "rival");
  const program = host.start(listen);
  await waitFor("the program to listen", () => program.stdout.includes("ready"));
  const rival =
    /^container heddle-dual and container rival both have the host's port 8001\/(tcp, 8001\/udp|udp, 8001\/tcp),/;
  const ofProgram = expect.stringMatching(/^container heddle-dual and the program .* 8002\/\w+, 8002\//);
  await startHeddle(heddleCommand());
  await conflicts().toEqual(expect.arrayContaining([expect.stringMatching(rival), ofProgram]));
  engine.docker("rm", "-f", "late", "rival");
  await conflicts().toEqual([ofProgram]);
  await program.killHard();
  await conflicts().toBeUndefined();
  await expect.poll(() => reached("heddle"), polling).toEqual(reference);
});

test("a held port follows its container to a bridge and back, and serves each successor", () => {
  const isHeld = () => host.run(["ss", "-Huap", "sport = :8120"]).includes("heddle");
  engine.docker(...runArguments("first", "plain", "8120"));
  engine.docker("restart", "-t0", "first");
  expect(isHeld()).toBe(true);
  engine.docker("network", "connect", "docker-dual", "first");
  expect(isHeld()).toBe(false);
  engine.docker("network", "disconnect", "docker-dual", "first");
  expect(isHeld()).toBe(true);
  engine.docker("rm", "-f", "first");
  for (const network of ["docker-dual", "plain"]) {
    engine.docker(...runArguments("next", network, "8120"));
    engine.docker("rm", "-f", "next");
  }
  expect(isHeld()).toBe(false);
});

test("the engine's default address for bridges applies to new networks, also to ranges and -P", async () => {
  // Written while the engine runs, because engines before 24.0 refuse this key at their start.
  const pid = host.run(["cat", join(engine.socketPath, "../pid")]).trim();
  const settings = { "default-network-opts": { bridge: { [`${bridge}.host_binding_ipv4`]: "127.0.0.1" } } };
  writeFileSync(`/proc/${pid}/root/etc/docker/daemon.json`, JSON.stringify(settings));
  engine.docker(...createNetwork, "--subnet", "10.62.0.0/16", "defaults");
  engine.docker(...runArguments("any", "defaults", "8104-8110").toSpliced(1, 0, "-P", "--expose", "9/sctp"));
  const ports = () =>
    /any \((.*?)\)/.exec(JSON.stringify(row("docker differences")?.details))?.[1]?.match(/[\d.:]+\/\w+/g);
  await expect
    .poll(() => new Set(ports()), polling)
    .toEqual(
      new Set([
        "127.0.0.1:8105:80/tcp",
        "127.0.0.1:8105:80/udp",
        expect.stringMatching(/^127\.0\.0\.1:\d+:9\/sctp$/),
      ]),
    );
});

test("a rollback keeps the ports", async () => {
  await startHeddle([programOf(previous)]);
  await expect.poll(() => reached("heddle"), polling).toEqual(reference);
});
