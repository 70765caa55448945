/** Two servers over one store. Changes reach the second one late, and not at all while it is cut off. */
import { describe, expect, onTestFinished, test } from "vitest";
import { registryLimits } from "../../registry/index.ts";
import { MemoryStore } from "../../store/index.ts";
import { DistantStore } from "../../test/fakes/distant-store.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { firstToken, startApi, until } from "../../test/fixtures/api.ts";
import { EventReader } from "../../test/fixtures/events.ts";
import { guardedApi } from "../../test/fixtures/guarded-api.ts";
import { ApiClient } from "../client/client.ts";
import { routesOf } from "../create-api.ts";
import type { ApiHandler } from "../http/request.ts";

const { confirmTimeoutMs, storeProbeMs } = registryLimits;
const lostMs = storeProbeMs + confirmTimeoutMs;
const noLeader = { status: 500, text: expect.stringMatching(/No cluster leader|STORE_UNAVAILABLE/) };

function clientOf(handle: ApiHandler) {
  return async (method: string, target: string, content = "", token = "") => {
    const request = { method, target, headers: { "x-consul-token": token }, body: Buffer.from(content) };
    const { status, headers, body } = await handle(request);
    return {
      status,
      headers,
      text: typeof body === "string" ? body : Buffer.from(body as Uint8Array).toString(),
    };
  };
}

async function servers(options: { readonly acl?: "deny" } = {}) {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const link = new DistantStore(store);
  const first = await startApi({ ...options, clock, store, shared: true });
  const second = await startApi({ ...options, clock, store: link.store, shared: true });
  onTestFinished(() => link.join());
  const waiting = (count: number) => until(() => second.registry.status().waiters === count);
  return { clock, link, first, second, waiting, near: clientOf(first.handle), far: clientOf(second.handle) };
}

