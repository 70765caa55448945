/**
 * The Debian package on a machine with nothing but Debian: installed by apt, started by systemd, upgraded,
 * removed and purged. Each step builds on the previous one.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { buildEtcdDebian, pinnedEtcd } from "../../packaging/etcd-package.ts";
import { run, waitFor } from "../lab/command.ts";
import { DebianMachine } from "../lab/debian-machine.ts";
import { debianPackage } from "../lab/debian-package.ts";
import { minimalDebian } from "../lab/debian-root.ts";
import { Lab } from "../lab/lab.ts";
import { etcdPackage } from "../lab/packaged-etcd.ts";
import { startServer } from "../lab/start.ts";
import { projectRoot } from "../rules/source-files.ts";

const lab = new Lab();
const host = lab.addHost("debian", 1);
const debian = new DebianMachine(host, minimalDebian);
/** Only the restore boots it. */
const worker = new DebianMachine(lab.addHost("worker", 1), minimalDebian);
const apt = (...args: readonly string[]) =>
  debian.run(["env", "DEBIAN_FRONTEND=noninteractive", "apt-get", "-y", "--no-install-recommends", ...args]);
const inMachine = (path: string) => join(debian.root, path);
const settingsFile = inMachine("etc/heddle/heddle.yaml");
const heddle = (...args: readonly string[]) => debian.run(["heddle", ...args]);

const movedAddress = host.address.replace(/\d+$/, "200");

let network: readonly string[];
let files: readonly string[];
let container = { address: "", holder: "" };

beforeAll(async () => {
  const [, file] = await Promise.all([debian.boot(), debianPackage()]);
  run(["cp", file, inMachine("srv/heddle.deb")]);
  // Every real machine has this file. netbase would otherwise create it, and leave it at a purge.
  writeFileSync(inMachine("etc/hosts"), "127.0.0.1 localhost\n");
  network = host.snapshot();
  files = filesOf(debian.root);
});

afterAll(async () => {
  await debian.dispose();
  await worker.dispose();
  await lab.dispose();
});

test("apt installs it with nftables, netbase and nothing else, and nothing starts or changes", () => {
  const installed = apt("install", "/srv/heddle.deb");
  expect(installed).toContain("systemctl enable --now heddle");
  const names = [...installed.matchAll(/^Setting up (\S+?)(?::\S+)? /gm)].map((match) => match[1] ?? "");
  expect(names.filter((name) => !/^(lib.*|nftables|netbase)$/.test(name))).toEqual(["heddle"]);
  expect(debian.tryRun(["systemctl", "is-enabled", "heddle"]).stdout).toBe("disabled\n");
  expect(debian.tryRun(["heddle", "status"])).toMatchObject({ status: 3 });
  expect(host.snapshot()).toEqual(network);
});

test("systemd finds no fault in the units", () => {
  const units = readdirSync(join(projectRoot, "examples/systemd"));
  const { status, stderr } = debian.tryRun(["systemd-analyze", "verify", "--man=no", ...units]);
  expect(stderr).toBe("");
  expect(status).toBe(0);
});

test("it opens the data of an earlier release, and answers as soon as systemctl returns", () => {
  startWithEarlierData();
  expect(heddle("kv", "get", "shop/motto")).toBe("woven before");
  expect(heddle("network", "ls")).toMatch(/^shop +10\.90\.0\.0\/16/m);
});

test("it serves names, and gives containers addresses", async () => {
  await waitFor("the existing service", () => dig("loom").includes("192.0.2.7") || undefined);
  registerWeb();
  heddle("cni", "install", "--network", "shop");
  container = attachContainer();
  expect(container.address).toMatch(/^10\.90\./);
  expect(answers(container.address)).toBe(true);
  expect(heddle("status")).toMatch(/^overlay +ok/m);
});

