/** The store contract for watches and for leases, whose expiry watches report. */
import { describe, expect, test } from "vitest";
import {
  keys,
  type MakeStore,
  put,
  type StoreUnderTest,
  storesOf,
  take,
  words,
  write,
} from "./store-subject.ts";

/** Lets one TTL pass, and checks that the lease did not end early. A slow machine only makes it appear to last longer. */
async function expire(
  { store, elapse, nowMs }: StoreUnderTest,
  ended: Promise<unknown>,
  sinceMs: number,
  ttlMs: number,
): Promise<void> {
  const endedAtMs = ended.then(nowMs);
  await elapse(ttlMs * 0.8);
  // An early end reaches the watch before a manual clock moves again.
  await store.range("");
  await elapse(ttlMs * 0.2);
  expect((await endedAtMs) - sinceMs).toBeGreaterThan(ttlMs * 0.9);
}

export function watchContract(name: string, make: MakeStore): void {
  const { open, signal } = storesOf(make);

  describe(`${name} watch`, () => {
    test("reports each change of the prefix once and in order, with whole transactions", async () => {
      const { store } = await open();
      const start = (await store.range("")).revision;
      const seen = take(store.watch("a/", start + 1, signal()), 4);
      await write(store, put("a/1", "1"), put("b/1", "1"), put("a/2", "1"));
      await write(store, put("b/2", "1"));
      await write(store, put("a/1", "2"));
      await write(store, { op: "deletePrefix", prefix: "a/" });
      await write(store, put("a/1", "3"));
      expect(
        (await seen).map((batch) => [batch.revision - start, batch.events.map(words).toSorted()]),
      ).toEqual([
        [1, ["create a/1=1", "create a/2=1"]],
        [3, ["put a/1=2"]],
        [4, ["delete a/1", "delete a/2"]],
        [5, ["create a/1=3"]],
      ]);
    });

    test("reports the net change of a transaction: one event per key", async () => {
      const { store } = await open();
      const { revision } = await write(store, put("old", "1"), put("gone", "1"));
      await write(
        store,
        put("old", "2"),
        put("old", "3"),
        { op: "delete", key: "gone" },
        put("gone", "2"),
        put("flash", "1"),
        { op: "delete", key: "flash" },
      );
      const [batch] = await take(store.watch("", revision + 1, signal()), 1);
      expect(batch?.events.map(words).toSorted()).toEqual(["put gone=2", "put old=3"]);
    });

    test("resumes from any revision without a gap during writes", async () => {
      const { store } = await open();
      const start = (await store.range("")).revision;
      const writing = (async () => {
        for (let index = 0; index < 300; index++) await write(store, put(`k${index % 7}`, `${index}`));
      })();
      const revisions: number[] = [];
      while (revisions.length < 300) {
        const next = (revisions.at(-1) ?? start) + 1;
        const some = Math.min(13, 300 - revisions.length);
        for (const batch of await take(store.watch("", next, signal()), some)) revisions.push(batch.revision);
      }
      await writing;
      expect(revisions).toEqual(Array.from({ length: 300 }, (_, index) => start + 1 + index));
    });

    test("can start at a future revision", async () => {
      const { store } = await open();
      const start = (await store.range("")).revision;
      const seen = take(store.watch("", start + 3, signal()), 1);
      for (const value of ["1", "2", "3"]) await write(store, put("k", value));
      expect((await seen).map((batch) => batch.revision)).toEqual([start + 3]);
    });

    test("ends without an error when its signal aborts, before or during the wait", async () => {
      const { store } = await open();
      const controller = new AbortController();
      const seen = take(store.watch("", 0, controller.signal), 1);
      controller.abort();
      expect(await seen).toEqual([]);
      expect(await take(store.watch("", 0, AbortSignal.abort()), 1)).toEqual([]);
    });

    test("fails if the history before its revision was deleted", async () => {
      const { store } = await open({ historyEventsMax: 10 });
      const { revision } = await write(store, put("k", "0"));
      for (let index = 1; index <= 10; index++) await write(store, put("k", `${index}`));
      await store.range("");
      await expect(take(store.watch("", revision, signal()), 1)).rejects.toMatchObject({
        code: "STORE_COMPACTED",
      });
      expect(await take(store.watch("", revision + 1, signal()), 10)).toHaveLength(10);
    });

    test("ends with an error for a reader that is too slow, instead of using more memory", async () => {
      const { store } = await open({ historyEventsMax: 10 });
      const { revision } = await write(store, put("k", "0"));
      const watch = store.watch("", revision, signal())[Symbol.asyncIterator]();
      expect((await watch.next()).value).toMatchObject({ revision });
      for (let index = 0; index < 11; index++) await write(store, put("k", `${index}`));
      await store.range("");
      await expect(watch.next()).rejects.toMatchObject({ code: "STORE_COMPACTED" });
    });

    test("gives a waiting reader a revision that is too large for the history", async () => {
      const { store } = await open({ historyEventsMax: 10 });
      const { revision } = await write(store, put("other", "0"));
      const seen = take(store.watch("k", revision + 1, signal()), 1);
      await write(store, ...Array.from({ length: 20 }, (_, at) => put(`k${at}`, "0")));
      expect((await seen)[0]?.events).toHaveLength(20);
    });

    test("does not treat a reader as slow while only other keys change", async () => {
      const { store } = await open({ historyEventsMax: 10 });
      const { revision } = await write(store, put("mine", "0"));
      // The first change must have arrived. etcd may otherwise deliver it in one message with more than the history holds.
      expect((await take(store.watch("mine", revision, signal()), 1))[0]?.events.map(words)).toEqual([
        "create mine=0",
      ]);
      const seen = take(store.watch("mine", revision + 1, signal()), 1);
      for (let index = 0; index < 50; index++) await write(store, put("other", `${index}`));
      await write(store, put("mine", "1"));
      expect((await seen).flatMap((batch) => batch.events.map(words))).toEqual(["put mine=1"]);
    });

    test("serves many watches at once", async () => {
      const { store } = await open();
      const next = (await store.range("")).revision + 1;
      const watches = Array.from({ length: 100 }, (_, index) =>
        take(store.watch(`k${index}/`, next, signal()), 1),
      );
      await write(store, ...Array.from({ length: 100 }, (_, index) => put(`k${index}/x`, `${index}`)));
      const seen = await Promise.all(watches);
      expect(seen.map(([batch]) => batch?.events.map(words))).toEqual(
        Array.from({ length: 100 }, (_, index) => [`create k${index}/x=${index}`]),
      );
    });
  });

  describe(`${name} lease`, () => {
    test("deletes its keys in one revision when it expires", async () => {
      const subject = await open();
      const { store } = subject;
      const grantedAtMs = subject.nowMs();
      const { id, ttlMs } = await store.grantLease(3000);
      // Engines with a coarser unit of time round up.
      expect(ttlMs).toBeGreaterThanOrEqual(3000);
      const { revision } = await write(store, put("a", "1", id), put("b", "1", id), put("free", "1"));
      expect((await store.range("a")).items[0]?.lease).toBe(id);
      const ended = take(store.watch("", revision + 1, signal()), 1);
      await expire(subject, ended, grantedAtMs, ttlMs);
      expect((await ended).map((batch) => batch.events.map(words).toSorted())).toEqual([
        ["delete a", "delete b"],
      ]);
      expect(await keys(store)).toEqual(["free"]);
      await expect(store.keepAlive(id)).rejects.toMatchObject({ code: "STORE_LEASE_NOT_FOUND" });
    });

    test("does not expire while it is renewed", async () => {
      const subject = await open();
      const { store, elapse, nowMs } = subject;
      const { id, ttlMs } = await store.grantLease(2000);
      await write(store, put("k", "1", id));
      await write(store, put("unrenewed", "1", (await store.grantLease(ttlMs)).id));
      let renewedAtMs = nowMs();
      while ((await keys(store)).includes("unrenewed")) {
        renewedAtMs = nowMs();
        await store.keepAlive(id);
        await elapse(ttlMs / 20);
      }
      const { items, revision } = await store.range("");
      expect(items.map(({ key }) => key)).toEqual(["k"]);
      await expire(subject, take(store.watch("", revision + 1, signal()), 1), renewedAtMs, ttlMs);
      expect(await keys(store)).toEqual([]);
    });

    test("deletes its keys when it is revoked; revoking it again has no effect", async () => {
      const { store } = await open();
      const { id } = await store.grantLease(600_000);
      const { revision } = await write(store, put("k", "1", id));
      await store.revokeLease(id);
      const [batch] = await take(store.watch("", revision + 1, signal()), 1);
      expect(batch?.events.map(words)).toEqual(["delete k"]);
      await store.revokeLease(id);
      await store.revokeLease("never-was");
      expect((await store.range("")).revision).toBe(revision + 1);
      await expect(store.keepAlive(id)).rejects.toMatchObject({ code: "STORE_LEASE_NOT_FOUND" });
    });

    test("releases a key that is deleted, or written without it or with another lease", async () => {
      const { store } = await open();
      const first = await store.grantLease(600_000);
      const second = await store.grantLease(600_000);
      await write(
        store,
        put("freed", "1", first.id),
        put("moved", "1", first.id),
        put("made", "1", first.id),
      );
      await write(store, put("freed", "2"), put("moved", "2", second.id), { op: "delete", key: "made" });
      await write(store, put("made", "2"));
      await store.revokeLease(first.id);
      expect(await keys(store)).toEqual(["freed", "made", "moved"]);
      await store.revokeLease(second.id);
      expect(await keys(store)).toEqual(["freed", "made"]);
    });

    test("cannot be used after its end, and such a transaction changes nothing", async () => {
      const { store } = await open();
      const { id } = await store.grantLease(600_000);
      await store.revokeLease(id);
      const before = await store.range("");
      await expect(write(store, put("a", "1"), put("b", "1", id))).rejects.toMatchObject({
        code: "STORE_LEASE_NOT_FOUND",
      });
      expect(await store.range("")).toEqual(before);
    });
  });
}
