/**
 * The commands for backups with every kind of path that a shell can offer, with wrong input, and with a backup that is a year
 * old. All devices and links are the test's own. Each test builds on the previous one.
 */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import type { FabricStatus } from "../../api/index.ts";
import { suiteDirectory } from "../fixtures/directory.ts";
import { run, tryRun, waitFor } from "../lab/command.ts";
import { Fabric } from "../lab/fabric.ts";
import { heddleCommand } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { askApi } from "../lab/local-api.ts";
import { requireSandbox } from "../world.ts";

/** Reading 400 MB twice takes about 20 s of CPU time, of which the file may get a fifth. */
const timeoutMs = 240_000;
vi.setConfig({ testTimeout: timeoutMs });

const folder = suiteDirectory();
const yearMs = 366 * 24 * 3600_000;
const memoryKibMax = 256 * 1024;
let lab: Lab;
let fabric: Fabric;
let server: Host;
let node: Host;

/** `$heddle` is `heddle snapshot` on the server. */
const sh = (line: string) =>
  server.tryRun(["bash", "-e", "-o", "pipefail", "-c", `cd ${folder}; ${line}`], {
    env: { heddle: heddleCommand("snapshot").join(" "), HEDDLE_RUN_DIR: server.runDir },
    timeoutMs,
  });
const curl = (path: string, ...flags: readonly string[]) => [
  "curl",
  "-sS",
  ...flags,
  `127.0.0.1:8500/v1/${path}`,
];
const onServer = (...args: readonly string[]) => server.run(server.heddle(...args));
const problems = () => askApi<FabricStatus>(server, "status/fabric").problems;

/** Last year's token of ephemeral nodes has expired, which the status says. */
async function removeEndedToken(): Promise<void> {
  const { fix } = await waitFor("the warning", () =>
    problems().find(({ code }) => code === "join-token-expiring"),
  );
  onServer(...(/`heddle (token rm \w+)`/.exec(fix)?.[1] ?? "").split(" "));
}

beforeAll(async () => {
  requireSandbox();
  run(["mount", "-t", "tmpfs", "tmpfs", folder]);
  lab = new Lab();
  server = lab.addHost("h1", 1);
  node = lab.addHost("h2", 1);
  fabric = new Fabric(server);
  // The fabric is founded a year ago. No other machine connects then, so the time of the TLS library does not matter.
  const lastYear = join(folder, "last-year");
  writeFileSync(`${lastYear}.cjs`, `const { now } = Date; Date.now = () => now() - ${yearMs};`);
  const script = `#!/bin/sh\nNODE_OPTIONS="--require ${lastYear}.cjs" exec ${heddleCommand().join(" ")} "$@"\n`;
  writeFileSync(lastYear, script, { mode: 0o755 });
  fabric.programOf = () => lastYear;
  await fabric.startServer();
  onServer("kv", "put", "color", "blue");
  onServer("token", "create", "--ephemeral", "--ttl", "720h");
  server.run(["curl", "-fsS", "-XPUT", "127.0.0.1:8510/v1/heddle/kv/passing?ttl=1h"]);
  onServer("snapshot", "save", "--all", join(folder, "old"));
  await fabric.server.stop();
  fabric.programOf = () => undefined;
  await fabric.startServer();
  await fabric.startAgent(node);
  const own = "mkfifo pipe; mknod null c 1 3; mknod zero c 1 5; mknod full c 1 7; ln -s /proc/self/fd fd";
  expect(sh(`${own}; ln -s fd/0 stdin; ln -s fd/1 stdout; $heddle save --user-data user`).stderr).toBe("");
});
afterAll(async () => {
  await lab?.dispose();
  tryRun(["umount", "-l", folder]);
});

