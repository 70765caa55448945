/**
 * Reads that a majority of the servers confirms are linearizable under faults, and the loss of one server fails no request at
 * another. test/chaos/porcupine.ts says how to give the histories to a second checker.
 */
import { join } from "node:path";
import {
  afterAll,
  beforeAll,
  beforeEach,
  describe,
  expect,
  onTestFailed,
  onTestFinished,
  test,
} from "vitest";
import type { ServerList } from "../../api/index.ts";
import { encodeFrame } from "../../base/grpc/index.ts";
import { sendSignal } from "../../base/process/index.ts";
import { revisionsProtocol } from "../../control/trust/server-tls.ts";
import { etcdPorts } from "../../store/etcd-ports.ts";
import type { Register } from "../chaos/lab/keys.ts";
import { wait } from "../chaos/lab/wait.ts";
import { waitFor } from "../lab/command.ts";
import { freeze } from "../lab/freeze.ts";
import type { Host } from "../lab/host.ts";
import {
  dropInput,
  expectLinearizable,
  HostClient,
  newKeys,
  Traffic,
  untilByMajority,
} from "../lab/majority-reads.ts";
import { openProduction, type ProductionCluster, type ProductionSpec } from "../lab/production-fabric.ts";

/** Begins a fault, and returns the function that ends it. */
type Fault = (victim: Host) => Promise<() => unknown>;

const controlPort = 8502;
/** Time for the reads at lagging servers. They stop answering after a second, when their links to the other server close. */
const laggingReadsMs = 300;
const laggingAttemptsMax = 5;

/** Sends the bytes with a node's certificate, and prints the protocol that was agreed and the server's reaction. */
const askAsNode = `
const [host, identity, protocol, bytes] = process.argv.slice(1);
const { key, chain: cert, authority: ca } = require(identity);
const options = { host, port: ${controlPort}, key, cert, ca, ALPNProtocols: [protocol], checkServerIdentity() {} };
const socket = require("node:tls").connect(options, () => {
  process.stdout.write(socket.alpnProtocol);
  socket.write(bytes, "hex");
});
const end = (reaction) => () => process.stdout.write(reaction, () => process.exit());
socket.on("error", () => {}).once("data", end(" answered")).once("close", end(" closed"));`;

let cluster: ProductionCluster;

const api = (host: Host) => new HostClient(cluster, host);
const othersThan = (...hosts: readonly Host[]) =>
  cluster.fabric.servers.filter((each) => !hosts.includes(each));
const from = (hosts: readonly Host[]) => `ip saddr { ${hosts.map(({ address }) => address).join(", ")} }`;
const onPort = (hosts: readonly Host[], port: number) =>
  ["sport", "dport"].map((end) => `${from(hosts)} tcp ${end} ${port}`);
const heddle = (host: Host, ...words: readonly string[]) => host.runAsync(host.heddle(...words));

function useFabric(spec: ProductionSpec): void {
  beforeAll(async () => {
    cluster = await openProduction(spec);
  });
  beforeEach(async () => {
    const logged = new Set(cluster.fabric.logs().split("\n"));
    const isNew = (line: string) => line.startsWith("──") || !logged.has(line);
    onTestFailed(() => void process.stderr.write(cluster.fabric.logs().split("\n").filter(isNew).join("\n")));
    await untilByMajority(cluster, 1);
  });
  afterAll(() => cluster?.dispose());
}

/** The loss of etcd's leader can fail a write, whoever confirms reads. */
async function roles(): Promise<{ leader: Host; followers: [Host, Host, ...Host[]] }> {
  const leader = await waitFor("a leader of etcd", async () => {
    const address = await api(cluster.host("s1")).json<string>("GET", "/v1/status/leader");
    return cluster.fabric.servers.find((host) => address.startsWith(`${host.address}:`));
  });
  return { leader, followers: othersThan(leader) as [Host, Host, ...Host[]] };
}

function pause(pid: number | undefined): () => void {
  if (pid === undefined) throw new Error("the process does not run");
  const resume = () => void sendSignal(pid, "SIGCONT");
  onTestFinished(resume);
  freeze(pid);
  return resume;
}