test("its log has the priorities of the journal, and a reload fails with a wrong file", () => {
  const installed = readFileSync(settingsFile, "utf8");
  writeFileSync(settingsFile, "zoen: b\n");
  expect(debian.tryRun(["systemctl", "reload", "heddle"]).status).toBe(1);
  writeFileSync(settingsFile, installed);
  debian.run(["systemctl", "reload", "heddle"]);
  debian.run(["journalctl", "--sync"]);
  const warnings = debian.run(["journalctl", "--unit=heddle", "--priority=warning", "--output=cat"]);
  expect(warnings).toMatch(/^error reload failed; .*unknown option \\"zoen\\"/m);
  expect(warnings).not.toContain("reloaded");
  expect(debian.run(["sh", "-c", "cat /proc/$(systemctl show -P MainPID heddle)/comm"])).toBe("heddle\n");
});

test("an upgrade restarts it without losing a container's packet", async () => {
  const before = debian.run(["systemctl", "show", "--property=MainPID", "heddle"]);
  const ping = host.start(["ping", "-i0.05", "-W5", container.address]);
  // Earlier releases have no such file, and their hosts keep the log in JSON.
  rmSync(inMachine("etc/heddle/environment"));
  apt("install", "--reinstall", "/srv/heddle.deb");
  expect(existsSync(inMachine("etc/heddle/environment"))).toBe(false);
  expect(debian.run(["systemctl", "show", "--property=MainPID", "heddle"])).not.toBe(before);
  expect(heddle("kv", "get", "shop/motto")).toBe("woven before");
  ping.kill("SIGINT");
  await ping.ended;
  const sent = Number(/(\d+) packets transmitted/.exec(ping.stdout)?.[1]);
  expect(sent).toBeGreaterThan(1);
  // The last echo may be in flight when ping is stopped.
  for (let echo = 1; echo < sent; echo++) expect(ping.stdout).toContain(`icmp_seq=${echo} ttl=`);
});

test("a removal and a purge are refused while a container is connected", () => {
  for (const action of ["remove", "purge"]) {
    const { status, stdout, stderr } = debian.tryRun(["apt-get", "-y", action, "heddle"]);
    expect(status).not.toBe(0);
    // apt gives dpkg a terminal, which joins both streams.
    expect(stdout + stderr).toContain(
      "containers would lose their network (interfaces: 1); stop these containers",
    );
    expect(answers(container.address)).toBe(true);
    expect(heddle("kv", "get", "shop/motto")).toBe("woven before");
  }
});

test("a removal cleans up the kernel and keeps the data, which a reinstallation uses", async () => {
  await end(container);
  apt("remove", "heddle");
  expect(host.snapshot()).toEqual(network);
  apt("install", "/srv/heddle.deb");
  debian.run(["systemctl", "start", "heddle"]);
  expect(heddle("kv", "get", "shop/motto")).toBe("woven before");
  expect(heddle("ipam", "show")).toMatch(/^shop .* 1 +debian:1$/m);
  await waitFor("the existing services", () => (dig("loom") !== "" && dig("web") !== "") || undefined);
});

test("a purge right after the last container's removal leaves no file, route, rule or setting", () => {
  heddle("cni", "install", "--network", "shop");
  const { holder } = attachContainer();
  // The kill comes before the agent deletes the interface, and the next agent leaves it for 30 s.
  debian.expectFault(/^ended by SIGKILL/);
  const kill = 'kill -9 "$agent"; while [ -e "/proc/$agent" ]; do sleep 0.1; done; systemctl restart heddle';
  debian.run(["sh", "-ec", `agent=$(systemctl show -P MainPID heddle)\n${cniCall("DEL", holder)}\n${kill}`]);
  expect(host.snapshot()).not.toEqual(network);
  // --autoremove keeps netbase, although only Heddle has brought it.
  apt("purge", "--autoremove", "heddle", "netbase");
  expect(host.snapshot()).toEqual(network);
  expect(filesOf(debian.root)).toEqual(files);
  debian.run(["sh", "-c", `kill ${holder}`]);
});

