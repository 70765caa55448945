/** Containers whose default route leads to a bridge of the host reach all that their Heddle network reaches. */
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import { DockerFabric, type Running } from "../lab/docker-fabric.ts";
import { image } from "../lab/engine.ts";
import { commandPoll } from "../lab/heddle.ts";

const lab = new DockerFabric(1);
const h1 = lab.host(0);
const docker = (...args: readonly string[]) => lab.docker(h1, ...args);
const both = { host: h1, name: "both" };
let auth: Running;
let serviceAddresses: readonly string[];

function createNetwork(name: string, number: number, policy: string): void {
  const pools = ["--subnet", `10.${number}.0.0/16`, "--subnet", `fd${number}::/64`];
  lab.createNetwork(
    name,
    "--ipv6",
    ...pools,
    "-o",
    `heddle.network=${name}`,
    "-o",
    `heddle.policy=${policy}`,
  );
}

/** Starts a container that answers with its name on port 80. */
function serve(network: string, name: string, ...options: readonly string[]): Running {
  const script = `mkdir /www; printf ${name} > /www/index.html; exec httpd -f -p 80 -h /www`;
  docker("run", "-d", "--network", network, "--name", name, ...options, image, "/bin/sh", "-c", script);
  return lab.inspect(h1, network, name);
}

function netnsOf(name: string): string {
  return `/proc/${docker("inspect", "-f", "{{.State.Pid}}", name)}/ns/net`;
}

function inside(netns: string, ...command: readonly string[]): string {
  return h1.tryRun(["nsenter", `--net=${netns}`, ...command]).stdout;
}

function page(netns: string, ip: string, port = 80): string {
  return inside(netns, "curl", "-gs", "-m2", `http://${ip.includes(":") ? `[${ip}]` : ip}:${port}/`);
}

async function reachesFabric(netns: string): Promise<void> {
  const pages = () => [...serviceAddresses, auth.ipv4, auth.ipv6].map((ip) => page(netns, ip));
  await expect.poll(pages, commandPoll).toEqual(["db", "db", "auth", "auth"]);
}

function defaultRoutes(netns: string): string {
  return ["-4", "-6"].map((family) => inside(netns, "ip", family, "route", "show", "default")).join("");
}

beforeAll(async () => {
  await lab.start();
  createNetwork("shop", 91, "isolated");
  createNetwork("common", 92, "shared");
  docker("network", "create", "--ipv6", "--subnet", "172.30.0.0/24", "--subnet", "fd30::/64", "app");
  auth = serve("common", "auth");
  const labels = ["heddle.service=db", "heddle.port=80", "heddle.meta.heddle-virtual=true"];
  serve("shop", "db", ...labels.flatMap((each) => ["-l", each]));
  const dig = (type: string) =>
    h1.run(["dig", "+short", "@127.0.0.1", "-p8600", "db.virtual.consul", type]).trim();
  serviceAddresses = await Promise.all(
    ["A", "AAAA"].map((type) => waitFor("the service address", () => dig(type) || undefined)),
  );
});

afterAll(() => lab.dispose(), 60_000);

test("a container on a Docker bridge reaches the service addresses and shared networks of its Heddle network", async () => {
  serve("app", "both", "-p", "8080:80");
  docker("network", "connect", "shop", "both");
  expect(defaultRoutes(netnsOf("both"))).toMatch(/via 172\.30\.0\.1 .*via fd30::1 /s);
  await reachesFabric(netnsOf("both"));
  docker("restart", "-t", "0", "both");
  await reachesFabric(netnsOf("both"));
});

test("its port on the bridge answers a container of the shared network", () => {
  expect(page(netnsOf("auth"), h1.address, 8080)).toBe("both");
});

test("it reaches a shared network that is created later, and no isolated one", async () => {
  createNetwork("later", 93, "shared");
  createNetwork("vault", 94, "isolated");
  const later = lab.run(h1, "later", "late");
  const vault = lab.run(h1, "vault", "closed");
  await lab.reaches(both, later.ipv4, later.ipv6);
  expect(await lab.answered([both, vault.ipv4], [both, vault.ipv6])).toEqual([]);
});

