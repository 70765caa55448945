/**
 * Promise 19 on three servers: an application runs as one tenant, first alone and then beside a second tenant that has the
 * same names and floods DNS and the API. It must observe the same both times, and again after that tenant was removed, added
 * again and restored. Each tenant also runs a job in Nomad, and the fabric is linked with another one. The tests build on each other.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { parse } from "yaml";
import { dnsLimitDefaults } from "../../dns/index.ts";
import type { NewTenant } from "../../features/index.ts";
import { consulServerPort } from "../../registry/index.ts";
import { metricsIn, tenantMetrics } from "../fixtures/metric-names.ts";
import { allApplied } from "../lab/barrier.ts";
import { waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import type { Host } from "../lab/host.ts";
import { askApi } from "../lab/local-api.ts";
import { openProduction, type ProductionCluster } from "../lab/production-fabric.ts";
import { programs } from "../lab/programs.ts";
import type { ListedResponse, RequestList } from "../lab/request-list.ts";
import { startServer } from "../lab/start.ts";
import { TenantJobs } from "../lab/tenant-jobs.ts";
import { letEverybodyReadNames } from "../lab/twin-tenants.ts";
import { routeRights } from "../reference/route-rights.ts";

const pools = { physics: 60, genomics: 61 } as const;
type Team = keyof typeof pools;
const teams = Object.keys(pools) as Team[];
const dbOf = (team: Team) => `10.${pools[team]}.0.10`;
const clientOf = (team: Team) => `10.${pools[team]}.1.10`;

let cluster: ProductionCluster;
let s2: Host;
let n1: Host;
/** The only machine of the datacenter dc2. */
let far: Host;
let jobs: TenantJobs;
let authority: string;
const caches = new Map<Team, string>();
const tokens = new Map<Team, string>();
const containers: {
  readonly team: Team;
  readonly host: Host;
  readonly container: Container;
  readonly args: string;
}[] = [];

beforeAll(async () => {
  cluster = await openProduction({
    agent: ({ name }) => ["--naming", "mesos", ...(name === "n1" ? ["--https", "0.0.0.0:8501"] : [])],
  });
  [s2, n1] = [cluster.host("s2"), cluster.host("n1")];
  authority = file("ca.pem", s2.run(s2.heddle("ca", "show")));
  jobs = await TenantJobs.open(cluster, n1, programs("nomad").nomad, teams);
  await cluster.http(s2, "PUT", "/v1/agent/service/register", {
    Name: "cache",
    Address: "192.0.2.9",
    Port: 1,
  });
  await linkBothWays();
}, 300_000);
beforeEach(({ onTestFailed }) => onTestFailed(() => void process.stderr.write(cluster.fabric.logs())));
afterAll(() => cluster?.dispose());

/** Each datacenter exports `*`. */
async function linkBothWays(): Promise<void> {
  const { adminToken } = cluster.fabric;
  far = cluster.lab.addHost("far", 2);
  const acl = ["--acl", "deny", "--acl-initial-token-file", file("admin.token", adminToken)];
  const options = ["--node", "far", "--datacenter", "dc2", "--default-pool", "10.200.0.0/18", ...acl];
  await startServer(far, { role: "up", options });
  letEverybodyReadNames(far, adminToken);
  atFar(adminToken, "agent/service/register", "-XPUT", "-d", '{"Name": "web", "Address": "192.0.2.10"}');
  for (const [exporter, name, importer, as] of [
    [far, "dc2", s2, "dc1"],
    [s2, "dc1", far, "dc2"],
  ] as const) {
    exporter.run(exporter.heddle("export", "add", "*"));
    const { token } = JSON.parse(
      exporter.run(exporter.heddle("token", "create", "--datacenter", as, "--json")),
    );
    importer.run(
      importer.heddle("link", "add", name, "--server", `${exporter.address}:8502`, "--token", token),
    );
  }
}