test("heddle-etcd brings only the programs and their licences", () => {
  etcdPackage(buildEtcdDebian, inMachine("srv"));
  const before = new Set(filesOf(debian.root));
  debian.run(["sh", "-c", "cd /srv && apt install ./heddle-etcd_*.deb"]);
  const added = filesOf(debian.root).filter((path) => !before.has(path) && !/heddle(-etcd)?$/.test(path));
  expect(added).toEqual([
    "/usr/lib/heddle/etcd",
    "/usr/lib/heddle/etcd-3.5",
    "/usr/share/doc/heddle-etcd/copyright",
  ]);
  expect(debian.run(["/usr/lib/heddle/etcd", "--version"])).toContain(`etcd Version: ${pinnedEtcd()}`);
  apt("purge", "heddle-etcd");
  expect(filesOf(debian.root)).toEqual([...before]);
});

test("an upgrade from a release whose configuration is a conffile keeps it without a question", () => {
  debian.run(["sh", "-ec", earlierPackage]);
  writeFileSync(settingsFile, "zone: b\n");
  apt("install", "/srv/heddle.deb");
  expect(readFileSync(settingsFile, "utf8")).toBe("zone: b\n");
});

test("init changes nothing in a dry run, without root, or with a key of another set-up", () => {
  const before = filesWithoutCache();
  expect(heddle("init", "--dry-run")).toMatch(/^TCP \[::\]:8502 .*^\S+\/18 +containers/ms);
  const asNobody = debian.tryRun(["setpriv", "--reuid=65534", "heddle", "init"]);
  expect(asNobody.stderr).toContain("run the command as root");
  writeFileSync(settingsFile, "zone: b\ninsecure: true\n");
  expect(refusal("init")).toContain("heddle.yaml, line 2 sets insecure; remove that line");
  writeFileSync(settingsFile, "zone: b\n");
  expect(filesWithoutCache()).toEqual(before);
  expect(host.snapshot()).toEqual(network);
});

test("init continues after it was killed, and then has nothing more to change", () => {
  killedAtSystemctl("init");
  const first = setUp("init");
  expect(first.changes.map(({ kind }) => kind)).toEqual(["enable", "token", "enable", "start"]);
  expect(setUp("init")).toMatchObject({ changes: [], join: first.join, doctor: { obstacles: [] } });
  expect(readFileSync(settingsFile, "utf8")).toMatch(/^zone: b\n/);
  expect(readdirSync(inMachine("var/lib/heddle-backup")).join()).toContain(".snapshot");
  expect(host.run(["dig", "+short", "@127.0.0.1", "-p8600", "debian.node.consul"]).trim()).toBe(host.address);
  expect(host.run(["curl", "-s", "http://127.0.0.1:8500/v1/catalog/nodes"])).toBe("[]");
  for (const path of ["kv/a", "acl/bootstrap"])
    expect(host.run(["curl", "-si", "-XPUT", `http://127.0.0.1:8500/v1/${path}`])).toMatch(/^HTTP\S+ 403/);
  expect(refusal("token", "create", "--role", "server")).toMatch(
    /not installed; .*`apt install \.\/heddle-etcd_\*\.deb`/,
  );
  expect(refusal("join", first.join)).toMatch(/set up by `heddle init`; .*`apt purge heddle`/);
});

test("a backup never replaces one that has the name of the same second", () => {
  const folder = inMachine("var/lib/heddle-backup");
  const nameAt = (ms: number) => `heddle-${new Date(ms).toISOString().replace(/[-:]|\.\d+/g, "")}.snapshot`;
  const nowMs = Date.now();
  const taken = [0, 1, 2].map((seconds) => join(folder, nameAt(nowMs + seconds * 1000)));
  for (const file of taken) writeFileSync(file, "earlier");
  const before = readdirSync(folder).length;
  debian.run(["systemctl", "start", "heddle-backup"]);
  expect(taken.map((file) => readFileSync(file, "utf8"))).toEqual(["earlier", "earlier", "earlier"]);
  expect(readdirSync(folder)).toHaveLength(before + 1);
  for (const file of taken) rmSync(file);
});

