/** Sessions and locks over HTTP, as clients use them for leader election. */
import { describe, expect, test } from "vitest";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { type Api, call, nodeRecord, raiseLevel, startApi, until } from "../../test/fixtures/api.ts";

async function parsed(api: Api, line: string) {
  return JSON.parse((await call(api, line)).text);
}

async function create(api: Api, body: unknown = {}): Promise<string> {
  const { status, text } = await call(api, "PUT /v1/session/create", body);
  expect(status, text).toBe(200);
  return JSON.parse(text).ID;
}

describe("sessions", () => {
  test("are created with Consul's defaults and returned completely", async () => {
    const api = await startApi();
    const id = await create(api, "");
    const [shown] = await parsed(api, `GET /v1/session/info/${id}`);
    expect(shown).toEqual({
      ID: id,
      Name: "",
      Node: "n1",
      LockDelay: 15_000_000_000,
      Behavior: "release",
      TTL: "",
      NodeChecks: ["serfHealth"],
      ServiceChecks: null,
      CreateIndex: expect.any(Number),
      ModifyIndex: expect.any(Number),
    });
    expect(await parsed(api, "GET /v1/session/list")).toEqual([shown]);
    expect(await parsed(api, "GET /v1/session/node/N1")).toEqual([shown]);
    expect(await parsed(api, "GET /v1/session/node/other")).toEqual([]);
    expect(await parsed(api, `PUT /v1/session/renew/${id}`)).toEqual([shown]);
    expect(await parsed(api, `PUT /v1/session/destroy/${id}`)).toBe(true);
    expect(await parsed(api, `PUT /v1/session/destroy/${id}`)).toBe(true);
    expect(await parsed(api, `GET /v1/session/info/${id}`)).toEqual([]);
    expect(await call(api, `PUT /v1/session/renew/${id}`)).toMatchObject({
      status: 404,
      text: `Session id '${id}' not found`,
    });
  });

  test.each([
    [{ TTL: "5s" }, "Invalid Session TTL '5000000000', must be between [10s=24h0m0s]"],
    [{ ttl: "25h" }, "Invalid Session TTL '90000000000000', must be between [10s=24h0m0s]"],
    [{ TTL: "soon" }, `Session TTL 'soon' invalid: time: invalid duration "soon"`],
    [{ Behavior: "keep" }, "Invalid Behavior setting 'keep'"],
    [{ Node: "nowhere" }, "Missing node registration"],
    [{ Checks: ["nothing"] }, "Missing check 'nothing' registration"],
  ])("%j is rejected with 500 and Consul's wording, and nothing is logged", async (body, text) => {
    const api = await startApi();
    expect(await call(api, "PUT /v1/session/create", body)).toMatchObject({ status: 500, text });
    expect(api.registry.sessions()).toEqual([]);
    expect(api.errors).toEqual([]);
  });

  test.each([
    [5, 5_000_000_000],
    [2_000_000, 2_000_000],
    ["0.001s", 1_000_000],
    ["0s", 0],
  ])("LockDelay %j is %i ns", async (LockDelay, ns) => {
    const api = await startApi();
    const id = await create(api, { LockDelay });
    expect((await parsed(api, `GET /v1/session/info/${id}`))[0].LockDelay).toBe(ns);
  });

  test("end after twice their TTL without renewal, and stay with it", async () => {
    const clock = new ManualClock();
    const api = await startApi({ clock });
    const kept = await create(api, { TTL: "10s" });
    const lost = await create(api, { TTL: "10s" });
    await clock.advance(19_000);
    expect((await call(api, `PUT /v1/session/renew/${kept}`)).status).toBe(200);
    expect(api.registry.session(lost)).toBeDefined();
    await clock.advance(1500);
    await until(() => !api.registry.session(lost));
    expect((await call(api, `PUT /v1/session/renew/${lost}`)).status).toBe(404);
    await clock.advance(18_000);
    expect(await parsed(api, `GET /v1/session/info/${kept}`)).toHaveLength(1);
    await clock.advance(1000);
    await until(() => !api.registry.session(kept));
  });

  test("end when their node is no longer alive, unless created with `checks: []`", async () => {
    const api = await startApi();
    const bound = await create(api);
    const free = await create(api, { checks: [] });
    await api.store.revokeLease(api.lease);
    await until(() => !api.registry.session(bound));
    expect(api.registry.session(free)).toBeDefined();
    expect(await call(api, "PUT /v1/session/create")).toMatchObject({
      status: 500,
      text: "Check 'serfHealth' is in critical state",
    });
    await api.writer.removeNode("n1");
    await until(() => !api.registry.session(free));
  });

  test("end when one of their checks becomes critical or is deleted", async () => {
    const api = await startApi();
    for (const name of ["a", "b"]) {
      await call(api, "PUT /v1/agent/check/register", { Name: name, TTL: "1m", Status: "passing" });
    }
    const turned = await create(api, { NodeChecks: ["serfHealth", "a"] });
    const gone = await create(api, { NodeChecks: [], ServiceChecks: [{ ID: "b" }] });
    const other = await create(api);
    await call(api, "PUT /v1/agent/check/fail/a");
    await until(() => !api.registry.session(turned));
    expect(api.registry.session(gone)).toBeDefined();
    await call(api, "PUT /v1/agent/check/deregister/b");
    await until(() => !api.registry.session(gone));
    expect(api.registry.session(other)).toBeDefined();
  });

  test("a blocking query wakes when the session ends", async () => {
    const api = await startApi();
    const id = await create(api);
    const index = String((await call(api, `GET /v1/session/info/${id}`)).headers["x-consul-index"]);
    const poll = parsed(api, `GET /v1/session/info/${id}?index=${index}`);
    await until(() => api.registry.status().waiters === 1);
    await call(api, `PUT /v1/session/destroy/${id}`);
    expect(await poll).toEqual([]);
  });
});

