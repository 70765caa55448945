/**
 * This build beside the previous release, under continuous traffic: upgrades in each order, the plain downgrade of
 * docs/operations/upgrade.md, and the finish. The agents of the suite run the fast path wherever the kernel has it.
 */
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { afterEach, describe, expect, onTestFailed, test } from "vitest";
import type { FabricStatus } from "../../api/index.ts";
import { anonymousTokenId } from "../../registry/index.ts";
import { waitFor } from "../lab/command.ts";
import { commandPoll } from "../lab/heddle.ts";
import { askApi } from "../lab/local-api.ts";
import { current, type HostName, MixedFabric, type Release, type Workload } from "../lab/mixed-fabric.ts";
import { PingStream } from "../lab/ping-stream.ts";
import { previous, programOf } from "../lab/releases.ts";

const allBackends = ["auto", "direct", "vxlan", "bgp", "bridge", "wireguard", "encrypted"];
const poll = { interval: 250, timeout: 60_000 };

let fabric: MixedFabric;
/** Streams that must lose nothing, and streams that a policy closes. */
let open: PingStream[] = [];
let closed: PingStream[] = [];

afterEach(async () => {
  open = [];
  closed = [];
  await fabric.dispose();
});

/** Starts a fabric of the previous release with one network per backend or "encrypted", named after it, and a stream per network and family. */
async function start(backends: readonly string[], options: { store?: "etcd"; hasAcls?: true } = {}) {
  fabric = new MixedFabric(previous, options.store);
  onTestFailed(() => void process.stderr.write(fabric.logs()));
  await fabric.startServers(...(options.hasAcls ? ["--acl", "deny"] : []));
  if (options.hasAcls) letEverybodyUseCatalog();
  for (const [i, backend] of backends.entries()) {
    const pools = [`10.${90 + i}.0.0/16`, `fd9${i}::/64`];
    const kind = backend === "encrypted" ? ["--encrypt"] : ["--backend", backend];
    fabric.heddle("s1", "network", "create", backend, ...kind, "--pool", ...pools);
  }
  if (backends.includes("bgp")) fabric.heddle("s1", "bgp", "peer", "add", "mesh", "--mesh");
  fabric.heddle("s1", "kv", "put", "shop/colour", "green");
  await Promise.all(fabric.agents.map((name) => fabric.start(name)));
  for (const network of backends) {
    const from = await fabric.attach("h1", network);
    const to = await fabric.attach("h2", network);
    open.push(...(await streams(network, from, to)));
  }
}

function letEverybodyUseCatalog(): void {
  const rules = join(fabric.host("s1").dataDir, "rules.hcl");
  writeFileSync(
    rules,
    ["key", "node", "service"].map((kind) => `${kind}_prefix "" { policy = "write" }`).join("\n"),
  );
  fabric.heddle("s1", "acl", "policy", "create", "--name", "catalog", "--rules", `@${rules}`);
  fabric.heddle("s1", "acl", "token", "update", anonymousTokenId, "--policy", "catalog");
}

/** Streams begin when the path works, so that the time before is no loss. */
async function streams(name: string, from: Workload, to: Workload): Promise<PingStream[]> {
  await reaches(from, to);
  return to.addresses.map((address) => new PingStream(`${name} to ${address}`, from.container, address));
}

async function pings({ container }: Workload, address: string): Promise<boolean> {
  return (await container.runAsync(["ping", "-c1", "-W1", address])).status === 0;
}

async function reaches(from: Workload, to: Workload): Promise<void> {
  for (const address of to.addresses) await waitFor(`a reply from ${address}`, () => pings(from, address));
}

function policyFile(): string {
  const file = join(fabric.host("s1").dataDir, "policy.json");
  // The previous release stores a policy with a named port together with a substitute, which the finish removes.
  const ingress = [
    { from: [{ podSelector: { matchLabels: { app: "web" } } }] },
    { ports: [{ port: "none" }] },
  ];
  const spec = { podSelector: { matchLabels: { app: "db" } }, ingress };
  const metadata = { name: "db", namespace: "vxlan" };
  writeFileSync(
    file,
    JSON.stringify({ apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata, spec }),
  );
  return file;
}

/** Applies a policy that admits web to db, and returns a check that a new connection of web passes. */
async function addPolicy(): Promise<() => Promise<void>> {
  const db = await fabric.attach("h2", "vxlan", "app=db");
  const web = await fabric.attach("h1", "vxlan", "app=web");
  const other = await fabric.attach("h1", "vxlan", "app=other");
  await reaches(other, db);
  fabric.heddle("s1", "policy", "apply", policyFile());
  for (const address of db.addresses) {
    await waitFor("the policy to apply", async () => !(await pings(other, address)));
    closed.push(new PingStream(`other to ${address}`, other.container, address));
  }
  open.push(...(await streams("web", web, db)));
  return () => reaches(web, db);
}

