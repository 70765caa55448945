/**
 * Errors in real processes: a guard contains one at each listener, and crashes appear in the status. A preloaded script plants
 * them. Each test builds on the previous one.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { FabricStatus } from "../../api/index.ts";
import { type Background, ready } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { askApi, componentOf } from "../lab/local-api.ts";
import { TestCluster } from "../lab/test-cluster.ts";

/** Each accepted connection and each UDP socket gets a listener that throws at the word `boom`. SIGUSR2 throws where no guard is. */
const planted = `
  const { subscribe } = require("node:diagnostics_channel");
  const trip = (data) => { if (String(data).includes("boom")) throw new TypeError("a planted defect"); };
  subscribe("net.server.socket", ({ socket }) => socket.listenerCount("data") > 0 && socket.prependListener("data", trip));
  subscribe("udp.socket", ({ socket }) => socket.prependListener("message", trip));
  process.on("SIGUSR2", () => { throw new RangeError("a planted crash"); });`;

let cluster: TestCluster;
let s1: Host;
let h1: Host;
let agent: Background;

const poll = { interval: 500, timeout: 60_000 };
const heddle = (host: Host, ...args: string[]) =>
  host.tryRun(host.heddle(...args, "--data-dir", host.dataDir));
const ofProcess = () => componentOf(h1, "process")?.problems ?? [];
const ofFabric = () => askApi<FabricStatus>(s1, "status/fabric", { prefer: "server" }).problems;
const metrics = async () =>
  (await cluster.http(h1, "GET", "/v1/agent/metrics?format=prometheus")).body.match(/^heddle_process_.*/gm);

async function startAgent(): Promise<void> {
  const script = join(cluster.lab.directory, "planted.cjs");
  writeFileSync(script, planted);
  const joining = ["--node", "h1", "--server", `${s1.address}:8502`, "--data-dir", h1.dataDir, "--json"];
  agent = h1.start(h1.heddle("agent", ...joining), { NODE_OPTIONS: `--require ${script}` });
  await ready(agent);
}

async function crash(signal: NodeJS.Signals): Promise<void> {
  agent.expectFault(/a planted crash|^ended by SIGKILL/);
  process.kill(agent.pid, signal);
  await agent.ended;
}

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { s1: 1, h1: 1 } });
  s1 = cluster.host("s1");
  h1 = cluster.host("h1");
  await cluster.fabric.agent(h1).stop();
  await startAgent();
});
afterAll(() => cluster?.dispose());

test("a defect at a listener fails only its request, and appears in the log, the status and a metric", async () => {
  agent.expectFault(/^contained a defect: .*a planted defect/);
  const send = (to: object) => {
    const script = `net.connect(${JSON.stringify(to)}).on("error", () => {}).resume().write("boom")`;
    h1.run([process.execPath, "-e", script]);
  };
  send({ host: "127.0.0.1", port: 8600 });
  send({ path: join(h1.runDir, "cni.sock") });
  expect(h1.tryRun(["curl", "-s", "http://127.0.0.1:8500/boom"]).status).toBe(52);
  expect(cluster.digWhole(h1, "boom.service.consul", "+time=1", "+tries=1").status).not.toBe(0);

  expect(await metrics(), agent.stderr).toContain("heddle_process_defects 4");
  for (const action of ["DNS query", "CNI call", "HTTP request"])
    expect(agent.stderr).toContain(`${action}: an internal`);
  expect(ofProcess()).toMatchObject([
    { code: "process-defect", summary: expect.stringContaining("planted defect") },
  ]);
  await cluster.attach(h1);
  expect(cluster.dig(h1, "h1.node.consul")).toEqual([h1.address]);
  expect((await cluster.http(h1, "PUT", "/v1/kv/a", "1")).body).toBe("true");
});

test("a node joins after a client has sent a regular expression", async () => {
  const filter = encodeURIComponent('ServiceName matches "^web"');
  expect(await cluster.http(h1, "GET", `/v1/catalog/services?filter=${filter}`)).toMatchObject({
    status: 200,
  });
  const h2 = cluster.lab.addHost("h2", 1);
  await cluster.fabric.startAgent(h2);
  await cluster.connected([h2]);
});