test("it can join and leave the shared network", async () => {
  for (const verb of ["connect", "disconnect"]) {
    docker("network", verb, "common", "both");
    await lab.reaches(both, auth.ipv4, auth.ipv6);
  }
  await reachesFabric(netnsOf("both"));
});

test("without the bridge, the network of the default route decides again", async () => {
  docker("network", "connect", "vault", "both");
  docker("network", "disconnect", "app", "both");
  const netns = netnsOf("both");
  const left = () =>
    ["-4", "-6"]
      .flatMap((family) => [
        inside(netns, "ip", family, "rule"),
        inside(netns, "ip", family, "route", "show", "table", "all"),
      ])
      .join("");
  await expect.poll(left, commandPoll).not.toMatch(/table 7199|^799\d:/m);
  expect(left()).toContain("default via 169.254.1.");
  await reachesFabric(netns);
});

test("a bridge without IPv6 takes no IPv6 destination away", async () => {
  serve("bridge", "plain");
  docker("network", "connect", "shop", "plain");
  await reachesFabric(netnsOf("plain"));
});

test("with CNI, an interface behind that of another plugin leads to the same destinations", async () => {
  const { id, netns } = h1.addContainer("second");
  h1.run(["ip", "link", "add", "cni0", "up", "type", "bridge"]);
  h1.run(["ip", "link", "add", "first", "up", "master", "cni0", "type", "veth", "peer", "eth0", "netns", id]);
  inside(netns, "ip", "link", "set", "eth0", "up");
  for (const [prefix, length] of [
    ["172.31.0.", 24],
    ["fd31::", 64],
  ]) {
    h1.run(["ip", "addr", "add", `${prefix}1/${length}`, "dev", "cni0"]);
    inside(netns, "ip", "addr", "add", `${prefix}2/${length}`, "dev", "eth0");
    inside(netns, "ip", "route", "add", "default", "via", `${prefix}1`);
  }
  h1.run(h1.heddle("cni", "install", "--bin-dir", h1.binDir, "--conf-dir", h1.confDir));
  h1.run([join(h1.binDir, "heddle")], {
    input: JSON.stringify({ cniVersion: "1.1.0", name: "shop", type: "heddle", network: "shop" }),
    env: {
      CNI_COMMAND: "ADD",
      CNI_CONTAINERID: id,
      CNI_NETNS: netns,
      CNI_IFNAME: "eth1",
      CNI_PATH: h1.binDir,
    },
  });
  expect(defaultRoutes(netns)).toMatch(/^default via 172\.31\.0\.1 .*via fd31::1 /s);
  await reachesFabric(netns);
});

test("the first connection of a Docker container takes the route of its second network", async () => {
  const range = "198.51.100.0/24";
  for (const each of [range, "172.30.0.0/16"])
    h1.run(h1.heddle("route", "add", each, "--via", "h1", "--network", "shop"));
  docker("create", "--network", "shop", "--name", "first", image, "/bin/busybox", "sleep", "600");
  // The subnet of `app` lies in the second range, and Docker would refuse it beside a route to that range.
  for (const network of ["app", "common"]) docker("network", "connect", network, "first");
  docker("start", "first");
  const netns = netnsOf("first");
  const { ipv4 } = lab.inspect(h1, "shop", "first");
  expect(inside(netns, "ip", "route", "get", "198.51.100.1")).toContain(`src ${ipv4}`);
  await expect.poll(() => inside(netns, "ip", "route"), commandPoll).not.toContain("198.51.100.");
  expect(inside(netns, "ip", "route", "get", "198.51.100.1")).toContain(`src ${ipv4}`);
});

test("a route leaves nothing in a container with one network, and a container keeps its own route to the range", async () => {
  docker("run", "-d", "--network", "shop", "--name", "single", image, "/bin/busybox", "sleep", "600");
  await expect.poll(() => inside(netnsOf("single"), "ip", "route"), commandPoll).not.toContain("198.51.100.");

  docker("run", "-d", "--network", "app", "--name", "vpn", image, "/bin/busybox", "sleep", "600");
  const netns = netnsOf("vpn");
  inside(netns, "ip", "route", "add", "198.51.100.0/24", "dev", "eth0");
  docker("network", "connect", "shop", "vpn");
  await expect.poll(() => inside(netns, "ip", "route", "get", "198.51.100.1"), commandPoll).toContain("eth0");
});
