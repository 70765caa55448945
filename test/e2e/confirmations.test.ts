/**
 * Every command that deletes or replaces what its user did not name lists that, and changes nothing without a yes.
 * cli/confirm.test.ts classifies the commands.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { shellWord } from "../../base/text/index.ts";
import { rootToken } from "../fixtures/declared-fabric.ts";
import { commands } from "../fuzz/command-calls.ts";
import { waitFor } from "../lab/command.ts";
import { Fabric } from "../lab/fabric.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { requireSandbox } from "../world.ts";

vi.setConfig({ testTimeout: 120_000 });

let lab: Lab;
let fabric: Fabric;
let server: Host;

const attempt = (...args: readonly string[]) => server.tryRun(server.heddle(...args));
const heddle = (...args: readonly string[]) => server.run(server.heddle(...args));
const http = (path: string, ...options: readonly string[]) =>
  server.run([
    "curl",
    "-sS",
    "--unix-socket",
    join(server.runDir, "server.sock"),
    ...options,
    `http://localhost/v1/${path}`,
  ]);
const put = (key: string, value = "1") => http(`kv/${key}`, "-X", "PUT", "-d", value);
const has = (path: string, text: string) => () => http(path).includes(text);
const hasKey = (key: string) => has("kv/?keys", `"${key}"`);

function declaration(set: string, ...keys: readonly string[]): string {
  const path = join(server.dataDir, `${set}.json`);
  writeFileSync(path, JSON.stringify({ set, keys: Object.fromEntries(keys.map((key) => [key, "1"])) }));
  return path;
}

function snapshot(): string {
  const path = join(server.dataDir, "user.snap");
  http("snapshot", "-o", path);
  return path;
}

/** Returns a token of the tenant `lab`, and one that it has created. */
function tokenPair(): readonly [string, string] {
  const first = JSON.parse(heddle("tenant", "token", "create", "--tenant", "lab", "--json"));
  const create = server.heddle("tenant", "token", "create", "--json", "--http", "http://127.0.0.1:8500");
  return [first.id, JSON.parse(server.run(create, { env: { HEDDLE_TOKEN: first.secret } })).id];
}

interface Scene {
  readonly args: readonly string[];
  /** The name of something that the arguments do not name, as the list shows it. */
  readonly lost: string;
  readonly isThere: () => boolean;
}

function revocation(): Scene {
  const [first, second] = tokenPair();
  return { args: [first], lost: second, isThere: has("heddle/tenant-tokens", second) };
}

const scenes: readonly (readonly [command: string, title: string, prepare: () => Scene | Promise<Scene>])[] =
  [
    [
      "kv rm",
      "the keys of a prefix",
      () => {
        put("orders/4711");
        return { args: ["orders/", "--recurse"], lost: "orders/4711", isThere: hasKey("orders/4711") };
      },
    ],
    [
      "snapshot restore",
      "a key that the snapshot lacks",
      () => {
        const args = [snapshot()];
        put("orders/4712");
        return { args, lost: "delete   key orders/4712", isThere: hasKey("orders/4712") };
      },
    ],
    [
      "snapshot restore",
      "the newer value of a key in a prefix",
      () => {
        put("shop/color", "blue");
        const args = [snapshot(), "--prefix", "shop/"];
        put("shop/color", "red");
        return { args, lost: "change   key shop/color", isThere: has("kv/shop/color?raw", "red") };
      },
    ],
    [
      "snapshot restore",
      "a pruned key",
      () => {
        const args = [snapshot(), "--prefix", "shop/", "--prune"];
        put("shop/size");
        return { args, lost: "delete   key shop/size", isThere: hasKey("shop/size") };
      },
    ],
    [
      "apply",
      "a member that the file no longer has",
      () => {
        heddle("apply", declaration("app", "app/a", "app/b"));
        return { args: [declaration("app", "app/a")], lost: "- key app/b", isThere: hasKey("app/b") };
      },
    ],
    ["set rm", "the members", () => ({ args: ["app"], lost: "- key app/a", isThere: hasKey("app/a") })],
    ["tenant token rm", "the tokens that the token created", revocation],
    ["acl token rm", "the tokens that the token created", revocation],
    [
      "tenant rm",
      "its keys",
      () => {
        put("lab/result");
        return { args: ["lab"], lost: "lab/result", isThere: hasKey("lab/result") };
      },
    ],
    [
      "forget",
      "the nodes that are down",
      async () => {
        const node = lab.addHost("h2", 1);
        await fabric.startAgent(node);
        await fabric.agent(node).stop();
        await waitFor("h2 to be down", () => heddle("forget", "--down", "--dry-run").includes("h2"));
        return { args: ["--down"], lost: "h2", isThere: has("heddle/nodes", '"h2"') };
      },
    ],
    [
      "node forget",
      "the addresses of a live node's containers",
      async () => {
        await fabric.startAgent(lab.addHost("h3", 1));
        return {
          args: ["h3"],
          lost: "containers lose their addresses",
          isThere: has("heddle/nodes", '"h3"'),
        };
      },
    ],
  ];

