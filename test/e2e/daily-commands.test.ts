/** Everyday commands, as users of `consul` expect them: keys, events, watches, locks and ACLs. */
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Background, type Finished, waitFor } from "../lab/command.ts";
import { commandPoll, heddleCommand } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";

const directory = mkdtempSync(join(tmpdir(), "heddle-daily-"));
const inDirectory = (name: string) => join(directory, name);

let lab: Lab;
let host: Host;
let up: Background;

function heddle(...args: readonly string[]): Finished {
  return host.tryRun(host.heddle(...args));
}

/** A command that runs another one, whose arguments come last. */
function wrapper(name: string, ...args: readonly string[]): string[] {
  return heddleCommand(name, "--run-dir", host.runDir, ...args);
}

function json<T>(...args: readonly string[]): T {
  const { status, stdout, stderr } = heddle(...args, "--json");
  expect({ args, status, stderr }).toEqual({ args, status: 0, stderr: "" });
  return JSON.parse(stdout) as T;
}

const contentOf = (name: string) =>
  existsSync(inDirectory(name)) ? readFileSync(inDirectory(name), "utf8") : "";

beforeAll(async () => {
  lab = new Lab();
  host = lab.addHost("h1", 1);
  const flags = ["--node", "h1", "--no-docker", "--data-dir", host.dataDir, "--services-dir", directory];
  up = host.start(host.heddle("up", ...flags, "--node-meta", "rack=7", "--acl", "allow"));
  // On a busy machine, the node may join after its first line.
  await waitFor("heddle up", () => up.stdout.includes("ENDPOINT") || !up.running || undefined);
  expect(up.running, up.stderr).toBe(true);
  await waitFor("the node to join", () => /^h1 +yes/m.test(heddle("node", "ls").stdout) || undefined);
});
afterAll(async () => {
  await lab?.dispose();
  rmSync(directory, { recursive: true, force: true });
});

test("keys move between stores as JSON, in Consul's form", () => {
  const exported = `[
	{
		"key": "config/color",
		"flags": 18446744073709551615,
		"value": "Ymx1ZQ=="
	},
	{
		"key": "config/empty",
		"flags": 0,
		"value": ""
	}
]
`;
  writeFileSync(inDirectory("keys.txt"), `\uFEFF${exported}`);
  expect(heddle("kv", "import", `@${inDirectory("keys.txt")}`)).toMatchObject({
    status: 0,
    stdout: "imported 2 keys\n",
  });
  expect(heddle("kv", "export", "config/").stdout).toBe(exported);
  for (const prefix of ["/", "/config"]) expect(heddle("kv", "export", prefix).stdout).toBe(exported);
  expect(heddle("kv", "get", "config/", "--recurse").stdout).toBe("config/color:blue\nconfig/empty:\n");
  expect(host.tryRun(host.heddle("kv", "import", "--prefix", "old/"), { input: exported }).status).toBe(0);
  expect(heddle("kv", "get", "old/config/color").stdout).toBe("blue");
  expect(heddle("kv", "export", "nothing/").stdout).toBe("[]\n");
  expect(heddle("kv", "import", '[{"key": "a", "value": "blue!"}]')).toMatchObject({ status: 2 });
});

test("standard input has the limit and the encodings of a file", () => {
  const piped = (source: string, ...args: readonly string[]) =>
    host.tryRun(["sh", "-c", `"$@" <${source}`, "sh", ...host.heddle(...args)]);
  expect(piped("/dev/zero", "kv", "put", "endless", "-")).toMatchObject({
    status: 2,
    stderr: expect.stringContaining("read standard input: it has more than 4 MiB"),
  });
  writeFileSync(inDirectory("utf16.txt"), '\uFEFF[{"key": "wide/a", "value": ""}]', "utf16le");
  expect(piped(inDirectory("utf16.txt"), "kv", "import").stdout).toBe("imported 1 key\n");
});

test("JSON of keys has escapes for what a terminal would execute", () => {
  heddle("kv", "put", "odd/\u009b2J\u202e", "1");
  for (const args of [
    ["kv", "export", "odd/"],
    ["watch", "--type", "keyprefix", "--prefix", "odd/"],
  ])
    expect(heddle(...args).stdout).toContain(String.raw`"odd/\u009b2J\u202e"`);
});