/** Registers a service with an address on h2, and returns a check that h1 resolves and reaches it. */
async function addService(): Promise<() => Promise<void>> {
  const instance = await fabric.attach("h2", "auto");
  const client = await fabric.attach("h1", "auto");
  const { dataDir } = fabric.host("h2");
  writeFileSync(join(dataDir, "index.html"), "cart");
  instance.container.serveHttp(8080, dataDir);
  const meta = { "heddle-virtual": "true", "heddle-virtual-ports": "80" };
  const service = JSON.stringify({ Name: "cart", Address: instance.addresses[0], Port: 8080, Meta: meta });
  fabric.host("h2").run(["curl", "-sf", "-XPUT", "-d", service, "127.0.0.1:8500/v1/agent/service/register"]);
  const dig = ["dig", "+short", "@169.254.1.1", "cart.virtual.consul"];
  const address = await waitFor(
    "the service's address",
    () => /^[\d.]+$/m.exec(client.container.run(dig))?.[0],
  );
  const answers = async () => {
    await waitFor("the service", () => client.container.run(["curl", "-s", "-m2", address]) === "cart");
  };
  await answers();
  return answers;
}

async function expectUndisturbed(step: string): Promise<void> {
  // One poll for all streams, because each poll takes up to a quarter of a core.
  const goals = open.map((stream) => ({ stream, replies: stream.replies.length + 10 }));
  await waitFor(`replies after ${step}`, () => {
    const silent = goals.find(({ stream, replies }) => stream.replies.length < replies);
    if (silent) throw new Error(`${silent.stream.name} is silent`);
    return true;
  });
  const losses = open.filter(({ lost }) => lost > 0).map(({ name, lost }) => `${name} lost ${lost}`);
  const leaks = closed.filter(({ replies }) => replies.length > 0).map(({ name }) => `${name} passed`);
  expect([...losses, ...leaks], step).toEqual([]);
  expect(fabric.host("h2").run(["curl", "-sS", "127.0.0.1:8500/v1/kv/shop/colour?raw"]), step).toBe("green");
}

async function expectNewContainersTalk(network: string): Promise<void> {
  await reaches(await fabric.attach("h1", network), await fabric.attach("h2", network));
}

type Check = () => Promise<void>;

async function install(order: string, release: Release, checks: readonly Check[] = []): Promise<void> {
  for (const name of order.split(" ") as HostName[]) {
    await fabric.install(name, release);
    for (const check of checks) await check();
    await expectUndisturbed(`${name} to ${release.version}`);
  }
}

function problems(): string[] {
  return askApi<FabricStatus>(fabric.host("s1"), "status/fabric").problems.map(({ code }) => code);
}

const finish = (...options: readonly string[]) => fabric.tryHeddle("s1", "upgrade", "finish", ...options);
const backups = () => readdirSync(fabric.host("s1").dataDir).filter((name) => name.endsWith(".backup"));

/** Runs a server of the previous release on the store of s1, which must refuse to start. */
async function expectPreviousRefuses(...options: readonly string[]): Promise<void> {
  const host = fabric.host("s1");
  const directories = ["--run-dir", host.runDir, "--data-dir", host.dataDir];
  const refused = await host.runAsync([programOf(previous), "server", ...directories, ...options]);
  expect(refused).toMatchObject({ status: 1, stderr: expect.stringContaining("STORE_SCHEMA_NEWER") });
}

describe("an upgrade and a plain downgrade lose no packet", () => {
  test("with all backends, a policy, a service address and the fence", async () => {
    await start(allBackends, { hasAcls: true });
    const fence = async () => {
      const hasFence = () => fabric.host("h2").run(["nft", "list", "ruleset"]).includes("set node_lease");
      await expect.poll(hasFence).toBe(true);
    };
    const checks = [await addPolicy(), await addService(), fence];
    await install("s1 h1 h2", current, checks);
    await expectNewContainersTalk("auto");
    await install("h1 h2 s1", previous, checks);
    await expectNewContainersTalk("auto");
    expect(await fabric.purge("h2", previous)).toEqual([]);
  });

  test("in the opposite order, with a policy and a service address that this release has stored", async () => {
    await start(["auto", "vxlan"]);
    await install("h1 h2 s1", current);
    const checks = [await addPolicy(), await addService()];
    await install("s1 h2 h1", previous, checks);
    await expectNewContainersTalk("auto");
  });
});