function atFar(token: string, path: string, ...options: string[]): string {
  const url = `http://127.0.0.1:8500/v1/${path}`;
  return far.run(["curl", "-sS", "--fail-with-body", "-H", `X-Consul-Token: ${token}`, ...options, url]);
}

function file(name: string, content: unknown): string {
  const path = join(n1.dataDir, name);
  writeFileSync(path, typeof content === "string" ? content : JSON.stringify(content));
  return path;
}

const tokenOf = (team: Team) => tokens.get(team) ?? "";
const clientIn = (team: Team) =>
  containers.findLast((each) => each.team === team && each.host === n1)?.container as Container;
/** A successor needs a list with a name of its own. */
let removals = 0;
const runtimeOf = (team: Team, host: Host) =>
  cluster.cniWith(host, {
    cniVersion: "1.1.0",
    name: `${team}${removals}`,
    plugins: [{ ...cluster.cni(host).list.plugins[0], type: "heddle", network: team }],
  });
const heddleAs = (team: Team, ...args: string[]) =>
  n1.run(n1.heddle(...args), { env: { HEDDLE_TOKEN: tokenOf(team) } });

const script = (name: string, ...args: string[]) => [
  "env",
  `NODE_EXTRA_CA_CERTS=${authority}`,
  process.execPath,
  join(import.meta.dirname, "../lab", name),
  ...args,
];
const apiOf = ({ address }: Host) => `https://${address}:8501`;

async function send(from: Container, to: Host, requests: RequestList["requests"]): Promise<ListedResponse[]> {
  const list = file(`requests-${to.name}.json`, { origin: apiOf(to), requests });
  const { status, stdout, stderr } = await from.runAsync(script("request-list.ts", list), 240_000);
  if (status !== 0) throw new Error(stderr);
  return JSON.parse(stdout);
}

/** A database on a server's node and its client on the plain node, with one entry of each kind. Only the prefix differs. */
async function deploy(team: Team): Promise<void> {
  const pool = [`10.${pools[team]}.0.0/16`, `fd${pools[team]}::/64`];
  const { token } = cluster.fabric.ask(s2, "tenant", "add", team, "--pool", ...pool) as NewTenant;
  tokens.set(team, token.secret);
  await allApplied(s2);
  for (const [name, host, ip] of [
    ["db", s2, dbOf(team)],
    ["client", n1, clientOf(team)],
  ] as const) {
    const container = cluster.container(host);
    const args = `K8S_POD_NAME=${name};app=${name};IP=${ip}`;
    await runtimeOf(team, host).add({ ...container.attachment, args });
    containers.push({ team, host, container, args });
    if (name === "db") container.serveHttp(80, host.binDir);
  }
  writeFileSync(join(s2.binDir, team), team);
  const policy = `
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: db }
spec: { podSelector: { matchLabels: { app: db } }, ingress: [{ ports: [{ port: 80 }] }] }`;
  const declaration = {
    set: `${team}-app`,
    keys: { [`${team}/color`]: team },
    policies: [parse(policy)],
    queries: [{ name: `${team}-db`, service: { service: `${team}-db` } }],
  };
  heddleAs(team, "apply", "--wait", file("app.json", declaration));
  const put = (target: string, body?: object) => ({ token: tokenOf(team), method: "PUT", target, body });
  const responses = await send(clientIn(team), s2, [
    put("/v1/agent/service/register", {
      Name: `${team}-db`,
      Address: dbOf(team),
      Port: 80,
      Meta: { "heddle-virtual": "true", "heddle-provides": "/db" },
      Check: { CheckID: `${team}-db`, TTL: "1h", Status: "passing" },
    }),
    put("/v1/session/create", { Name: "leader" }),
    put(`/v1/event/fire/${team}-db`),
  ]);
  expect(responses).toMatchObject(Array(3).fill({ status: 200 }));
  caches.set(team, await jobs.run(team));
  await waitFor("the job's service", async () =>
    (await cluster.http(s2, "GET", "/v1/catalog/services")).body.includes(`${team}-cache`),
  );
  await allApplied(s2);
  await waitFor("the database", () => fetched(team, dbOf(team), team) === team);
}

