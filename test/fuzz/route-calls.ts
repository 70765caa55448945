/**
 * Requests for every route. A route without a sample gets the name `web` and an empty object, so it is called too.
 * api/access/route-rights.test.ts keeps the table of rights equal to the router.
 */
import { routeRights } from "../reference/route-rights.ts";

/** The entries that the calls read, change and remove. */
export interface Entries {
  readonly session: string;
  readonly query: string;
  readonly accessor: string;
  readonly policy: string;
  readonly role: string;
  readonly joinToken: string;
  /** Address of the fabric's own server. */
  readonly server: string;
  /** Address of a container. */
  readonly container: string;
  readonly snapshot: Buffer;
}

interface Sample {
  /** Replaces the `*` of the path. */
  readonly rest?: string;
  readonly query?: string;
  readonly body?: unknown;
}

export interface RouteCall {
  readonly method: string;
  readonly target: string;
  readonly body: Buffer | undefined;
}

export const webPolicy = {
  apiVersion: "networking.k8s.io/v1",
  kind: "NetworkPolicy",
  metadata: { name: "web", namespace: "demo" },
  spec: { podSelector: { matchLabels: { app: "web" } } },
};

function samples(entries: Entries): Record<string, Sample> {
  const { session, query, accessor, policy, role, joinToken, server, container, snapshot } = entries;
  const name = "web";
  const node = { rest: "h1" };
  const matching = (field: string) => ({
    query: `?filter=${encodeURIComponent(`${field} matches "^[wh]"`)}`,
  });
  const service = { Node: "outside", Address: "192.0.2.1", Service: { Service: name, Port: 81 } };
  const template = { Type: "name_prefix_match", Regexp: "^t-(.+)$" };
  return {
    "/debug/pprof/heap": { query: "?seconds=0.01" },
    "/debug/pprof/profile": { query: "?seconds=0.01" },
    "/v1/acl/policy": { body: { Name: "new", Rules: 'key_prefix "" { policy = "read" }' } },
    "/v1/acl/policy/*": { rest: policy, body: { Name: name } },
    "/v1/acl/role": { body: { Name: "new" } },
    "/v1/acl/role/*": { rest: role, body: { Name: name } },
    "/v1/acl/templated-policy/name/*": { rest: "builtin/service" },
    "/v1/acl/templated-policy/preview/*": { rest: "builtin/service", body: { Name: name } },
    "/v1/acl/token/*": { rest: accessor },
    "/v1/agent/check/register": { body: { Name: "new", ServiceID: name, H2PING: server, Interval: "1s" } },
    "/v1/agent/check/update/*": { body: { Status: "warning" } },
    "/v1/agent/checks": matching("Name"),
    "/v1/agent/force-leave/*": { rest: "n1" },
    "/v1/agent/maintenance": { query: "?enable=false" },
    "/v1/agent/metrics": { query: "?format=prometheus" },
    "/v1/agent/service/maintenance/*": { query: "?enable=true" },
    "/v1/agent/service/register": { body: { Name: name, Check: { GRPC: server, Interval: "1s" } } },
    "/v1/agent/services": matching("Service"),
    "/v1/catalog/deregister": { body: { Node: "outside" } },
    "/v1/catalog/node-services/*": node,
    "/v1/catalog/node/*": node,
    "/v1/catalog/nodes": matching("Node"),
    "/v1/catalog/register": { body: service },
    "/v1/catalog/service/*": matching("ServiceName"),
    "/v1/coordinate/node/*": node,
    "/v1/coordinate/update": { body: { Node: "h1", Coord: { Vec: [0, 0, 0, 0, 0, 0, 0, 0], Height: 1 } } },
    "/v1/event/fire/*": { query: "?node=h.*" },
    "/v1/health/node/*": node,
    "/v1/health/service/*": matching("Service.Service"),
    "/v1/health/state/*": { rest: "any" },
    "/v1/heddle/addresses/*": { rest: container },
    "/v1/heddle/apply": { body: { declaration: { set: name } } },
    "/v1/heddle/backups": { body: { file: "backup" } },
    "/v1/heddle/routes": { body: { range: "10.0.5.0/24", via: ["n1"], nodes: true } },
    "/v1/heddle/bgp/peers": { body: { name, address: "10.77.1.1", as: 65_000, nodes: ["n1"] } },
    "/v1/heddle/discover": { query: "?need=/all" },
    "/v1/heddle/encryption": { body: { setting: "off" } },
    "/v1/heddle/explain": { query: "?name=web.service.consul" },
    "/v1/heddle/exports": { body: { services: [name] } },
    "/v1/heddle/intended-servers": { body: { count: 1 } },
    "/v1/heddle/links": { body: { name, servers: [server], token: joinToken } },
    "/v1/heddle/networks": { body: { name, pools: [{ cidr: "10.91.0.0/16" }] } },
    "/v1/heddle/networks/*": { body: { labels: { a: "b" } } },
    "/v1/heddle/nodes/*": { rest: "n1" },
    "/v1/heddle/peers": {
      body: { name, network: "demo", via: "h1", publicKey: Buffer.alloc(32, 9).toString("base64") },
    },
    "/v1/heddle/plan": { body: { declaration: { set: name } } },
    "/v1/heddle/policies": { body: [webPolicy] },
    "/v1/heddle/policies/*": { rest: "demo/web" },
    "/v1/heddle/policy-removals": { body: { policies: ["demo/web"] } },
    "/v1/heddle/relays": { body: { allowed: [] } },
    "/v1/heddle/restore": { query: `?key=${name}`, body: snapshot },
    "/v1/heddle/revocations": { body: { node: "n1" } },
    "/v1/heddle/tenants": { body: { name: "lab" } },
    "/v1/heddle/tenants/*": { rest: "lab", body: { quotas: {} } },
    "/v1/heddle/trace": { body: { from: container, to: `${container}:80` } },
    "/v1/heddle/watch/checks/*": node,
    "/v1/heddle/watch/nodes/*": node,
    "/v1/kv": { query: "?recurse" },
    "/v1/query": { body: { Name: "t-", Template: template, Service: { Service: `$\{match(1)}` } } },
    "/v1/query/*": { rest: query, body: { Name: name, Service: { Service: name } } },
    "GET /v1/query/*": { rest: "t-web/execute" },
    "/v1/session/destroy/*": { rest: session },
    "/v1/session/info/*": { rest: session },
    "/v1/session/node/*": node,
    "/v1/session/renew/*": { rest: session },
    "/v1/snapshot": { body: snapshot },
    "/v1/txn": { body: [{ KV: { Verb: "set", Key: name, Value: "YQ==" } }] },
  };
}

export const routes = routeRights.flatMap(({ path, methods }) => methods.map((method) => ({ method, path })));

export function routeCall(method: string, path: string, entries: Entries): RouteCall {
  const all = samples(entries);
  const { rest = "web", query = "", body = {} } = all[`${method} ${path}`] ?? all[path] ?? {};
  const bytes = Buffer.isBuffer(body) ? body : Buffer.from(JSON.stringify(body));
  return { method, target: path.replace("*", rest) + query, body: method === "GET" ? undefined : bytes };
}