describe("with the store", () => {
  test("a client reads its own write at another server", async () => {
    const { near, far } = await servers();
    await near("PUT", "/v1/kv/k", "1");
    expect((await far("GET", "/v1/kv/k?raw&stale")).status).toBe(404);
    expect(await far("GET", "/v1/kv/k?raw")).toMatchObject({
      text: "1",
      headers: { "X-Consul-LastContact": "0", "X-Consul-Effective-Consistency": "leader" },
    });
  });

  test("a shared answer is not given to a reader that arrives after a write", async () => {
    const { near, far } = await servers();
    await far("GET", "/v1/kv/?keys");
    await near("PUT", "/v1/kv/k", "1");
    expect((await far("GET", "/v1/kv/?keys")).text).toBe('["k"]');
  });

  test("concurrent reads share one confirmation", async () => {
    const { link, far } = await servers();
    const before = link.ranges;
    await Promise.all(Array.from({ length: 100 }, (_, at) => far("GET", `/v1/kv/${at}`)));
    expect(link.ranges - before).toBe(1);
  });

  test("an embedded store is not asked", async () => {
    const clock = new ManualClock();
    const link = new DistantStore(new MemoryStore({ clock }));
    const call = clientOf((await startApi({ clock, store: link.store })).handle);
    const before = link.ranges;
    await clock.advance(lostMs);
    for (const target of ["/v1/kv/k", "/v1/catalog/nodes", "/v1/kv/k?max_stale=1ms"])
      expect((await call("GET", target)).headers["X-Consul-LastContact"]).toBe("0");
    expect(link.ranges).toBe(before);
  });

  test.each([
    ["GET", "/v1/kv/k", 404],
    ["GET", "/v1/kv/k?stale", 404],
    ["GET", "/v1/heddle/acl/rights?stale", 200],
    ["PUT", "/v1/kv/k", 200],
  ])("%s %s accepts a token that another server has just created", async (method, target, status) => {
    const { first, far } = await servers({ acl: "deny" });
    expect((await far(method, target, "", await firstToken(first))).status).toBe(status);
  });

  test.each([
    ["GET", "/v1/kv/k", ""],
    ["PUT", "/v1/kv/k", ""],
    ["PUT", "/v1/txn?stale", '[{"KV":{"Verb":"set","Key":"k"}}]'],
  ])("%s %s refuses a token that another server has just deleted", async (method, target, body) => {
    const { first, near, far } = await servers({ acl: "deny" });
    const root = await firstToken(first);
    const spec = '{"Policies":[{"Name":"global-management"}]}';
    const { SecretID, AccessorID } = JSON.parse((await far("PUT", "/v1/acl/token", spec, root)).text);
    await near("DELETE", `/v1/acl/token/${AccessorID}`, "", root);
    expect((await far(method, target, body, SecretID)).status).toBe(403);
  });

  describe("a PUT of a key", () => {
    /** A token whose role has a policy, and a key that its session has locked and released. */
    async function withToken() {
      const all = await servers({ acl: "deny" });
      const root = await firstToken(all.first);
      const change = async (method: string, path: string, body?: object) =>
        JSON.parse((await all.near(method, `/v1/${path}`, JSON.stringify(body), root)).text);
      const rules = (access: string) => ({ Name: "p", Rules: `key "k" { policy = "${access}" }` });
      const policy = await change("PUT", "acl/policy", rules("write"));
      const role = await change("PUT", "acl/role", { Name: "r", Policies: [{ Name: "p" }] });
      const token = await change("PUT", "acl/token", { Roles: [{ Name: "r" }] });
      const { ID: session } = await change("PUT", "session/create", { NodeChecks: [] });
      const put = async (query: string, key = "k") => {
        const { status, text } = await all.far(
          "PUT",
          `/v1/kv/${key}?${query.replace("ID", session)}`,
          query,
          token.SecretID,
        );
        return status === 200 ? text : status;
      };
      await put("acquire=ID");
      await put("release=ID");
      return { ...all, change, rules, policy, role, token, put };
    }

    test("needs no confirmation of its own", async () => {
      const { link, put } = await withToken();
      const before = link.ranges;
      expect([await put(""), await put("acquire=ID"), await put("release=ID")]).toEqual([
        "true",
        "true",
        "true",
      ]);
      expect(link.ranges).toBe(before);
      expect([await put("cas=1"), await put("release=ID")]).toEqual(["false", "false"]);
    });

    test.each(["", "cas=1", "acquire=ID"])(
      "?%s follows each change of its rights at another server",
      async (query) => {
        for (const kind of ["policy", "role", "token"]) {
          const { change, rules, policy, role, token, put } = await withToken();
          if (kind === "policy") await change("PUT", `acl/policy/${policy.ID}`, rules("read"));
          else if (kind === "role") await change("DELETE", `acl/role/${role.ID}`);
          else await change("PUT", `acl/token/${token.AccessorID}`, { Roles: [] });
          expect([kind, await put(query)]).toEqual([kind, 403]);
        }
      },
    );

    test("has the rights that another server has just granted", async () => {
      const { change, policy, put } = await withToken();
      await change("PUT", `acl/policy/${policy.ID}`, { Name: "p", Rules: 'key "new" { policy = "write" }' });
      expect(await put("", "new")).toBe("true");
    });

    test("meets the lock delay of a key that has come and gone at another server", async () => {
      const { near, far } = await servers();
      const create = async (call: typeof far) =>
        JSON.parse((await call("PUT", "/v1/session/create", '{"NodeChecks":[],"Behavior":"delete"}')).text)
          .ID;
      const gone = await create(far);
      const next = await create(far);
      await near("PUT", `/v1/kv/k?acquire=${gone}`);
      await near("PUT", `/v1/session/destroy/${gone}`);
      expect((await far("PUT", `/v1/kv/k?acquire=${next}`)).text).toBe("false");
    });
  });

  describe("a new session", () => {
    async function withToken() {
      const all = await servers({ acl: "deny" });
      const root = await firstToken(all.first);
      const change = async (path: string, body: object) =>
        JSON.parse((await all.near("PUT", `/v1/${path}`, JSON.stringify(body), root)).text);
      await change("acl/policy", { Name: "p", Rules: 'session "n1" { policy = "write" }' });
      const token = await change("acl/token", { Policies: [{ Name: "p" }] });
      const create = (body = "{}") => all.far("PUT", "/v1/session/create", body, token.SecretID);
      await create();
      return { ...all, change, token, create };
    }

    test("needs no confirmation of its own", async () => {
      const { link, create } = await withToken();
      const before = link.ranges;
      expect([(await create()).status, (await create('{"TTL":"10s"}')).status]).toEqual([200, 200]);
      expect(link.ranges).toBe(before);
    });

    test("is refused when another server has just withdrawn its right", async () => {
      const { change, token, create } = await withToken();
      await change(`acl/token/${token.AccessorID}`, { Policies: [] });
      expect((await create()).status).toBe(403);
    });

    test("is refused when another server has just marked its node as down", async () => {
      const { first, create } = await withToken();
      await first.writer.clearLive("n1");
      expect((await create()).text).toContain("Check 'serfHealth' is in critical state");
    });
  });

  test("a waiting read outlasts a short interruption", async () => {
    const { clock, link, second, waiting, near, far } = await servers();
    const read = far("GET", `/v1/kv/k?raw&index=${second.registry.index}`);
    await waiting(1);
    link.cut();
    await clock.advance(confirmTimeoutMs - storeProbeMs);
    link.join();
    await clock.advance(lostMs);
    await near("PUT", "/v1/kv/k", "1");
    expect((await read).text).toBe("1");
  });
});