test("a registration prints the agent's warnings", () => {
  expect(heddle("service", "register", "--name", "my.db")).toMatchObject({
    status: 0,
    stderr: expect.stringContaining('service "my.db" has no DNS name'),
  });
  heddle("service", "deregister", "my.db");
});

test("a failing check is in the log, and in the tables with its output and age", async () => {
  const put = (path: string, body: object) =>
    host.run(["curl", "-sf", "-XPUT", "-d", JSON.stringify(body), `127.0.0.1:8500/v1/${path}`]);
  put("agent/service/register", { Name: "cart", Port: 80, Tags: ["v2"], Check: { TTL: "1h" } });
  for (const Status of ["passing", "critical"]) {
    put("agent/check/update/service:cart", { Status, Output: "disk\nfull" });
    put("catalog/register", {
      Node: "nas",
      Address: "192.0.2.9",
      Check: { CheckID: "raid", Name: "raid", Status },
    });
  }
  await expect
    .poll(() => heddle("check", "list", "--status", "critical", "--node", "h1").stdout, commandPoll)
    .toMatch(/^NODE .*\nh1 +cart +service:cart +critical +\d+ s +disk full\n$/);
  expect(heddle("service", "show", "cart").stdout).toMatch(
    /^service cart: 1 instance, 1 critical\n.*tags +v2\n.*service:cart: critical for \d+ s\n +disk\n +full\n$/s,
  );
  const logged = () =>
    up.stderr
      .split("\n")
      .filter((line) => line.includes('"check is '))
      .map((line) => JSON.parse(line));
  await expect.poll(logged).toMatchObject([
    { level: 30, check: "service:cart" },
    { level: 40, check: "service:cart", output: "disk\nfull" },
    { level: 40, check: "raid", node: "nas" },
  ]);
  put("catalog/deregister", { Node: "nas" });
  expect(heddle("service", "show", "nothing")).toMatchObject({ status: 4 });
});

test("a redirected token is alone in its file", () => {
  expect(heddle("token", "create", "--datacenter", "dc2")).toMatchObject({
    stdout: expect.stringMatching(/^\S+\n$/),
    stderr: expect.stringContaining("heddle link add"),
  });
});

test("nodes have their metadata", () => {
  const nodes = (filter: string) =>
    host.run(["curl", "-s", `http://127.0.0.1:8500/v1/catalog/nodes?node-meta=${filter}`]);
  expect(JSON.parse(nodes("rack:7"))).toMatchObject([{ Node: "h1", Meta: { rack: "7" } }]);
  expect(JSON.parse(nodes("rack:8"))).toEqual([]);
});