describe("locks", () => {
  test("a key has one holder at a time; LockIndex counts holders; a plain put keeps the lock", async () => {
    const api = await startApi();
    const a = await create(api, { LockDelay: "0s" });
    const b = await create(api);
    const put = async (query: string, body: string) => (await call(api, `PUT /v1/kv/k?${query}`, body)).text;
    const holder = async () => {
      const [{ LockIndex, Session, Value }] = await parsed(api, "GET /v1/kv/k");
      return [LockIndex, Session, Buffer.from(Value, "base64").toString()];
    };
    expect(await put(`acquire=${a}`, "1")).toBe("true");
    expect(await holder()).toEqual([1, a, "1"]);
    expect(await put(`acquire=${b}`, "2")).toBe("false");
    expect(await put(`release=${b}`, "2")).toBe("false");
    expect(await put(`acquire=${a}`, "3")).toBe("true");
    expect(await holder()).toEqual([1, a, "3"]);
    expect(await put("", "4")).toBe("true");
    expect(await holder()).toEqual([1, a, "4"]);
    expect(await put(`release=${a}`, "5")).toBe("true");
    expect(await holder()).toEqual([1, undefined, "5"]);
    expect(await put(`release=${a}`, "6")).toBe("false");
    expect(await put(`acquire=${b}`, "7")).toBe("true");
    expect(await holder()).toEqual([2, b, "7"]);
    expect((await call(api, "DELETE /v1/kv/k")).text).toBe("true");
    expect(await put(`release=${b}`, "8")).toBe("false");
  });

  test("locking again with the same value changes nothing", async () => {
    const api = await startApi();
    const id = await create(api);
    await call(api, `PUT /v1/kv/k?acquire=${id}`, "1");
    const before = await parsed(api, "GET /v1/kv/k");
    expect((await call(api, `PUT /v1/kv/k?acquire=${id}`, "1")).text).toBe("true");
    expect(await parsed(api, "GET /v1/kv/k")).toEqual(before);
  });

  test("an unknown session cannot lock", async () => {
    const api = await startApi();
    expect(await call(api, "PUT /v1/kv/k?acquire=gone", "1")).toMatchObject({
      status: 500,
      text: 'invalid session "gone"',
    });
    expect(await call(api, "PUT /v1/kv/k?acquire=", "1")).toMatchObject({
      status: 500,
      text: "missing session",
    });
    expect((await call(api, "PUT /v1/kv/k?release=gone", "1")).text).toBe("false");
    expect(api.errors).toEqual([]);
  });

  test.each([
    ["release", true],
    ["delete", false],
  ])("a session with behaviour %s releases its keys when it ends; readers wake", async (Behavior, stays) => {
    const api = await startApi();
    const id = await create(api, { Behavior, LockDelay: "0s" });
    for (const key of ["k", "l"]) await call(api, `PUT /v1/kv/${key}?acquire=${id}&flags=3`, "v");
    const index = String((await call(api, "GET /v1/kv/k")).headers["x-consul-index"]);
    const poll = call(api, `GET /v1/kv/k?index=${index}`);
    await until(() => api.registry.status().waiters === 1);
    await call(api, `PUT /v1/session/destroy/${id}`);
    const { status, text, headers } = await poll;
    expect(Number(headers["x-consul-index"])).toBeGreaterThan(Number(index));
    expect(status).toBe(stays ? 200 : 404);
    if (stays) {
      const [entry] = JSON.parse(text);
      expect(entry).toMatchObject({ Flags: 3, LockIndex: 1, Value: "dg==" });
      expect(entry).not.toHaveProperty("Session");
    }
    expect(await parsed(api, "GET /v1/kv/?keys")).toEqual(stays ? ["k", "l"] : []);
  });

  test("a session releases all its keys, even more than one transaction can contain", async () => {
    const api = await startApi();
    const id = await create(api, { Behavior: "delete" });
    for (let at = 0; at < 150; at++) await api.writer.kvPut(`k/${at}`, Buffer.from("1"), { acquire: id });
    await api.writer.kvPut("other", Buffer.from("1"));
    await call(api, `PUT /v1/session/destroy/${id}`);
    expect(await parsed(api, "GET /v1/kv/?keys")).toEqual(["other"]);
  });

  test("nobody can lock the key during the lock delay, which does not depend on the wall clock", async () => {
    const clock = new ManualClock();
    const api = await startApi({ clock });
    const a = await create(api, { LockDelay: "5s" });
    const b = await create(api);
    await call(api, `PUT /v1/kv/k?acquire=${a}`, "1");
    await call(api, `PUT /v1/session/destroy/${a}`);
    expect(await call(api, `PUT /v1/kv/k?acquire=${b}`, "2")).toMatchObject({ status: 200, text: "false" });
    clock.jumpWall(3_600_000);
    expect((await call(api, `PUT /v1/kv/k?acquire=${b}`, "2")).text).toBe("false");
    await clock.advance(5000);
    expect((await call(api, `PUT /v1/kv/k?acquire=${b}`, "2")).text).toBe("true");
  });

  test("an explicit unlock causes no delay", async () => {
    const api = await startApi();
    const a = await create(api);
    const b = await create(api);
    await call(api, `PUT /v1/kv/k?acquire=${a}`, "1");
    await call(api, `PUT /v1/kv/k?release=${a}`, "1");
    expect((await call(api, `PUT /v1/kv/k?acquire=${b}`, "2")).text).toBe("true");
  });

  test("only one of many concurrent clients holds the key, and no key stays with an ended session", async () => {
    const api = await startApi();
    const ids = await Promise.all(Array.from({ length: 20 }, () => create(api, { LockDelay: "0s" })));
    const lock = (id: string) =>
      api.writer.kvPut("k", Buffer.from(id), { acquire: id }).catch(() => ({ succeeded: false }));
    const won = (await Promise.all(ids.map(lock))).filter(({ succeeded }) => succeeded);
    expect(won).toHaveLength(1);
    await Promise.all(ids.flatMap((id) => [lock(id), api.writer.endSession(id), lock(id)]));
    expect(api.registry.sessions()).toEqual([]);
    expect(api.registry.kv("k")?.session).toBeUndefined();
  });
});