const paused: Fault = async (victim) => pause(cluster.fabric.agent(victim).pid);
const etcdPaused: Fault = async (victim) => pause(cluster.fabric.etcdPid(victim));
const killed: Fault = async (victim) => {
  await cluster.fabric.kill(victim);
  return () => cluster.startAgent(victim);
};
const stopped: Fault = async (victim) => {
  expect(await cluster.fabric.agent(victim).stop()).toBe(0);
  return () => cluster.startAgent(victim);
};
const cutOff: Fault = async (victim) => {
  const reconnect = () => cluster.lab.cable(victim, true);
  onTestFinished(reconnect);
  cluster.lab.cable(victim, false);
  return reconnect;
};
const deafOn =
  (port: number): Fault =>
  (victim) =>
    dropInput([[victim, ...onPort(othersThan(victim), port)]]);

/** Checks a history in which all hosts answer before and after the fault, and the healthy servers also meanwhile. */
async function underTraffic(victims: readonly Host[], fault: Fault, meanwhile?: () => Promise<unknown>) {
  const traffic = new Traffic(cluster);
  await traffic.flowsByMajority();
  const ends = await Promise.all(victims.map(fault));
  await meanwhile?.();
  await traffic.flows(othersThan(...victims));
  await Promise.all(ends.map((end) => end()));
  await traffic.flowsByMajority();
  await traffic.check();
  return traffic;
}

async function survivesLossOf(victims: readonly Host[], fault: Fault): Promise<Traffic> {
  const healthy = othersThan(...victims);
  const traffic = await underTraffic(victims, fault, () => untilByMajority(cluster, 0, healthy));
  expect(traffic.failuresAt(healthy)).toEqual([]);
  return traffic;
}

/**
 * Only `ahead` gets etcd's answers, and it cannot tell the others, which go on confirming each other's reads. It must
 * therefore hold back both the acknowledgement of a write and the answer to a blocking query that the write has woken.
 * Returns false if the machine was too slow for the lagging servers to answer.
 */
async function readsBehind(ahead: Host): Promise<boolean> {
  await untilByMajority(cluster, 1);
  const keys = newKeys(1);
  const [register] = keys.registers as [Register];
  const client = api(ahead);
  const lagging = othersThan(ahead);
  const readAll = () => Promise.all(lagging.map((host) => keys.read(api(host), register)));
  const staleIndex = async () =>
    (await client.send("GET", `/v1/kv/${register.key}?stale`)).headers["x-consul-index"];
  expect(await keys.write(client, register)).toBe("ok");
  const index = await staleIndex();
  const woken = keys.read(client, register, `?index=${index}&wait=20s`);
  await readAll();
  await keys.read(client, register);

  const etcdAnswers = `tcp sport ${etcdPorts.client}`;
  const end = await dropInput(lagging.map((host) => [host, etcdAnswers, ...onPort([ahead], controlPort)]));
  const written = keys.write(client, register);
  await waitFor("the write to be stored", async () => (await staleIndex()) !== index);
  const before = register.history.length;
  const reading = readAll().then(readAll).then(readAll);
  await Promise.race([reading, wait(laggingReadsMs)]);
  const hasLagged = register.history.slice(before).some(({ value }) => value === register.history[0]?.value);
  await end();
  await Promise.all([woken, written, reading]);
  await readAll();
  expectLinearizable(keys);
  return hasLagged;
}

/** `waitFor` would retry after a stale read too. */
async function holdsBackAt(ahead: Host): Promise<void> {
  for (let attempt = 0; attempt < laggingAttemptsMax; attempt++) if (await readsBehind(ahead)) return;
  throw new Error("the lagging servers answered no read");
}

async function printedFix(survivor: Host): Promise<string> {
  return waitFor("the problem servers-without-majority", async () => {
    const problems = (await api(survivor).status()).components.flatMap(({ problems = [] }) => problems);
    return problems.find(({ code }) => code === "servers-without-majority")?.fix;
  });
}