test("a watch prints a value once, or runs a command for each change", async () => {
  expect(heddle("watch", "--type", "key", "--key", "config/color").stdout).toMatch(
    /^\{.*"Flags":18446744073709551615.*"Value":"Ymx1ZQ=="/,
  );
  const command = `cat >> ${inDirectory("changes")}`;
  const watch = host.start(wrapper("watch", "--type", "keyprefix", "--prefix", "app/", command));
  await waitFor("the first view", () => contentOf("changes") === "[]\n" || undefined);
  heddle("kv", "put", "app/mode", "dark");
  await waitFor("the change", () => contentOf("changes").includes('"Key":"app/mode"') || undefined);
  watch.kill("SIGTERM");
  await watch.ended;
});

test("events reach their watchers once", async () => {
  heddle("event", "fire", "deploy", "1.0");
  const watch = host.start(host.heddle("watch", "--type", "event", "--name", "deploy", "--follow"));
  await waitFor("the event before the watch", () => watch.stdout.includes("\n") || undefined);
  expect(heddle("event", "fire", "deploy", "2.0")).toMatchObject({
    status: 0,
    stdout: expect.stringMatching(/^sent event /),
  });
  await waitFor("the new event", () => watch.stdout.split("\n").length > 2 || undefined);
  const payloads = watch.stdout
    .trim()
    .split("\n")
    .map((line) => (JSON.parse(line) as { Payload: string }[]).map((event) => atob(event.Payload)));
  expect(payloads).toEqual([["1.0"], ["2.0"]]);
  watch.kill("SIGTERM");
  await watch.ended;
  expect(heddle("event", "ls", "--name", "deploy").stdout).toMatch(/deploy +1\.0[\s\S]*deploy +2\.0/);
});

test("a definition file's sidecar is refused, and its OutputMaxSize is followed", () => {
  const file = inDirectory(".terse.json");
  const register = (more: object) => {
    const check = { ttl: "1h", output_max_size: 8 };
    writeFileSync(file, JSON.stringify({ service: { name: "terse", check, ...more } }));
    return heddle("service", "register", file);
  };
  const curl = (path: string, ...args: readonly string[]) =>
    host.run(["curl", "-sf", ...args, `127.0.0.1:8500/v1/agent/${path}`]);
  expect(register({ connect: { sidecar_service: {} } }).stderr).toContain("remove connect.sidecar_service");
  expect(curl("services")).not.toContain("terse");
  expect(register({ connect: {} }).status).toBe(0);
  curl("check/pass/service:terse?note=0123456789abcdef", "-XPUT");
  expect(JSON.parse(curl("checks"))["service:terse"].Output).toBe("01234567");
  heddle("service", "deregister", file);
});

test("a lock lets one command run at a time, and passes on its status", async () => {
  const first = host.start(
    wrapper("lock", "locks/job", "sh", "-c", `echo held > ${inDirectory("lock")}; exec sleep 60`),
  );
  await waitFor("the lock", () => contentOf("lock") === "held\n" || undefined);
  expect(host.tryRun(wrapper("lock", "--timeout", "1s", "locks/job", "true"))).toMatchObject({
    status: 1,
    stderr: expect.stringContaining("another session holds it"),
  });
  first.kill("SIGTERM");
  expect(await first.ended).toBe(143);
  expect(host.tryRun(wrapper("lock", "locks/job", "exit 7")).status).toBe(7);
  expect(host.tryRun(wrapper("lock", "locks/job", "sh", "-c", "echo $CONSUL_LOCK_HELD")).stdout).toBe(
    "true\n",
  );
  expect(heddle("kv", "ls", "locks/").stdout).toBe("");
});

test.each(["SIGQUIT", "SIGUSR2", "SIGALRM"] as const)(
  "a lock passes %s on to its command",
  async (signal) => {
    const line = `trap 'exit 9' ${signal.slice(3)}; echo held > ${inDirectory(signal)}; sleep 60 & wait`;
    const holder = host.start(wrapper("lock", `locks/${signal}`, "sh", "-c", line));
    await waitFor("the lock", () => contentOf(signal) === "held\n" || undefined);
    holder.kill(signal);
    expect(await holder.ended).toBe(9);
  },
);

test("a command and its children do not outlive a killed lock, even if they ignore SIGTERM", async () => {
  const line = `trap '' TERM; sleep 60 & echo $$ $! > ${inDirectory("killed")}; wait`;
  const holder = host.start(wrapper("lock", "killed/job", line));
  const pids = await waitFor("the command", () => contentOf("killed").match(/\d+/g) ?? undefined);
  const isRunning = (pid: string) =>
    /^State:\s+[^Z]/m.test(host.tryRun(["cat", `/proc/${pid}/status`]).stdout);
  expect(pids.map(isRunning)).toEqual([true, true]);
  process.kill(holder.pid, "SIGKILL");
  await waitFor("the end of the command", () => !pids.some(isRunning) || undefined);
  expect(host.tryRun(wrapper("lock", "--timeout", "1ms", "killed/job", "true")).stderr).toContain(
    "another session",
  );
  heddle("kv", "rm", "killed/job/.lock");
});

test("two commands share a semaphore, and their children end with a signal or the loss of the slot", async () => {
  const hold = (name: string) => {
    const file = inDirectory(name);
    const line = `(trap 'echo ended > ${file}; exit' TERM; (echo held > ${file}; exec sleep 600) & wait); true`;
    return host.start(wrapper("lock", "-n", "2", "locks/two", "--", line));
  };
  const first = hold("first");
  const second = hold("second");
  await waitFor("both slots", () => (contentOf("first") && contentOf("second")) || undefined);
  first.kill("SIGTERM");
  expect([await first.ended, contentOf("first")]).toEqual([143, "ended\n"]);
  heddle("kv", "rm", "locks/two/.lock");
  expect([await second.ended, contentOf("second")]).toEqual([1, "ended\n"]);
  expect(second.stderr).toContain("the lock was lost");
});

test("a file is registered with its check before its service, and with settings of Consul", () => {
  const file = inDirectory("once.txt");
  writeFileSync(
    file,
    'server = false check { name = "c" ttl = "1h" service_id = "a" } service { name = "a" }',
  );
  expect(heddle("service", "register", file)).toMatchObject({
    stdout: "registered service a, check c\n",
    stderr: expect.stringContaining("ignored settings of Consul: server"),
  });
});

test("ACL tokens get their rights from policies", async () => {
  heddle("kv", "put", "app/mode", "dark");
  heddle("kv", "put", "config/color", "blue");
  const cart = JSON.stringify({ Name: "cart", Port: 80, Check: { TTL: "1h" } });
  host.run(["curl", "-sf", "-XPUT", "-d", cart, "127.0.0.1:8500/v1/agent/service/register"]);
  await expect.poll(() => heddle("check", "ls").stdout, commandPoll).toContain("service:cart");

  const root = json<{ SecretID: string }>("acl", "bootstrap");
  expect(heddle("acl", "bootstrap")).toMatchObject({
    status: 1,
    stderr: expect.stringContaining("bootstrap"),
  });
  writeFileSync(
    inDirectory("rules.txt"),
    'key_prefix "app/" {\r\n  policy = "read"\r\n}\r\nkey_prefix "" { policy = "deny" }\r\nservice "cart" { policy = "deny" }\r\n',
  );
  expect(
    heddle("acl", "policy", "create", "--name", "app", "--rules", `@${inDirectory("rules.txt")}`).status,
  ).toBe(0);
  expect(heddle("acl", "policy", "show", "app").stdout).toContain('key_prefix "app/"');
  const token = json<{ AccessorID: string; SecretID: string }>("acl", "token", "create", "--policy", "app");
  const asToken = (...args: readonly string[]) =>
    host.tryRun([
      "env",
      `HEDDLE_TOKEN=${token.SecretID}`,
      ...host.heddle(...args, "--http", "http://127.0.0.1:8500"),
    ]);
  expect(asToken("kv", "get", "app/mode").stdout).toBe("dark");
  expect(asToken("kv", "get", "config/color")).toMatchObject({
    status: 1,
    stderr: expect.stringContaining("Permission denied"),
  });
  expect(asToken("kv", "export")).toMatchObject({
    status: 1,
    stdout: "",
    stderr: expect.stringContaining("name a prefix"),
  });
  expect(asToken("kv", "export", "app/").stdout).toContain("app/mode");
  expect(asToken("kv", "export", "nothing/")).toMatchObject({ status: 1, stdout: "" });
  for (const command of ["kv ls", "check ls", "service ls"])
    expect(asToken(...command.split(" ")).stderr).toContain("may not read are left out");
  expect(asToken("service", "show", "cart")).toMatchObject({
    status: 1,
    stderr: expect.stringContaining("the token may not read its instances"),
  });
  expect(asToken("acl", "token", "show").stdout).toContain(token.AccessorID);

  expect(heddle("acl", "policy", "update", "app", "--description", "the app").status).toBe(0);
  expect(heddle("acl", "policy", "ls").stdout).toMatch(/^app +\S+ +the app$/m);
  expect(heddle("acl", "token", "update", token.AccessorID, "--service-identity", "web").status).toBe(0);
  expect(heddle("acl", "token", "ls").stdout).toMatch(/app, service web/);
  expect(asToken("kv", "get", "app/mode").stdout).toBe("dark");
  const serverSocket = `unix:${host.runDir}/server.sock`;
  expect(
    heddle("acl", "role", "create", "--name", "ops", "--policy", "app", "--http", serverSocket).status,
  ).toBe(0);
  expect(heddle("acl", "token", "update", token.AccessorID, "--no-policy", "--role", "ops").status).toBe(0);
  expect(json("acl", "token", "ls", "--role", "ops")).toMatchObject([{ Policies: [] }]);
  expect(heddle("acl", "role", "update", "ops", "--name", "dev").stdout).toMatch(/^rights +app$/m);
  expect(asToken("kv", "get", "config/color").status).toBe(1);
  expect(heddle("acl", "role", "rm", "dev").status).toBe(0);
  expect(asToken("kv", "get", "config/color").status).toBe(0);
  expect(heddle("acl", "token", "rm", token.AccessorID).status).toBe(0);
  expect(heddle("acl", "policy", "delete", "app").status).toBe(0);
  for (const kind of ["token", "policy"])
    expect(heddle("acl", kind, "rm", "nothing")).toMatchObject({ status: 4 });
  expect(root.SecretID).toMatch(/^[0-9a-f-]{36}$/);
});
