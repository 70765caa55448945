/** Calls every registered route with several tokens, and compares the results with test/reference/route-rights.ts. */
import { buffer } from "node:stream/consumers";
import { expect, test, vi } from "vitest";
import { Rights } from "../../registry/index.ts";
import { declaredFabric } from "../../test/fixtures/declared-fabric.ts";
import {
  callerOf,
  coordinate,
  type GuardedApi,
  guardedApi,
  tenantAddress,
} from "../../test/fixtures/guarded-api.ts";
import { routeRights } from "../../test/reference/route-rights.ts";
import { packSnapshot } from "../consul/snapshot/archive.ts";
import { createApi, routesOf } from "../create-api.ts";
import type { ApiRequest } from "../http/request.ts";
import { fromNode, fromPort } from "./senders.ts";

const emptyBackup = await buffer(packSnapshot({ datacenter: "dc1", revision: 1, at: "" }, []));

const narrowRules = `
service "web" { policy = "write" }
key_prefix "web" { policy = "write" }
node_prefix "" { policy = "read" }`;
const operatorRules = `
operator = "write"
agent_prefix "" { policy = "write" }
node_prefix "" { policy = "write" }
service_prefix "" { policy = "read" }`;
const rows = routeRights.flatMap(({ path, methods, ...intended }) =>
  methods.map((method) => [method, path, intended] as const),
);

interface Sample {
  /** Replaces the `*` of the path. Default: the name of the entries. */
  readonly rest?: string;
  readonly query?: string;
  readonly body?: unknown;
}

type Entries = GuardedApi["entries"]["web"];

/** Valid requests for the paths that need more than a name. */
function samples({ name, session, query, accessor, policy }: Entries): Record<string, Sample> {
  const node = { rest: "n1" };
  const service = {
    Node: "n1",
    Service: { Service: name, Port: 81, ...(name.startsWith("lab-") && { Address: tenantAddress }) },
  };
  return {
    "/debug/pprof/heap": { query: "?seconds=0.001" },
    "/debug/pprof/profile": { query: "?seconds=0.001" },
    "/v1/acl/policy": { body: { Name: "new" } },
    "/v1/acl/policy/*": { rest: policy, body: { Name: name } },
    "/v1/acl/token/*": { rest: accessor },
    "/v1/agent/token/*": { rest: "default" },
    "/v1/agent/check/register": { body: { Name: "new", ServiceID: name, TTL: "1h" } },
    "/v1/agent/check/update/*": { body: { Status: "warning" } },
    "/v1/agent/check/pass/*": { query: "?note=new" },
    "/v1/agent/force-leave/*": node,
    "/v1/agent/maintenance": { query: "?enable=true" },
    "/v1/agent/service/maintenance/*": { query: "?enable=true" },
    "/v1/agent/service/register": { body: { Name: name, Port: 81 } },
    "/v1/catalog/deregister": { body: { Node: "n1", ServiceID: name } },
    "/v1/catalog/node-services/*": node,
    "/v1/catalog/node/*": node,
    "/v1/catalog/register": { body: { ...service, Address: "127.0.0.1" } },
    "/v1/coordinate/node/*": node,
    "/v1/coordinate/update": { body: { Node: "n1", Segment: "new", Coord: coordinate } },
    "/v1/health/node/*": node,
    "/v1/health/state/*": { rest: "any" },
    "/v1/heddle/addresses/*": { rest: "127.0.0.1" },
    "/v1/heddle/apply": { body: { declaration: {} } },
    "/v1/heddle/backups": { body: { file: "backup" } },
    "/v1/heddle/plan": { body: { declaration: {} } },
    "/v1/heddle/peers": { body: { name, network: name, publicKey: "" } },
    "/v1/heddle/peers/*": { body: {} },
    "/v1/heddle/bgp/peers": { body: { name } },
    "/v1/heddle/bgp/peers/*": { body: {} },
    "/v1/heddle/routes": { body: { range: "10.0.5.0/24", via: [] } },
    "/v1/heddle/routes/*": { body: {} },
    "/v1/heddle/discover": { query: "?need=/all" },
    "/v1/heddle/explain": { query: "?name=example.org" },
    "/v1/heddle/exports": { body: { services: [name] } },
    "/v1/heddle/flows": { query: "?labels" },
    "/v1/heddle/intended-servers": { body: { count: 1 } },
    "/v1/heddle/links": { body: { name, servers: ["192.0.2.1:8502"], token: "" } },
    "/v1/heddle/encryption": { body: { setting: "on" } },
    "/v1/heddle/lease-lengths": { body: {} },
    "/v1/heddle/networks": { body: { name, pools: [{ cidr: "10.1.0.0/16" }] } },
    "/v1/heddle/networks/*": { body: { labels: {} } },
    "/v1/heddle/policies": {
      body: [
        {
          apiVersion: "networking.k8s.io/v1",
          kind: "NetworkPolicy",
          metadata: { name },
          spec: { podSelector: {} },
        },
      ],
    },
    "/v1/heddle/policy-removals": { body: { policies: [`default/${name}`] } },
    "/v1/heddle/relays": { body: { allowed: [] } },
    "/v1/heddle/restore": { query: `?key=${name}`, body: emptyBackup },
    "/v1/heddle/revocations": { body: { node: "n1" } },
    "/v1/heddle/tenants": { body: { name } },
    "/v1/heddle/tenants/*": { body: { quotas: {} } },
    "/v1/heddle/trace": { body: { from: "a", to: "b" } },
    "/v1/heddle/watch/checks/*": node,
    "/v1/heddle/watch/nodes/*": node,
    "/v1/kv": { query: "?recurse" },
    "/v1/query": { body: { Name: `${name}-new`, Service: { Service: name } } },
    "/v1/query/*": { rest: query, body: { Name: name, Service: { Service: name } } },
    "/v1/session/destroy/*": { rest: session },
    "/v1/session/info/*": { rest: session },
    "/v1/session/node/*": node,
    "/v1/session/renew/*": { rest: session },
    "/v1/txn": { body: [{ Service: { Verb: "set", ...service } }] },
  };
}