describe("heddle upgrade finish", () => {
  test("waits for all hosts, asks, shuts the previous release out, and its backup leads back", async () => {
    await start(["auto", "vxlan"]);
    const checks = [await addPolicy()];
    await install("s1 h1", current, checks);
    for (const option of ["--dry-run", "--yes"])
      expect(finish(option)).toMatchObject({
        status: 1,
        stderr: expect.stringContaining("node h2 (0.10.0)"),
      });
    expect(problems()).not.toContain("upgrade-unfinished");

    await install("h2", current, checks);
    await expect.poll(problems, poll).toEqual(["upgrade-unfinished"]);
    expect(finish("--dry-run")).toMatchObject({
      status: 0,
      stdout: expect.stringMatching(/Shut out.*from 1 stored policy/s),
    });
    expect(finish()).toMatchObject({ status: 2, stderr: expect.stringContaining("confirm with --yes") });
    for (const file of ["/dev/null", "/dev/full", "/none/file"])
      expect(finish("--yes", "--backup", file).status, file).not.toBe(0);
    const atAgent = fabric.tryHeddle("h1", "upgrade", "finish", "--yes");
    expect(atAgent.stderr).toContain("API_SOCKET_ONLY");
    expect([backups(), askApi(fabric.host("s1"), "upgrade")]).toMatchObject([[], { state: "unfinished" }]);

    const policies = fabric.heddle("s1", "policy", "ls", "--json");
    const { state, backup } = JSON.parse(finish("--yes", "--json").stdout);
    expect(state).toBe("finished");
    expect(fabric.heddle("s1", "policy", "ls", "--json")).toBe(policies);
    expect(finish("--yes")).toMatchObject({ status: 0, stdout: expect.stringContaining("already finished") });
    expect(backups()).toHaveLength(1);
    await expect.poll(problems, poll).toEqual([]);
    await expectUndisturbed("the finish");

    await fabric.installAlone("h2", previous);
    await expect
      .poll(() => fabric.component("h2", "server")?.summary, poll)
      .toContain("upgrade Heddle on that host");
    await expect.poll(problems, poll).toContain("release-too-old");
    await install("h2", current, checks);
    await expect.poll(problems, poll).toEqual([]);

    await fabric.down("s1");
    const store = join(fabric.host("s1").dataDir, "store.sqlite");
    const before = readFileSync(store);
    await expectPreviousRefuses();
    expect(readFileSync(store).equals(before)).toBe(true);
    const file = new DatabaseSync(store);
    const substitutes = file.prepare(
      "SELECT key FROM items WHERE instr(value, CAST('heddle.io/spec' AS BLOB))",
    );
    expect(substitutes.all()).toEqual([]);
    file.close();

    rmSync(store);
    for (const name of fabric.agents) await fabric.installAlone(name, previous);
    fabric.host("s1").run([programOf(previous), "snapshot", "restore", backup, "--store", `sqlite:${store}`]);
    await fabric.start("s1", { release: previous });
    await expect
      .poll(() => fabric.tryHeddle("s1", "recover", "finish"), commandPoll)
      .toMatchObject({ status: 0 });
    await expect
      .poll(() => fabric.agents.map((name) => fabric.component(name, "server")?.state), poll)
      .toEqual(["ok", "ok"]);
    await expectNewContainersTalk("auto");
    await expectUndisturbed("the restore");
  });

  test("on an operator's etcd waits for a stopped server, but not for a node that is down", async () => {
    await start(["auto"], { store: "etcd" });
    await install("h1", current);
    const ofOldServer = fabric.host("s1").tryRun(fabric.host("s1").heddle("upgrade", "finish", "--yes"));
    expect(ofOldServer.stderr).toMatch(/10:8502 \(0\.10\.0\), .*11:8502 \(0\.10\.0\)/);
    await install("s1", current);
    await fabric.down("s2");
    await fabric.down("h2");
    await expect
      .poll(() => finish("--yes").stderr, poll)
      .toMatch(/upgraded: server 10.77.1.11:8502 \(0\.10\.0\);.*heddle forget/);

    await fabric.start("s2", { release: current });
    expect(finish("--yes")).toMatchObject({
      status: 0,
      stderr: expect.stringMatching(/until you upgrade them: h2/),
    });
    await fabric.start("h2", { hasServer: false });
    await expect
      .poll(() => fabric.component("h2", "server")?.summary, poll)
      .toContain("upgrade Heddle on that host");
    await install("h2", current);

    await fabric.down("s1");
    await expectPreviousRefuses("--store", `etcd:http://${fabric.host("s1").address}:2379`);
    await fabric.start("s1");
    await expectNewContainersTalk("auto");
    await expectUndisturbed("the refused start");
  });

  test("leaves a node that it has shut out a part in a recovery", async () => {
    await start(["auto"]);
    await install("s1 h1", current);
    await fabric.down("h2");
    await expect.poll(() => finish("--yes"), commandPoll).toMatchObject({ status: 0 });
    await fabric.down("s1");
    fabric.heddle("s1", "recover", "begin", "--data-dir", fabric.host("s1").dataDir);
    await fabric.start("s1");
    await fabric.start("h2", { hasServer: false });
    await expect
      .poll(() => fabric.tryHeddle("s1", "recover", "finish").stdout, commandPoll)
      .toContain("2 nodes keep their addresses");
    await expect.poll(problems, poll).toContain("release-too-old");
    await install("h2", current);
    await expectUndisturbed("the recovery");
  });

  test("is needless in a new fabric, which refuses the previous release", async () => {
    fabric = new MixedFabric(current);
    onTestFailed(() => void process.stderr.write(fabric.logs()));
    await fabric.startServers();
    expect(finish().stdout).toContain("already finished");
    await fabric.start("h1", { release: previous, hasServer: false });
    await expect
      .poll(() => fabric.component("h1", "server")?.summary, poll)
      .toContain("needs 0.11.0 or later");
    await fabric.down("s1");
    await expectPreviousRefuses();
  });
});