test("Patroni's leader election: creates a session, acquires, renews, follows the key, loses it with the session", async () => {
  const clock = new ManualClock();
  const api = await startApi({ clock });
  const ttlMin = (await parsed(api, "GET /v1/agent/self")).Config.SessionTTLMin;
  expect(ttlMin).toBe(10_000_000_000);
  const session = { name: "batman-pg0", checks: [], lockdelay: "0.001s", behavior: "delete", ttl: "15.0s" };
  const leader = await create(api, session);
  const other = await create(api, { ...session, name: "batman-pg1" });
  const key = "service/batman/leader";
  expect((await call(api, `PUT /v1/kv/${key}?acquire=${leader}`, "pg0")).text).toBe("true");
  expect((await call(api, `PUT /v1/kv/${key}?acquire=${other}`, "pg1")).text).toBe("false");
  const cluster = await call(api, "GET /v1/kv/service/batman/?recurse&consistent");
  const [shown] = JSON.parse(cluster.text);
  expect(shown).toMatchObject({ Key: key, Session: leader });
  const point = await call(api, `GET /v1/kv/${key}`);
  expect(Number(point.headers["x-consul-index"])).toBe(shown.ModifyIndex);
  const poll = call(api, `GET /v1/kv/${key}?index=${shown.ModifyIndex}&wait=10s`);
  await until(() => api.registry.status().waiters === 1);
  await clock.advance(8000);
  expect((await call(api, `PUT /v1/session/renew/${other}`)).status).toBe(200);
  const early = await Promise.race([poll, Promise.resolve(undefined)]);
  expect(early).toBeUndefined();
  await call(api, `PUT /v1/session/renew/${leader}`);
  await clock.advance(31_000);
  await until(() => api.registry.kv(key) === undefined);
  expect((await call(api, `PUT /v1/session/renew/${leader}`)).status).toBe(404);
  const again = await create(api, session);
  await clock.advance(1);
  expect((await call(api, `PUT /v1/kv/${key}?acquire=${again}`, "pg1")).text).toBe("true");
  const [{ ModifyIndex }] = await parsed(api, `GET /v1/kv/${key}`);
  expect((await call(api, `DELETE /v1/kv/${key}?cas=1`)).text).toBe("false");
  expect((await call(api, `DELETE /v1/kv/${key}?cas=${ModifyIndex}`)).text).toBe("true");
  await poll;
});