async function send(api: GuardedApi, token: string, method: string, path: string, entries: Entries) {
  const { rest = entries.name, query = "", body = {} } = samples(entries)[path] ?? {};
  const content = path === "/v1/snapshot" ? (await api.call(api.root, "GET", path)).bytes : body;
  const before = api.effects();
  const answer = await api.call(token, method, path.replace("*", rest) + query, content);
  const isRefused = answer.status >= 400 && answer.text.includes("Permission denied");
  const names = isRefused ? [] : ["web", "vault", "n1"].filter((name) => answer.text.includes(`"${name}"`));
  return { ...answer, isRefused, names, hasEffect: api.effects() !== before };
}

/** Sends the request with all rights, and returns the rights that the route checks. */
async function sendWithAllRights(api: GuardedApi, method: string, path: string) {
  using asserted = vi.spyOn(Rights.prototype, "assert");
  using consulted = vi.spyOn(Rights.prototype, "allows");
  using belowPrefix = vi.spyOn(Rights.prototype, "allowsWritingUnder");
  const answer = await send(api, api.root, method, path, api.entries.web);
  const rightsOf = ({ mock }: typeof asserted | typeof consulted) =>
    mock.calls.map(([resource, , access]) => `${resource}:${access}`);
  const all = new Set([...rightsOf(asserted), ...belowPrefix.mock.calls.map(() => "key:write")]);
  const isImplied = (right: string) => right.endsWith(":read") && all.has(right.replace(":read", ":write"));
  const required = [...all].filter((right) => !isImplied(right)).toSorted();
  const optional = [...new Set(rightsOf(consulted))].filter((right) => !all.has(right)).toSorted();
  return { ...answer, required, optional };
}

/** Runs last, because a tenant changes what the anonymous token sees. Tests of the features check the content. */
async function resultOfTenant(api: GuardedApi, method: string, path: string): Promise<string> {
  const { secret, entries } = await api.addTenant("lab");
  const isKey = /\/(?:kv|key-owner|history|history-rules)\/\*$|\/restore$/.test(path);
  const name = isKey ? "lab/web" : path === "/v1/heddle/tenants/*" ? "lab" : entries.name;
  const own = { ...entries, name };
  const reader = await restrictedToken(api, "read");
  const { index } = api.registry;
  const ofReader = await send(api, reader, method, path, own);
  expect(api.registry.index, "a read-only token of the tenant writes").toBe(index);
  const ofDenied = await send(api, await restrictedToken(api, "deny"), method, path, own);
  const { status, isRefused, hasEffect } = await send(api, secret, method, path, own);
  // Every client may read the certificates of the authority.
  if (hasEffect && !isRefused && !path.endsWith("/ca/roots")) {
    const isRead = method === "GET" || /\/(?:plan|trace)$/.test(path);
    expect(ofReader.isRefused || isRead, "a read-only token of the tenant is served").toBe(true);
    expect(ofDenied.hasEffect, "a token of the tenant that denies everything has an effect").toBe(false);
  }
  if (!ofDenied.isRefused && !/\/(?:rights|self)$/.test(path))
    expect(ofDenied.text, "a token that denies everything reads").not.toMatch(/"(?:lab[-/]web|n1)"/);
  return isRefused ? "no" : status < 300 ? "yes" : String(status);
}

/** Returns the secret of a token of the tenant `lab`, with a policy that has this access to everything of the tenant. */
async function restrictedToken(api: GuardedApi, access: "read" | "deny"): Promise<string> {
  const prefixes = { key: "lab/", service: "lab-", query: "lab-", event: "lab-", session: "", node: "" };
  const rules = Object.entries(prefixes).map(
    ([kind, name]) => `${kind}_prefix "${name}" { policy = "${access}" }`,
  );
  const Rules = [...rules, `operator = "${access}"`, 'acl = "deny"'].join("\n");
  const { SecretID } = await api.write("PUT", "/v1/acl/token", {
    Policies: [await api.write("PUT", "/v1/acl/policy", { Name: access, Rules })],
    TemplatedPolicies: [{ TemplateName: "builtin/tenant", TemplateVariables: { Name: "lab" } }],
  });
  return SecretID;
}

