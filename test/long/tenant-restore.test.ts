/**
 * A complete backup is restored after one tenant was added, and the name of another has passed to a new team. The nodes bring
 * back both networks. The tests build on each other.
 */
import { randomUUID } from "node:crypto";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { systemClock } from "../../base/clock/index.ts";
import type { NewTenant } from "../../features/index.ts";
import { openStore } from "../../store/index.ts";
import { hasOwner } from "../fixtures/owned-keys.ts";
import { CniRuntime } from "../lab/cni-runtime.ts";
import { type Background, waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { componentsOf } from "../lab/local-api.ts";
import { startServer } from "../lab/start.ts";
import { ipv4Of } from "../lab/test-cluster.ts";
import { letEverybodyReadNames } from "../lab/twin-tenants.ts";

const admin = randomUUID();
const publicAddress = "10.77.1.200";
let lab: Lab;
let host: Host;
let up: Background;
let predecessor: string;

const storeFile = () => join(host.dataDir, "store.sqlite");
const heddle = (...args: string[]) =>
  host.run(host.heddle(...args), { env: { HEDDLE_TOKEN: admin }, timeoutMs: 90_000 });
const addTenant = (...args: string[]) =>
  (JSON.parse(heddle("tenant", "add", ...args, "--json")) as NewTenant).token.secret;
const http = (token: string, path: string, ...options: string[]) =>
  host.run(["curl", "-sS", "-H", `X-Consul-Token: ${token}`, ...options, `http://127.0.0.1:8500/v1/${path}`]);
const publicOwners = () => http(admin, "heddle/public-addresses");
const tenantsRow = () => componentsOf(host).find(({ name }) => name === "tenants");

async function start(): Promise<void> {
  const file = join(lab.directory, "admin.token");
  writeFileSync(file, admin);
  const options = [
    "--node",
    host.name,
    "--acl",
    "deny",
    "--acl-initial-token-file",
    file,
    "--public-range",
    `${publicAddress}-${publicAddress}`,
  ];
  up = await startServer(host, { role: "up", options });
}

async function serve(tenant: string, token: string): Promise<void> {
  heddle("cni", "install", "--network", tenant, "--bin-dir", host.binDir, "--conf-dir", host.confDir);
  const runtime = new CniRuntime({ binDirs: [host.binDir], conf: host.confDir, enter: host.enter });
  const { attachment } = host.addContainer(tenant);
  const Address = ipv4Of(await waitFor("an address", () => runtime.add(attachment)));
  const service = JSON.stringify({
    Name: `${tenant}-db`,
    Address,
    Port: 80,
    Meta: { "heddle-virtual-advertise": `${tenant === "late"}` },
  });
  http(token, "agent/service/register", "--fail-with-body", "-XPUT", "-d", service);
}

beforeAll(async () => {
  lab = new Lab();
  host = lab.addHost("h1", 1);
  await start();
  letEverybodyReadNames(host, admin);
  predecessor = addTenant("lab");
  http(predecessor, "kv/lab/password", "-XPUT", "-d", "first");
  const backup = join(lab.directory, "all.snap");
  heddle("snapshot", "save", backup, "--all");
  heddle("tenant", "rm", "lab", "--yes");
  for (const tenant of ["lab", "late"]) await serve(tenant, addTenant(tenant));
  await waitFor("the public address", () => publicOwners().includes("late-db"));
  heddle("wait");
  await up.stop();
  for (const suffix of ["", "-wal", "-shm"]) rmSync(storeFile() + suffix, { force: true });
  heddle("snapshot", "restore", backup, "--store", `sqlite:${storeFile()}`);
  await start();
  // This service of the operator asks for the only public address before any agent has registered its own again.
  const Service = {
    Service: "rival",
    Address: "192.0.2.9",
    Port: 80,
    Meta: { "heddle-virtual-advertise": "true" },
  };
  const rival = JSON.stringify({ Node: "outside", Address: "192.0.2.9", Service });
  http(admin, "catalog/register", "--fail-with-body", "-XPUT", "-d", rival);
  await waitFor("the rival's address", () => publicOwners().includes("rival"));
  await waitFor("the end of the recovery", () => heddle("recover", "finish"), 90_000);
}, 240_000);
afterAll(() => lab?.dispose());

test("both tenants stay closed, also to the predecessor's token, and the status reports them", async () => {
  await waitFor("the services", () => /lab-db.*late-db/s.test(http(admin, "catalog/services")));
  for (const token of ["", predecessor]) expect(http(token, "catalog/services")).not.toContain("-db");
  await expect.poll(tenantsRow).toMatchObject({ state: "degraded" });
  await expect
    .poll(() => host.tryRun(host.heddle("status", "--fabric")).stdout)
    .toMatch(/tenant lab is missing.*heddle tenant add lab.*tenant late is missing/s);
});

test("a public address from after the backup is held for its tenant, and returns to its service", async () => {
  await expect.poll(publicOwners, { timeout: 20_000 }).toContain("late-db");
  http(admin, "catalog/deregister", "--fail-with-body", "-XPUT", "-d", '{"Node":"outside"}');
});

test("the fix of the status gives each tenant its containers and services back", async () => {
  expect(host.tryRun(host.heddle("tenant", "add", "lab")).stderr).toContain("1 key (lab/password)");
  heddle("kv", "rm", "lab/password");
  for (const tenant of ["lab", "late"]) {
    const token = addTenant(tenant, "--adopt");
    const shown = () => JSON.parse(http(token, `heddle/tenants/${tenant}`));
    await expect.poll(shown).toMatchObject({ tokens: 1, problems: [], networks: [{ containers: 1 }] });
    heddle("wait");
    expect(http(token, "catalog/services")).toContain(`${tenant}-db`);
  }
  expect(http(predecessor, "catalog/services")).toContain("ACL not found");
  expect(tenantsRow()).toMatchObject({ state: "ok" });
});

test("the command restores the predecessor's key only with --adopt", () => {
  const restore = (...options: string[]) =>
    heddle("snapshot", "restore", join(lab.directory, "all.snap"), "--prefix", "lab/", "--yes", ...options);
  expect(restore()).toContain("left out 1 entry: tenant lab is not the one of the backup");
  expect(restore("--adopt")).toMatch(/created +key lab\/password/);
});

test("every record in the store has a row in the table of ownership", async () => {
  await up.stop();
  const store = await openStore(`sqlite:${storeFile()}`, { clock: systemClock });
  const { items } = await store.range("");
  await store.close();
  expect(items.length).toBeGreaterThan(20);
  expect(items.map(({ key }) => key).filter((key) => !hasOwner(key))).toEqual([]);
});