test("the timer keeps the last 48 backups, even if a wrong clock has named the earlier ones", () => {
  const folder = inMachine("var/lib/heddle-backup");
  const files = () => readdirSync(folder).filter((name) => name.startsWith("heddle-"));
  const future = Array.from({ length: 48 }, (_, at) => `heddle-29990101T0000${at + 10}Z.snapshot`);
  // As a release without the list has left the folder.
  for (const name of [...files(), ".order"]) rmSync(join(folder, name));
  for (const name of [...future, `${future[0]}.77.partial`]) writeFileSync(join(folder, name), "earlier");
  for (const made of [1, 2]) {
    debian.run(["systemctl", "start", "heddle-backup"]);
    expect(files().slice(made)).toEqual(future.slice(made));
    expect(files()).toHaveLength(48);
  }
  for (const name of future) rmSync(join(folder, name), { force: true });
});

test("init --restore brings the fabric back at another address, and no address is used twice", async () => {
  await worker.boot();
  run(["cp", inMachine("srv/heddle.deb"), join(worker.root, "srv")]);
  worker.run(["apt-get", "-y", "--no-install-recommends", "install", "/srv/heddle.deb"]);
  worker.run(["heddle", "join", setUp("init").join]);
  const secret = readFileSync(inMachine("etc/heddle/admin.token"), "utf8").trim();
  heddle("kv", "put", "motto", "kept");
  heddle("snapshot", "save", "--user-data", "/srv/user");
  heddle("snapshot", "save", "/srv/all");
  const restore = ["init", "--restore", "/srv/all", "--advertise", movedAddress];
  expect(refusal(...restore)).toContain("this machine already has a fabric");
  heddle("snapshot", "restore", "/srv/all", "--user-data");
  // The backup knows neither this network nor the worker's block in it.
  heddle("network", "create", "late", "--pool", "10.91.0.0/24");
  worker.run(["heddle", "cni", "install", "--network", "late"]);
  const { address } = attachContainer(worker);

  apt("purge", "heddle");
  apt("install", "/srv/heddle.deb");
  host.run(["ip", "address", "add", `${movedAddress}/32`, "dev", "eth0"]);
  debian.run(["sh", "-c", "head -c -9 /srv/all >/srv/cut"]);
  const before = filesWithoutCache();
  expect(refusal("init", "--restore", "/srv/cut")).toContain("API_SNAPSHOT_DAMAGED");
  expect(debian.tryRun(["heddle", "init", "--restore", "/srv/user"]).stderr).toContain("has user data only");
  expect(heddle(...restore, "--dry-run")).toMatch(/restore \/srv\/all.*2 nodes: debian, worker/s);
  expect(filesWithoutCache()).toEqual(before);

  killedAtSystemctl(...restore);
  const printed = heddle(...restore);
  console.log(printed);
  expect(printed).toContain("No report has come yet from debian");
  expect(setUp(...restore).changes).toEqual([]);
  const word = /heddle join (\S+)/.exec(printed)?.[1] ?? "";
  expect(worker.run(["heddle", "join", word])).toContain("joins after `heddle recover finish`");
  await waitFor("the worker's report", () => /^worker /m.test(heddle("recover", "status")) || undefined);
  heddle("recover", "finish", "--gone", "debian");
  await waitFor("the route to the worker's container", () => answers(address) || undefined);
  heddle("cni", "install", "--network", "late");
  const added = attachContainer();
  expect(added.address).not.toBe(address);
  await end(added);
  const get = (token: string) => host.run(["curl", "-s", `127.0.0.1:8500/v1/kv/motto?raw&token=${token}`]);
  expect([get(secret), get("")]).toEqual(["kept", expect.stringContaining("Permission denied")]);
  expect(heddle(...restore)).toMatch(/^Nothing needs to change.*The recovery has ended/s);
  await worker.cutPower();
  host.run(["ip", "address", "del", `${movedAddress}/32`, "dev", "eth0"]);
});

