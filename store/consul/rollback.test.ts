/** A Consul that is restored from a backup while servers run holds another store. */
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { systemClock } from "../../base/clock/index.ts";
import { put, text, write } from "../../test/contract/store-subject.ts";
import { waitFor } from "../../test/lab/command.ts";
import { type ConsulApiServer, consulApiServer } from "../../test/lab/consul-api-server.ts";
import { restoreState } from "../core/state.ts";
import { ConsulApi } from "./consul-api.ts";
import { ConsulStore } from "./consul-store.ts";
import { consulLimits } from "./limits.ts";
import { LogKeys } from "./log-keys.ts";
import { Snapshots } from "./snapshots.ts";

let server: ConsulApiServer;
const open: ConsulStore[] = [];

beforeEach(async () => {
  server = await consulApiServer();
});
afterEach(async () => {
  for (const store of open.splice(0)) await store.close();
  await server?.dispose();
});

/** Opens a store whose mark names the server that gave the store its new id. */
async function openStore(name: string, onClosed = () => {}, isKnown = false): Promise<ConsulStore> {
  const marks = () => [{ key: "mark", value: Buffer.from(name) }];
  const rollback = { marks, onClosed, isKnown };
  const store = await ConsulStore.open({
    addresses: [server.address],
    prefix: "heddle/",
    rollback,
    consulLimits: { snapshotEntries: 20 },
  });
  open.push(store);
  return store;
}

async function values(store: ConsulStore): Promise<Record<string, string | undefined>> {
  const { items } = await store.range("");
  return Object.fromEntries(items.map((item) => [item.key, text(item)]));
}

describe("Consul restored from a backup", () => {
  test.each([
    ["a few entries", 3],
    ["more entries than the log keeps", 70],
  ])(
    "after %s closes the open stores; opened again it is another store and has the marks",
    async (_, count) => {
      const closed: string[] = [];
      const first = await openStore("first", () => closed.push("first"));
      const second = await openStore("second", () => closed.push("second"));
      await write(first, put("k", "backup"));
      const restore = await server.backUp();
      await waitFor("the store to take writes again", () =>
        write(first, put("k", "0")).catch(() => undefined),
      );
      for (let index = 0; index < count; index++) await write(first, put("k", `${index}`));
      await restore();
      await waitFor("both stores to notice", () => closed.length === 2 || undefined);
      for (const store of [first, second]) {
        await expect(store.range("")).rejects.toMatchObject({ code: "STORE_UNAVAILABLE" });
        await expect(write(store, put("k", "lost"))).rejects.toMatchObject({ code: "STORE_UNAVAILABLE" });
      }
      const again = await openStore("again");
      expect(again.id).not.toBe(first.id);
      expect(await values(again)).toEqual({ k: "backup", mark: expect.stringMatching(/first|second/) });
      const later = await openStore("later");
      expect(later.id).toBe(again.id);
      await write(later, put("k", "new"));
      expect(await values(again)).toEqual(await values(later));
    },
  );

  test("does not get a snapshot from a server that has not detected the restore yet", async () => {
    const limits = { ...consulLimits, snapshotEntries: 1 };
    const api = new ConsulApi({ addresses: [server.address] }, limits);
    const keys = new LogKeys("heddle/");
    const record = { key: keys.store, index: await api.createGuarded(keys.store, "{}", []) };
    const snapshots = new Snapshots({ api, keys, clock: systemClock, limits, random: () => 0 });
    const current = { seq: 7, state: restoreState(1, [], []) };
    const heads: (string | undefined)[] = [];
    // Entry 7 of the copy is missing from the log.
    for (const history of [[record, { key: keys.entry(7), index: 1 }], [record]]) {
      snapshots.consider({ current, history });
      await snapshots.settled();
      heads.push(await api.get(keys.snapshotHead));
    }
    expect(heads).toEqual([undefined, "7"]);
    api.close();
  });

  test("is another store when the caller that opens it says so", async () => {
    const before = await openStore("before");
    await write(before, put("k", "1"));
    const after = await openStore("after", undefined, true);
    expect(after.id).not.toBe(before.id);
    expect(await values(after)).toEqual({ k: "1", mark: "after" });
  });
});