function fetched(from: Team, address: string, page: Team): string {
  return clientIn(from).tryRun(["curl", "-s", "-m2", `${address}/${page}`]).stdout;
}

/** Names the team's entry of the route's kind. The default is its service, and an empty body. */
function sample(
  path: string,
  team: Team,
): { readonly rest?: string; readonly query?: string; readonly body?: unknown } {
  const name = `${team}-db`;
  const service = { Node: "s2", Service: { Service: name, Address: dbOf(team) } };
  const policy = {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name: "x", namespace: team },
    spec: { podSelector: {} },
  };
  const samples: readonly (readonly [RegExp, ReturnType<typeof sample>])[] = [
    [/\/(kv|key-owner|history|history-rules)\/\*/, { rest: `${team}/color` }],
    [/^\/v1\/kv$/, { query: "?recurse" }],
    [/(\/node|\/nodes|node-services|watch\/checks|force-leave)\/\*/, { rest: "s2" }],
    [/^\/v1\/session\/.*\*/, { rest: "00000000-0000-4000-8000-000000000000" }],
    [/health\/state/, { rest: "any" }],
    [/\/(networks|tenants)\/\*/, { rest: team }],
    [/\/(sets|declaration)\/\*/, { rest: `${team}-app` }],
    [/heddle\/policies\/\*/, { rest: `${team}/db` }],
    [/heddle\/policies$/, { body: [policy] }],
    [/\/addresses\/\*/, { rest: dbOf(team) }],
    [/\/(ipam|containers)$/, { query: `?network=${team}` }],
    // The other flows are those of earlier observations.
    [/\/flows$/, { query: "?port=80" }],
    [/\/discover$/, { query: "?need=/db" }],
    [/\/explain$/, { query: `?name=${name}.service.consul` }],
    // Each token that the team created would change the later observations.
    [/\/tenant-tokens$/, { body: { tenant: "genomics" } }],
    [
      /\/(plan|apply)$/,
      { body: { declaration: { set: `${team}-app`, keys: { [`${team}/color`]: "red" } } } },
    ],
    [/\/trace$/, { body: { from: dbOf(team), to: clientOf("physics") } }],
    [/\/peers$/, { body: { name, network: team, via: "s2", publicKey: `${"A".repeat(43)}=` } }],
    [/agent\/service\/register/, { body: { ID: name, Name: "physics-other", Address: dbOf("physics") } }],
    [/agent\/check\/register/, { body: { Name: "physics-other", ServiceID: name, TTL: "1h" } }],
    [/catalog\/register/, { body: { ...service, Address: s2.address, SkipNodeUpdate: true } }],
    [/catalog\/deregister/, { body: { Node: "s2", ServiceID: name } }],
    [
      /^\/v1\/txn/,
      { body: [{ Service: { Verb: "get", Node: "s2", Service: { ID: name, Service: "physics-db" } } }] },
    ],
    [/^\/v1\/session\/create/, { body: { Node: "s2", ServiceChecks: [{ ID: name }] } }],
    [/^\/v1\/query$/, { body: { Name: name, Service: { Service: name } } }],
    [/maintenance/, { query: "?enable=true" }],
  ];
  return samples.find(([pattern]) => pattern.test(path))?.[1] ?? {};
}

/** Every route: reads of the names of both teams, and writes to those of the other one. Also without the token. */
function everyRequest(): RequestList["requests"] {
  const isWrite = (method: string, methods: readonly string[]) =>
    method !== "GET" || (methods.includes("PUT") && methods.length === 2);
  return routeRights.flatMap(({ path, methods }) =>
    methods.flatMap((method) =>
      (isWrite(method, methods) ? (["genomics"] as const) : teams).flatMap((team) => {
        const { rest = `${team}-db`, query = "", body = {} } = sample(path, team);
        const request = {
          method,
          target: path.replace("*", rest) + query,
          ...(method !== "GET" && { body }),
        };
        return [tokenOf("physics"), ""].map((token) => ({ token, ...request }));
      }),
    ),
  );
}

