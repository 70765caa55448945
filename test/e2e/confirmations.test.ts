/**
 * Every command that deletes or replaces what its user did not name lists that, and changes nothing without a yes.
 * cli/confirm.test.ts classifies the commands.
 */
import { statSync, writeFileSync } from "node:fs";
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

function policy(name: string, annotations = {}): object {
  const metadata = { name, namespace: "front", annotations };
  return { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata, spec: { podSelector: {} } };
}

function file(content: object): string {
  const path = join(server.dataDir, "content.json");
  writeFileSync(path, JSON.stringify(content));
  return path;
}

const isEnforced = (name: string) => () =>
  !heddle("policy", "show", `front/${name}`).includes("heddle.io/mode: audit");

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
    [
      "policy apply",
      "the enforcement of a policy",
      () => {
        heddle("policy", "apply", file(policy("db")));
        return { args: [file(policy("db")), "--audit"], lost: "front/db", isThere: isEnforced("db") };
      },
    ],
    [
      "apply",
      "the enforcement of a policy",
      () => {
        heddle("apply", file({ set: "rules", policies: [policy("web")] }));
        const args = [file({ set: "rules", policies: [policy("web", { "heddle.io/mode": "audit" })] })];
        return { args, lost: "front/web", isThere: isEnforced("web") };
      },
    ],
    [
      "bgp peer update",
      "a zone that its list no longer has",
      () => {
        heddle(..."bgp peer add tor --address 10.77.9.1 --as 65000 --zone rack1".split(" "));
        return {
          args: ["tor", "--zone", "rack2"],
          lost: "zone rack1",
          isThere: has("heddle/bgp/peers", "rack1"),
        };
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
      "encryption",
      "the protection of all paths",
      async () => {
        for (const name of ["e1", "e2"]) await fabric.startAgent(lab.addHost(name, 1));
        return { args: ["off"], lost: "e2", isThere: has("heddle/encryption", '"on"') };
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
    [
      "route update",
      "a network that its list no longer has",
      async () => {
        await fabric.startAgent(lab.addHost("h4", 1));
        heddle(..."route add 10.0.5.0/24 --via h4 --network front back".split(" "));
        const args = ["10.0.5.0/24", "--network", "front"];
        return { args, lost: "network back", isThere: has("heddle/routes", '"back"') };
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
  for (const name of ["front", "back"]) heddle("network", "create", name);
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
  // `down` needs a container: policies.test.ts. `consul finish` needs Consul's unit: long/consul-tutorial.test.ts.
  const elsewhere = ["policy rm", "upgrade finish", "down", "consul finish"];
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

test("a policy that would leave its containers open is refused, in a file and in a declaration", () => {
  const idle = { policyTypes: ["Ingress"], egress: [{ ports: [{ port: 443 }] }] };
  for (const [spec, cause] of [
    [idle, "add Egress to policyTypes"],
    [{ podSelector: { matchLabels: { app: "$APP" } } }, "fill in the template"],
    [{ ingress: [{ from: null }] }, "from has no value"],
  ] as const) {
    const open = { ...policy("open"), spec };
    expect(attempt("policy", "apply", file(open), "--yes").stderr).toContain(cause);
    expect(attempt("apply", file({ set: "open", policies: [open] }), "--yes").stderr).toContain(cause);
    expect(has("heddle/policies", '"open"')()).toBe(false);
    heddle("policy", "rm", file(open));
  }
  heddle(
    "policy",
    "apply",
    file({ ...policy("open"), spec: { ...idle, policyTypes: ["Ingress", "Egress"] } }),
  );
});

test("a declaration asks before it takes a range that this host uses", () => {
  const path = file({ set: "lan", networks: [{ name: "lan", pools: [{ cidr: "10.77.0.0/16" }] }] });
  expect(attempt("apply", path)).toMatchObject({
    status: 2,
    stderr: expect.stringContaining("10.77.0.0/16 overlaps"),
  });
  expect(has("heddle/networks", '"lan"')()).toBe(false);
});

test.each(["snapshot save -", "kv export", "plan --import"])(
  "`heddle %s > FILE` makes the file private",
  (command) => {
    const path = join(server.dataDir, command.replaceAll(" ", ""));
    const line = server
      .heddle(...command.split(" "))
      .map(shellWord)
      .join(" ");
    server.run(["sh", "-c", `umask 022; ${line} > ${shellWord(path)}`]);
    expect(statSync(path).mode & 0o777).toBe(0o600);
  },
);

test("a command names the variable of a token that the fabric does not know", () => {
  const env = { CONSUL_HTTP_TOKEN: "left-from-consul" };
  for (const command of ["status", "network ls", "kv get a"])
    expect(server.tryRun(server.heddle(...command.split(" ")), { env }).stderr, command).toContain(
      "does not know the token of CONSUL_HTTP_TOKEN",
    );
});
