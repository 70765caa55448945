/** Two Docker Engines with Heddle as network driver and IPAM driver: one fabric. */
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import { createNetwork, DockerFabric, type Running } from "../lab/docker-fabric.ts";
import { image } from "../lab/engine.ts";
import { commandPoll } from "../lab/heddle.ts";
import { askApi, componentsOf } from "../lab/local-api.ts";

const lab = new DockerFabric(2);
const h1 = lab.host(0);
const h2 = lab.host(1);
const dual = ["--ipv6", "--subnet", "10.90.0.0/16", "--subnet", "fd90::/64", "-o", "heddle.network=demo"];

beforeAll(async () => {
  await lab.start();
  lab.createNetwork("demo", ...dual);
});

afterAll(() => lab.dispose(), 60_000);

function tryDocker(host: typeof h1, ...args: readonly string[]) {
  return lab.engine(host).tryDocker(...args);
}

/** Empty if the engine has no such network. */
function idOf(host: typeof h1, network: string): string {
  return lab.docker(host, "network", "ls", "-q", "-f", `name=^${network}$`);
}

/** The answer of a TCP port as seen from a host. */
function ask(host: typeof h1, address: string): string {
  return host.tryRun(["curl", "-s", "-m3", `http://${address}/`]).stdout;
}

/** For a shell in a container. */
function asking(address: string, port: number): string {
  return `printf 'GET / HTTP/1.0\\r\\n\\r\\n' | /bin/busybox nc -w2 ${address} ${port}`;
}

/** A container that answers `hello from <name>` on port 80. */
function serve(host: typeof h1, name: string, ...options: readonly string[]): Running {
  const script = `mkdir /www; printf "hello from ${name}" > /www/index.html; exec httpd -f -p 80 -h /www`;
  lab.docker(
    host,
    "run",
    "-d",
    "--network",
    "demo",
    "--name",
    name,
    ...options,
    image,
    "/bin/sh",
    "-c",
    script,
  );
  return lab.inspect(host, "demo", name);
}

/** Names of the fabric's networks that the driver made for engines. */
function made(): readonly string[] {
  const networks = askApi<readonly { readonly name: string }[]>(h1, "networks");
  return networks.map(({ name }) => name).filter((name) => name.startsWith("docker-"));
}

/** Removed from their engine immediately. The fabric deletes them later, which the last test checks. */
let drawn: readonly string[] = [];

test("docker network create allocates a new pool each time", () => {
  const names = ["auto1", "auto2"];
  for (const name of names) lab.docker(h1, ...createNetwork, name);
  drawn = made();
  expect(drawn).toHaveLength(2);
  for (const name of names) lab.docker(h1, "network", "rm", name);
});

