/** `heddle status --fabric` on the bad day: two servers of one host name, three etcd members and one agent. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { fabricStatusShape } from "../../api/heddle/fabric-status.ts";
import type { FabricStatus } from "../../api/index.ts";
import { Background, run, runAsync, waitFor } from "../lab/command.ts";
import { EtcdCluster } from "../lab/etcd-cluster.ts";
import { commandPoll, heddleCommand } from "../lab/heddle.ts";
import { requireSandbox } from "../world.ts";

const underlay = "10.99.0.1";
const ports = { s1: 7301, s2: 7401 } as const;
const urls = { s1: "http://127.0.0.1:7302", s2: "http://127.0.0.1:7402", agent: "http://127.0.0.1:8500" };
type Name = keyof typeof urls;

let directory = "";
let etcd: EtcdCluster;
const processes = new Map<Name, Background>();

function command(name: Name, ...args: string[]): string[] {
  return heddleCommand(...args, "--run-dir", join(directory, name, "run"));
}

async function start(name: Name, ...args: string[]): Promise<void> {
  const started = new Background([...command(name, ...args), "--data-dir", join(directory, name, "data")]);
  processes.set(name, started);
  await waitFor(`${name} to answer`, async () => (await fetch(`${urls[name]}/v1/heddle/status`)).ok);
}

function startServer(name: "s1" | "s2", members = etcd.urls): Promise<void> {
  const listen = ["--grpc", `127.0.0.1:${ports[name]}`, "--http", `127.0.0.1:${ports[name] + 1}`];
  return start(name, "server", "--store", `etcd:${members}`, ...listen);
}

function startAgent(names: readonly ("s1" | "s2")[], ...more: string[]): Promise<void> {
  const servers = ["--server", ...names.map((name) => `127.0.0.1:${ports[name]}`)];
  return start("agent", "agent", "--node", "n1", "--advertise", underlay, "--no-docker", ...servers, ...more);
}

/** Waits until the process answers with a status that matches. */
async function until(name: Name, expected: object): Promise<FabricStatus> {
  let status: FabricStatus | undefined;
  const read = async () => {
    status = fabricStatusShape.parse(await (await fetch(`${urls[name]}/v1/heddle/status/fabric`)).json());
    return status;
  };
  await expect.poll(read, { timeout: 45_000, interval: 500 }).toMatchObject(expected);
  return status as FabricStatus;
}

const well = { state: "ok", problems: [], unobserved: [] };

beforeAll(async () => {
  requireSandbox();
  directory = mkdtempSync(join(tmpdir(), "heddle-fabric-status-"));
  run(["ip", "link", "add", "under0", "type", "veth", "peer", "name", "under1"]);
  run(["ip", "address", "add", `${underlay}/24`, "dev", "under0"]);
  for (const link of ["under0", "under1"]) run(["ip", "link", "set", link, "up"]);
  etcd = await EtcdCluster.start();
  await startServer("s1");
  await startServer("s2");
  const { token } = JSON.parse(run(command("s1", "token", "create", "--json")));
  await startAgent(["s1", "s2"], "--join-token", token);
});

afterAll(async () => {
  for (const each of processes.values()) await each.killHard();
  await etcd?.dispose();
  rmSync(directory, { recursive: true, force: true });
});

test("every process tells that a healthy fabric is well", async () => {
  const present = { state: "present" };
  for (const name of ["s1", "s2", "agent"] as const)
    await until(name, { ...well, servers: [present, present], nodes: [{ name: "n1", state: "ok" }] });
  expect(await runAsync(command("agent", "status", "--fabric"))).toMatchObject({ status: 0 });
  const refusal = await runAsync(command("s1", "server", "forget", "127.0.0.1:7401"));
  expect(refusal).toMatchObject({ status: 1, stderr: expect.stringContaining("the server is running") });
});

