/**
 * Docker's containers keep their addresses, as seen by real programs that look a name up once: nginx, and a Redis Cluster
 * across two hosts. The first host has Docker 29, and the second Debian's earlier engine.
 * The tests build on each other.
 */
import { mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { copyLibraries } from "../lab/base-image.ts";
import { run, waitFor } from "../lab/command.ts";
import { compiledDocker } from "../lab/compiled-runtimes.ts";
import { DockerFabric } from "../lab/docker-fabric.ts";
import { Engine, image } from "../lab/engine.ts";
import type { Host } from "../lab/host.ts";
import { componentOf } from "../lab/local-api.ts";
import { programs } from "../lab/programs.ts";

class MixedEngines extends DockerFabric {
  readonly #recent = new Engine(this.host(0), { release: compiledDocker });

  override engine(host: Host): Engine {
    return host === this.host(0) ? this.#recent : super.engine(host);
  }
}

const lab = new MixedEngines(2);
const h1 = lab.host(0);
const h2 = lab.host(1);

const composeProgram = programs("docker-compose")["docker-compose"];
const programsImage = "programs:lab";

/** Imports the host's nginx and Redis with their libraries. */
function importPrograms(host: Host): void {
  const files = ["/usr/sbin/nginx", "/usr/bin/redis-server", "/usr/bin/redis-cli"];
  const root = mkdtempSync(join(host.dataDir, "..", "image-"));
  for (const file of files) copyLibraries(root, file);
  const tar = `tar -ch ${files.join(" ")} /etc/passwd /etc/group -C ${root} .`;
  run(["sh", "-ec", `${tar} | docker -H unix://${lab.engine(host).socketPath} import - ${programsImage}`]);
}

function fileOn(host: Host, name: string, text: string): string {
  const path = join(host.dataDir, "..", name);
  writeFileSync(path, text);
  return path;
}

async function compose(host: Host, services: object, ...words: readonly string[]): Promise<void> {
  const networks = { default: { external: true, name: "shop" } };
  const file = fileOn(host, "compose.json", JSON.stringify({ services, networks }));
  const { status, stderr } = await host.runAsync([composeProgram, "-p", "shop", "-f", file, ...words], {
    env: { DOCKER_HOST: `unix://${lab.engine(host).socketPath}` },
    timeoutMs: 120_000,
  });
  expect(status, stderr).toBe(0);
}

/** Returns both addresses of each running container, by name. */
function addressesOn(host: Host): Record<string, string> {
  const ids = lab.docker(host, "ps", "-q").split("\n").filter(Boolean);
  if (ids.length === 0) return {};
  const format =
    "{{.Name}}={{with .NetworkSettings.Networks.shop}}{{.IPAddress}} {{.GlobalIPv6Address}}{{end}}";
  const lines = lab.docker(host, "inspect", "-f", format, ...ids).split("\n");
  return Object.fromEntries(lines.map((line) => line.slice(1).split("=")));
}

beforeAll(async () => {
  await lab.start();
  lab.createNetwork("shop", "--ipv6", "--subnet", "10.90.0.0/16", "--subnet", "fd90::/64");
  for (const host of lab.hosts) importPrograms(host);
});

afterAll(() => lab.dispose());

const names = ["app", "api", "admin"];
const project = (version: string) =>
  Object.fromEntries(
    names.map((name) => [
      name,
      {
        image,
        container_name: name,
        restart: "always",
        environment: { VERSION: name === "app" ? version : "1" },
        command: ["/bin/sh", "-c", `trap exit TERM; echo ${name} >/index.html; httpd -f -h / & wait`],
      },
    ]),
  );

/** Returns the page of each container, as the container `client` of a host gets it. */
function pagesFrom(host: Host, urlOf: (name: string) => string): string[] {
  const requests = names.map((name) => `/bin/busybox timeout 3 wget -qO- http://${urlOf(name)}`);
  return lab.docker(host, "exec", "client", "/bin/sh", "-c", requests.join(" && ")).split("\n");
}

/** Starts the containers on one host for the tests of a group, and nginx in front of them on the other. */
function behindNginx(home: Host, front: Host) {
  const known: { addresses: Record<string, string> } = { addresses: {} };

  async function expectAllAsBefore(): Promise<void> {
    await waitFor(
      "all containers to run",
      () => Object.keys(addressesOn(home)).length === names.length,
    ).catch((error: unknown) => {
      throw new Error(`${String(error)}\n${lab.docker(home, "inspect", "-f", "{{json .State}}", ...names)}`);
    });
    expect(addressesOn(home)).toEqual(known.addresses);
    const { ipv4 } = lab.inspect(front, "shop", "proxy");
    await waitFor("nginx to reach all containers", () => {
      expect(pagesFrom(front, (name) => `${ipv4}/${name}/`)).toEqual(names);
      return true;
    });
  }

  beforeAll(async () => {
    await compose(home, project("1"), "up", "-d");
    known.addresses = addressesOn(home);
    const dns = ["--dns", "169.254.1.1"];
    lab.run(front, "shop", "client", ...dns);
    await waitFor("the names", () => pagesFrom(front, (name) => name));
    const locations = names.map((name) => `location /${name}/ { proxy_pass http://${name}/; }`);
    const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
      (kind) => `${kind}_temp_path /${kind};`,
    );
    const configuration = `daemon off; user root; pid /pid; error_log stderr; events {}
      http { access_log off; ${paths.join(" ")} server { listen 80; ${locations.join(" ")} } }`;
    const volume = `${fileOn(front, "nginx.conf", configuration)}:/nginx.conf`;
    const nginx = [programsImage, "/usr/sbin/nginx", "-e", "stderr", "-c", "/nginx.conf"];
    lab.docker(front, "run", "-d", "--name", "proxy", "--network", "shop", ...dns, "-v", volume, ...nginx);
    await expectAllAsBefore();
  });

  afterAll(() => lab.clear());

  return { known, expectAllAsBefore };
}

