/** A path to the store that works, but more slowly than the time limit of an attempt allows. */
import dns from "node:dns";
import { syncBuiltinESMExports } from "node:module";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { etcdLimits } from "../../store/index.ts";
import { put } from "../contract/store-subject.ts";
import { waitFor } from "../lab/command.ts";
import { distantEngine, engines } from "../lab/distant-engine.ts";

test("a member of etcd is reached again although the first attempt to connect hangs forever", async () => {
  const { path, far, disconnect } = await distantEngine("etcd");
  const store = await far();
  path.isSwallowing = true;
  disconnect();
  await waitFor("a connection to hang", () => path.swallowed > 0 || undefined);
  path.isSwallowing = false;
  await waitFor("a read to succeed", () => store.range("k"));
  expect((await store.txn({ success: [put("k", "1")] })).succeeded).toBe(true);
});

describe.each(engines)("a store in %s", (engine) => {
  test("opens although each look-up of its name takes longer than a call may", async () => {
    const { far } = await distantEngine(engine);
    const lookup = vi.fn(async () => {
      await sleep(etcdLimits.requestTimeoutMs + 1000);
      return [{ address: "127.0.0.1", family: 4 }];
    });
    const spy = vi.spyOn(dns.promises, "lookup").mockImplementation(lookup as never);
    syncBuiltinESMExports();
    onTestFinished(() => {
      spy.mockRestore();
      syncBuiltinESMExports();
    });
    const store = await far("localhost");
    expect((await store.txn({ success: [put("k", "1")] })).succeeded).toBe(true);
    expect(lookup).toHaveBeenCalled();
  });

  test("opens although a round trip takes longer than the first attempt to connect may", async () => {
    const { path, far } = await distantEngine(engine);
    path.latencyMs = etcdLimits.connectTimeoutMs + 200;
    expect((await (await far()).txn({ success: [put("k", "1")] })).succeeded).toBe(true);
  });

  test("is read although the reply takes longer than an attempt may", async () => {
    const { path, near, far } = await distantEngine(engine);
    const value = "x".repeat(250_000);
    await (await near()).txn({ success: [put("k", value)] });
    path.bytesPerSecond = engine === "etcd" ? 60_000 : 100_000;
    const { items } = await (await far()).range("k");
    expect(items.map((item) => item.value.length)).toEqual([value.length]);
  });
});
