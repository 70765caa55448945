/** Checks after a restart of the agent, with the journal of the same or an earlier release. */
import { expect, onTestFinished, test } from "vitest";
import { MemoryStore } from "../../../store/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import type { Log } from "../../process/log.ts";
import { openRegistrations } from "./registrations.ts";

const log: Log = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
};
const ttlCheck = { id: "beat", probe: { kind: "ttl", ttlMs: 10_000 } } as const;

async function agent(store: MemoryStore, clock: ManualClock) {
  const ask = () => Promise.reject(new Error("no server"));
  const opened = await openRegistrations({ node: "n1", store, clock, enableScripts: false, ask, log });
  onTestFinished(() => opened.close());
  return { ...opened, status: () => opened.state.check("beat")?.record };
}

async function afterHeartbeat() {
  const store = new MemoryStore();
  const clock = new ManualClock();
  const first = await agent(store, clock);
  await first.backend.registerCheck(ttlCheck, "");
  await clock.advance(8000);
  await first.backend.setCheck("beat", "passing", "ok");
  await clock.advance(8000);
  await first.backend.setCheck("beat", "passing", "ok");
  await clock.advance(0);
  await first.close();
  return { store, clock };
}

test("a TTL check expires 10 s after its last update, whether the agent ran or not", async () => {
  const { store, clock } = await afterHeartbeat();
  await clock.advance(4000);
  const { status } = await agent(store, clock);
  await clock.advance(5999);
  expect(status()).toMatchObject({ status: "passing" });
  await clock.advance(1);
  expect(status()).toMatchObject({ status: "critical" });
});

test("a TTL check that expired while the agent was stopped is critical from the start", async () => {
  const { store, clock } = await afterHeartbeat();
  await clock.advance(14_000);
  const output = "TTL expired (last output before timeout follows): ok";
  expect((await agent(store, clock)).status()).toMatchObject({ status: "critical", output });
});

test("a wall clock that was set back does not extend a TTL", async () => {
  const { store, clock } = await afterHeartbeat();
  clock.jumpWall(-86_400_000);
  const { status } = await agent(store, clock);
  await clock.advance(10_000);
  expect(status()).toMatchObject({ status: "critical" });
});

test("a status without a time in the journal, as from older releases, is kept for one TTL", async () => {
  const { store, clock } = await afterHeartbeat();
  const key = "registration/checks/beat";
  const { items } = await store.range(key);
  const { ttlFromMs, ...old } = JSON.parse(Buffer.from(items[0]?.value ?? []).toString());
  expect(ttlFromMs).toBeGreaterThan(0);
  await store.txn({
    compare: [],
    success: [{ op: "put", key, value: Buffer.from(JSON.stringify(old)) }],
    failure: [],
  });
  await clock.advance(14_000);
  const { status } = await agent(store, clock);
  expect(status()).toMatchObject({ status: "passing" });
  await clock.advance(10_000);
  expect(status()).toMatchObject({ status: "critical" });
});

test("a check in the journal of the first release runs, and its entry keeps its form", async () => {
  const store = new MemoryStore();
  const clock = new ManualClock();
  const key = "registration/checks/up";
  const entry =
    '{"record":{"node":"n1","id":"up","name":"up","status":"passing","notes":"","output":"","serviceId":"","serviceName":"","serviceTags":[],"type":"tcp","interval":"10s","timeout":""},' +
    '"definition":{"name":"up","probe":{"kind":"tcp","host":"127.0.0.1","port":1,"tls":false,"intervalMs":10000},"id":"up"}}';
  await store.txn({ compare: [], success: [{ op: "put", key, value: Buffer.from(entry) }], failure: [] });
  const { state, backend } = await agent(store, clock);
  await clock.advance(10_000);
  await expect.poll(() => state.check("up")?.record.status).toBe("critical");
  await backend.registerCheck(
    { name: "up", probe: { kind: "tcp", host: "127.0.0.1", port: 1, tls: false, intervalMs: 10_000 } },
    "",
  );
  const written = JSON.parse(Buffer.from((await store.range(key)).items[0]?.value ?? []).toString());
  expect(written.definition).toEqual(JSON.parse(entry).definition);
});

const flawed = {
  kind: "http",
  url: "http://127.0.0.1:1/",
  headers: { A: ["b\n"] },
  intervalMs: 1000,
} as const;

test("a stored check that is now refused is critical with the cause, and its service stays", async () => {
  const store = new MemoryStore();
  const clock = new ManualClock();
  const first = await agent(store, clock);
  const check = {
    id: "beat",
    status: "passing",
    probe: flawed,
    deregisterCriticalServiceAfterMs: 1,
  } as const;
  const service = { name: "web", checks: [check] };
  await expect(first.backend.registerService(service, { replaceChecks: true })).rejects.toThrow("header A");
  await first.close();
  await first.state.registerService(service, true);
  const { status, state } = await agent(store, clock);
  await clock.advance(3_600_000);
  expect(status()).toMatchObject({
    status: "critical",
    output: expect.stringContaining("header A has a line end"),
  });
  expect(state.service("web")).toBeDefined();
});

test("aliases that follow each other in a circle fail only themselves", async () => {
  const { backend, state, status } = await agent(new MemoryStore(), new ManualClock());
  await backend.registerCheck({ ...ttlCheck, status: "passing" }, "");
  for (let count = 0; count < 200; count++)
    await state.registerCheck(
      { id: `a${count}`, status: "passing", probe: { kind: "alias", node: "n1" } },
      "",
    );
  await backend.setCheck("beat", "critical", "down");
  expect(state.checks().filter(({ record }) => record.status !== "critical")).toEqual([]);
  await backend.setCheck("beat", "passing", "up");
  expect(status()).toMatchObject({ status: "passing" });
});
