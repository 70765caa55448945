/**
 * Loses the server's store while containers run on two hosts. Without a backup, the certificate authority is
 * lost too; a backup may predate the current authority. No packet is lost, every container keeps its address,
 * and new containers get only free addresses.
 */
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { type Background, waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { askApi } from "../lab/local-api.ts";
import { type Member, TestCluster } from "../lab/test-cluster.ts";
import { lostDuring, reaches } from "./conditions.ts";

/** Agents wait up to ten seconds between two tries; three rounds of that on a busy machine. */
vi.setConfig({ testTimeout: 120_000 });

interface Report {
  readonly phase: string;
  readonly nodes: readonly { readonly node: string }[];
  readonly missing: readonly string[];
  readonly conflicts: readonly unknown[];
}

function storeOf(host: Host): string {
  return join(host.dataDir, "store.sqlite");
}

function loseStore(host: Host): void {
  for (const suffix of ["", "-wal", "-shm"]) rmSync(`${storeOf(host)}${suffix}`, { force: true });
}

function report(host: Host): Report {
  return askApi<Report>(host, "recovery", { prefer: "server" });
}

async function gathered(lab: TestCluster, host: Host, nodes: readonly string[]): Promise<void> {
  const stating = waitFor(
    "the nodes to report their inventories",
    () => {
      const { phase, nodes: stated, missing } = report(host);
      expect(phase).toBe("gathering");
      const names = stated.map(({ node }) => node).toSorted();
      return (missing.length === 0 && names.join() === nodes.join()) || undefined;
    },
    60_000,
  );
  await stating.catch((error: unknown) => {
    throw new Error(`${JSON.stringify(report(host))}\n${lab.fabric.logs()}`, { cause: error });
  });
}

/** The servers have a different authority than the nodes, which report this and rejoin with a token. */
async function readmit(lab: TestCluster, server: Host, hosts: readonly Host[]): Promise<void> {
  for (const host of hosts)
    await waitFor(
      `${host.name} to say that it does not know the authority`,
      () => lab.fabric.agent(host).stderr.includes("heddle ca reset --force") || undefined,
      60_000,
    );
  await joinAgain(lab, server, hosts);
}

async function joinAgain(
  lab: TestCluster,
  server: Host,
  hosts: readonly Host[],
  command = ["ca", "reset", "--force"],
): Promise<void> {
  const { token } = lab.fabric.ask(server, ...command) as { token: string };
  const restart = async (host: Host) => {
    await lab.fabric.agent(host).stop();
    await lab.fabric.startAgent(host, "--join-token", token);
  };
  await Promise.all(hosts.map(restart));
}

/** An etcd of one member on a host. */
class Etcd {
  readonly store = "etcd:http://127.0.0.1:2379";
  readonly #host: Host;
  readonly #data: string;
  readonly #identity: readonly string[];
  #member: Background | undefined;

  constructor(host: Host) {
    const peer = "http://127.0.0.1:2380";
    this.#host = host;
    this.#data = join(host.dataDir, "etcd");
    const cluster = ["--initial-cluster", `m0=${peer}`, "--initial-advertise-peer-urls", peer];
    this.#identity = ["--name", "m0", "--data-dir", this.#data, ...cluster];
  }

  async start(): Promise<void> {
    const client = "http://127.0.0.1:2379";
    const peer = "http://127.0.0.1:2380";
    const listen = [
      "--listen-client-urls",
      client,
      "--listen-peer-urls",
      peer,
      "--advertise-client-urls",
      client,
    ];
    this.#member = this.#host.start(["etcd", ...this.#identity, ...listen, "--log-level=error"]);
    await waitFor("etcd to be healthy", () => this.#ctl("endpoint", "health").status === 0 || undefined);
  }

  save(file: string): void {
    expect(this.#ctl("snapshot", "save", file).status).toBe(0);
  }

  /** In place: the cluster keeps its id. */
  async restore(file: string): Promise<void> {
    await this.#member?.killHard();
    rmSync(this.#data, { recursive: true });
    expect(this.#ctl("snapshot", "restore", file, ...this.#identity).status).toBe(0);
    await this.start();
  }

  async loseData(): Promise<void> {
    await this.#member?.killHard();
    rmSync(this.#data, { recursive: true });
    await this.start();
  }

  #ctl(...args: readonly string[]) {
    const command = ["etcdctl", "--endpoints=http://127.0.0.1:2379", ...args];
    return this.#host.tryRun(command, { env: { ETCDCTL_API: "3" } });
  }
}

/** Addresses in use on all hosts, each once. */
async function leased(lab: TestCluster, hosts: readonly Host[]): Promise<readonly string[]> {
  const all: string[] = [];
  for (const host of hosts) {
    const { body } = await lab.http(host, "GET", "/v1/heddle/leases");
    all.push(...(JSON.parse(body) as { ip: string }[]).map(({ ip }) => ip));
  }
  expect(new Set(all).size).toBe(all.length);
  return all.toSorted();
}

/** Checks that the previous state is intact, and that new containers work and get unique addresses. */
async function expectWhole(
  lab: TestCluster,
  members: readonly Member[],
  before: readonly string[],
): Promise<void> {
  const { hosts } = lab;
  expect(await leased(lab, hosts)).toEqual(before);
  for (const { host, container, result } of members) {
    await lab.cni(host).check(container.attachment);
    expect(await lab.cni(host).add(container.attachment)).toEqual(result);
  }
  for (const host of hosts) {
    const fresh = await lab.attach(host);
    expect(before).not.toContain(fresh.ipv4);
    for (const member of members) await reaches(fresh, member);
  }
  await leased(lab, hosts);
}

async function openCluster(): Promise<TestCluster> {
  return TestCluster.open({
    hosts: { h1: 1, h2: 2 },
    // Blocks of four, so that each node needs several.
    pools: ["10.90.0.0/26"],
  });
}

describe("a store that is lost without a backup", () => {
  let lab: TestCluster;
  let h1: Host;
  let h2: Host;
  let members: Member[] = [];

  beforeAll(async () => {
    lab = await openCluster();
    h1 = lab.host("h1");
    h2 = lab.host("h2");
    for (const host of [h1, h2, h1, h2, h1, h2, h1, h2, h1, h2, h1, h2])
      members = [...members, await lab.attach(host)];
  });
  afterAll(() => lab?.dispose());

  test("is rebuilt from the nodes' inventories while containers stay connected", async () => {
    const [left, right] = members as [Member, Member];
    await lab.registered(h1, { ID: "web-1", Name: "web", Address: left.ipv4, Port: 80 });
    await lab.resolvesAfterBarrier("web.service.consul", [left.ipv4]);
    const before = await leased(lab, lab.hosts);
    const startMs = performance.now();
    const lost = await lostDuring([left, right], async () => {
      await lab.fabric.server.killHard();
      loseStore(h1);
      h1.run(h1.heddle("recover", "begin", "--store", `sqlite:${storeOf(h1)}`));
      await lab.fabric.startServer();
      await readmit(lab, h1, [h1, h2]);
      await gathered(lab, h1, ["h1", "h2"]);
      // Nothing is allocated and no node is admitted until the operator confirms.
      expect((await lab.http(h2, "GET", "/v1/kv/?keys")).status).toBe(500);
      lab.fabric.ask(h1, "recover", "finish");
      await lab.connected([h1, h2]);
      console.info(`disconnected for ${Math.round(performance.now() - startMs)} ms`);
      await lab.resolves("web.service.consul", [left.ipv4]);
      await expectWhole(lab, members, before);
    });
    expect(lost).toBe(0);
    expect(report(h1).phase).toBe("done");
  });

  test("does not finish recovery while a node is missing, even on a different store engine", async () => {
    await lab.fabric.server.killHard();
    await lab.fabric.agent(h2).killHard();
    const before = await leased(lab, [h1]);
    const etcd = new Etcd(h1);
    await etcd.start();
    const { store } = etcd;
    h1.run(h1.heddle("recover", "begin", "--store", store));
    await lab.fabric.startServer("--store", store);
    await joinAgain(lab, h1, [h1]);
    await waitFor(
      "the remaining node to report its inventory",
      () => report(h1).nodes.some(({ node }) => node === "h1") || undefined,
    );
    expect(report(h1).missing).toEqual(["h2"]);
    const refused = h1.tryRun(h1.heddle("recover", "finish"));
    expect([refused.status, refused.stderr]).toEqual([1, expect.stringContaining("h2")]);
    const { token } = lab.fabric.ask(h1, "token", "create") as { token: string };
    await lab.fabric.startAgent(h2, "--join-token", token);
    await gathered(lab, h1, ["h1", "h2"]);
    lab.fabric.ask(h1, "recover", "finish");
    await lab.connected([h1, h2]);
    expect(await leased(lab, [h1])).toEqual(before);
    const fresh = await lab.attach(h1);
    const far = members[1] as Member;
    await reaches(fresh, far);
  });
});

describe("a store that is lost with a backup", () => {
  let lab: TestCluster;
  let h1: Host;
  let h2: Host;
  let members: Member[] = [];

  beforeAll(async () => {
    lab = await openCluster();
    h1 = lab.host("h1");
    h2 = lab.host("h2");
    for (const host of [h1, h2, h1, h2]) members = [...members, await lab.attach(host)];
  });
  afterAll(() => lab?.dispose());

  const archive = () => join(h1.dataDir, "backup.heddle");

  test("is the same fabric again: keys, trust, networks, and addresses that were handed out after the backup", async () => {
    const [left, right] = members as [Member, Member];
    expect((await lab.http(h1, "PUT", "/v1/kv/a?flags=7", "1")).status).toBe(200);
    const session = JSON.parse((await lab.http(h1, "PUT", "/v1/session/create", { TTL: "60s" })).body) as {
      ID: string;
    };
    expect((await lab.http(h1, "PUT", `/v1/kv/lock?acquire=${session.ID}`, "held")).body.trim()).toBe("true");
    await lab.http(h1, "PUT", "/v1/catalog/register", {
      Node: "printer",
      Address: "192.0.2.9",
      Service: { Service: "print", Port: 9100 },
    });
    await lab.registered(h2, { ID: "web-1", Name: "web", Address: right.ipv4, Port: 80 });
    lab.fabric.ask(h1, "network", "create", "other", "--pool", "10.91.0.0/24");
    h1.run(h1.heddle("snapshot", "save", archive(), "--all"));
    const [head = ""] = gunzipSync(readFileSync(archive())).toString().split("\n");
    expect(JSON.parse(head)).toMatchObject({ version: 2, content: "whole" });
    // A backup is available only on a server's socket.
    expect((await lab.http(h2, "GET", "/v1/heddle/backup")).status).toBe(403);

    for (const host of [h1, h2, h1, h2, h1, h2, h1, h2]) members = [...members, await lab.attach(host)];
    const before = await leased(lab, lab.hosts);
    const lost = await lostDuring([left, right], async () => {
      await lab.fabric.server.killHard();
      loseStore(h1);
      h1.run(h1.heddle("snapshot", "restore", archive(), "--store", `sqlite:${storeOf(h1)}`));
      await lab.fabric.startServer();
      await gathered(lab, h1, ["h1", "h2"]);
      lab.fabric.ask(h1, "recover", "finish");
      await lab.connected([h1, h2]);
      await expectWhole(lab, members, before);
    });
    expect(lost).toBe(0);
    expect(await lab.http(h2, "GET", "/v1/kv/a?raw")).toMatchObject({ status: 200, body: "1" });
    const [lock] = JSON.parse((await lab.http(h2, "GET", "/v1/kv/lock")).body) as { Session?: string }[];
    expect(lock).not.toHaveProperty("Session");
    expect(JSON.parse((await lab.http(h2, "GET", `/v1/session/info/${session.ID}`)).body)).toEqual([]);
    expect(JSON.parse((await lab.http(h2, "GET", "/v1/catalog/service/print")).body)).toHaveLength(1);
    await lab.resolves("web.service.consul", [right.ipv4]);
    const networks = lab.fabric.ask(h1, "network", "ls") as { name: string }[];
    expect(networks.map(({ name }) => name)).toEqual(["default", "demo", "other"]);
  });

  test("can also be saved and restored offline, and only into an empty store", async () => {
    expect((await lab.http(h1, "PUT", "/v1/kv/a", "1")).status).toBe(200);
    h1.run(h1.heddle("snapshot", "save", archive(), "--all"));
    // The backup lacks the blocks of these containers.
    for (const host of [h1, h2, h1, h2, h1, h2, h1, h2]) await lab.attach(host);
    await joinAgain(lab, h1, [h1, h2]);
    await lab.connected();
    await lab.fabric.server.killHard();
    const offline = join(h1.dataDir, "offline.heddle");
    const store = `sqlite:${storeOf(h1)}`;
    h1.run(h1.heddle("snapshot", "save", offline, "--all", "--store", store));
    const full = h1.tryRun(h1.heddle("snapshot", "restore", offline, "--store", store));
    expect([full.status, full.stderr]).toEqual([1, expect.stringContaining("DAEMON_STORE_IN_USE")]);
    const wrong = h1.tryRun(h1.heddle("snapshot", "save", offline, "--all", "--store", `${store}x`));
    expect([wrong.status, wrong.stderr]).toEqual([4, expect.stringContaining("CLI_NOT_FOUND")]);
    const online = h1.tryRun(h1.heddle("snapshot", "restore", offline));
    expect([online.status, online.stderr]).toEqual([2, expect.stringContaining("--store")]);
    h1.run(h1.heddle("snapshot", "restore", offline, "--store", `${store}.copy`));
    loseStore(h1);
    // It has another authority than the nodes by now, as after a rotation.
    h1.run(h1.heddle("snapshot", "restore", archive(), "--store", store));
    await lab.fabric.startServer();
    await joinAgain(lab, h1, [h1, h2]);
    await gathered(lab, h1, ["h1", "h2"]);
    lab.fabric.ask(h1, "recover", "finish");
    await lab.connected([h1, h2]);
    expect(await lab.http(h2, "GET", "/v1/kv/a?raw")).toMatchObject({ status: 200, body: "1" });
  });
});

describe("an etcd that loses data", () => {
  let lab: TestCluster;
  let h1: Host;
  let h2: Host;
  let etcd: Etcd;
  let members: Member[] = [];

  beforeAll(async () => {
    lab = await openCluster();
    h1 = lab.host("h1");
    h2 = lab.host("h2");
    // The same fabric over etcd: moved by a backup, as an operator would.
    const archive = join(h1.dataDir, "move.heddle");
    h1.run(h1.heddle("snapshot", "save", archive, "--all"));
    await lab.fabric.server.killHard();
    etcd = new Etcd(h1);
    await etcd.start();
    h1.run(h1.heddle("snapshot", "restore", archive, "--store", etcd.store));
    await lab.fabric.startServer("--store", etcd.store);
    await gathered(lab, h1, ["h1", "h2"]);
    lab.fabric.ask(h1, "recover", "finish");
    await lab.connected([h1, h2]);
    for (const host of [h1, h2, h1, h2]) members = [...members, await lab.attach(host)];
  });
  afterAll(() => lab?.dispose());

  test("by a restore in place is not trusted as the current address plan: nodes report their inventories, and containers are unaffected", async () => {
    const backup = join(h1.dataDir, "backup.db");
    etcd.save(backup);
    for (const host of [h1, h2, h1, h2, h1, h2, h1, h2]) members = [...members, await lab.attach(host)];
    const before = await leased(lab, lab.hosts);
    const lost = await lostDuring(members as unknown as [Member, Member], async () => {
      await etcd.restore(backup);
      await waitFor("the server to begin a recovery", () => report(h1).phase === "gathering" || undefined);
      await gathered(lab, h1, ["h1", "h2"]);
      lab.fabric.ask(h1, "recover", "finish");
      await lab.connected([h1, h2]);
      await expectWhole(lab, members, before);
    });
    expect(lost).toBe(0);
  });

  /** Runs the command that the advice quotes, on a host whose configuration file names the store. */
  function follow(advice: string, command: string): void {
    const [, quoted = ""] = new RegExp(`\`heddle (${command}[^\`]*)\``).exec(advice) ?? [];
    expect(quoted, advice).not.toBe("");
    const config = join(h1.dataDir, "heddle.yaml");
    writeFileSync(config, `store: ${etcd.store}\n`);
    h1.run(h1.heddle(...quoted.split(" ")), { env: { HEDDLE_CONFIG: config } });
  }

  async function finishAsAdvised(): Promise<void> {
    const phase = () => (lab.fabric.ask(h1, "recover", "status") as Report).phase;
    await waitFor("the server to be back", () => phase() === "gathering");
    await gathered(lab, h1, ["h1", "h2"]);
    follow(h1.run(h1.heddle("recover", "status")), "recover finish");
    await lab.connected([h1, h2]);
  }

  test("under a running server leads the operator to the backup, which no empty one displaces", async () => {
    expect((await lab.http(h1, "PUT", "/v1/kv/a", "1")).status).toBe(200);
    const [good, next] = ["1", "2"].map((name) => join(h1.dataDir, `${name}.snapshot`)) as [string, string];
    h1.run(h1.heddle("snapshot", "save", "--all", good));
    const before = await leased(lab, lab.hosts);
    const lost = await lostDuring(members as unknown as [Member, Member], async () => {
      await etcd.loseData();
      await waitFor("the server to begin a recovery", () => report(h1).phase === "gathering");
      const advice = h1.run(h1.heddle("recover", "status"));
      expect(/`heddle [^`]*`/.exec(advice)?.[0]).toBe("`heddle snapshot restore FILE`");
      expect(advice).not.toContain("recover finish");
      expect(h1.tryRun(h1.heddle("recover", "finish")).stderr).toContain("no node has reported");
      const saving = h1.tryRun(h1.heddle("snapshot", "save", "--all", next));
      expect([saving.status, existsSync(next)]).toEqual([1, false]);
      follow(saving.stderr, "snapshot restore");
      await finishAsAdvised();
      await expectWhole(lab, members, before);
    });
    expect(lost).toBe(0);
    expect(await lab.http(h2, "GET", "/v1/kv/a?raw")).toMatchObject({ status: 200, body: "1" });
  });

  /** Starts the server on an empty etcd and gives the agents a token for it. Returns the server's advice. */
  async function joinEmptyStore(): Promise<string> {
    await lab.fabric.server.killHard();
    await etcd.loseData();
    await lab.fabric.startServer("--store", etcd.store);
    await joinAgain(lab, h1, [h1, h2], ["token", "create", "--uses", "2"]);
    return waitFor("the server to name the refused nodes", () => {
      const { stdout } = h1.tryRun(h1.heddle("status", "--fabric"));
      if (stdout.includes("--gone h1 h2")) return stdout;
      throw new Error(stdout);
    });
  }

  test("while no server runs takes no address from a container, even after a new join", async () => {
    const before = await leased(lab, lab.hosts);
    const lost = await lostDuring(members as unknown as [Member, Member], async () => {
      follow(await joinEmptyStore(), "recover begin");
      await finishAsAdvised();
      await expectWhole(lab, members, before);
    });
    expect(lost).toBe(0);
  });

  test("admits the nodes without their addresses when the operator names them", async () => {
    follow(await joinEmptyStore(), "recover cancel");
    await lab.connected([h1, h2]);
    expect(await leased(lab, lab.hosts)).not.toContain(members[0]?.ipv4);
  });
});
