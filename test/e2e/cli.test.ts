/**
 * The command line as an operator uses it: mistakes, repeated commands, missing privileges and kills.
 */
import { chmodSync, mkdtempSync, readdirSync, renameSync } from "node:fs";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { journalPath } from "../../daemon/index.ts";
import { type Background, type Finished, ready, waitFor } from "../lab/command.ts";
import { heddleCommand } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { difference } from "../lab/test-cluster.ts";
import { joined } from "./conditions.ts";

const endlessTimers = { NODE_OPTIONS: `--import=${new URL("endless-timers.ts", import.meta.url)}` };

let lab: Lab;
let host: Host;
let before: readonly string[];
let current: Background | undefined;

beforeAll(() => {
  lab = new Lab();
  host = lab.addHost("h1", 1);
  before = host.snapshot();
});
afterAll(() => lab?.dispose());

function heddle(...args: readonly string[]): Finished {
  return host.tryRun(host.heddle(...args));
}

/** Runs the command as an unprivileged user. */
function asNobody(...args: readonly string[]): Finished {
  return host.tryRun(["setpriv", "--reuid", "65534", "--clear-groups", ...host.heddle(...args)]);
}

/** A command that runs a process, with this host's data. */
function running(...args: readonly string[]): Finished {
  return heddle(...args, "--data-dir", host.dataDir);
}

async function up(env: Readonly<Record<string, string>> = {}): Promise<Background> {
  const process = host.start(host.heddle("up", "--node", "h1", "--data-dir", host.dataDir, "--json"), env);
  await ready(process);
  current = process;
  return process;
}

describe("a wrong command line", () => {
  test.each([
    [["nonsense"], "unknown command"],
    [["kv", "get"], "missing required argument 'key'"],
    [["up", "--log-level", "loud"], "Allowed choices"],
    [["up", "--dns", "nonsense"], "expected HOST:PORT"],
    [["up", "--vxlan-port", "x"], "whole number"],
    [["up", "--node", "a_b"], "--node"],
    [["up", "--advertise", "192.0.2.1"], "does not have that address"],
    [["server", "--store", "foo:"], 'use "memory", "sqlite:PATH"'],
    [["server", "--http", "0.0.0.0:8500"], "--insecure"],
  ])("%j is a usage error: status 2 and a message", (command, sentence) => {
    const dirs = ["up", "server"].includes(command[0] ?? "") ? ["--data-dir", host.dataDir] : [];
    expect(heddle(...command, ...dirs)).toMatchObject({
      status: 2,
      stdout: "",
      stderr: expect.stringContaining(sentence),
    });
    expect(readdirSync(host.runDir)).toEqual([]);
  });
});

describe("without a process", () => {
  test.each([
    [["status"]],
    [["network", "ls"]],
    [["ipam", "show"]],
    [["node", "ls"]],
    [["kv", "get", "a"]],
    [["service", "ls"]],
  ])("%j says how to start one: status 3", (command) => {
    expect(heddle(...command)).toMatchObject({
      status: 3,
      stderr: expect.stringMatching(/^heddle: cannot reach the API at .*run `heddle init` or `heddle join`/),
    });
  });

  test("dns reports that no server listens: status 3", () => {
    expect(heddle("dns", "web.service.consul")).toMatchObject({
      status: 3,
      stderr: expect.stringContaining("127.0.0.1 port 8600"),
    });
  });

  test("down has nothing to do, with purge and without", () => {
    expect(running("down")).toMatchObject({ status: 0, stdout: expect.stringContaining("nothing to do") });
    expect(running("down", "--purge", "--dry-run")).toMatchObject({
      status: 0,
      stdout: expect.stringContaining("nothing to do"),
    });
  });
});

describe("a port that is taken", () => {
  test("is named, and nothing is left behind", async () => {
    const squatter = host.start(["busybox", "httpd", "-f", "-p", "127.0.0.1:8500", "-h", host.dataDir]);
    await waitFor(
      "the port to be taken",
      () => host.run(["ss", "-Hltn"]).includes("127.0.0.1:8500") || undefined,
    );
    expect(running("up")).toMatchObject({ status: 1, stderr: expect.stringContaining("127.0.0.1:8500") });
    await squatter.killHard();
    expect(difference(before, host.snapshot())).toEqual([]);
    expect(readdirSync(host.runDir)).toEqual([]);
  });
});