test.each([
  ["a named pipe", "cat pipe >got & $heddle save --all pipe; wait $!; test -p pipe"],
  ["a process substitution", "$heddle save --all >(cat >got); wait $!"],
  ["standard output as a pipe", "$heddle save --all stdout | cat >got; test -L stdout"],
  ["standard output as a file", "touch got; ln got same; $heddle save --all stdout >got; cmp got same"],
  ["a copy of standard output", "$heddle save --all fd/7 7>&1 | cat >got"],
  ["a link", "touch got; ln -s got link; $heddle save --all link; test -L link"],
  ["dangling links", "mkdir in; ln -s ../got in/b; ln -s in/b a; $heddle save --all a; test -L a -a -L in/b"],
  ["a mounted file", "touch got m; unshare -m sh -ec 'mount --bind got m; $heddle save --all m'"],
])("save writes through %s", (_, line) => {
  const { status, stdout, stderr } = sh(`rm -f got; ${line}; $heddle inspect got`);
  expect({ status, stdout }, stderr).toEqual({
    status: 0,
    stdout: expect.stringContaining("complete store"),
  });
});

test.each([
  ["a full device", "$heddle save full", "no space left"],
  ["a closed pipe", "exec 7> >(true); wait $!; $heddle save fd/7", "broken pipe"],
  ["a descriptor that is not open", "$heddle save fd/63", "no such file"],
  ["a loop of links", "ln -s loop loop; $heddle save loop", "too many symbolic links"],
  [
    "a file that takes only a part",
    "trap '' XFSZ; prlimit --fsize=100 $heddle save - >part 2> >(cat >&2)",
    "too large",
  ],
])("save fails with %s", (_, line, reason) => {
  expect(sh(line)).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(new RegExp(`${reason}.*FILES_WRITE_FAILED`)),
  });
});

test("no descriptor of Node itself swallows a backup", () => {
  expect(sh("for n in 3 4 5 6 7; do if $heddle save fd/$n; then exit 1; fi; done").status).toBe(0);
  expect(sh("for n in 3 4 5 6 7; do $heddle inspect fd/$n || echo $?; done").stdout).toBe("2\n".repeat(5));
});

test("a store in memory is neither saved nor restored", () => {
  const restore = "$heddle save --all - | $heddle restore - --store memory";
  for (const line of ["$heddle save --all --store memory lost", restore])
    expect(sh(line).stderr, line).toContain("name a lasting store");
});

test("a null device stays, and its backup does not count", () => {
  expect(sh("$heddle save --all null; test -c null").stdout).toContain("not kept");
  expect(askApi<FabricStatus>(server, "status/fabric").backups?.[0]?.file).not.toContain("null");
});

test.each([
  "cat user >pipe & $heddle restore --yes pipe",
  "$heddle restore --yes <(cat user)",
  "cat user | $heddle restore --yes stdin",
  "$heddle restore stdin --key color <user",
])("a restore works as `%s`", (line) => {
  onServer("kv", "put", "color", "red");
  expect(sh(line)).toMatchObject({ status: 0, stderr: "" });
  expect(onServer("kv", "get", "color")).toContain("blue");
});

test("wrong input is refused while its writer is silent or goes on", () => {
  const silent = "exec 7<>pipe; head -c 100 zero >&7; $heddle inspect pipe 7>&-";
  for (const line of ["$heddle restore zero", silent, "truncate -s 3G huge; $heddle restore huge"])
    expect(sh(line).stderr, line).toContain("API_SNAPSHOT_DAMAGED");
});

/** Prints the head of a snapshot, and then 400 MB of valid records without an end. */
const endless = `{ $heddle save --all - 2>&- | gunzip | sed -n 1p; yes '{"key":"kv/a","value":"${"A".repeat(1000)}"}' | head -c 400M; }`;

