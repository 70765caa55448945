/** An operator's token that may not read one service asks every route of a real process, and never learns that name. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { CniRuntime } from "../lab/cni-runtime.ts";
import { waitFor } from "../lab/command.ts";
import { Lab } from "../lab/lab.ts";
import { ipv4Of } from "../lab/test-cluster.ts";
import { routeRights } from "../reference/route-rights.ts";
import { joined } from "./conditions.ts";

const lab = new Lab();
const host = lab.addHost("h1", 1);
const root = "5c1f0d52-7c1e-4b0a-9a55-0123456789ab";
const publicAddress = "198.51.100.7";
const operator = 'operator = "read"\nagent_prefix "" { policy = "read" }\nnode_prefix "" { policy = "read" }';
const tokens = new Map<string, string>();
let serviceAddress = "";

function http(token: string, method: string, path: string, body?: unknown): string {
  const data = body === undefined ? [] : ["-d", JSON.stringify(body)];
  const url = `http://127.0.0.1:8500${path}`;
  return host.run(["curl", "-sS", "-X", method, "-H", `X-Consul-Token: ${token}`, ...data, url]);
}

function tokenFor(Name: string, Rules: string): string {
  http(root, "PUT", "/v1/acl/policy", { Name, Rules });
  return JSON.parse(http(root, "PUT", "/v1/acl/token", { Policies: [{ Name }] })).SecretID;
}

function shows(route: string, text: string): Promise<true> {
  return waitFor(
    `${route} to show ${text}`,
    () => http(root, "GET", `/v1/heddle/${route}`).includes(text) || undefined,
    30_000,
  );
}

beforeAll(async () => {
  const rootFile = join(host.dataDir, "initial-token");
  mkdirSync(host.dataDir, { recursive: true });
  writeFileSync(rootFile, root);
  const acl = ["--acl", "deny", "--acl-initial-token-file", rootFile, "--acl-token-file", rootFile];
  const features = ["--public-range", publicAddress, "--naming", "mesos"];
  const up = host.start(
    host.heddle("up", ...acl, ...features, "--node", "h1", "--data-dir", host.dataDir, "--json"),
  );
  await waitFor("h1 to start", () => up.stdout.includes("\n") || undefined, 30_000);
  await joined(host);
  const register = (Name: string, Status: string, Meta: object) =>
    http(root, "PUT", "/v1/agent/service/register", { Name, Port: 80, Meta, Check: { TTL: "1h", Status } });
  register("web", "passing", {});
  register("payroll", "passing", { "heddle-virtual-advertise": "true", "heddle-failover": "nowhere" });
  await shows("public-addresses", "payroll");
  // The range has one address, so this service is refused.
  register("payroll-eu", "critical", { "heddle-virtual-advertise": "true" });
  const declared = { set: "a", keys: { "payroll/key": "1" }, exports: ["payroll"] };
  http(root, "POST", "/v1/heddle/apply", { declaration: declared });
  http(root, "POST", "/v1/heddle/apply", { declaration: { set: "b", exports: ["payroll-eu"] } });
  const dig = ["dig", "+short", "@127.0.0.1", "-p", "8600", "payroll.virtual.consul"];
  serviceAddress = await waitFor("the service address", () => host.run(dig).trim() || undefined, 20_000);
  await shows("status/fabric", "service/payroll");
  const denial = 'service_prefix "" { policy = "read" }\nservice_prefix "payroll" { policy = "deny" }';
  tokens.set("a rule", tokenFor("rule", `${operator}\n${denial}`));
  tokens.set("the default", tokenFor("default", `${operator}\nservice "web" { policy = "read" }`));
});
afterAll(() => lab.dispose());

/** Streams do not end, and the token's own rules may name the service. */
const unasked = /\/watch\/|\/monitor$|\/stream$|\/pprof\/|\/acl\//;

/** Asks each route that reads, with every argument that does not name the service. Returns the responses by request. */
function walk(token: string): ReadonlyMap<string, string> {
  const arguments_ = ["", "h1", "any", "a", host.address, publicAddress, serviceAddress];
  const paths = routeRights
    .filter(({ path, methods }) => methods.includes("GET") && !unasked.test(path))
    .flatMap(({ path }) => (path.endsWith("*") ? arguments_.map((rest) => path.replace("*", rest)) : path));
  const urls = paths.map((path) => `http://127.0.0.1:8500${path}`);
  const bodies = host
    .run(["curl", "-sS", "-H", `X-Consul-Token: ${token}`, "-w", "\\n=====\\n", ...urls])
    .split("\n=====\n");
  const post = (route: string, body: object) =>
    [`${route} ${JSON.stringify(body)}`, http(token, "POST", `/v1/heddle/${route}`, body)] as const;
  return new Map([
    ...paths.map((path, index) => [path, bodies[index] ?? ""] as const),
    post("trace", { from: "h1", to: serviceAddress }),
    post("plan", { declaration: { set: "a" } }),
    post("plan", { declaration: { set: "b" } }),
  ]);
}