describe("without privileges", () => {
  test.each([
    [["up"]],
    [["server"]],
    [["cni", "install", "--bin-dir", "/opt/heddle-test", "--conf-dir", "/etc/heddle-test"]],
  ])("%j says to run it as root", (command) => {
    const dirs = command[0] === "cni" ? [] : ["--data-dir", host.dataDir];
    const { status, stderr } = asNobody(...command, ...dirs);
    expect({ status, stderr }).toMatchObject({
      status: 1,
      stderr: expect.stringMatching(/^heddle: .*run .*as root/m),
    });
    expect(stderr).not.toContain("    at ");
  });

  describe.each([
    ["a user", ["--reuid=65534", "--clear-groups"], "; run the command as root"],
    ["root without CAP_NET_ADMIN", ["--bounding-set=-net_admin"], "root lacks CAP_NET_ADMIN; grant it"],
  ])("%s", (_, limits, missing) => {
    const limited = (command: readonly string[]) => host.tryRun(["setpriv", ...limits, ...command]);

    test.each([
      ["up", "server --data-dir"],
      ["agent --server 127.0.0.1:8502", "server --data-dir"],
      ["init", "server --data-dir"],
      ["doctor --fix", "`heddle doctor`"],
      ["down --purge", "`heddle down`"],
      ["packaging/setup/main.ts run", "server --data-dir"],
      ["test/run.ts", "test:unit"],
      ["test/demo.ts", "test:unit"],
    ])("learns from `%s` what is missing, and what works without it", (line, alternative) => {
      const words = line.split(" ");
      const { status, stderr } = limited(
        line.includes(".ts") ? [process.execPath, ...words] : heddleCommand(...words),
      );
      expect(stderr).toContain(missing);
      expect(stderr).toContain(alternative);
      expect({ status, lines: stderr.trim().split("\n").length }).toEqual({ status: 1, lines: 1 });
    });

    test("learns from `doctor` why it checks less", () => {
      expect(limited(heddleCommand("doctor")).stdout).toMatch(/^not checked: .* lacks CAP_NET_ADMIN/m);
    });

    test("can run the server that the refusal names", async () => {
      const [, advised] = / (server --[^`]+)`/.exec(limited(heddleCommand("up")).stderr) ?? [];
      const home = mkdtempSync("/run/user-");
      chmodSync(home, 0o777);
      const shell = ["sh", "-c", `exec "$@" ${advised} --json`, "sh", ...heddleCommand()];
      const server = host.start(["setpriv", ...limits, ...shell], { HOME: home });
      await ready(server);
      expect(host.run(["curl", "-s", "-XPUT", "-d1", "127.0.0.1:8500/v1/kv/a"])).toBe("true");
      await server.stop();
    });
  });
});

describe("heddle up", () => {
  test("prints JSON, exits with 4 for a missing object, and refuses a second process", async () => {
    const process = await up();
    await joined(host);
    expect(JSON.parse(process.stdout)).toMatchObject({
      role: "up",
      pid: process.pid,
      readyMs: expect.any(Number),
    });
    expect(heddle("kv", "put", "greeting", "hello", "--json").status).toBe(0);
    const queries = [
      "status",
      "network ls",
      "ipam show",
      "network show default",
      "node show",
      "node ls",
      "kv get greeting",
      "kv ls",
      "service ls",
      "dns h1.node.consul",
    ];
    for (const command of queries) {
      const { status, stdout } = heddle(...command.split(" "), "--json");
      expect({ command, status }).toEqual({ command, status: 0 });
      expect(() => JSON.parse(stdout) as unknown, command).not.toThrow();
    }
    for (const command of [
      "kv get nothing",
      "network rm nothing",
      "ipam show nothing",
      "node show nothing",
      "dns nothing.service.consul",
    ])
      expect({ command, ...heddle(...command.split(" ")) }).toMatchObject({ command, status: 4 });
    expect(JSON.parse(heddle("kv", "get", "nothing", "--json").stderr)).toMatchObject({
      error: { code: "CLI_NOT_FOUND" },
    });
    expect(running("up")).toMatchObject({
      status: 1,
      stderr: expect.stringContaining("DAEMON_ALREADY_RUNNING"),
    });
    expect(asNobody("status")).toMatchObject({ status: 3, stderr: expect.stringContaining("root") });
    expect(asNobody("down")).toMatchObject({ status: 1, stderr: expect.stringContaining("CLI_PERMISSION") });
    expect(process.running).toBe(true);
  });

  test("killed with -9 starts again with everything it acknowledged, and stops without waiting for a timeout", async () => {
    await current?.killHard();
    const process = await up(endlessTimers);
    expect(heddle("kv", "get", "greeting").stdout).toBe("hello");
    expect(await process.stop(60_000)).toBe(0);
    expect(readdirSync(host.runDir)).toEqual([]);
  });

  test("down --dry-run changes nothing; --purge leaves the host as it was, and can be repeated", async () => {
    const process = await up();
    await joined(host);
    const whileRunning = host.snapshot();
    const plan = running("down", "--purge", "--dry-run");
    expect(plan).toMatchObject({ status: 0, stdout: expect.stringContaining("stop heddle up") });
    expect(difference(whileRunning, host.snapshot())).toEqual([]);
    expect(process.running).toBe(true);

    const misled = host.tryRun(host.heddle("down", "--purge", "--data-dir", `${host.dataDir}-typo`));
    expect(misled).toMatchObject({ status: 1, stderr: expect.stringContaining("with --data-dir") });
    expect([process.running, difference(whileRunning, host.snapshot())]).toEqual([true, []]);

    expect(running("down", "--purge", "--json").status).toBe(0);
    expect(await process.ended).toBe(0);
    expect(difference(before, host.snapshot())).toEqual([]);
    expect(running("down", "--purge")).toMatchObject({
      status: 0,
      stdout: expect.stringContaining("nothing to do"),
    });
  });

  test("a purge after the loss of the journal needs --force", async () => {
    const process = await up();
    await joined(host);
    await process.stop();
    const journal = journalPath(host.dataDir);
    renameSync(journal, `${host.dataDir}/aside`);
    expect(running("down", "--purge")).toMatchObject({
      status: 1,
      stderr: expect.stringContaining("--force"),
    });
    expect(running("down", "--purge", "--force").stdout).toContain("nft delete table inet heddle\n");
    renameSync(`${host.dataDir}/aside`, journal);
    expect(running("down", "--purge").status).toBe(0);
    expect(difference(before, host.snapshot())).toEqual([]);
  });

  test("is not kept alive by the timeouts of a first start and of a status request", async () => {
    const process = await up(endlessTimers);
    await joined(host);
    expect(await process.stop(60_000)).toBe(0);
  });
});