test("SIGUSR1 opens no debugger", async () => {
  process.kill(agent.pid, "SIGUSR1");
  expect(await metrics()).toContain("heddle_process_crashes 0");
  expect(h1.run(["ss", "-Hltn"])).not.toContain(":9229");
  expect(agent.stderr).not.toContain("Debugger");
});

test("the doctor names the start of a unit that the settings refuse, and its advice stops no other process", () => {
  const config = join(cluster.lab.directory, "mistyped.yaml");
  writeFileSync(config, "upstreem: [192.0.2.1]\n");
  const asUnit = 'exec 2>"$0"; JOURNAL_STREAM=$(stat -c %d:%i "$0") exec "$@"';
  const server = h1.heddle("server", "--config", config, "--data-dir", h1.dataDir);
  expect(h1.tryRun(["sh", "-c", asUnit, `${config}.log`, ...server]).status).toBe(2);
  const ended = () =>
    JSON.parse(heddle(h1, "doctor", "--json").stdout).obstacles.filter(
      ({ code }: { code: string }) => code === "process-ended",
    );
  const [problem] = ended();
  expect(problem.summary).toMatch(/^heddle server does not run; its start failed: .*upstreem/);
  h1.run(["sh", "-c", /`(rm .*)`/.exec(problem.cure)?.[1] ?? "false"]);
  expect(ended()).toEqual([]);
});

test("while a crashed agent does not run, the doctor and the status name its error", async () => {
  await crash("SIGUSR2");
  expect(agent.stderr).toMatch(/a planted crash.*"defect":"fatal"/);
  const words = /heddle agent does not run; it has crashed 1 time .*RangeError: a planted crash/s;
  const { status, stdout } = heddle(h1, "doctor");
  expect([status, stdout.replace(/\s+/g, " ")]).toEqual([1, expect.stringMatching(words)]);
  expect(heddle(h1, "status").stderr).toMatch(words);
});

test("one crash and a restart are no problem", async () => {
  await startAgent();
  await agent.stop();
  await startAgent();
  expect(ofProcess()).toEqual([]);
  expect(heddle(h1, "doctor").stdout).toMatch(/^note: heddle agent has crashed 1 time .*planted crash$/m);
});

test("the third crash is a problem of the node, the fabric and the doctor, also without a recorded error", async () => {
  for (const signal of ["SIGKILL", "SIGUSR2"] as const) {
    await crash(signal);
    await startAgent();
  }
  const problem = { code: "process-crashing", summary: expect.stringMatching(/3 times .*planted crash$/) };
  expect(ofProcess()).toMatchObject([problem]);
  await expect.poll(ofFabric, poll).toMatchObject([{ ...problem, node: "h1" }]);
  expect(JSON.parse(heddle(h1, "doctor", "--json").stdout).obstacles).toMatchObject([problem]);
  expect(await metrics()).toContain("heddle_process_crashes 3");
});

test("after `heddle down`, a missing agent is no problem", async () => {
  await crash("SIGKILL");
  expect(heddle(h1, "down").status).toBe(0);
  expect(heddle(h1, "doctor").stdout).not.toContain("does not run;");
});

test("a new fabric refuses a datacenter that is no DNS label; an existing one reports it until it is renamed", async () => {
  const host = cluster.lab.addHost("h3", 1);
  const up = (name: string) => host.heddle("up", "--datacenter", name, "--data-dir", host.dataDir, "--json");
  const srv = () => cluster.digWhole(host, "consul.service.consul", "SRV").stdout;
  expect(host.tryRun(up("lab."))).toMatchObject({
    status: 2,
    stderr: expect.stringContaining("is no DNS label"),
  });
  for (const [name, problems, status] of [
    ["dc1", [], "NOERROR"],
    ["lab.", [{ code: "datacenter-invalid" }], "SERVFAIL"],
    ["lab", [], "NOERROR"],
  ] as const) {
    const running = host.start(up(name));
    await ready(running);
    await expect.poll(srv, poll).toContain(`status: ${status}`);
    expect(componentOf(host, "configuration")?.problems ?? []).toMatchObject(problems);
    await running.stop();
  }
});