test("a purge removes the settings of init, and keeps the files of other programs", () => {
  writeFileSync(inMachine("etc/heddle/etcd.key"), "");
  apt("purge", "heddle");
  expect(readdirSync(inMachine("etc/heddle"))).toEqual(["etcd.key"]);
  expect(host.snapshot()).toEqual(network);
});

test("join leaves no trace of a refused token, continues after a kill, and readmits a revoked node", async () => {
  const server = lab.addHost("server", 1);
  await startServer(server, { grpc: "0.0.0.0:8502" });
  const token = (...args: readonly string[]): { id: string; join: string } =>
    JSON.parse(server.run(server.heddle("token", "create", "--json", ...args)));
  apt("install", "/srv/heddle.deb");
  const before = filesWithoutCache();
  expect(refusal("join", token("--node", "other").join)).toContain('the token is for node "other"');
  expect(filesWithoutCache()).toEqual(before);

  // The killed command spends the token's only use.
  const word = token().join;
  killedAtSystemctl("join", word);
  expect(setUp("join", word)).toMatchObject({ node: "debian", doctor: { obstacles: [] } });
  expect(setUp("join", word).changes).toEqual([]);

  server.run(server.heddle("node", "revoke", "debian"));
  await waitFor("the node to be refused", () => /^server +degraded/m.test(heddle("status")) || undefined);
  expect(setUp("join", token("--node", "debian").join).changes).toMatchObject([
    { kind: "certificate" },
    { kind: "restart" },
  ]);
});

test("a restart of the wrong unit is refused, and the node stays in its fabric", async () => {
  expect(debian.tryRun(["systemctl", "restart", "heddle"]).status).toBe(1);
  await waitFor("the agent", () => /^server +ok/m.test(heddle("status")) || undefined);
  // The agent answers before it tells systemd that all its parts have started.
  await expect
    .poll(() => debian.tryRun(["systemctl", "is-active", "heddle", "heddle-agent"]).stdout)
    .toMatch(/^(inactive|failed)\nactive\n$/);
  expect(existsSync(inMachine("var/lib/heddle/store.sqlite"))).toBe(false);
  debian.run(["journalctl", "--sync"]);
  expect(debian.run(["journalctl", "--unit=heddle", "--lines=20"])).toContain("use the unit heddle-agent");
});

/** Installs a package that has only the conffile and no other file. */
const earlierPackage = `
  mkdir -p /tmp/earlier/DEBIAN /tmp/earlier/etc/heddle && cd /tmp/earlier
  echo "# earlier" >etc/heddle/heddle.yaml
  echo /etc/heddle/heddle.yaml >DEBIAN/conffiles
  printf "Package: heddle\\nVersion: 0.0.1\\nArchitecture: all\\nMaintainer: none\\nDescription: earlier\\n" >DEBIAN/control
  dpkg-deb --build . ../earlier.deb && dpkg --install ../earlier.deb`;

/** Every command may leave compiled code in the cache. */
function filesWithoutCache(): readonly string[] {
  return filesOf(debian.root).filter((path) => !path.startsWith("/var/cache/heddle"));
}

function setUp(...args: readonly string[]): { changes: readonly { kind: string }[]; join: string } {
  return JSON.parse(heddle(...args, "--json"));
}

function refusal(...args: readonly string[]): string {
  const { status, stderr } = debian.tryRun(["heddle", ...args]);
  expect(status).toBe(1);
  return stderr;
}

