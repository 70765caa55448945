/**
 * docs/operations/upgrade.md with the packages under systemd: three servers on the etcd that they run, and an agent. Docker's
 * containers exchange pings throughout. The tests build on each other.
 */
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import type { FabricStatus, ProcessStatus, ServerList } from "../../api/index.ts";
import { version } from "../../daemon/index.ts";
import { waitFor } from "../lab/command.ts";
import { debianPackage } from "../lab/debian-package.ts";
import { type PackagedHost, PackagedHosts } from "../lab/packaged-hosts.ts";
import { PingStream } from "../lab/ping-stream.ts";
import { packageOf, previous } from "../lab/releases.ts";

const hosts = new PackagedHosts(async () => packageOf(previous));
const packages = { [previous.version]: "/srv/heddle.deb", [version]: "/srv/next.deb" };
const poll = { interval: 500, timeout: 90_000 };

let machines: readonly PackagedHost[] = [];
let s1: PackagedHost;
let s2: PackagedHost;
let s3: PackagedHost;
let n1: PackagedHost;
let streams: readonly PingStream[] = [];
const written: string[] = [];
let writtenBeforeFinish = 0;

/** Asks by curl, which is the same in both releases. */
function ask<Reply>(machine: PackagedHost, path: string): Reply {
  const socket = machine.livePath("/run/heddle/api.sock");
  return JSON.parse(
    machine.host.run(["curl", "-sSf", "-m20", "--unix-socket", socket, `localhost/v1/${path}`]),
  );
}

const problems = () => ask<FabricStatus>(s1, "heddle/status/fabric").problems.map(({ code }) => code);
const serverRow = (machine: PackagedHost) =>
  ask<ProcessStatus>(machine, "heddle/status").components.find(({ name }) => name === "server");
const finish = (machine: PackagedHost) => machine.tryRun(["heddle", "upgrade", "finish", "--yes"]);
const survivesALoss = () =>
  waitFor("three servers", () => {
    const { lossesSurvived, servers } = ask<ServerList>(s1, "heddle/servers");
    return lossesSurvived === 1 && servers.every(({ state }) => state === "present");
  });

async function expectUndisturbed(step: string): Promise<void> {
  await survivesALoss();
  const key = `steps/${written.length + 100}`;
  const token = s1.sh("cat /etc/heddle/admin.token");
  await waitFor(`a write after ${step}`, () =>
    n1.sh(`HEDDLE_TOKEN=${token} heddle kv put ${key} 1; echo done`),
  );
  written.push(key);
  expect(ask(s3, "kv/steps/?keys"), step).toEqual(written);
  for (const stream of streams) await stream.flows();
  expect(
    streams.flatMap(({ missing }) => missing),
    step,
  ).toEqual([]);
}

/** The package restarts the unit, and nothing else is done. */
async function install(order: readonly PackagedHost[], release: string): Promise<void> {
  for (const machine of order) {
    machine.sh(`dpkg --install ${packages[release]}`);
    await waitFor(
      `${release} to run`,
      () => ask<ProcessStatus>(machine, "heddle/status").version === release,
    );
    await waitFor("a server", () => serverRow(machine)?.state === "ok");
    await expectUndisturbed(`${machine.host.name} to ${release}`);
  }
}

function startContainer(machine: PackagedHost, name: string) {
  machine.sh("systemctl start docker; docker import /srv/box.tar box");
  return waitFor(`container ${name}`, () => {
    machine.tryRun(["docker", "rm", "-f", name]);
    machine.sh(`docker run -d --name ${name} --network shop --dns 169.254.1.1 box sleep 9999`);
    const [sandbox = "", address = ""] = machine
      .sh(
        `docker inspect -f '{{.NetworkSettings.SandboxKey}} {{.NetworkSettings.Networks.shop.IPAddress}}' ${name}`,
      )
      .split(" ");
    const namespace = machine.livePath(sandbox.replace(/^\/var/, ""));
    return {
      address,
      start: (command: readonly string[]) =>
        machine.host.start(["nsenter", `--net=${namespace}`, ...command]),
    };
  });
}