describe("containers of two engines", () => {
  /** The tests of this group share two containers on each host. */
  let all: readonly Running[];
  let one: Running;
  let two: Running;

  beforeAll(() => {
    one = lab.run(h1, "demo", "one");
    two = lab.run(h2, "demo", "two");
    all = [one, two, lab.run(h1, "demo", "three"), lab.run(h2, "demo", "four")];
  });
  afterAll(() => lab.clear());

  test("have unique addresses of both families and reach each other", async () => {
    const addresses = all.flatMap(({ ipv4, ipv6 }) => [ipv4, ipv6]);
    expect(new Set(addresses).size).toBe(8);
    for (const from of all) await lab.reaches(from, ...addresses);
  });

  test("share one allocator with CNI and the command line", () => {
    const shown = lab.fabric.ask(h1, "ipam", "show", "demo") as {
      pools: { pool: string; blocksClaimed: number }[];
    };
    expect(shown.pools.map(({ pool }) => pool)).toEqual(["10.90.0.0/16", "fd90::/64"]);
    expect(shown.pools.every(({ blocksClaimed }) => blocksClaimed > 0)).toBe(true);
  });

  test("are known by their names on every node", async () => {
    const { ipv4 } = lab.inspect(h1, "demo", "three");
    const id = lab.docker(h1, "inspect", "-f", "{{.Id}}", "three");
    lab.docker(h1, "rename", "three", "shop-web");
    const holder = { kind: "container", node: "h1", container: { id, name: "shop-web", runtime: "docker" } };
    await expect.poll(() => lab.fabric.ask(h2, "ipam", "who", ipv4), commandPoll).toMatchObject(holder);
    expect(h1.run(h1.heddle("ipam", "show"))).toMatch(
      new RegExp(`^${ipv4} +demo +shop-web +${id.slice(0, 12)} `, "m"),
    );
  });

  test("reach addresses outside the fabric", () => {
    expect(lab.pings(one, "10.77.1.1", "fd77:0:0:1::1")).toBe(true);
  });

  test("have the requested MAC address", async () => {
    const body = {
      Image: image,
      Cmd: ["/bin/sleep", "1000"],
      MacAddress: "02:42:00:00:00:07",
      HostConfig: { NetworkMode: "demo" },
    };
    const socket = ["curl", "-sf", "--unix-socket", lab.engine(h1).socketPath];
    h1.run([
      ...socket,
      "-H",
      "Content-Type: application/json",
      "-d",
      JSON.stringify(body),
      "http://d/v1.41/containers/create?name=mac1",
    ]);
    lab.docker(h1, "start", "mac1");
    expect(lab.docker(h1, "exec", "mac1", "/bin/cat", "/sys/class/net/eth0/address")).toBe(
      "02:42:00:00:00:07",
    );
    await lab.reaches(two, lab.inspect(h1, "demo", "mac1").ipv4);
  });

  test("have a requested address, also after a restart, and neither engine gives it to a second container", async () => {
    const ip = "10.90.200.7";
    const first = lab.run(h1, "demo", "fixed", "--ip", ip, "--ip6", "fd90::77");
    expect([first.ipv4, first.ipv6]).toEqual([ip, "fd90::77"]);
    for (const host of [h1, h2]) {
      const second = tryDocker(host, "run", "-d", "--network", "demo", "--ip", ip, image, "/bin/sleep", "9");
      expect(second.status).toBe(125);
      expect(second.stderr).toContain("IPAM_ADDRESS_IN_USE");
    }
    await lab.reaches(two, ip);
    lab.docker(h1, "restart", "-t", "0", "fixed");
    expect(lab.inspect(h1, "demo", "fixed").ipv4).toBe(ip);
    await lab.reaches(two, ip);
  });

  test("may have Docker's own bridge beside Heddle's network", async () => {
    lab.docker(h2, "network", "connect", "bridge", "four");
    const four = lab.inspect(h2, "demo", "four");
    await lab.reaches(four, one.ipv4);
    expect(lab.pings(one, four.ipv4)).toBe(true);
  });

  test("reply through the interface of each of their networks, also as these are connected and disconnected", async () => {
    lab.createNetwork("back", "--subnet", "10.94.0.0/16", "-o", "heddle.network=back");
    for (const { host, name } of [one, two]) lab.docker(host, "network", "connect", "back", name);
    const back = lab.inspect(h2, "back", "two");
    await lab.reaches(one, back.ipv4, two.ipv4);
    expect(lab.docker(h1, "exec", "one", "/bin/sh", "-c", `ip route get ${back.ipv4}`)).toContain("eth1");
    lab.docker(h1, "network", "disconnect", "demo", "one");
    expect(lab.pings(one, back.ipv4, "10.77.1.1")).toBe(true);
    lab.docker(h1, "network", "connect", "demo", "one");
    expect(lab.pings(one, two.ipv6)).toBe(true);
    await lab.removeContainers();
    for (const host of lab.hosts) lab.docker(host, "network", "rm", "back");
  });
});

test("containers get addresses of a pool that was added later, although Docker does not know it", async () => {
  lab.fabric.ask(h1, "network", "create", "grown", "--pool", "10.85.0.0/30", "--docker");
  const [first] = ["c1", "c2"].map((name) => lab.run(h1, "grown", name));
  expect(() => lab.run(h2, "grown", "c3")).toThrow("heddle network update grown --pool");
  lab.fabric.ask(h2, "network", "update", "grown", "--pool", "10.86.0.0/24");
  await waitFor("the container to start", () => lab.docker(h2, "start", "c3"));
  const added = lab.inspect(h2, "grown", "c3");
  expect(added.ipv4).toMatch(/^10\.86\./);
  await lab.reaches(added, first?.ipv4 ?? "", h1.address);
  const { stdout } = h1.tryRun(h1.heddle("trace", "c1", added.ipv4, "--json"));
  expect(JSON.parse(stdout)).toMatchObject({ from: { container: "c1" }, to: { container: "c3" } });
  await lab.clear();
  lab.fabric.ask(h1, "network", "update", "grown", "--no-docker");
  expect(lab.hosts.map((host) => idOf(host, "grown"))).toEqual(["", ""]);
});