test("Consul's npm client creates, renews and destroys sessions and locks with them", async () => {
  const { consul, writer } = await startApi();
  await writer.upsertNode(nodeRecord("n2"));
  const { ID } = await consul.session.create({
    name: "job",
    ttl: "15s",
    behavior: "delete",
    lockdelay: "1s",
  });
  expect(await consul.session.get(ID)).toMatchObject({ ID, Name: "job", TTL: "15s", Behavior: "delete" });
  expect(await consul.session.list()).toHaveLength(1);
  expect(await consul.session.node("n1")).toHaveLength(1);
  expect(await consul.session.renew(ID)).toMatchObject([{ ID }]);
  expect(await consul.kv.set({ key: "lock", value: "me", acquire: ID })).toBe(true);
  expect(await consul.kv.get("lock")).toMatchObject({ Session: ID, LockIndex: 1 });
  expect(await consul.kv.set({ key: "lock", value: "", release: ID })).toBe(true);
  await consul.session.destroy(ID);
  expect(await consul.session.get(ID)).toBeUndefined();
  await expect(consul.session.renew(ID)).rejects.toThrow("not found");
});

describe("a check of the type session", () => {
  const Check = { CheckID: "tied", Name: "tied", Type: "session", Definition: { SessionName: "alive" } };
  const register = (api: Api, fields: object = {}) =>
    call(api, "PUT /v1/catalog/register", { Node: "worker", Address: "192.0.2.8", Check, ...fields });

  test("passes from the start of a session with its name until the end of the last one", async () => {
    const api = await startApi();
    await raiseLevel(api);
    await register(api);
    const check = async () => (await parsed(api, "GET /v1/health/node/worker"))[0];
    const session = { Node: "worker", Name: "alive", NodeChecks: ["tied"] };
    await create(api, { ...session, Name: "other" });
    await create(api, { Name: "alive" });
    expect(await check()).toMatchObject({ ...Check, Status: "critical" });
    const first = await create(api, session);
    const second = await create(api, session);
    expect((await check()).Status).toBe("passing");
    await call(api, `PUT /v1/session/destroy/${first}`);
    expect((await check()).Status).toBe("passing");
    await call(api, `PUT /v1/session/destroy/${second}`);
    expect((await check()).Status).toBe("critical");
  });

  test("is refused where it would not follow its session", async () => {
    const api = await startApi();
    expect((await register(api)).text).toContain("heddle upgrade finish");
    await raiseLevel(api);
    expect((await register(api, { Check: { ...Check, Definition: {} } })).text).toContain("SessionName");
    expect((await register(api, { Node: "n1", SkipNodeUpdate: true })).text).toContain("outside the fabric");
  });
});