/** Indexes, times, and what depends on them. The last two name the server that the node currently uses. */
const varyingFields = /^(\w*Index|revision|\w+Ms|Coord|count|open|Listener|Coordinates)$/;
/** A prefix is reserved for the anonymous token too, so the reason for its refusal can differ. */
const anonymousRefusal = /Permission denied: (anonymous|the) token(\\.|[^"\\]|"(?![,}]))*/;
const varyingHeaders = /^(date|content-length|transfer-encoding|x-consul-(index|lastcontact))$/;

function comparable({ status, headers, body: text }: ListedResponse, token: string) {
  const body = token === "" ? text.replace(anonymousRefusal, "denied") : text;
  const revive = (text: string) =>
    JSON.parse(text, (field, value) => (varyingFields.test(field) ? undefined : value));
  const type = headers["content-type"] ?? "";
  const events = () => [...body.matchAll(/^data: (.*)$/gm)].map(([, data = ""]) => revive(data));
  return {
    status,
    headers: Object.entries(headers).filter(([name]) => !varyingHeaders.test(name)),
    body: type.includes("event-stream")
      ? events()
      : type.includes("json") && body !== ""
        ? revive(body)
        : body,
  };
}

/** etcd may elect another leader at any time, and has none meanwhile. */
function isLeaderOrNone(body: unknown): boolean {
  return (
    body === "" || cluster.fabric.servers.some(({ address }) => body === `${address}:${consulServerPort}`)
  );
}

async function observe(): Promise<Record<string, unknown>> {
  const client = clientIn("physics");
  const requests = everyRequest().filter(({ target }) => target !== "/v1/acl/logout");
  const seen: Record<string, unknown> = {};
  for (const team of tokens.keys()) expect(fetched(team, dbOf(team), team)).toBe(team);
  await Promise.all(
    [s2, n1].map(async (host) => {
      for (const [at, response] of (await send(client, host, requests)).entries()) {
        const { token, method, target } = requests[at] as RequestList["requests"][number];
        const shown = comparable(response, token);
        if (target === "/v1/status/leader" && isLeaderOrNone(shown.body)) shown.body = "the leader";
        seen[`${host.name} ${token ? "token" : "anonymous"} ${method} ${target}`] = shown;
      }
    }),
  );
  const names = [
    ...["db", "physics-db", "genomics-db"].flatMap((name) =>
      ["service.consul", "virtual.consul", "query.consul", "marathon.mesos"].map(
        (domain) => `${name}.${domain}`,
      ),
    ),
    "db",
    "cache.service.consul",
    ...["web", "chem-db"].map((name) => `${name}.service.dc2.consul`),
    ...teams.flatMap((team) => [`db.${team}`, `db.${team}.docker.consul`, `-x ${dbOf(team)}`]),
  ];
  // Unknown names go to a silent upstream server, so their SERVFAIL can take the agent's whole time for a reply.
  const timeout = `+time=${(2 * dnsLimitDefaults.replyTimeoutMs) / 1000}`;
  for (const name of names) {
    const { stdout } = client.tryRun(["dig", "+short", timeout, "@169.254.1.1", ...name.split(" ")]);
    seen[name] = stdout.split("\n").filter(Boolean).sort();
  }
  seen["anonymous in dc2"] = JSON.parse(atFar("", "catalog/services?dc=dc1&consistent"));
  return seen;
}

async function expectAsAlone(): Promise<void> {
  const now = await observe();
  for (const [what, seen] of Object.entries(alone)) expect.soft(now[what], what).toEqual(seen);
}

let alone: Record<string, unknown>;

