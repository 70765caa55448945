/** Watches see a replacement like a single transaction. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { StoreEvent, WatchBatch } from "../../store.ts";
import { TornHistory } from "./torn-history.ts";

type Change = { readonly key: string; readonly value: string | undefined };

/** A plain map of the current items that records each change as etcd reports it. */
class Etcd {
  readonly items = new Map<string, { value: string; createRevision: number; version: number }>();
  revision = 1;

  change({ key, value }: Change): WatchBatch {
    const revision = ++this.revision;
    const previous = this.items.get(key);
    if (value === undefined) {
      this.items.delete(key);
      return { revision, events: previous ? [{ kind: "delete", key, modRevision: revision }] : [] };
    }
    const item = {
      value,
      createRevision: previous?.createRevision ?? revision,
      version: (previous?.version ?? 0) + 1,
    };
    this.items.set(key, item);
    const { createRevision, version } = item;
    const stored = { key, value: Buffer.from(value), createRevision, modRevision: revision, version };
    return { revision, events: [{ kind: "put", item: stored, created: createRevision === revision }] };
  }
}

function follow(copy: Map<string, string>, events: readonly StoreEvent[]): void {
  for (const event of events) {
    if (event.kind === "delete") {
      expect(copy.has(event.key), `delete of ${event.key}, which nobody was told of`).toBe(true);
      copy.delete(event.key);
    } else {
      expect(event.created, event.item.key).toBe(!copy.has(event.item.key));
      copy.set(event.item.key, Buffer.from(event.item.value).toString());
    }
  }
}

const change = fc.record({
  key: fc.constantFrom("a", "b", "c"),
  value: fc.option(fc.constantFrom("1", "2"), { nil: undefined }),
});

describe("a torn history", () => {
  test("holds back the changes of a replacement and publishes them at its end", () => {
    const etcd = new Etcd();
    const torn = new TornHistory();
    const a = etcd.change({ key: "a", value: "1" });
    const b = etcd.change({ key: "b", value: "2" });
    expect(torn.take(a, "applying")).toBeUndefined();
    expect(torn.take(b, undefined)).toBeUndefined();
    const events = [...a.events, ...b.events];
    expect(torn.take({ revision: 4, events: [] }, "gone")).toEqual({ revision: 4, events });
  });

  test("reports the net changes in one batch, and rejects reads at revisions in between", async () => {
    await fc.assert(
      fc.property(fc.array(change), fc.array(change), fc.array(change), (before, between, after) => {
        const etcd = new Etcd();
        const torn = new TornHistory();
        const copy = new Map<string, string>();
        const publish = (batch: WatchBatch, marker?: "applying" | "gone") => {
          const published = torn.take(batch, marker);
          if (published) follow(copy, published.events);
          return published;
        };
        for (const each of before) publish(etcd.change(each));
        const from = ++etcd.revision;
        publish({ revision: from, events: [] }, "applying");
        for (const each of between) expect(publish(etcd.change(each))).toBeUndefined();
        const last = etcd.revision;
        const to = ++etcd.revision;
        expect(torn.isTorn(last)).toBe(true);
        expect(publish({ revision: to, events: [] }, "gone")?.revision).toBe(to);
        const values = () => new Map([...etcd.items].map(([key, { value }]) => [key, value]));
        expect(copy).toEqual(values());
        expect([from - 1, from, last, to].map((each) => torn.isTorn(each))).toEqual([
          false,
          true,
          true,
          false,
        ]);
        for (const each of after) publish(etcd.change(each));
        expect(copy).toEqual(values());
      }),
    );
  });

  test("rejects reads that fell into a gap of the history", () => {
    const torn = new TornHistory();
    torn.take({ revision: 5, events: [] }, "applying");
    torn.endSpan(7, 10);
    expect([4, 5, 9, 10].map((each) => torn.isTorn(each))).toEqual([false, true, true, false]);
    expect(torn.isOpen).toBe(false);
  });

  test("passes on a marker that is created and deleted before anything is written", () => {
    const torn = new TornHistory();
    const batch = { revision: 2, events: [] };
    expect(torn.take(batch, undefined)).toEqual(batch);
    expect(torn.take({ ...batch, revision: 3 }, "gone")).toEqual({ ...batch, revision: 3 });
    expect(torn.isOpen).toBe(false);
  });
});