const swap = [
  ["app", "old"],
  ["api", "app"],
  ["old", "api"],
] as const;

describe("nginx in front of containers on Docker 29", () => {
  const { known, expectAllAsBefore } = behindNginx(h1, h2);

  test("a restarted container keeps its addresses", async () => {
    lab.docker(h1, "restart", "app");
    await expectAllAsBefore();
  });

  test("stopped containers keep theirs, in any order, beside a new container and through a restart of the agent", async () => {
    lab.docker(h1, "stop", "app", "api");
    await lab.fabric.agent(h1).killHard();
    await lab.startAgent(h1);
    const other = lab.run(h1, "shop", "other");
    for (const ip of [other.ipv4, other.ipv6])
      expect(Object.values(known.addresses).flatMap((both) => both.split(" "))).not.toContain(ip);
    lab.docker(h1, "rm", "-f", "other");
    lab.docker(h1, "start", "api", "app");
    await expectAllAsBefore();
  });

  test("a container that Compose recreates has the addresses of its predecessor", async () => {
    const id = () => lab.docker(h1, "inspect", "-f", "{{.Id}}", "app");
    const before = id();
    await compose(h1, project("2"), "up", "-d");
    expect(id()).not.toBe(before);
    await expectAllAsBefore();
  });

  test("all keep theirs when Compose starts them at once", async () => {
    await compose(h1, project("2"), "stop");
    await compose(h1, project("2"), "start");
    await expectAllAsBefore();
  });

  test("they keep theirs through a swap of names and a restart of the engine, which starts them itself", async () => {
    for (const [from, to] of swap) lab.docker(h1, "rename", from, to);
    known.addresses = addressesOn(h1);
    // The agent has seen the last rename when the other host has the name.
    const { ipv4 } = lab.inspect(h1, "shop", "api");
    await expect
      .poll(() => lab.engine(h2).tryDocker("exec", "client", "nslookup", "-type=a", "api.").stdout)
      .toContain(ipv4);
    await lab.engine(h1).stop();
    await lab.engine(h1).start();
    await expect.poll(() => addressesOn(h1)).toEqual(known.addresses);
    expect(lab.engine(h1).log()).not.toContain("DOCKER_ENGINE_STARTING");
  });

  test("they keep theirs through a swap of names that the agent has missed", async () => {
    await lab.fabric.agent(h1).killHard();
    for (const [from, to] of swap) lab.docker(h1, "rename", from, to);
    known.addresses = addressesOn(h1);
    await lab.engine(h1).killHard();
    await lab.startAgent(h1);
    await lab.engine(h1).start();
    await expectAllAsBefore();
  });

  test("a fixed address in the block of another host is refused with the options that prevent this", () => {
    const { ipv4 } = lab.inspect(h1, "shop", "api");
    const { stderr } = lab
      .engine(h2)
      .tryDocker("run", "--rm", "--network", "shop", "--ip", ipv4, image, "true");
    expect(stderr).toMatch(
      /in block .* of node "\w+"; choose another address; .*heddle.fixed-addresses=true/,
    );
  });

  test("another container of the same name gets other addresses", () => {
    lab.docker(h1, "rm", "-f", "app");
    const { ipv4, ipv6 } = lab.run(h1, "shop", "app");
    for (const ip of [ipv4, ipv6]) expect(known.addresses["app"]?.split(" ")).not.toContain(ip);
  });
});