beforeAll(async () => {
  machines = await Promise.all(["s1", "s2", "s3", "n1"].map((name) => hosts.add(name)));
  [s1, s2, s3, n1] = machines as [PackagedHost, PackagedHost, PackagedHost, PackagedHost];
  for (const machine of machines) copyFileSync(await debianPackage(), join(machine.root, "srv/next.deb"));
  n1.sh(`heddle join ${JSON.parse(s1.sh("heddle init --json")).join}`);
  for (const server of [s2, s3])
    server.sh(`heddle join ${JSON.parse(s1.sh("heddle token create --role server --json")).join}`);
  await survivesALoss();
  s1.sh("heddle network create shop --docker");
  const client = await startContainer(n1, "client");
  const target = await startContainer(s2, "target");
  streams = [new PingStream("client to target", client, target.address)];
  await expectUndisturbed("the set-up");
}, 900_000);

afterEach(({ task }) => {
  if (task.result?.state !== "fail") return;
  const look = "hostname; journalctl -b -o cat -u 'heddle*' | tail -n 30 | cut -c1-400";
  for (const machine of machines) process.stderr.write(machine.tryRun(["sh", "-c", look]).stdout);
});

afterAll(async () => {
  await Promise.all(streams.map((stream) => stream.stop()));
  await hosts.dispose();
});

test("an upgrade loses no packet, and the finish names the hosts that it waits for", async () => {
  await install([s1, s2], version);
  expect(finish(s1).stderr).toContain("server s3 (0.10.0) and nodes n1 (0.10.0), s3 (0.10.0)");
  await install([s3, n1], version);
  await expect.poll(problems, poll).toEqual(["upgrade-unfinished"]);
}, 600_000);

test("a downgrade of the packages needs no preparation, and loses no packet", async () => {
  await install([n1, s3, s2, s1], previous.version);
  await expect.poll(problems, poll).toEqual([]);
}, 600_000);

test("the finish after a second upgrade loses no packet", async () => {
  await install(machines, version);
  writtenBeforeFinish = written.length;
  expect(finish(s2)).toMatchObject({ status: 0 });
  expect(s2.sh("heddle snapshot inspect /var/lib/heddle/before-*.backup")).toContain("complete store");
  await expect.poll(problems, poll).toEqual([]);
  await expectUndisturbed("the finish");
}, 600_000);

test("afterwards a downgraded server and a downgraded node are told to upgrade, and then return", async () => {
  n1.sh(`dpkg --install ${packages[previous.version]}`);
  await waitFor("the refusal", () =>
    serverRow(n1)?.summary.includes(`upgrade Heddle on that host to ${version}`),
  );
  await install([n1], version);

  s3.expectFault(/./);
  s3.tryRun(["dpkg", "--install", packages[previous.version] ?? ""]);
  await waitFor("the refusal", () => s3.sh("journalctl -b -u heddle").includes("STORE_SCHEMA_NEWER"));
  await install([s3], version);
  await expect.poll(problems, poll).toEqual([]);
}, 600_000);

test("the finish's backup leads back to the previous release, without a lost packet", async () => {
  const backup = s2.sh("echo /var/lib/heddle/before-*.backup");
  copyFileSync(s2.livePath(backup), s1.livePath("/srv/before.backup"));
  for (const server of [s1, s2, s3]) server.sh("systemctl stop heddle");
  for (const server of [s1, s2, s3]) {
    server.sh(`dpkg --install ${packages[previous.version]}`);
    server.tryRun(["pkill", "-f", "/var/lib/heddle/etcd"]);
    server.sh("cd /var/lib/heddle; mkdir /srv/away; mv store.sqlite* etcd /srv/away; rm -f join.json");
  }
  s1.sh("heddle snapshot restore /srv/before.backup --store sqlite:/var/lib/heddle/store.sqlite");
  s1.sh("systemctl start heddle");
  for (const server of [s2, s3])
    server.sh(`heddle join ${JSON.parse(s1.sh("heddle token create --role server --json")).join}`);
  await waitFor("the end of the recovery", () => s1.sh("heddle recover finish"));
  written.length = writtenBeforeFinish;
  await install([n1], previous.version);
  await expect.poll(problems, poll).toEqual([]);
}, 600_000);