describe("without the store", () => {
  async function cutOff() {
    const all = await servers();
    await all.near("PUT", "/v1/kv/k", "old");
    const index = (await all.far("GET", "/v1/kv/k")).headers["X-Consul-Index"];
    const cut = async () => {
      all.link.cut();
      await all.near("PUT", "/v1/kv/k", "new");
    };
    return { ...all, index, cut };
  }

  test.each([
    "/v1/kv/k",
    "/v1/kv/k?consistent",
    "/v1/kv/k?cached",
    "/v1/catalog/nodes?cached&consistent",
    "/v1/query/web/explain",
    "/v1/heddle/kv/k?revision=1",
    "/v1/heddle/watch/kv/",
  ])("%s fails until the store is back", async (target) => {
    const { clock, link, cut, far } = await cutOff();
    await cut();
    const read = far("GET", target);
    await clock.advance(lostMs);
    expect(await read).toMatchObject(noLeader);
    link.join();
    expect((await far("GET", "/v1/kv/k?raw")).text).toBe("new");
  });

  test("a stale read states its true age, also before the loss is noticed", async () => {
    const { clock, cut, far } = await cutOff();
    await cut();
    const ageAndLeader = async (target: string) => {
      const { headers } = await far("GET", target);
      expect(headers["X-Consul-Effective-Consistency"]).toBe("stale");
      return [headers["X-Consul-LastContact"], headers["X-Consul-KnownLeader"], headers["Age"]];
    };
    await ageAndLeader("/v1/kv/?keys&stale");
    await clock.advance(900);
    expect(await ageAndLeader("/v1/kv/?keys&stale")).toEqual(["900", "true", undefined]);
    await clock.advance(9100);
    expect(await ageAndLeader("/v1/kv/k?stale")).toEqual(["10000", "false", undefined]);
    expect(await ageAndLeader("/v1/catalog/nodes?cached")).toEqual(["10000", "false", "10"]);
  });

  test("the client of the commands reads with its option `stale`", async () => {
    const { second, cut } = await cutOff();
    const client = new ApiClient({ kind: "tcp", host: "127.0.0.1", port: second.http.port }, { stale: true });
    await cut();
    expect(String(await client.kvGet("k"))).toBe("old");
    expect(await client.json("GET", "/v1/catalog/nodes")).toMatchObject([{ Node: "n1" }]);
  });

  test("max_stale limits the age, also at the end of a wait", async () => {
    const { clock, index, cut, waiting, far } = await cutOff();
    const waited = far("GET", `/v1/kv/k?max_stale=2s&index=${index}&wait=3s`);
    await waiting(1);
    await cut();
    await clock.advance(2000);
    expect((await far("GET", "/v1/kv/k?raw&max_stale=2s")).text).toBe("old");
    const late = far("GET", "/v1/kv/k?max_stale=1s");
    await clock.advance(2 * lostMs);
    expect(await Promise.all([late, waited])).toMatchObject([noLeader, noLeader]);
  });

  test("waiting reads fail, except stale ones", async () => {
    const { clock, link, index, cut, waiting, far } = await cutOff();
    const failing = [`kv/k?index=${index}`, `kv/?recurse&consistent&index=${index}`, "event/list?index=1"];
    const reads = failing.map((target) => far("GET", `/v1/${target}`));
    const stale = far("GET", `/v1/kv/k?raw&stale&index=${index}`);
    await waiting(4);
    await cut();
    await clock.advance(lostMs);
    for (const read of reads) expect(await read).toMatchObject(noLeader);
    link.join();
    expect((await stale).text).toBe("new");
  });

  test("a wait that ends before the loss is noticed does not report the old value", async () => {
    const { clock, index, cut, waiting, far } = await cutOff();
    const read = far("GET", `/v1/kv/k?index=${index}&wait=1s`);
    await waiting(1);
    await cut();
    await clock.advance(2 * lostMs);
    expect(await read).toMatchObject(noLeader);
  });

  test("event streams end, except stale ones", async () => {
    const { clock, link, second, cut } = await cutOff();
    const current = await EventReader.open(second.http.port, "/v1/heddle/watch/kv/");
    const stale = await EventReader.open(second.http.port, "/v1/heddle/watch/kv/?stale");
    await Promise.all([current.until("synced"), stale.until("synced")]);
    await cut();
    await clock.advance(lostMs);
    expect(await current.body()).toContain("no contact with the store");
    link.join();
    expect(await stale.next()).toMatchObject({ event: "modify" });
    stale.close();
  });

  test("a transaction that only reads is answered with ?stale, as the store would have", async () => {
    const { clock, cut, far } = await cutOff();
    await far("PUT", "/v1/agent/service/register", '{"Name":"web","Check":{"CheckID":"up","TTL":"1h"}}');
    const reads = JSON.stringify([
      { KV: { Verb: "get", Key: "k" } },
      { KV: { Verb: "get-tree", Key: "" } },
      { KV: { Verb: "get-or-empty", Key: "none" } },
      { Node: { Verb: "get", Node: { Node: "n1" } } },
      { Service: { Verb: "get", Node: "n1", Service: { ID: "web" } } },
      { Check: { Verb: "get", Check: { Node: "n1", CheckID: "up" } } },
    ]);
    const { text } = await far("PUT", "/v1/txn", reads);
    await cut();
    const current = far("PUT", "/v1/txn", reads);
    await clock.advance(lostMs);
    expect(await current).toMatchObject(noLeader);
    const headers = { "X-Consul-KnownLeader": "false" };
    expect(await far("PUT", "/v1/txn?stale", reads)).toMatchObject({ status: 200, headers, text });
    const missing = '[{"KV":{"Verb":"get","Key":"none"}}]';
    expect((await far("PUT", "/v1/txn?stale", missing)).status).toBe(409);
  });
});

test("only the routes that describe the responding process, diagnose outages or serve names skip the confirmation", async () => {
  const { options } = await guardedApi();
  const paths = routesOf(options).flatMap(({ path, isLocal }) =>
    isLocal ? [path.slice("/v1/".length)] : [],
  );
  expect(paths.toSorted()).toEqual([
    "agent/members",
    "catalog/datacenters",
    "config",
    "coordinate/datacenters",
    "enumerate",
    "heddle/explain",
    "heddle/flows",
    "heddle/leases",
    "heddle/leave",
    "heddle/openapi.json",
    "heddle/purge-plan",
    "heddle/server/leave",
    "heddle/server/move",
    "heddle/servers",
    "heddle/settle",
    "heddle/status",
    "heddle/status/fabric",
    "heddle/trace",
    "hosts/*",
    "operator/autopilot/health",
    "operator/autopilot/state",
    "services/*",
    "status/leader",
    "status/peers",
    "version",
  ]);
});