test("a lost machine is named everywhere, and the node stays ready", async () => {
  etcd.signal(2, "SIGSTOP");
  await processes.get("s2")?.killHard();
  const since = { sinceMs: expect.any(Number) };
  const problems = [
    { kind: "store", subject: etcd.addresses[2], ...since },
    { kind: "server", subject: "127.0.0.1:7401", ...since },
  ];
  // The agent's probe names the server some seconds before its lease ends. The metrics share the cache of this answer.
  const servers = [{ state: "present" }, { state: "missing" }];
  await until("agent", { state: "degraded", problems, servers });
  expect(await runAsync(command("agent", "status", "--fabric"))).toMatchObject({ status: 1 });
  const row = /redundancy +degraded +1 of 2 servers, 2 of 3 etcd members/;
  for (const name of ["s1", "agent"] as const)
    await expect
      .poll(() => runAsync(command(name, "status", "--ready")), { ...commandPoll, timeout: 20_000 })
      .toMatchObject({ status: 0, stdout: expect.stringMatching(row) });
  const metrics = await (await fetch(`${urls.s1}/v1/agent/metrics?format=prometheus`)).text();
  expect(metrics).toContain('heddle_fabric_servers{state="missing"} 1');
  expect(metrics).toContain('heddle_fabric_store_members{state="silent"} 1');
});

test("a retired server is no longer expected", async () => {
  expect(await runAsync(command("agent", "server", "forget", "s9"))).toMatchObject({ status: 4 });
  run(command("agent", "server", "forget", "127.0.0.1:7401"));
  await until("s1", { problems: [{ kind: "store" }], servers: [{ address: "127.0.0.1:7301" }] });
});

test("a lost quorum is the only problem, also at an agent that cannot join", async () => {
  await etcd.kill(1);
  await processes.get("agent")?.killHard();
  await startAgent(["s1", "s2"]);
  const problems = [{ kind: "store", summary: expect.stringContaining("etcd has lost its quorum") }];
  for (const name of ["s1", "agent"] as const)
    await until(name, { problems, store: { state: "lost" }, nodes: [{ state: "unobserved" }] });
});

test("all is well again after the repair, once the agent no longer lists the retired server", async () => {
  etcd.startMember(1);
  etcd.signal(2, "SIGCONT");
  const reason = expect.stringContaining("remove it from --server");
  await until("agent", { ...well, unobserved: [{ subject: "the server at 127.0.0.1:7401", reason }] });
  await processes.get("agent")?.killHard();
  await startAgent(["s1"]);
  await until("agent", well);
});

test("a lost member stays a problem while etcd counts it, and the printed fixes bring the redundancy back", async () => {
  await etcd.kill(2);
  await processes.get("s1")?.killHard();
  await startServer("s1", etcd.urls.split(",").slice(0, 2).join());
  const { problems } = await until("s1", { problems: [{ kind: "store", subject: etcd.addresses[2] }] });
  const [, removal = ""] = /`(etcdctl member remove [^`]*)`/.exec(problems[0]?.fix ?? "") ?? [];
  await waitFor("etcd to remove the member", () => run(["sh", "-c", removal]));
  await until("s1", { problems: [{ summary: expect.stringContaining("only 2 members") }] });
  await etcd.addMember(2);
  const whole = { state: "ok", store: { members: Array(3).fill({ state: "answering" }) } };
  await until("s1", whole);
  // etcd itself shows the redundancy: it accepts a write without one of its first members.
  await etcd.kill(0);
  await waitFor("etcd to accept a write", () => etcd.ctl(["put", "redundant", "yes"], 2));
  etcd.startMember(0);
  await until("s1", whole);
  // An orderly change of the members is no reason for a recovery.
  expect(JSON.parse(run(command("s1", "recover", "status", "--json"))).phase).toBe("none");
});

test("an agent that reaches no server says so, and marks the rest as not observed", async () => {
  await processes.get("s1")?.killHard();
  await until("agent", {
    state: "degraded",
    observedBy: "n1",
    problems: [{ kind: "server", node: "n1", summary: expect.stringContaining("reaches no server") }],
    unobserved: [{ reason: "no server responds" }],
  });
});