describe("a published port", () => {
  let web: Running;

  beforeAll(() => {
    web = serve(h1, "web1", "-p", "8080:80");
  });
  afterAll(() => lab.clear());

  test("is reached at the host, at localhost, from another host, and from the container itself", async () => {
    await waitFor("the server", () => ask(h1, web.ipv4) === "hello from web1" || undefined);
    for (const address of ["127.0.0.1:8080", "[::1]:8080", "10.77.1.10:8080", "[fd77:0:0:1::10]:8080"])
      expect(ask(h1, address)).toBe("hello from web1");
    expect(ask(h2, "10.77.1.10:8080")).toBe("hello from web1");
    expect(ask(h2, "[fd77:0:0:1::10]:8080")).toBe("hello from web1");
    const hairpin = lab.docker(h1, "exec", "web1", "/bin/sh", "-c", asking("10.77.1.10", 8080));
    expect(hairpin).toContain("hello from web1");
    const other = lab.run(h2, "demo", "c2");
    expect(lab.docker(other.host, "exec", "c2", "/bin/sh", "-c", asking("10.77.1.10", 8080))).toContain(
      "hello from web1",
    );
  });

  test("moves a UDP client that never pauses to the next container", async () => {
    const who = [process.execPath, new URL("../lab/who.ts", import.meta.url).pathname];
    const client = h2.start([...who, "udp", h1.address, "5140"]);
    await waitFor("a refusal", () => client.stdout.includes("ECONNREFUSED"));
    for (const name of ["first", "second"]) {
      lab.run(h1, "demo", name, "-p", "5140:514/udp");
      const pid = lab.docker(h1, "inspect", "-f", "{{.State.Pid}}", name).trim();
      const server = h1.start(["nsenter", `--net=/proc/${pid}/ns/net`, ...who, "serve", name, "514"]);
      await waitFor(`an answer of ${name}`, () => client.stdout.includes(name));
      await server.killHard();
      lab.docker(h1, "rm", "-f", name);
    }
    await client.killHard();
  });

  test("is refused when another container or a program of the host has it", () => {
    for (const port of ["8080:80", "127.0.0.1:8500:80"]) {
      const { stderr } = tryDocker(
        h1,
        "run",
        "-d",
        "--network",
        "demo",
        "-p",
        port,
        image,
        "/bin/sleep",
        "9",
      );
      expect(stderr).toContain("DOCKER_PORT_TAKEN");
    }
  });

  test("is removed with its container, and survives a restart of the agent", async () => {
    await lab.fabric.agent(h1).killHard();
    await lab.startAgent(h1);
    await waitFor("the server", () => ask(h1, web.ipv4) === "hello from web1" || undefined);
    expect(ask(h2, "10.77.1.10:8080")).toBe("hello from web1");
    lab.docker(h1, "rm", "-f", "web1");
    expect(ask(h2, "10.77.1.10:8080")).toBe("");
  });
});

