/**
 * Loses the server's store while containers run on two hosts. Without a backup, the certificate authority is
 * lost too; a backup may predate the current authority. No packet is lost, every container keeps its address,
 * and new containers get only free addresses.
 */
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type Background, waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { type Member, Stage } from "../lab/test-cluster.ts";
import { reaches } from "./conditions.ts";

/** Agents wait up to ten seconds between two tries; three rounds of that on a busy machine. */
const timeoutMs = 120_000;

interface Report {
  readonly phase: string;
  readonly nodes: readonly { readonly node: string }[];
  readonly missing: readonly string[];
  readonly conflicts: readonly unknown[];
}

/** Both containers ping each other every 10 ms while `meanwhile` runs; returns how many echoes were lost. */
async function lostDuring([left, right]: readonly [Member, Member], meanwhile: () => Promise<void>) {
  const pings = [
    left.container.start(["ping", "-q", "-i", "0.01", right.ipv4]),
    right.container.start(["ping", "-q", "-i", "0.01", left.ipv4]),
  ];
  try {
    await meanwhile();
  } finally {
    for (const ping of pings) ping.kill("SIGINT");
  }
  await Promise.all(pings.map(({ ended }) => ended));
  return pings
    .map(({ stdout }) => {
      const [, sent, received] = /(\d+) packets transmitted, (\d+) received/.exec(stdout) ?? [];
      if (Number(sent) < 20) throw new Error(`too few echoes to judge: ${stdout}`);
      // The last echo may be in flight when ping is stopped.
      return Math.max(0, Number(sent) - Number(received) - 1);
    })
    .reduce((sum, lost) => sum + lost);
}

function storeOf(host: Host): string {
  return join(host.dataDir, "store.sqlite");
}

function loseStore(host: Host): void {
  for (const suffix of ["", "-wal", "-shm"]) rmSync(`${storeOf(host)}${suffix}`, { force: true });
}

function report(stage: Stage, host: Host): Report {
  return stage.fabric.ask(host, "recover", "status") as Report;
}

async function gathered(stage: Stage, host: Host, nodes: readonly string[]): Promise<void> {
  const stating = waitFor(
    "the nodes to report their inventories",
    () => {
      const { phase, nodes: stated, missing } = report(stage, host);
      expect(phase).toBe("gathering");
      const names = stated.map(({ node }) => node).toSorted();
      return (missing.length === 0 && names.join() === nodes.join()) || undefined;
    },
    60_000,
  );
  await stating.catch((error: unknown) => {
    throw new Error(`${JSON.stringify(report(stage, host))}\n${stage.fabric.logs()}`, { cause: error });
  });
}

/** The servers have a different authority than the nodes, which report this and rejoin with a token. */
async function readmit(stage: Stage, server: Host, hosts: readonly Host[]): Promise<void> {
  for (const host of hosts)
    await waitFor(
      `${host.name} to say that it does not know the authority`,
      () => stage.fabric.agent(host).stderr.includes("heddle ca reset --force") || undefined,
      60_000,
    );
  await joinAgain(stage, server, hosts);
}

async function joinAgain(stage: Stage, server: Host, hosts: readonly Host[]): Promise<void> {
  const { token } = stage.fabric.ask(server, "ca", "reset", "--force") as { token: string };
  const restart = async (host: Host) => {
    await stage.fabric.agent(host).stop();
    await stage.fabric.startAgent(host, "--join-token", token);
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
    const [client, peer] = ["http://127.0.0.1:2379", "http://127.0.0.1:2380"];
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

  #ctl(...args: readonly string[]) {
    const command = ["etcdctl", "--endpoints=http://127.0.0.1:2379", ...args];
    return this.#host.tryRun(command, { env: { ETCDCTL_API: "3" } });
  }
}

/** Addresses in use on all hosts, each once. */
async function leased(stage: Stage, hosts: readonly Host[]): Promise<readonly string[]> {
  const all: string[] = [];
  for (const host of hosts) {
    const { body } = await stage.http(host, "GET", "/v1/heddle/leases");
    all.push(...(JSON.parse(body) as { ip: string }[]).map(({ ip }) => ip));
  }
  expect(new Set(all).size).toBe(all.length);
  return all.toSorted();
}

/** Checks that the previous state is intact, and that new containers work and get unique addresses. */
async function expectWhole(
  stage: Stage,
  members: readonly Member[],
  before: readonly string[],
): Promise<void> {
  const { hosts } = stage;
  expect(await leased(stage, hosts)).toEqual(before);
  for (const { host, container, result } of members) {
    await stage.cni(host).check(container.attachment);
    expect(await stage.cni(host).add(container.attachment)).toEqual(result);
  }
  for (const host of hosts) {
    const fresh = await stage.attach(host);
    expect(before).not.toContain(fresh.ipv4);
    for (const member of members) await reaches(fresh, member);
  }
  await leased(stage, hosts);
}

