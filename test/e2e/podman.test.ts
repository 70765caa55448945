/**
 * podman 4 of Debian on a node: published ports, several networks, fixed addresses, names, and an agent that is
 * down.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { allApplied } from "../lab/barrier.ts";
import { greeting } from "../lab/busybox-root.ts";
import { run } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { buildMuslLookup } from "../lab/musl-lookup.ts";
import { OutsideNames, outsideDns, outsideServer } from "../lab/outside-names.ts";
import { Podman } from "../lab/podman.ts";
import { TestCluster } from "../lab/test-cluster.ts";

let cluster: TestCluster;
let h1: Host;
let outside: Host;
let podman: Podman;

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 2 }, agent: () => ["--upstream", outsideDns] });
  h1 = cluster.host("h1");
  outside = cluster.host("h2");
  // Each test file has its own mounts.
  const resolvConf = join(cluster.lab.directory, "resolv.conf");
  writeFileSync(resolvConf, `nameserver ${outsideDns}\nsearch corp.example\n`);
  run(["mount", "--bind", resolvConf, "/etc/resolv.conf"]);
  cluster.fabric.ask(h1, "network", "create", "blue", "--pool", "10.93.0.0/24");
  const { binDir, confDir } = h1;
  cluster.fabric.ask(
    h1,
    "cni",
    "install",
    "--network",
    "demo",
    "--bin-dir",
    binDir,
    "--conf-dir",
    confDir,
    "--also",
    "blue",
  );
  podman = new Podman(h1, "demo");
});
afterAll(async () => {
  podman?.dispose();
  await cluster?.dispose();
});

/** Returns the response that a host gets from the URL, or the error. */
function get(host: Host, url: string): string {
  const { status, stdout, stderr } = host.tryRun(["curl", "-gsS", "--max-time", "5", url]);
  return status === 0 ? stdout : stderr.trim();
}

/** Waits for the container's web server, because podman returns as soon as the process exists. */
async function listens(name: string): Promise<void> {
  const sockets = [
    "nsenter",
    "--net",
    "-t",
    podman.podman("inspect", "-f", "{{.State.Pid}}", name),
    "ss",
    "-Hltn",
  ];
  await expect.poll(() => h1.run(sockets)).toContain(":80 ");
}

function pings(host: Host, ip: string): boolean {
  return host.tryRun(["ping", "-c1", "-W3", ip]).status === 0;
}

test("podman run -p: the port answers on localhost, to other hosts and to containers, by IPv4 and IPv6", async () => {
  podman.serve("web", "-p", "8080:80", "-p", "127.0.0.1:8081:80");
  await listens("web");
  expect(h1.run(h1.heddle("ipam", "show"))).toMatch(/^\S+ +\S+ +web +[0-9a-f]{12} +eth0 /m);
  const [ipv6] = /fd77[0-9a-f:]+/.exec(h1.run(["ip", "-6", "addr", "show", "dev", "eth0"])) ?? [];
  for (const address of ["127.0.0.1", "[::1]"]) expect(get(h1, `http://${address}:8080/`)).toBe(greeting);
  for (const address of [h1.address, `[${ipv6}]`])
    expect(get(outside, `http://${address}:8080/`), address).toBe(greeting);
  expect(get(h1, "http://127.0.0.1:8081/")).toBe(greeting);
  expect(get(outside, `http://${h1.address}:8081/`)).toContain("connect");
  const request = `printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc -w 5 ${h1.address} 8080`;
  expect(podman.exec("web", "sh", "-c", request)).toContain(greeting);
  podman.podman("rm", "-f", "-t", "0", "web");
  expect(get(h1, "http://127.0.0.1:8080/")).toContain("connect");
});

test("a container in two networks is reached at both addresses, and talks to the outside while it has one of them", async () => {
  podman.serve("both", "--network", "demo", "--network", "blue");
  const addresses = ["eth0", "eth1"].flatMap((ifname) => podman.addressesOf("both", ifname));
  expect(addresses).toHaveLength(3);
  for (const ip of addresses) {
    expect(pings(h1, ip), ip).toBe(true);
    await expect.poll(() => pings(outside, ip), { message: ip }).toBe(true);
  }
  const asksOutside = () => podman.exec("both", "ping", "-c1", "-W3", outside.address);
  expect(asksOutside()).toContain("1 packets received");
  for (const network of ["demo", "blue"]) {
    podman.podman("network", "disconnect", network, "both");
    expect(asksOutside()).toContain("1 packets received");
    podman.podman("network", "connect", network, "both");
  }
  podman.podman("rm", "-f", "-t", "0", "both");
});

test("musl finds a container although the host has a name server and a search domain with a wildcard", async () => {
  const wildcard = outsideServer(3);
  const names = await OutsideNames.start(
    cluster.lab,
    wildcard.map((ip) => `address=/corp.example/${ip}`),
  );
  const musl = ["-v", `${buildMuslLookup(cluster.lab.directory)}:/lookup`];
  const lookUp = (client: string, name: string) => podman.tryPodman("exec", client, "/lookup", name).stdout;
  podman.serve("db", "--network", "blue");
  podman.serve("app", "--network", "demo", "--network", "blue", ...musl);
  const db = `${podman.addressesOf("db", "eth0")}\n`;
  await expect.poll(() => lookUp("app", "db.blue.docker.consul")).toBe(db);
  expect([lookUp("app", "db"), lookUp("app", "db.blue")]).toEqual([db, db]);
  expect(lookUp("app", "api.example.org")).toContain(outsideServer(1)[0]);
  expect(lookUp("app", "nas")).toContain(wildcard[0]);
  await expect.poll(() => names.asked).toContain("nas.corp.example");
  expect(names.asked.filter((name) => name.startsWith("db."))).toEqual([]);

  // With `--dns`, podman 4.3 also drops the search domain of the result.
  podman.serve("own", "--network", "blue", "--dns", "169.254.1.1", "--dns-search", ".", ...musl);
  expect(lookUp("own", "db")).toBe(db);
  // podman removes the network's name server, although the other network has the same one.
  podman.podman("network", "disconnect", "demo", "app");
  podman.podman("restart", "-t", "0", "app");
  expect(lookUp("app", "db")).toBe(db);
  podman.podman("rm", "-f", "-t", "0", "db", "app", "own");
});

