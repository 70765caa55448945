/** The npm package in an empty folder, run without this checkout and with a bare environment. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { cidrContains, parseCidr, parseIp } from "../../base/addr/index.ts";
import { joined } from "../e2e/conditions.ts";
import { CniRuntime } from "../lab/cni-runtime.ts";
import { type Finished, run, runAsync, tryRun, waitFor } from "../lab/command.ts";
import { Lab } from "../lab/lab.ts";
import { NpmRegistry } from "../lab/npm-registry.ts";
import { projectRoot } from "../rules/source-files.ts";

const lab = new Lab();
const host = lab.addHost("h1", 1);
const directory = mkdtempSync(join(tmpdir(), "heddle-npm-"));
const program = join(directory, "node_modules/.bin/heddle");
const bare = (...command: readonly string[]) => [
  "env",
  "-i",
  `PATH=${dirname(run(["sh", "-c", "command -v npm"]))}:/usr/sbin:/usr/bin:/sbin:/bin`,
  `HOME=${directory}`,
  `HEDDLE_RUN_DIR=${host.runDir}`,
  `HEDDLE_DATA_DIR=${host.dataDir}`,
  ...command,
];
let installed: string;

beforeAll(async () => {
  const registry = await NpmRegistry.start();
  try {
    run(["npm", "--prefix", projectRoot, "pack", projectRoot, "--silent", "--pack-destination", directory]);
    const [archive = ""] = readdirSync(directory).filter((name) => name.endsWith(".tgz"));
    mkdirSync(join(directory, "node_modules"));
    const options = ["--registry", registry.url, "--no-audit", "--no-fund", "--no-update-notifier"];
    const install = bare("npm", "--prefix", directory, "install", ...options, join(directory, archive));
    const { status, stdout, stderr } = await runAsync(install, { timeoutMs: 120_000 });
    installed = stdout + stderr;
    expect(status, installed).toBe(0);
  } finally {
    registry.close();
  }
});

afterAll(async () => {
  await lab.dispose();
  rmSync(directory, { recursive: true, force: true });
});

test("npm installs it without a warning, and with three packages", () => {
  expect(installed).not.toMatch(/warn/i);
  expect(installed).toMatch(/^added 3 packages/m);
  const root = join(directory, "node_modules/heddle");
  const typeScript = run(["find", root, "-name", "*.ts"]);
  expect(typeScript, "the exported types, and no source").toBe(`${root}/dist/release/declaration.d.ts\n`);
});

test("it runs, answers for a service, and gives a container an address", async () => {
  const up = host.start(bare(program, "up", "--no-docker"));
  await waitFor("Heddle to be ready", () => {
    if (!up.running) throw new Error(up.stderr);
    return up.stdout.includes("ENDPOINT") || undefined;
  });
  await joined(host);
  expect(up.stdout).toContain(`${program} kv get greeting`);
  const web = JSON.stringify({ Name: "web", Address: "192.0.2.8", Port: 80 });
  host.run(["curl", "-sf", "-X", "PUT", "-d", "hello", "http://127.0.0.1:8500/v1/kv/greeting"]);
  host.run(["curl", "-sf", "-X", "PUT", "-d", web, "http://127.0.0.1:8500/v1/agent/service/register"]);
  expect(host.run(bare(program, "kv", "get", "greeting"))).toBe("hello");
  const dig = ["dig", "+short", "@127.0.0.1", "-p", "8600", "web.service.consul"];
  await waitFor("the service", () => host.run(dig) === "192.0.2.8\n" || undefined);
  const module = join(directory, "peers.ts");
  writeFileSync(join(directory, "heddle.d.ts"), host.run(bare(program, "render", "--types")));
  writeFileSync(
    module,
    `import type { Render } from "./heddle.d.ts";
const render: Render = ({ service }) => service("web").map(({ hostPort }) => hostPort).join();
export default render;`,
  );
  expect(host.run(bare(program, "render", module, "--dry-run"))).toBe("192.0.2.8:80");
  host.run(bare(program, "cni", "install", "--bin-dir", host.binDir, "--conf-dir", host.confDir));
  const enter = ["nsenter", `--net=${host.netns}`];
  const runtime = new CniRuntime({ binDirs: [host.binDir], conf: host.confDir, enter });
  const { ips } = await runtime.add(host.addContainer("c1").attachment);
  const [, pool = ""] = /^container addresses +([\d./]+)/m.exec(up.stdout) ?? [];
  const [ip = ""] = ips?.[0]?.address.split("/") ?? [];
  expect(cidrContains(parseCidr(pool), parseIp(ip))).toBe(true);
  await up.stop();
  expect(host.run(bare(program, "down", "--purge", "--yes"))).toContain("ip link del");
});

test.each(["18.19.0", "24.21.0", "25.9.0"])("Node %s is refused in one sentence", (version) => {
  const { status, stderr } = checkNode(version);
  expect(status).toBe(1);
  expect(stderr).toMatch(new RegExp(`^heddle: Node ${version} cannot run Heddle; install Node 26.*\\n$`));
});

test.each(["26.0.0", "27.1.0"])("Node %s is accepted", (version) => {
  expect(checkNode(version)).toMatchObject({ status: 0, stderr: "" });
});

function checkNode(version: string): Finished {
  const check = join(directory, "node_modules/heddle/cli/fit-node.cjs");
  const code = `Object.defineProperty(process, "version", { value: "v${version}" }); require("${check}")`;
  return tryRun([process.execPath, "-e", code]);
}
