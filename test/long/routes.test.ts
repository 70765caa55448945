/**
 * A tenant's container on a rented machine queries PostgreSQL at home, by the site's own DNS name. The database runs no Heddle,
 * and the site is behind NAT. All nodes have ufw; the rented machine and the first gateway also have Docker 29.
 */
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import { compiledDocker } from "../lab/compiled-runtimes.ts";
import { debianPackage } from "../lab/debian-package.ts";
import { DistantLab, sites } from "../lab/distant-lab.ts";
import type { Host } from "../lab/host.ts";
import { type PackagedHost, PackagedHosts } from "../lab/packaged-hosts.ts";
import { copyPsql, startPostgres } from "../lab/postgres.ts";

const range = "192.168.1.0/24";
const slowly = { timeout: 120_000, interval: 1000 };
const testMs = 400_000;

let lab: DistantLab;
let hosts: PackagedHosts;
let [hub, s1, s2, rented] = [] as unknown as [PackagedHost, PackagedHost, PackagedHost, PackagedHost];
let db: Host;
let psql: string;

/** Returns the address under which the database sees the container, or the error. */
function query(container: string, server = "db.corp.example"): string {
  const target = `host=${server} user=postgres connect_timeout=3`;
  return rented.sh(
    `docker exec ${container} ${psql} '${target}' -XAtc 'select inet_client_addr()' 2>&1 || true`,
  );
}

const obstaclesOf = (machine: PackagedHost) =>
  JSON.parse(machine.sh("heddle doctor --json || true")).obstacles;

beforeAll(async () => {
  lab = new DistantLab();
  hosts = new PackagedHosts(debianPackage, lab);
  const add = async (name: string, site: number) => {
    const machine = await hosts.add(name, site);
    copyFileSync("/usr/bin/wireguard-go", join(machine.root, "usr/bin/wireguard-go"));
    machine.sh("ufw --force enable");
    return machine;
  };
  [hub, s1, s2, rented] = await Promise.all([
    add("hub", sites.hosting),
    add("s1", sites.office),
    add("s2", sites.office),
    add("rented", sites.cloud),
  ]);
  db = lab.addHost("db", sites.office);
  db.start([
    "dnsmasq",
    "-k",
    "--conf-file=",
    "--pid-file=",
    "--no-resolv",
    `--address=/db.corp.example/${db.address}`,
    "--local=/corp.example/",
  ]);
  await startPostgres(db, [s1.host.address, s2.host.address]);
  psql = copyPsql(join(rented.root, "srv/psql"));
  for (const machine of [s1, rented]) {
    machine.installDocker(compiledDocker);
    machine.sh("systemctl start docker; docker import /srv/box.tar box");
  }
  const setUp = (machine: PackagedHost, line: string) =>
    machine.sh(
      `${line} --wireguard-go || systemctl is-active heddle heddle-agent; heddle doctor --fix || true`,
    );
  const printed = setUp(hub, `heddle init --public-address ${hub.host.publicAddress}`);
  const [joinLine = ""] = printed.match(/heddle join heddle1\S+/) ?? [];
  for (const gateway of [s1, s2]) setUp(gateway, joinLine);
  setUp(
    rented,
    `heddle join ${JSON.parse(hub.sh("heddle token create --ephemeral --json")).join} --docker-dns`,
  );
  rented.sh(
    `echo 'forward: corp.example=${db.address}' >>/etc/heddle/heddle.yaml; systemctl restart heddle-agent`,
  );
  for (const tenant of ["physics", "genomics"]) hub.sh(`heddle tenant add ${tenant} --docker`);
  hub.sh("heddle wait --timeout 2m");
  for (const tenant of ["physics", "genomics"])
    await waitFor(`a container of ${tenant}`, () =>
      rented.sh(`docker run -d --name ${tenant} --network ${tenant} -v /srv/psql:/psql box sleep 3600`),
    );
  hub.sh("heddle doctor --fix || true");
}, 900_000);
afterAll(() => hosts?.dispose(), 120_000);

test("the tenant queries the database by its name, and another tenant reaches nothing there", {
  timeout: testMs,
}, async () => {
  expect(query("physics", db.address)).toContain("timeout expired");
  const printed = hub.sh(`heddle route add ${range} --via s1 s2 --network physics --nodes`);
  expect(printed).toContain(`must admit ${s1.host.address}, ${s2.host.address}.`);
  lab.resetCounters();
  await expect.poll(() => query("physics"), slowly).toBe(s1.host.address);
  expect(lab.sent(sites.cloud).filter(({ to }) => to === db.address)).toEqual([]);
  expect(query("genomics")).toContain("timeout expired");
});

test("the tenant does not reach the gateway under another address that it has in the range", {
  timeout: testMs,
}, async () => {
  const second = "192.168.1.200";
  s1.sh(`ip address add ${second}/32 dev eth0; ufw allow to ${second}`);
  rented.sh("docker run -d --name operator --network host -v /srv/psql:/psql box sleep 3600");
  expect(query("operator", second)).toContain("Connection refused");
  expect(query("physics", second)).toContain("timeout expired");
  s1.sh(`ip address delete ${second}/32 dev eth0`);
});

test("the doctor opens ufw on a gateway without Docker, for that range only", {
  timeout: testMs,
}, async () => {
  const [obstacle] = await waitFor("the obstacle", () => obstaclesOf(s2).length > 0 && obstaclesOf(s2));
  expect(obstacle.cure).toContain(`out on eth0 to ${range}`);
  s2.sh("heddle doctor --fix || true");
  await expect.poll(() => obstaclesOf(s2), slowly).toEqual([]);
});

test("a relay carries the route while the two sites do not reach each other", {
  timeout: testMs,
}, async () => {
  lab.cut(sites.cloud, sites.office);
  await expect.poll(() => rented.sh("heddle status --json || true"), slowly).toMatch(/"way": ?"relay"/);
  await expect.poll(() => query("physics"), { ...slowly, timeout: 200_000 }).toBe(s1.host.address);
  expect(query("genomics", db.address)).toContain("timeout expired");
});

test("the queries go on after the loss of the first gateway, and the status says that no spare is left", {
  timeout: testMs,
}, async () => {
  lab.cable(s1.host, false);
  await expect.poll(() => query("physics"), slowly).toBe(s2.host.address);
  await expect
    .poll(() => hub.sh("heddle status --fabric || true"), slowly)
    .toContain(`${range} has no spare gateway without s1`);
  expect(lab.sent(sites.hosting).filter(({ to }) => to === db.address)).toEqual([]);
});

test("without any gateway, only the admitted tenant learns of the route", { timeout: testMs }, async () => {
  lab.cable(s2.host, false);
  const shown = (tenant: string) => hub.sh(`heddle tenant show ${tenant} || true`);
  await expect.poll(() => shown("physics"), slowly).toContain(`no gateway to ${range} works`);
  expect(shown("genomics")).not.toContain(range);
  lab.cable(s1.host, true);
  await expect.poll(() => query("physics"), slowly).toBe(s1.host.address);
});