async function openStage(): Promise<Stage> {
  return Stage.open({
    hosts: { h1: 1, h2: 2 },
    // Blocks of four, so that each node needs several.
    pools: ["10.90.0.0/26"],
  });
}

describe("a store that is lost without a backup", () => {
  let stage: Stage;
  let [h1, h2]: [Host, Host] = [] as never;
  let members: Member[] = [];

  beforeAll(async () => {
    stage = await openStage();
    [h1, h2] = [stage.host("h1"), stage.host("h2")];
    for (const host of [h1, h2, h1, h2, h1, h2, h1, h2, h1, h2, h1, h2])
      members = [...members, await stage.attach(host)];
  });
  afterAll(() => stage?.dispose());

  it("is rebuilt from the nodes' inventories while containers stay connected", {
    timeout: timeoutMs,
  }, async () => {
    const [left, right] = members as [Member, Member];
    await stage.registered(h1, { ID: "web-1", Name: "web", Address: left.ipv4, Port: 80 });
    await stage.resolves("web.service.consul", [left.ipv4]);
    const before = await leased(stage, stage.hosts);
    const startMs = performance.now();
    const lost = await lostDuring([left, right], async () => {
      await stage.fabric.server.killHard();
      loseStore(h1);
      h1.run(h1.heddle("recover", "begin", "--store", `sqlite:${storeOf(h1)}`));
      await stage.fabric.startServer();
      await readmit(stage, h1, [h1, h2]);
      await gathered(stage, h1, ["h1", "h2"]);
      // Nothing is allocated and no node is admitted until the operator confirms.
      expect((await stage.http(h2, "GET", "/v1/kv/?keys")).status).toBe(500);
      stage.fabric.ask(h1, "recover", "finish");
      await stage.connected([h1, h2]);
      console.info(`disconnected for ${Math.round(performance.now() - startMs)} ms`);
      await stage.resolves("web.service.consul", [left.ipv4]);
      await expectWhole(stage, members, before);
    });
    expect(lost).toBe(0);
    expect(report(stage, h1).phase).toBe("done");
  });

  it("does not finish recovery while a node is missing, even on a different store engine", {
    timeout: timeoutMs,
  }, async () => {
    await stage.fabric.server.killHard();
    await stage.fabric.agent(h2).killHard();
    const before = await leased(stage, [h1]);
    const etcd = new Etcd(h1);
    await etcd.start();
    const { store } = etcd;
    h1.run(h1.heddle("recover", "begin", "--store", store));
    await stage.fabric.startServer("--store", store);
    await joinAgain(stage, h1, [h1]);
    await waitFor(
      "the remaining node to report its inventory",
      () => report(stage, h1).nodes.some(({ node }) => node === "h1") || undefined,
    );
    expect(report(stage, h1).missing).toEqual(["h2"]);
    const refused = h1.tryRun(h1.heddle("recover", "finish"));
    expect([refused.status, refused.stderr]).toEqual([1, expect.stringContaining("h2")]);
    const { token } = stage.fabric.ask(h1, "token", "create") as { token: string };
    await stage.fabric.startAgent(h2, "--join-token", token);
    await gathered(stage, h1, ["h1", "h2"]);
    stage.fabric.ask(h1, "recover", "finish");
    await stage.connected([h1, h2]);
    expect(await leased(stage, [h1])).toEqual(before);
    const [fresh, far] = [await stage.attach(h1), members[1] as Member];
    await reaches(fresh, far);
  });
});