describe("networks are isolated", () => {
  afterEach(() => lab.clear());

  const addDefaultRoute = (host: typeof h1, name: string) => {
    const pid = lab.docker(host, "inspect", "-f", "{{.State.Pid}}", name);
    host.run(["nsenter", `--net=/proc/${pid}/ns/net`, "ip", "route", "add", "default", "via", "169.254.1.1"]);
  };

  test("an internal one has no external access, not even with a manual route, and its ports are not published", async () => {
    lab.createNetwork("inner", "--internal", "--subnet", "10.91.0.0/16");
    const one = lab.run(h1, "inner", "c1", "-p", "8083:80");
    const two = lab.run(h2, "inner", "c2");
    const other = lab.run(h1, "demo", "c3");
    addDefaultRoute(h1, "c1");
    await lab.reaches(one, two.ipv4);
    expect(lab.pings(two, one.ipv4)).toBe(true);
    expect(lab.pings(one, "169.254.1.1")).toBe(true);
    const out = ["10.77.1.1", "10.77.1.10", "10.77.1.11", other.ipv4].map((ip) => [one, ip] as const);
    expect(await lab.answered(...out, [other, one.ipv4])).toEqual([]);
    expect(h1.tryRun(["nft", "list", "table", "inet", "heddle"]).stdout).not.toContain("8083");
    await lab.removeContainers();
    for (const host of lab.hosts) lab.docker(host, "network", "rm", "inner");
  });

  test("others reach the outside and published ports, and each other only if both are open", async () => {
    for (const [name, subnet, policy] of [
      ["apart", "10.96.0.0/16", "isolated"],
      ["open1", "10.97.0.0/16", "open"],
      ["open2", "10.98.0.0/16", "open"],
    ] as const)
      lab.createNetwork(
        name,
        "--subnet",
        subnet,
        "-o",
        `heddle.policy=${policy}`,
        "-o",
        `heddle.label.name=${name}`,
      );
    expect(h2.run(h2.heddle("network", "ls"))).toMatch(/10\.97\.0\.0\/16 .* name=open1$/m);
    const web = serve(h1, "web3", "-p", "8084:80");
    const apart = lab.run(h1, "apart", "c1");
    const open1 = lab.run(h1, "open1", "c2");
    const open2 = lab.run(h2, "open2", "c3");
    await waitFor("the server", () => ask(h1, web.ipv4) === "hello from web3" || undefined);
    await lab.reaches(open1, open2.ipv4);
    expect(lab.pings(open2, open1.ipv4)).toBe(true);
    const across = await lab.answered(
      [apart, web.ipv4],
      [apart, open1.ipv4],
      [apart, open2.ipv4],
      [open1, apart.ipv4],
      [open2, web.ipv4],
    );
    expect(across).toEqual([]);
    for (const { host, name } of [apart, open1, open2]) {
      expect(lab.pings({ host, name }, "10.77.1.1")).toBe(true);
      const request = asking("10.77.1.10", 8084);
      expect(lab.docker(host, "exec", name, "/bin/sh", "-c", request)).toContain("hello from web3");
    }
    await lab.removeContainers();
    for (const host of lab.hosts)
      for (const name of ["apart", "open1", "open2"]) lab.docker(host, "network", "rm", name);
  });
});

test("with --docker, the agents keep a network in Docker, and touch none that they did not create", async () => {
  const row = (host: typeof h1) => componentsOf(host).find(({ name }) => name === "docker networks");
  const foreign = lab.docker(h2, "network", "create", "shop");
  const { stderr } = h1.tryRun(h1.heddle("network", "create", "shop", "--docker", "--ipv6"));
  expect(stderr).toMatch(/^heddle: on h2: .*`docker network rm shop`/);
  expect(row(h2)?.problems).toMatchObject([{ code: "docker-network-missing" }]);
  expect(foreign).toContain(idOf(h2, "shop"));
  const { ipv4, ipv6 } = lab.run(h1, "shop", "c1");
  lab.docker(h2, "network", "rm", "shop");
  await expect.poll(() => row(h2)?.state, commandPoll).toBe("ok");
  await lab.reaches(lab.run(h2, "shop", "c2"), ipv4, ipv6);

  lab.docker(h1, "kill", "c1");
  lab.fabric.ask(h1, "network", "update", "shop", "--no-docker");
  expect(row(h1)).toMatchObject({ state: "ok", summary: "shop stays until the removal of c1" });
  await lab.clear();
  await expect.poll(() => lab.hosts.map((host) => idOf(host, "shop")), commandPoll).toEqual(["", ""]);
});

test("the fix for a bridge that Docker has given Heddle's pool removes that bridge", async () => {
  const { stderr } = h1.tryRun(h1.heddle("network", "create", "low", "--docker", "--pool", "172.19.0.0/16"));
  expect(stderr).toContain("`default-address-pools`");
  lab.docker(h2, "network", "create", "--subnet", "172.19.0.0/16", "project");
  const fixes = () =>
    componentsOf(h2)
      .flatMap(({ problems = [] }) => problems)
      .flatMap(({ code, fix }) => (code === "host-address-range" ? fix : []));
  await expect.poll(fixes, commandPoll).toEqual([expect.stringContaining("`docker network rm project`")]);
  lab.docker(h2, "network", "rm", "project");
  await expect.poll(fixes, commandPoll).toEqual([]);
  lab.fabric.ask(h1, "network", "rm", "low");
});

