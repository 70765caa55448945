/** The list of checks, and the time of their last change on every way that a status takes into the catalog. */
import { expect, onTestFinished, test } from "vitest";
import { Registry } from "../../registry/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { startApi } from "../../test/fixtures/api.ts";
import type { CheckShape } from "./shapes.ts";

async function start() {
  const clock = new ManualClock();
  const startMs = clock.wallMs();
  const api = await startApi({ clock });
  const { client, state, writer } = api;
  await client.json("PUT", "/v1/catalog/register", {
    Node: "outside",
    Address: "192.0.2.9",
    Service: { Service: "db" },
    Check: { CheckID: "db", Name: "db", ServiceID: "db", Status: "warning" },
  });
  await state.registerService({
    name: "web",
    checks: [{ id: "web", probe: { kind: "ttl", ttlMs: 60_000 } }],
  });
  const sync = () => writer.syncNode("n1", 1, state.snapshot());
  await sync();
  const list = (query = "") => client.json<CheckShape[]>("GET", `/v1/heddle/checks?${query}`);
  /** Returns the time of the change since the start. */
  const changedAfterMs = async (id: string) =>
    ((await list()).find((check) => check.id === id)?.changedAtMs ?? Number.NaN) - startMs;
  return { ...api, clock, sync, list, changedAfterMs };
}

test.each([
  ["", ["serfHealth", "web", "db"]],
  ["status=warning&status=critical", ["web", "db"]],
  ["service=WEB", ["serfHealth", "web"]],
  ["service=web&node=outside", []],
  ["node=outside", ["db"]],
])("?%s lists %j", async (query, ids) => {
  const { list } = await start();
  expect((await list(query)).map(({ id }) => id)).toEqual(ids);
});

test("the time follows an agent's status, and neither a new output nor a repeated sync", async () => {
  const { clock, state, sync, changedAfterMs } = await start();
  await clock.advance(1000);
  state.setStatus("web", "passing", "fine");
  await sync();
  await clock.advance(1000);
  expect(await sync()).toMatchObject({ changed: false });
  state.setStatus("web", "passing", "still fine");
  await sync();
  expect(await changedAfterMs("web")).toBe(1000);
});

test("the time follows an external check, whose repeated registration writes nothing", async () => {
  const { clock, client, registry, changedAfterMs } = await start();
  const register = async (Status: string) => {
    await clock.advance(1000);
    const Check = { CheckID: "db", Name: "db", ServiceID: "db", Status };
    await client.json("PUT", "/v1/catalog/register", { Node: "outside", SkipNodeUpdate: true, Check });
    return registry.index;
  };
  expect(await register("critical")).toBe(await register("critical"));
  expect(await changedAfterMs("db")).toBe(1000);
});

test("the time of a node's liveness stays with a new lease, and changes with its end", async () => {
  const { clock, store, writer, changedAfterMs } = await start();
  await clock.advance(1000);
  await writer.setLive("n1", (await store.grantLease(3_600_000)).id);
  expect(await changedAfterMs("serfHealth")).toBe(0);
  await writer.clearLive("n1");
  expect(await changedAfterMs("serfHealth")).toBe(1000);
});

test("a restarted server has the same times", async () => {
  const { clock, store, registry } = await start();
  await clock.advance(1000);
  const restarted = await Registry.open({ store, clock, datacenter: "dc1" });
  onTestFinished(() => restarted.close());
  expect(restarted.checksInState("any")).toEqual(registry.checksInState("any"));
});

test("a check that an earlier release wrote has no time, and is not written again to get one", async () => {
  const { store, registry, state, sync, list } = await start();
  const [item] = (await store.range("catalog/checks/n1/")).items;
  const value = Buffer.from(JSON.stringify(state.check("web")?.record));
  const { revision } = await store.txn({ success: [{ op: "put", key: item?.key ?? "", value }] });
  await registry.applied(revision);
  expect(await sync()).toMatchObject({ changed: false });
  expect((await list("status=critical"))[0]).not.toHaveProperty("changedAtMs");
});

test("Consul's routes do not have the time", async () => {
  const { client } = await start();
  for (const path of ["health/state/any", "health/service/web", "agent/checks"])
    expect((await client.send("GET", `/v1/${path}`)).body.toString()).not.toMatch(/changedAt/i);
});