beforeAll(async () => {
  requireSandbox();
  lab = new Lab();
  server = lab.addHost("h1", 1);
  fabric = new Fabric(server);
  const tokenFile = join(server.dataDir, "admin.token");
  writeFileSync(tokenFile, rootToken);
  await fabric.startServer(
    "--acl",
    "deny",
    "--acl-initial-token-file",
    tokenFile,
    "--http",
    "127.0.0.1:8500",
  );
  await waitFor("a tenant", () => heddle("tenant", "add", "lab"));
});
afterAll(() => lab?.dispose());

test.each(scenes)("`heddle %s` asks before it destroys %s", async (command, _title, prepare) => {
  const { args, lost, isThere } = await prepare();
  const line = [...command.split(" "), ...args];
  const refused = attempt(...line);
  expect(refused).toMatchObject({ status: 2, stdout: "", stderr: expect.stringContaining(lost) });
  expect(refused.stderr).toMatch(/--dry-run, and confirm with --yes \[CLI_NOT_CONFIRMED\]/);
  expect(heddle(...line, "--dry-run", "--yes")).toContain(lost);
  expect(isThere()).toBe(true);
  heddle(...line, "--yes");
  expect(isThere()).toBe(false);
});

test("every command that asks has a scene", () => {
  const asking = commands.filter(({ command }) => command.options.some(({ long }) => long === "--yes"));
  // These need a Kubernetes cluster and the previous release: long/pods-and-containers.test.ts and long/releases.test.ts.
  const elsewhere = ["policy rm", "upgrade finish"];
  expect(new Set([...scenes.map(([command]) => command), ...elsewhere])).toEqual(
    new Set(asking.map(({ name }) => name)),
  );
});

test("at a terminal, only a yes deletes", () => {
  put("orders/4713");
  const line = server.heddle("kv", "rm", "orders/", "--recurse").map(shellWord).join(" ");
  const answer = (input: string) => server.tryRun(["script", "-qec", line, "/dev/null"], { input });
  expect(answer("\n")).toMatchObject({ status: 2, stdout: expect.stringContaining("orders/4713") });
  expect(hasKey("orders/4713")()).toBe(true);
  expect(answer("yes\n").status).toBe(0);
  expect(hasKey("orders/4713")()).toBe(false);
});

test("an empty prefix deletes nothing, even with --yes", () => {
  expect(attempt("kv", "rm", "", "--recurse", "--yes").stderr).toContain("name a prefix");
  expect(hasKey("shop/color")()).toBe(true);
});

test("a command does not ask for what its arguments name", () => {
  const file = snapshot();
  put("shop/color", "green");
  expect(heddle("snapshot", "restore", file, "--key", "shop/color")).toContain("1 changed");
  heddle("kv", "rm", "shop/color");
  expect(heddle("snapshot", "restore", file, "--prefix", "shop/")).toContain("1 created");
  heddle("apply", declaration("app", "app/a", "app/b"));
  const smaller = declaration("app", "app/a");
  const { id } = JSON.parse(heddle("plan", smaller, "--json"));
  expect(heddle("apply", smaller, "--plan", id)).toContain("1 removed");
});