describe("a store that is lost with a backup", () => {
  let stage: Stage;
  let [h1, h2]: [Host, Host] = [] as never;
  let members: Member[] = [];

  beforeAll(async () => {
    stage = await openStage();
    [h1, h2] = [stage.host("h1"), stage.host("h2")];
    for (const host of [h1, h2, h1, h2]) members = [...members, await stage.attach(host)];
  });
  afterAll(() => stage?.dispose());

  const archive = () => join(h1.dataDir, "backup.heddle");

  it("is the same fabric again: keys, trust, networks, and addresses that were handed out after the backup", {
    timeout: timeoutMs,
  }, async () => {
    const [left, right] = members as [Member, Member];
    expect((await stage.http(h1, "PUT", "/v1/kv/a?flags=7", "1")).status).toBe(200);
    const session = JSON.parse((await stage.http(h1, "PUT", "/v1/session/create", { TTL: "60s" })).body) as {
      ID: string;
    };
    expect((await stage.http(h1, "PUT", `/v1/kv/lock?acquire=${session.ID}`, "held")).body.trim()).toBe(
      "true",
    );
    await stage.http(h1, "PUT", "/v1/catalog/register", {
      Node: "printer",
      Address: "192.0.2.9",
      Service: { Service: "print", Port: 9100 },
    });
    await stage.registered(h2, { ID: "web-1", Name: "web", Address: right.ipv4, Port: 80 });
    stage.fabric.ask(h1, "network", "create", "other", "--pool", "10.91.0.0/24");
    h1.run(h1.heddle("snapshot", "save", archive(), "--all"));
    const [head = ""] = gunzipSync(readFileSync(archive())).toString().split("\n");
    expect(JSON.parse(head)).toMatchObject({ version: 2, content: "whole" });
    // A backup is available only on a server's socket.
    expect((await stage.http(h2, "GET", "/v1/heddle/backup")).status).toBe(403);

    for (const host of [h1, h2, h1, h2, h1, h2, h1, h2]) members = [...members, await stage.attach(host)];
    const before = await leased(stage, stage.hosts);
    const lost = await lostDuring([left, right], async () => {
      await stage.fabric.server.killHard();
      loseStore(h1);
      h1.run(h1.heddle("snapshot", "restore", archive(), "--store", `sqlite:${storeOf(h1)}`));
      await stage.fabric.startServer();
      await gathered(stage, h1, ["h1", "h2"]);
      stage.fabric.ask(h1, "recover", "finish");
      await stage.connected([h1, h2]);
      await expectWhole(stage, members, before);
    });
    expect(lost).toBe(0);
    expect(await stage.http(h2, "GET", "/v1/kv/a?raw")).toMatchObject({ status: 200, body: "1" });
    const [lock] = JSON.parse((await stage.http(h2, "GET", "/v1/kv/lock")).body) as { Session?: string }[];
    expect(lock).not.toHaveProperty("Session");
    expect(JSON.parse((await stage.http(h2, "GET", `/v1/session/info/${session.ID}`)).body)).toEqual([]);
    expect(JSON.parse((await stage.http(h2, "GET", "/v1/catalog/service/print")).body)).toHaveLength(1);
    await stage.resolves("web.service.consul", [right.ipv4]);
    const networks = stage.fabric.ask(h1, "network", "ls") as { name: string }[];
    expect(networks.map(({ name }) => name)).toEqual(["default", "demo", "other"]);
  });

  it("can also be saved and restored offline, and only into an empty store", {
    timeout: timeoutMs,
  }, async () => {
    await joinAgain(stage, h1, [h1, h2]);
    await stage.connected();
    await stage.fabric.server.killHard();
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
    await stage.fabric.startServer();
    await joinAgain(stage, h1, [h1, h2]);
    await gathered(stage, h1, ["h1", "h2"]);
    stage.fabric.ask(h1, "recover", "finish");
    await stage.connected([h1, h2]);
    expect(await stage.http(h2, "GET", "/v1/kv/a?raw")).toMatchObject({ status: 200, body: "1" });
  });
});

describe("an etcd that is restored in place under a running server", () => {
  let stage: Stage;
  let [h1, h2]: [Host, Host] = [] as never;
  let etcd: Etcd;
  let members: Member[] = [];

  beforeAll(async () => {
    stage = await openStage();
    [h1, h2] = [stage.host("h1"), stage.host("h2")];
    // The same fabric over etcd: moved by a backup, as an operator would.
    const archive = join(h1.dataDir, "move.heddle");
    h1.run(h1.heddle("snapshot", "save", archive, "--all"));
    await stage.fabric.server.killHard();
    etcd = new Etcd(h1);
    await etcd.start();
    h1.run(h1.heddle("snapshot", "restore", archive, "--store", etcd.store));
    await stage.fabric.startServer("--store", etcd.store);
    await gathered(stage, h1, ["h1", "h2"]);
    stage.fabric.ask(h1, "recover", "finish");
    await stage.connected([h1, h2]);
    for (const host of [h1, h2, h1, h2]) members = [...members, await stage.attach(host)];
  });
  afterAll(() => stage?.dispose());

  it("is not trusted as the current address plan: nodes report their inventories, and containers are unaffected", {
    timeout: timeoutMs,
  }, async () => {
    const backup = join(h1.dataDir, "backup.db");
    etcd.save(backup);
    for (const host of [h1, h2, h1, h2, h1, h2, h1, h2]) members = [...members, await stage.attach(host)];
    const before = await leased(stage, stage.hosts);
    const lost = await lostDuring(members as unknown as [Member, Member], async () => {
      await etcd.restore(backup);
      await waitFor(
        "the server to begin a recovery",
        () => report(stage, h1).phase === "gathering" || undefined,
      );
      await gathered(stage, h1, ["h1", "h2"]);
      stage.fabric.ask(h1, "recover", "finish");
      await stage.connected([h1, h2]);
      await expectWhole(stage, members, before);
    });
    expect(lost).toBe(0);
  });
});