const naming = (token: string) => [...walk(token)].filter(([, body]) => /payroll/i.test(body));

test("a token with all rights finds the name in fields and sentences", () => {
  expect(naming(root).map(([request]) => request)).toEqual(
    expect.arrayContaining([
      ...["status", "status/fabric", "exports", "public-addresses", "declaration/a"].map(
        (route) => `/v1/heddle/${route}`,
      ),
      ...[publicAddress, serviceAddress].map((address) => `/v1/heddle/addresses/${address}`),
      "/v1/enumerate",
      expect.stringMatching(/^trace/),
      expect.stringMatching(/^plan.*"a"/),
      expect.stringMatching(/^plan.*"b"/),
    ]),
  );
});

describe.each(["a rule", "the default"])("a token to which %s denies a service", (kind) => {
  const token = () => tokens.get(kind) ?? "";

  test("finds its name in no response, and still learns of the problem", () => {
    expect(naming(token())).toEqual([]);
    expect(http(token(), "GET", "/v1/heddle/status/fabric")).toContain("service/(hidden)");
  });

  test("gets the trace and the explanation only of other services", () => {
    const responses = (name: string) => [
      http(token(), "POST", "/v1/heddle/trace", { from: "h1", to: `${name}.service.consul` }),
      http(token(), "GET", `/v1/heddle/explain?name=${name}.service.consul`),
    ];
    for (const response of responses("payroll-eu"))
      expect(response).toContain("lacks permission 'service:read'");
    for (const response of responses("web")) expect(response).not.toMatch(/Permission denied|\(hidden\)/);
  });
});

test("a token that a command sends to the server's socket applies", () => {
  const run = (token: string, ...command: readonly string[]) =>
    host.tryRun(["env", `HEDDLE_TOKEN=${token}`, ...host.heddle(...command)]);
  const narrow = tokens.get("a rule") ?? "";
  for (const flags of [[], ["--http", "http://127.0.0.1:8500"]]) {
    const { stdout, stderr } = run(narrow, "service", "ls", ...flags);
    expect(stdout, stderr).toContain("web");
    expect(stdout + stderr).not.toContain("payroll");
  }
  for (const command of ["kv rm any", "acl token create --policy global-management"])
    expect(run(narrow, ...command.split(" ")).stderr).toContain("Permission denied");
  expect(run("unknown", "service", "ls").stderr).toContain("ACL not found");
  for (const token of [root, ""])
    expect(run(token, "service", "ls")).toMatchObject({
      stdout: expect.stringContaining("payroll"),
      stderr: "",
    });
});

test("a tenant traces from its own containers, and another tenant's are outside of the fabric", async () => {
  const add = (name: string, cidr: string): string => {
    const added = http(root, "POST", "/v1/heddle/tenants", { name, network: { pools: [{ cidr }] } });
    const folders = ["--bin-dir", host.binDir, "--conf-dir", join(host.confDir, name)];
    host.run(host.heddle("cni", "install", "--network", name, ...folders));
    return JSON.parse(added).token.secret;
  };
  const attach = async (network: string, name: string) => {
    const cni = new CniRuntime({
      binDirs: [host.binDir],
      conf: join(host.confDir, network),
      enter: host.enter,
    });
    return ipv4Of(await cni.add(host.addContainer(name).attachment));
  };
  const physics = add("physics", "10.60.0.0/16");
  add("genomics", "10.61.0.0/16");
  const web = await attach("physics", "web");
  const db = await attach("physics", "db");
  const vault = await attach("genomics", "vault");
  http(root, "PUT", "/v1/agent/service/register", { Name: "genomics-db", Address: vault, Port: 80 });
  http(physics, "GET", "/v1/heddle/wait");
  const trace = (from: string, to: string) => http(physics, "POST", "/v1/heddle/trace", { from, to });
  expect(JSON.parse(trace(web, db)).hops).toContainEqual(
    expect.objectContaining({ hop: "probe", state: "passed" }),
  );
  for (const [foreign, absent] of [
    [vault, "10.62.0.9"],
    ["genomics-db.service.consul", "optics-db.service.consul"],
  ] as const) {
    expect(trace(web, foreign).replaceAll(foreign, absent)).toBe(trace(web, absent));
    expect(trace(foreign, web).replaceAll(foreign, absent)).toBe(trace(absent, web));
  }
  expect(trace("h1", web)).toContain("DAEMON_TRACE_END");
  expect(JSON.parse(http(physics, "GET", "/v1/heddle/containers")).containers).toHaveLength(2);
});