/** Pauses all other servers at once, and checks what the survivor still answers. Returns a function that resumes them. */
async function withoutMajority(survivor: Host): Promise<() => void> {
  const client = api(survivor);
  await client.kvPut("kept", "1");
  const resumes = othersThan(survivor).map((host) => pause(cluster.fabric.agent(host).pid));
  await printedFix(survivor);
  for (const query of ["", "?consistent"])
    await expect(client.send("GET", `/v1/kv/kept${query}`)).rejects.toThrow("no majority of the servers");
  await expect(client.kvPut("kept", "2")).rejects.toThrow("no majority of the servers");
  expect((await client.send("GET", "/v1/kv/kept?raw&stale")).body.toString()).toBe("1");
  expect((await heddle(survivor, "server", "ls")).stdout).toMatch(/^s1 .*^s2 .*^s3 /ms);
  expect((await heddle(survivor, "status")).stdout).toContain("answers only stale reads");
  return () => {
    for (const resume of resumes) resume();
  };
}

async function joinAsNew(host: Host): Promise<void> {
  cluster.fabric.wipe(host);
  cluster.lab.resetNetwork(host);
  await cluster.startAgent(host);
}

async function succeeds(host: Host, ...words: readonly string[]): Promise<void> {
  await expect.poll(() => heddle(host, ...words), { interval: 1000 }).toMatchObject({ status: 0 });
}

describe("three servers", () => {
  useFabric({});

  test("confirm reads without etcd", async () => {
    const reads = 200;
    for (const client of cluster.fabric.servers.map(api)) {
      const ranges = () => client.metric(/^heddle_store_duration_seconds_count.*"range"/);
      const before = await ranges();
      for (let read = 0; read < reads; read++)
        await client.exchange("GET", `/v1/kv/none${read % 2 ? "?consistent" : ""}`);
      expect((await ranges()) - before).toBeLessThan(reads / 2);
      expect(client.failures).toEqual([]);
    }
  });

  test("take no revisions from a node", async () => {
    const node = cluster.host("n1");
    const server = cluster.host("s1");
    const identity = join(node.dataDir, "identity/identity.json");
    const note = encodeFrame(Buffer.from(JSON.stringify(["n1", 0, 0]))).toString("hex");
    const ask = (protocol: string) =>
      node.run([process.execPath, "-e", askAsNode, server.address, identity, protocol, note]);
    expect(ask("h2")).toBe("h2 answered");
    expect(ask(revisionsProtocol)).toBe(`${revisionsProtocol} closed`);
  });

  test("hold back a write and a woken query while two of them lag", async () => {
    await holdsBackAt(cluster.host("s1"));
  });

  test.each([
    ["paused", paused],
    ["killed with its etcd", killed],
    ["stopped", stopped],
    ["cut off", cutOff],
  ])("fail no request at the others while one is %s", async (_, fault) => {
    await survivesLossOf([(await roles()).followers[0]], fault);
  });

  test("fail no request at all while one gets nothing from the others on port 8502", async () => {
    const victim = cluster.host("s2");
    expect((await survivesLossOf([victim], deafOn(controlPort))).failuresAt([victim])).toEqual([]);
  });

  test.each([
    ["is paused", etcdPaused],
    ["gets nothing from the other members", deafOn(etcdPorts.peer)],
  ])("fail no request at the others while a member of etcd %s", async (_, fault) => {
    const [victim] = (await roles()).followers;
    const traffic = await underTraffic([victim], fault, () => wait(2000));
    expect(traffic.failuresAt(othersThan(victim))).toEqual([]);
  });

  test("stay linearizable while etcd's leader is paused", async () => {
    await underTraffic([(await roles()).leader], etcdPaused);
  });

  test("stay linearizable across a restore of user data", async () => {
    const client = api(cluster.host("s1"));
    const { body: snapshot } = await client.send("GET", "/v1/snapshot");
    const traffic = new Traffic(cluster);
    await traffic.flowsByMajority();
    const invokedMs = performance.now();
    await client.send("PUT", "/v1/snapshot", snapshot);
    // The snapshot is older than the registers, so the restore deletes each of them.
    for (const { history } of traffic.keys.registers)
      history.push({ kind: "write", value: undefined, invokedMs, returnedMs: performance.now() });
    await traffic.flowsByMajority();
    await traffic.check();
  });

  test("fail no read at the others while one is replaced", async () => {
    const {
      leader,
      followers: [victim],
    } = await roles();
    const traffic = await underTraffic([victim], async () => {
      await cluster.fabric.kill(victim);
      await succeeds(leader, "forget", victim.name, "--force");
      return () => joinAsNew(victim);
    });
    // Meanwhile, the younger of the two remaining voters becomes a learner, which can leave a write without an outcome.
    expect(
      traffic.failuresAt(othersThan(victim)).filter((each) => !/ PUT .* outcome at .* is unknown/.test(each)),
    ).toEqual([]);
  });

  test("serve again when one of two that were lost at once is started", async () => {
    const [survivor, first, second] = cluster.fabric.servers as [Host, Host, Host];
    const traffic = new Traffic(cluster);
    await traffic.flowsByMajority();
    await withoutMajority(survivor);
    expect(await printedFix(survivor)).toMatch(/^start them/);
    for (const host of [first, second]) await cluster.fabric.agent(host).killHard();
    await cluster.startAgent(first);
    await traffic.flows([survivor, first]);
    await cluster.startAgent(second);
    await traffic.flowsByMajority();
    await traffic.check();
  });

  test("form their majority again after a forced quorum", async () => {
    const survivor = cluster.host("s1");
    const lost = othersThan(survivor);
    const names = lost.map(({ name }) => name);
    const before = new Traffic(cluster);
    await before.flowsByMajority();
    // Neither may notice the loss of the other, so that the record still names all three.
    for (const host of lost) cluster.fabric.agent(host).kill("SIGSTOP");
    await Promise.all(lost.map((host) => cluster.fabric.kill(host)));
    await before.check();
    await succeeds(
      survivor,
      "recover",
      "quorum",
      "--force",
      "--gone",
      ...names,
      "--data-dir",
      survivor.dataDir,
    );
    await succeeds(survivor, "forget", "--force", ...names);

    const after = new Traffic(cluster);
    await after.flows([survivor]);
    for (const host of lost) await joinAsNew(host);
    await after.flowsByMajority();
    await after.check();
  });
});