test("a container has a reverse name that leads back to it, even if it shares its name or has none", async () => {
  podman.serve("job", "--network", "demo");
  const dig = (name: string, ...more: string[]) => cluster.dig(outside, name, "+time=5", ...more);
  const reverse = (ip: string, ...more: string[]) =>
    cluster.dig(outside, "-x", ip, "+time=5", ...more).join();
  const own = podman.addressesOf("job", "eth0");
  for (const ip of own) expect(reverse(ip)).toMatch(/^job\.\w+\.docker\.dc1\.consul\.$/);
  const twin = await cluster.attach(outside, "K8S_POD_NAME=job");
  const nameless = await cluster.attach(h1);
  await allApplied(outside);
  for (const ip of [...own, twin.ipv4, nameless.ipv4])
    expect(dig(reverse(ip), ip.includes(":") ? "AAAA" : "A")).toEqual([ip]);
  expect(reverse(nameless.ipv4, "TXT")).toBe('"node=h1","zone=default"');
  podman.podman("rm", "-f", "-t", "0", "job");
  for (const { host, container } of [twin, nameless]) await cluster.cni(host).del(container.attachment);
});

test("--ip assigns the address, which is reusable as soon as the container is gone", () => {
  for (const name of ["first", "second"]) {
    podman.serve(name, "--network", "blue", "--ip", "10.93.0.77", "--mac-address", "02:00:00:00:00:77");
    expect(podman.addressesOf(name, "eth0")).toEqual(["10.93.0.77"]);
    expect(podman.exec(name, "ip", "link", "show", "eth0")).toContain("02:00:00:00:00:77");
    expect(pings(h1, "10.93.0.77")).toBe(true);
    podman.podman("rm", "-f", "-t", "0", name);
  }
});

test("a container that joins another one's network has its addresses and its published port", async () => {
  podman.podman(
    "run",
    "-d",
    "--cgroups=disabled",
    "--name",
    "first",
    "-p",
    "8090:80",
    "busybox",
    "sleep",
    "inf",
  );
  podman.serve("joins", "--network", "container:first");
  await listens("joins");
  expect(podman.addressesOf("joins", "eth0")).toEqual(podman.addressesOf("first", "eth0"));
  expect(get(outside, `http://${h1.address}:8090/`)).toBe(greeting);
  for (const name of ["joins", "first"]) podman.podman("rm", "-f", "-t", "0", name);
});

test("a policy selects a container by its labels, and closes one whose labels podman does not report", async () => {
  podman.serve("closed", "-l", "app=db");
  podman.serve("open", "-l", "app=web");
  const client = await cluster.attach(h1);
  cluster.fabric.applyPolicy("db", { podSelector: { matchLabels: { app: "db" } } });
  await cluster.settled();
  const answers = async (name: string) => {
    await listens(name);
    const [ip] = podman.addressesOf(name, "eth0");
    return client.container.tryRun(["curl", "-sm1", `http://${ip}/`]).status === 0;
  };
  expect([await answers("open"), await answers("closed")]).toEqual([true, false]);

  // An id that the default storage lacks, as with `podman --root`.
  const { attachment } = cluster.container(h1);
  const foreign = { ...attachment, containerId: "f".repeat(64), args: "IgnoreUnknown=1;K8S_POD_NAME=other" };
  const problem = () => cluster.fabric.component(h1, "podman")?.summary;
  await cluster.cni(h1).add(foreign);
  await expect.poll(problem).toContain("did not report the labels of other");
  await cluster.cni(h1).del(foreign);
  h1.run(["env", "CNI_ARGS=app=db", "podman", "restart", "-t", "0", "open"]);
  await cluster.settled();
  expect(await answers("open")).toBe(false);
  await cluster.cni(h1).add({ ...foreign, args: `${foreign.args};app=web` });
  expect(problem()).not.toContain("did not report");
  await cluster.cni(h1).del(foreign);
  await cluster.cni(h1).del(client.container.attachment);
  cluster.fabric.ask(h1, "policy", "rm", "demo/db");
  podman.podman("rm", "-f", "-t", "0", "closed", "open");
});

test("containers keep running and can stop without an agent, and start again when it is back", async () => {
  podman.serve("stays", "-p", "8080:80");
  podman.serve("goes");
  await listens("stays");
  const [ip = ""] = podman.addressesOf("stays", "eth0");
  await cluster.fabric.agent(h1).killHard();
  expect(get(h1, `http://${ip}/`)).toBe(greeting);
  expect(get(outside, `http://${h1.address}:8080/`)).toBe(greeting);
  podman.podman("rm", "-f", "-t", "0", "goes");
  expect(podman.tryPodman("restart", "-t", "0", "stays").stderr).toContain("it is not running; start it");
  await cluster.startAgent(h1);
  podman.podman("start", "stays");
  await listens("stays");
  expect(get(h1, "http://127.0.0.1:8080/")).toBe(greeting);
  podman.podman("rm", "-f", "-t", "0", "stays");
  expect(await cluster.leases(h1)).toEqual([]);
});
