/** Settings from files, and changed while the process runs, as an operator meets them. */
import { chownSync, copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { testAuthority } from "../fixtures/certificates.ts";
import { type Background, type Finished, ready, waitFor } from "../lab/command.ts";
import { heddleCommand } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { joined } from "./conditions.ts";

const directory = mkdtempSync(join(tmpdir(), "heddle-settings-"));
const [config, cert, key, token] = ["heddle.yaml", "cert.pem", "key.pem", "token"].map((name) =>
  join(directory, name),
) as [string, string, string, string];

let lab: Lab;
let host: Host;
let up: Background;

const settings = (...more: readonly string[]) =>
  writeFileSync(
    config,
    `\uFEFF${[`data-dir: ${host.dataDir}`, "node: h1", "docker: false", ...more].join("\r\n")}\r\n`,
  );

function heddle(...args: readonly string[]): Finished {
  return host.tryRun(host.heddle(...args));
}

/** Resolves when the text appears in new log output. */
async function logged(action: () => void, text: string): Promise<void> {
  const before = up.stderr.length;
  action();
  await waitFor(`"${text}" in the log`, () => up.stderr.slice(before).includes(text) || undefined);
}

beforeAll(async () => {
  lab = new Lab();
  host = lab.addHost("h1", 1);
  const pair = await (await testAuthority()).serve();
  writeFileSync(cert, pair.cert);
  writeFileSync(key, pair.key);
  writeFileSync(token, "\uFEFFsecret\r\n");
  settings("https: 127.0.0.1:8501", `https-cert: ${cert}`, `https-key: ${key}`, `acl-token-file: ${token}`);
  up = host.start(host.heddle("up", "--config", config));
  await waitFor("heddle up", () => up.stdout.includes("ENDPOINT") || !up.running || undefined);
  expect(up.running, up.stderr).toBe(true);
  await joined(host);
});
afterAll(async () => {
  await lab?.dispose();
  rmSync(directory, { recursive: true, force: true });
});

test("a process takes them from its file", () => {
  expect(up.stdout).toContain("https://127.0.0.1:8501");
  expect(heddle("status").stdout).toContain("heddle up");
});

test("SIGHUP reads them again, and names what needs a restart", async () => {
  settings(
    "https: 127.0.0.1:8501",
    `https-cert: ${cert}`,
    `https-key: ${key}`,
    "log-level: debug",
    "zone: b",
  );
  await logged(() => up.kill("SIGHUP"), '"settings":["zone"]');
  settings("log-level: loud");
  await logged(() => up.kill("SIGHUP"), "line 4: log-level: Allowed choices are");
  expect(up.running).toBe(true);
});

test("heddle reload and the status report a wrong file until it is corrected", () => {
  const mistake = "line 4: log-level: Allowed choices are";
  expect(heddle("reload")).toMatchObject({ status: 1, stderr: expect.stringContaining(mistake) });
  expect(heddle("status").stdout).toMatch(new RegExp(`^configuration +degraded .*${mistake}`, "m"));
  settings("https: 127.0.0.1:8501", `https-cert: ${cert}`, `https-key: ${key}`, "zone: b");
  expect(heddle("reload").stdout).toBe("reloaded heddle up; restart it to apply zone\n");
});

test("an emptied certificate leaves the previous one in use, and is refused at a start", async () => {
  const read = () => host.tryRun(["curl", "-sk", "https://127.0.0.1:8501/v1/status/leader"]);
  expect(read().status).toBe(0);
  copyFileSync(cert, `${cert}.kept`);
  await logged(() => {
    writeFileSync(cert, "");
    up.kill("SIGHUP");
  }, "cert.pem: it holds no certificate");
  expect(read().status).toBe(0);
  const flags = ["--https", ":8502", "--https-cert", cert, "--https-key", key, "--store", "memory"];
  const places = ["--data-dir", directory, "--run-dir", directory, "--http", "127.0.0.1:8599"];
  expect(host.tryRun(heddleCommand("server", ...flags, ...places, "--grpc", "127.0.0.1:8598"))).toMatchObject(
    {
      status: 2,
      stderr: expect.stringContaining("it holds no certificate"),
    },
  );
  copyFileSync(`${cert}.kept`, cert);
});

test("values come from a file or standard input, and a missing key is reported", () => {
  const file = join(directory, "value");
  writeFileSync(file, "from a file");
  expect(heddle("kv", "put", "redis", `@${file}`).status).toBe(0);
  expect(heddle("kv", "get", "redis").stdout).toBe("from a file");
  expect(host.tryRun(host.heddle("kv", "put", "redis", "-"), { input: "piped" }).status).toBe(0);
  expect(heddle("kv", "get", "redis").stdout).toBe("piped");
  expect(heddle("kv", "rm", "redis").status).toBe(0);
  expect(heddle("kv", "rm", "redis")).toMatchObject({
    status: 4,
    stderr: expect.stringContaining("no such key"),
  });
});

test("a name that DNS cannot carry does not resolve, and services are listed once", async () => {
  expect(heddle("dns", "my shop.service.consul")).toMatchObject({
    status: 4,
    stdout: expect.stringContaining("NXDOMAIN"),
  });
  for (const [Name, ID] of [
    ["Web", "a"],
    ["web", "b\u001b[2J"],
  ])
    host.run([
      "curl",
      "-sf",
      "-X",
      "PUT",
      "-d",
      JSON.stringify({ Name, ID }),
      "http://127.0.0.1:8500/v1/agent/service/register",
    ]);
  const lines = () => heddle("service", "ls").stdout.trim().split("\n");
  await expect
    .poll(lines)
    .toEqual([
      expect.any(String),
      expect.stringContaining(" a "),
      expect.stringContaining("b\\x1b[2J"),
      expect.stringMatching(/^consul +consul .* passing$/),
    ]);
});

test("down tells a user who may not read the file to run it as root", () => {
  const asNobody = ["setpriv", "--reuid", "65534", "--clear-groups"];
  expect(host.tryRun([...asNobody, ...host.heddle("down", "--config", config)]).stderr).toContain(
    "permission denied; run the command as root",
  );
});

test("down ends what the file started, without a warning in its log", async () => {
  const before = up.stderr.length;
  expect(heddle("down", "--config", config).status).toBe(0);
  expect(await up.ended).toBe(0);
  expect(up.stderr.slice(before)).not.toMatch(/"level":[45]0/);
  expect(readFileSync(config, "utf8")).toContain("data-dir");
});

test("a server that listens on all addresses needs no privileges", async () => {
  const folder = mkdtempSync("/tmp/nobody-");
  chownSync(folder, 65534, 65534);
  const options = ["--grpc", "0.0.0.0:8502", "--data-dir", folder, "--run-dir", folder, "--json"];
  const asNobody = ["setpriv", "--reuid", "65534", "--clear-groups"];
  const server = host.start([...asNobody, ...host.heddle("server"), ...options]);
  await ready(server);
  expect(host.run(["curl", "-s", "127.0.0.1:8500/v1/catalog/service/consul"])).toContain(host.address);
  await server.stop();
});