test("the command and the server refuse a large wrong input with little memory", () => {
  const peak = 'process.on("exit", () => console.log(process.resourceUsage().maxRSS))';
  writeFileSync(join(folder, "peak.cjs"), peak);
  const { stdout, stderr } = sh(`${endless} | NODE_OPTIONS="--require ./peak.cjs" $heddle restore -`);
  expect(stderr).toContain("the file is incomplete");
  expect(Number(stdout)).toBeLessThan(memoryKibMax);
  const upload = (host: Host, socket: string) =>
    `curl -sS -T - --unix-socket ${join(host.runDir, socket)} localhost/v1/snapshot`;
  expect(sh(`${endless} | ${upload(server, "server.sock")}`).stdout).toContain("is incomplete");
  const zeros = (host: Host, socket: string) =>
    host.tryRun(["sh", "-c", `${upload(host, socket)} <${folder}/zero`]);
  expect(zeros(server, "server.sock").stdout).toContain("not a snapshot");
  expect(zeros(node, "api.sock").stdout).toContain("not a snapshot");
  const status = readFileSync(`/proc/${fabric.server.pid}/status`, "utf8");
  expect(Number(/VmHWM:\s*(\d+)/.exec(status)?.[1])).toBeLessThan(memoryKibMax);
});

test("a backup-command that is invalid YAML or leaves a job spares the backup, and the advice cures it", async () => {
  const job = (command: string) => {
    writeFileSync(join(folder, "job.yaml"), `backup-command: ${command}\n`);
    return sh("rm -f hourly; $heddle save --all --every 1h --config job.yaml hourly");
  };
  await removeEndedToken();
  const command = 'echo -H "Authorization: Bearer x" >said';
  expect(job(command).stderr).toContain("put the whole command in single quotes");
  expect(sh("$heddle inspect hourly").status).toBe(0);
  await expect.poll(problems, { interval: 500 }).toMatchObject([{ code: "backup-command-failed" }]);
  expect(job(`'${command}'`).status).toBe(0);
  expect(job("sleep 600 &").stderr).toContain("add `wait $!`");
  expect(job("sleep 0.1 & wait $!").status).toBe(0);
  expect(job("setsid sleep 5 &").status).toBe(0);
  onServer("snapshot", "unwatch");
});

test("a backup that is a year old restores, and the node and its waiting clients notice", async () => {
  node.run(curl("kv/color?n=[1-100]", "-XPUT", "-d", "red"));
  const index = /^x-consul-index: (\d+)/im.exec(node.run(curl("kv/color", "-i")))?.[1];
  const query = curl(`kv/color?raw&index=${index}`, "-f").map((word) => `'${word}'`);
  const waiting = node.start([
    "sh",
    "-c",
    `for n in $(seq 200); do ${query.join(" ")} && break; sleep .3; done`,
  ]);
  const watching = node.start(node.heddle("watch", "--type", "key", "--key", "color", "--follow"));
  await waitFor("the first value", () => watching.stdout.includes(btoa("red")));
  await fabric.server.killHard();
  const store = join(server.dataDir, "store.sqlite");
  for (const suffix of ["", "-wal", "-shm"]) rmSync(store + suffix, { force: true });
  const restored = sh(`$heddle inspect old; $heddle restore <(cat old) --store sqlite:${store}`);
  expect(Date.now() - Date.parse(/\d{4}-\S+Z/.exec(restored.stdout)?.[0] ?? "")).toBeGreaterThan(yearMs);
  await fabric.startServer();
  await waitFor("the node's report", () => askApi<{ nodes: unknown[] }>(server, "recovery").nodes[0]);
  onServer("recover", "finish");
  await expect.poll(() => waiting.stdout, { timeout: 40_000 }).toBe("blue");
  await expect.poll(() => watching.stdout, { timeout: 20_000 }).toContain(btoa("blue"));
  expect(node.run(curl("kv/passing"))).toBe("");
  expect(node.run(curl("kv/color", "-XPUT", "-d", "green"))).toContain("true");
  await removeEndedToken();
  await expect.poll(problems, { interval: 500 }).toEqual([]);
});