describe("five servers", () => {
  useFabric({ hosts: { s1: 1, s2: 1, s3: 1, s4: 1, s5: 1, n1: 2 }, serverCount: 5 });

  test("hold back a write and a woken query while four of them lag", async () => {
    await holdsBackAt(cluster.host("s1"));
  });

  test.each([
    ["paused", paused],
    ["killed with their etcd", killed],
    ["without packets from the others on port 8502", deafOn(controlPort)],
  ])("fail no request at the others while two are %s", async (_, fault) => {
    await survivesLossOf((await roles()).followers.slice(0, 2), fault);
  });

  test("stay linearizable while etcd's leader and another member are paused", async () => {
    const { leader, followers } = await roles();
    await underTraffic([leader, followers[0]], etcdPaused);
  });

  test("serve again when two of four that were lost at once are forgotten", async () => {
    const survivor = cluster.host("s1");
    const traffic = new Traffic(cluster);
    await traffic.flowsByMajority();
    const resume = await withoutMajority(survivor);
    const forgotten: Host[] = [];
    while (forgotten.length < 2) {
      const [, name = ""] = /`heddle server forget (\w+)`/.exec(await printedFix(survivor)) ?? [];
      await waitFor(`${name} to be missing`, async () => {
        const { servers } = await api(survivor).json<ServerList>("GET", "/v1/heddle/servers");
        return servers.find((server) => server.name === name)?.state === "missing";
      });
      expect(await heddle(survivor, "server", "forget", name)).toMatchObject({ status: 0, stderr: "" });
      forgotten.push(cluster.host(name));
    }
    await traffic.flows([survivor]);
    // Even the forgotten servers return, with the memory and the links that they had.
    resume();
    await untilByMajority(cluster, 1, othersThan(...forgotten));
    await traffic.flows(othersThan(...forgotten));
    await traffic.check();
  });
});