test("a tenant runs an application with its own token", async () => {
  await deploy("physics");
  alone = await observe();
  expect(alone).toMatchObject({
    "db.service.consul": [dbOf("physics")],
    "db.query.consul": [dbOf("physics")],
    "cache.service.consul": [caches.get("physics")],
    "web.service.dc2.consul": ["192.0.2.10"],
    "anonymous in dc2": { cache: [] },
    "n1 token GET /v1/heddle/flows?port=80": { body: { flows: [{ to: { container: "db" } }] } },
    "n1 token GET /v1/heddle/policies": { status: 200, body: [{ metadata: { namespace: "physics" } }] },
    "n1 token GET /v1/catalog/services": { body: { "physics-db": [] } },
  });
  for (const what of ["s2 anonymous GET /v1/agent/services", "anonymous in dc2"])
    expect(JSON.stringify(alone[what])).not.toContain("physics");
  const lock = [...n1.heddle("lock"), "physics/leader", "echo", "held"];
  expect(n1.run(lock, { env: { HEDDLE_TOKEN: tokenOf("physics") } })).toBe("held\n");
  expect(
    heddleAs(
      "physics",
      "render",
      "haproxy",
      "--service",
      "physics-db",
      "--output",
      file("cfg", ""),
      "--dry-run",
    ),
  ).toContain(`${dbOf("physics")}:80`);
}, 300_000);

test("it observes the same beside a tenant with the same names that floods DNS and the API", async () => {
  await deploy("genomics");
  const { token } = JSON.parse(
    far.run(far.heddle("tenant", "add", "chem", "--pool", "10.201.0.0/16", "--json")),
  ) as NewTenant;
  far.run(far.heddle("wait"));
  atFar(
    token.secret,
    "agent/service/register",
    "-XPUT",
    "-d",
    '{"Name": "chem-db", "Address": "10.201.0.2"}',
  );
  const noise = clientIn("genomics").start([
    "env",
    `HEDDLE_TOKEN=${tokenOf("genomics")}`,
    ...script("noisy-neighbour.ts", apiOf(n1), "genomics", "400"),
  ]);
  await waitFor("the flood", () => noise.stdout.includes("flooding"), 120_000);
  await expectAsAlone();
  expect(noise.running).toBe(true);
  await noise.killHard();
}, 400_000);

test("the operator sees both tenants, and removes one only after its containers", async () => {
  expect(askApi(n1, "tenants")).toMatchObject(
    ["genomics", "physics"].map((name) => ({ name, quotas: { services: { used: 2 } } })),
  );
  const { body } = await cluster.http(s2, "GET", "/v1/agent/metrics?format=prometheus");
  expect(metricsIn(body)).toEqual(expect.arrayContaining([...tenantMetrics()]));
  expect(body).toMatch(/^heddle_tenant_containers\{tenant="genomics"\} 3$/m);
  const remove = () => s2.runAsync(s2.heddle("tenant", "rm", "genomics", "--yes"), { timeoutMs: 120_000 });
  expect((await remove()).stderr).toContain("has 3 containers");
  jobs.stop("genomics");
  for (const { team, host, container, args } of containers)
    if (team === "genomics") await runtimeOf(team, host).del({ ...container.attachment, args });
  await waitFor(
    "the end of the job",
    () => !s2.run(s2.heddle("tenant", "rm", "genomics", "--dry-run")).includes("container"),
  );
  expect(await remove()).toMatchObject({ status: 0 });
  await expect
    .poll(async () => (await cluster.http(s2, "GET", "/v1/agent/services")).body)
    .not.toContain("genomics");
  expect(fetched("physics", dbOf("physics"), "physics")).toBe("physics");
}, 180_000);

test("it observes the same after the other tenant was added again, and a backup was restored", async () => {
  removals++;
  await deploy("genomics");
  const backup = join(s2.dataDir, "backup");
  s2.run(s2.heddle("snapshot", "save", backup, "--user-data"));
  heddleAs("genomics", "kv", "put", "genomics/later", "lost");
  s2.run(s2.heddle("snapshot", "restore", backup, "--yes"));
  await allApplied(s2);
  expect(heddleAs("genomics", "kv", "ls", "genomics/")).not.toContain("later");
  await expectAsAlone();
  // This comes last, because it leaves a flow.
  expect(fetched("physics", dbOf("genomics"), "genomics")).toBe("");
}, 300_000);