/** Runs the command until it has written its files, and kills it when it first tries to change a unit. */
function killedAtSystemctl(...args: readonly string[]): void {
  const script = '#!/bin/sh\n[ $1 != show ] || exec /usr/bin/systemctl "$@"\nkill -9 $PPID\n';
  mkdirSync(inMachine("srv/killing"), { recursive: true });
  writeFileSync(inMachine("srv/killing/systemctl"), script, { mode: 0o755 });
  const line = 'PATH=/srv/killing:$PATH heddle "$@" >&2; echo $?';
  expect(debian.run(["sh", "-c", line, "sh", ...args])).toBe("137\n");
}

function startWithEarlierData(): void {
  run(["mkdir", "-p", inMachine("var/lib/heddle")]);
  run(["tar", "-C", inMachine("var/lib/heddle"), "-xf", join(import.meta.dirname, "data-of-67fe7eb.tar.gz")]);
  debian.run(["systemctl", "enable", "--now", "heddle"]);
}

function registerWeb(): void {
  const web = JSON.stringify({ Name: "web", Address: "192.0.2.8", Port: 80 });
  host.run(["curl", "-sf", "-X", "PUT", "-d", web, "http://127.0.0.1:8500/v1/agent/service/register"]);
  heddle("wait", "--timeout", "100s");
  expect(dig("web")).toContain("192.0.2.8");
}

function dig(service: string): string {
  return host.run([
    "dig",
    "+short",
    "+tries=1",
    "+time=2",
    "@127.0.0.1",
    "-p",
    "8600",
    `${service}.service.consul`,
  ]);
}

function answers(address: string): boolean {
  return host.tryRun(["ping", "-c1", "-W5", address]).status === 0;
}

type Container = Readonly<typeof container>;

/**
 * Ends the container's only process, which removes its namespace and with it the host's end of the interface.
 */
async function end({ holder }: Container): Promise<void> {
  debian.run(["sh", "-c", `kill ${holder}`]);
  const isConnected = () => debian.run(["ls", "/sys/class/net"]).includes("hd");
  await waitFor("the container's interface to go", () => !isConnected() || undefined);
}

/** Creates a network namespace and calls the plugin, as a runtime does. */
function attachContainer(machine = debian): Container {
  const holder = machine.run(["sh", "-c", "unshare --net sleep infinity >/dev/null 2>&1 & echo $!"]).trim();
  const script = `
    until [ "$(readlink /proc/${holder}/ns/net)" != "$(readlink /proc/self/ns/net)" ]; do :; done
    ${cniCall("ADD", holder)}`;
  const { ips } = JSON.parse(machine.run(["sh", "-c", script])) as { ips: readonly { address: string }[] };
  return { address: ips[0]?.address.split("/")[0] ?? "", holder };
}

function cniCall(command: "ADD" | "DEL", holder: string): string {
  return `
    conf=/etc/cni/net.d/10-heddle.conflist
    network=$(sed -n 's/.*"network": *"\\([^"]*\\)".*/\\1/p' $conf)
    echo "{\\"cniVersion\\":\\"1.0.0\\",\\"name\\":\\"test\\",\\"type\\":\\"heddle\\",\\"network\\":\\"$network\\"}" |
      CNI_COMMAND=${command} CNI_CONTAINERID=c${holder} CNI_NETNS=/proc/${holder}/ns/net CNI_IFNAME=eth0 \\
      CNI_PATH=/opt/cni/bin /opt/cni/bin/heddle`;
}

/** Lists files, except the bookkeeping of apt, dpkg and systemd. */
function filesOf(root: string): readonly string[] {
  const own =
    /^\/(var\/(lib|cache)\/(apt|dpkg|systemd)|var\/log|etc\/ld\.so\.cache|var\/cache\/ldconfig|run|tmp|proc|sys|dev)\b/;
  const paths = run(["find", root, "-xdev", "-printf", "/%P\n"]).split("\n");
  return paths.filter((path) => !own.test(path)).toSorted();
}