describe("nginx in front of containers on an engine that sends no names", () => {
  const { known, expectAllAsBefore } = behindNginx(h2, h1);

  test("containers that Compose restarts at once keep theirs, while those of another network and with a fixed address restart too", async () => {
    const serving = ["-d", image, "/bin/sh", "-c", "trap exit TERM; sleep 9999 & wait"];
    lab.docker(h2, "run", "--name", "bridged", ...serving);
    lab.docker(
      h2,
      "run",
      "--name",
      "fixed",
      "--network",
      "shop",
      "--ip",
      "10.90.200.9",
      "--ip6",
      "fd90::200:9",
      ...serving,
    );
    const others = ["bridged", "fixed"].map((name) => lab.engine(h2).dockerAsync("restart", name));
    await Promise.all([compose(h2, project("1"), "restart"), ...others]);
    lab.docker(h2, "rm", "-f", "bridged", "fixed");
    await expectAllAsBefore();
  });

  test("a container that Compose recreates has the addresses of its predecessor", async () => {
    await compose(h2, project("2"), "up", "-d");
    await expectAllAsBefore();
  });

  test("all keep theirs when the engine is killed after a rename, and starts again", async () => {
    const before = addressesOn(h2);
    lab.docker(h2, "rename", "admin", "renamed");
    await lab.engine(h2).killHard();
    await lab.engine(h2).start();
    await expect.poll(() => addressesOn(h2)["renamed"]).toBe(before["admin"]);
    lab.docker(h2, "rename", "renamed", "admin");
    await expectAllAsBefore();
  });

  test("the status names those that lose theirs when Compose starts all at once, and its advice helps", async () => {
    await compose(h2, project("2"), "stop");
    await compose(h2, project("2"), "start");
    const now = addressesOn(h2);
    const moved = names.filter((name) => now[name] !== known.addresses[name]).toSorted();
    expect(moved.length).toBeLessThan(names.length);
    await expect.poll(() => componentOf(h2, "docker-driver")?.details?.["moved"] ?? []).toEqual(moved);
    known.addresses = now;
    await expect.poll(() => pagesFrom(h1, (name) => name)).toEqual(names);
    lab.docker(h1, "restart", "-t0", "proxy");
    await expectAllAsBefore();
  });
});

describe("a Redis Cluster with two members on each host", () => {
  const redis = {
    image: programsImage,
    command: "/usr/bin/redis-server --cluster-enabled yes --cluster-node-timeout 3000 --protected-mode no",
  };
  const project = { one: redis, two: redis };
  const members = lab.hosts.flatMap((host) => ["shop-one-1", "shop-two-1"].map((name) => ({ host, name })));
  const onAll = (...words: readonly string[]) =>
    Promise.all(lab.hosts.map((host) => compose(host, project, ...words)));
  const cli = (host: Host, name: string, ...words: readonly string[]) =>
    lab.docker(host, "exec", name, "/usr/bin/redis-cli", ...words);
  const addresses = () => members.map(({ host, name }) => lab.inspect(host, "shop", name).ipv4);

  /** The keys belong to different members. */
  async function expectCluster(): Promise<void> {
    for (const { host, name } of members)
      await waitFor(`${name} on ${host.name} to reach all members`, () => {
        const nodes = cli(host, name, "cluster", "nodes");
        return nodes.match(/ connected\b/g)?.length === members.length && !nodes.includes("fail");
      });
    for (const key of ["a", "b", "c", "d"])
      await waitFor(`a write of ${key}`, () => cli(h1, "shop-one-1", "-c", "set", key, "1").endsWith("OK"));
  }

  beforeAll(async () => {
    await onAll("up", "-d");
    const create = ["--cluster", "create", ...addresses().map((ip) => `${ip}:6379`), "--cluster-yes"];
    await waitFor("the cluster", () => cli(h1, "shop-one-1", ...create));
    await expectCluster();
  });

  test("it recovers at the same addresses when all members are stopped, and started in another order", async () => {
    const before = addresses();
    await onAll("stop");
    for (const { host, name } of members.toReversed()) lab.docker(host, "start", name);
    expect(addresses()).toEqual(before);
    await expectCluster();
  });

  test("it recovers when Compose starts the members of a host at once, because at least one keeps its address", async () => {
    const before = addresses();
    await onAll("stop");
    await onAll("start");
    const after = addresses();
    expect(after.filter((ip, at) => ip === before[at]).length).toBeGreaterThanOrEqual(lab.hosts.length);
    expect(after.filter((ip, at) => ip !== before[at] && before.includes(ip))).toEqual([]);
    await expectCluster();
  });
});