/** Returns the cells of a route's row. A list counts as filtered if it lacks a name that a token with all rights gets. */
async function observe(method: string, path: string) {
  let api = await guardedApi();
  const onUnchangedApi = async <T>(request: () => Promise<T>) => {
    const { index } = api.registry;
    const answer = await request();
    if (api.registry.index !== index) api = await guardedApi();
    return answer;
  };
  const secretOf = async (rules: string) => (rules === "" ? "" : (await api.tokenFor(rules)).secret);
  const full = await onUnchangedApi(() => sendWithAllRights(api, method, path));
  if (path !== "/v1/acl/bootstrap" && path !== "/v1/acl/logout")
    expect(full.isRefused, "the token with all rights is refused").toBe(false);
  const results: string[] = [];
  for (const rules of ["", narrowRules, operatorRules]) {
    const secret = await secretOf(rules);
    const { status, headers, isRefused, names, hasEffect } = await onUnchangedApi(() =>
      send(api, secret, method, path, api.entries.web),
    );
    if (isRefused) {
      expect(hasEffect, "a refused request has an effect").toBe(false);
      results.push("no");
    } else if (names.length < full.names.length) {
      if (!path.includes("/watch/"))
        expect.soft(headers, path).toHaveProperty("X-Consul-Results-Filtered-By-ACLs");
      results.push(names.length === 0 ? "empty" : "part");
    } else results.push(status < 300 ? "yes" : String(status));
  }
  const secret = await secretOf(narrowRules);
  const { index } = api.registry;
  const foreign = await send(api, secret, method, path, api.entries.vault);
  expect(foreign.names, "the narrow token reads entries of others").not.toContain("vault");
  expect(api.registry.index, "the narrow token changes entries of others").toBe(index);
  results.push(await resultOfTenant(api, method, path));
  return { required: full.required, optional: full.optional, results };
}

test("every route has one row in the table of rights, and every row a route", async () => {
  const { options, handle } = await guardedApi();
  const { server: _, ...agent } = options;
  const routes = new Set(
    [...routesOf(options), ...routesOf({ ...agent, forward: handle })].flatMap(({ path, methods }) =>
      Object.keys(methods).map((method) => `${method} ${path}`),
    ),
  );
  const listed = rows.map(([method, path]) => `${method} ${path}`);
  const missing: string[] = [];
  for (const route of [...routes].filter((each) => !listed.includes(each))) {
    const [method = "", path = ""] = route.split(" ");
    const cells = Object.values(await observe(method, path)).map((words) => words.join(" ") || "-");
    missing.push([path, method, ...cells].join(" | "));
  }
  const fix = `Routes without a row in test/reference/route-rights.ts. Add these rows if the results are as intended; after 400 or 404, add a request to samples() first:\n${missing.join("\n")}\n`;
  expect(missing.length, fix).toBe(0);
  expect(listed.toSorted(), "remove repeated rows and rows without a route").toEqual([...routes].sort());
});

test("the tested API has the operations of every part of a server", async () => {
  const { featureOperations = [] } = (await guardedApi()).options;
  const ofParts = await (await declaredFabric()).loadOperations(true);
  const fix = "add the feature to test/fixtures/feature-operations.ts";
  expect(featureOperations.map(({ id }) => id).sort(), fix).toEqual(ofParts.map(({ id }) => id).sort());
});

test.each(rows)("%s %s needs the intended rights", async (method, path, intended) => {
  expect(await observe(method, path)).toEqual(intended);
});

const rootsRights = ["operator:write", "acl:read", "acl:write"];
/** Without ACLs, the routes of tokens do not exist. */
const rowsWithoutAcls = rows.filter(([, path]) => !path.startsWith("/v1/acl/"));

test.each(rowsWithoutAcls)(
  "without ACLs, %s %s is root's if it needs a right over the fabric",
  async (method, path, { required }) => {
    const api = await guardedApi();
    const { acl: _, ...server } = api.options.server ?? expect.unreachable();
    const handle = createApi({
      ...api.options,
      server: { ...server, openAccess: { isOpen: false, note() {} } },
    });
    const sendAs = (sender: (request: ApiRequest) => ApiRequest) =>
      send(
        { ...api, call: callerOf((request) => handle(sender(request))) },
        "",
        method,
        path,
        api.entries.web,
      );
    const isRoots = required.some((right) => rootsRights.includes(right));
    // The snapshot for a restore is read as root.
    const user = await sendAs((request) =>
      method === "PUT" && request.method === "GET" ? fromNode(request) : fromPort(fromNode(request)),
    );
    expect(user.isRefused, user.text).toBe(isRoots);
    if (!isRoots) return;
    expect(user.hasEffect).toBe(false);
    expect((await sendAs(fromNode)).isRefused).toBe(false);
  },
);