describe("docker network create", () => {
  afterAll(() => lab.clear());

  const create = (...args: readonly string[]) =>
    tryDocker(h1, "network", "create", "-d", "heddle", ...args, "wrong");
  test.each([
    ["without Heddle's IPAM driver", [], "add --ipam-driver heddle"],
    [
      "with a subnet in the way of a network",
      ["--ipam-driver", "heddle", "--subnet", "10.90.4.0/24"],
      "DOCKER_POOL_INVALID",
    ],
    [
      "with a subnet that is not the network's",
      ["--ipam-driver", "heddle", "--subnet", "10.99.0.0/24", "-o", "heddle.network=demo"],
      "DOCKER_NETWORK_INVALID",
    ],
    [
      "with a range that means something else",
      ["--ipam-driver", "heddle", "--subnet", "169.254.0.0/16"],
      "IPAM_NETWORK_INVALID",
    ],
    [
      "without the subnets of a network that exists",
      ["--ipam-driver", "heddle", "-o", "heddle.network=demo"],
      "--ipv6 --subnet 10.90.0.0/16 --subnet fd90::/64 -o heddle.network=demo",
    ],
    [
      "as internal, on a network that is not",
      ["--ipam-driver", "heddle", "--internal", "--subnet", "10.90.0.0/16"],
      "exists with policy isolated, not internal",
    ],
    [
      "with a label that the network lacks",
      ["--ipam-driver", "heddle", "--subnet", "10.90.0.0/16", "-o", "heddle.label.stage=dev"],
      "exists without label stage=dev",
    ],
    [
      "for a network that must exist",
      ["--ipam-driver", "heddle", "-o", "heddle.network=gone", "-o", "heddle.create=false"],
      'the fabric has no network "gone"',
    ],
    [
      "with an option that is unknown",
      ["--ipam-driver", "heddle", "-o", "heddle.netwrok=demo"],
      "DOCKER_OPTION_INVALID",
    ],
    [
      "with a gateway that containers may have",
      ["--ipam-driver", "heddle", "--subnet", "10.90.0.0/16", "--gateway", "10.90.0.1"],
      "DOCKER_GATEWAY_INVALID",
    ],
  ])("%s is an error, and leaves nothing", async (_, args, expected) => {
    const { status, stderr } = create(...args);
    expect(status).toBe(1);
    expect(stderr).toContain(expected);
    expect(lab.docker(h1, "network", "ls", "-q", "-f", "name=wrong")).toBe("");
    await lab.nothingLeft(h1);
  });

  test("with --ipam-opt needs no subnet, unless a container of that network runs on the host", async () => {
    const named = ["--ipam-driver", "heddle", "--ipam-opt", "heddle.network=demo"];
    expect(create("--ipv6", ...named).status).toBe(0);
    const { ipv4, ipv6 } = lab.run(h1, "wrong", "c1");
    expect(`${ipv4} ${ipv6}`).toMatch(/^10\.90\.\S+ fd90:/);
    expect(tryDocker(h1, "network", "create", "-d", "heddle", ...named, "second").stderr).toContain(
      "--ipv6 --subnet 10.90.0.0/16 --subnet fd90::/64 -o heddle.network=demo",
    );
    await lab.clear();
    lab.docker(h1, "network", "rm", "wrong");
  });

  test("keeps a gateway and auxiliary addresses of a new network free", async () => {
    const options = [
      "--subnet",
      "10.92.0.0/29",
      "--gateway",
      "10.92.0.1",
      "--aux-address",
      "router=10.92.0.2",
    ];
    lab.docker(h1, ...createNetwork, ...options, "small");
    const ips = ["c1", "c2", "c3", "c4"].map((name) => lab.run(h1, "small", name).ipv4);
    expect(ips.toSorted()).toEqual(["10.92.0.3", "10.92.0.4", "10.92.0.5", "10.92.0.6"]);
    const full = tryDocker(h1, "run", "-d", "--network", "small", "--name", "c5", image, "/bin/sleep", "9");
    expect(full.stderr).toContain("IPAM_POOL_EXHAUSTED");
    await lab.removeContainers(h1);
    lab.docker(h1, "network", "rm", "small");
  });

  test("takes addresses from the --ip-range of the engine", async () => {
    lab.docker(h1, ...createNetwork, "--subnet", "10.93.0.0/16", "--ip-range", "10.93.7.0/28", "ranged");
    const ips = ["c1", "c2"].map((name) => lab.run(h1, "ranged", name).ipv4);
    for (const ip of ips) expect(ip).toMatch(/^10\.93\.7\.(\d|1[0-5])$/);
    expect(new Set(ips).size).toBe(2);
    await lab.removeContainers(h1);
    lab.docker(h1, "network", "rm", "ranged");
  });
});

test("the fabric forgets the networks that were made for engines", async () => {
  const left = () => made().filter((name) => drawn.includes(name));
  await waitFor("made networks to go", () => left().length === 0 || undefined, 60_000);
});
