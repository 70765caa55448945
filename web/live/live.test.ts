/** The page's side of the stream, without a browser. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { RightsAnswer } from "../../api/index.ts";
import { EventParser } from "./event-parser.ts";
import { PolledFeed, WatchedFeed } from "./feed.ts";
import { mayHide } from "./rights.ts";

const event = (name: string, data: unknown, id?: string) => ({
  event: name,
  data: JSON.stringify(data),
  ...(id && { id }),
});

test("the parser returns the same events wherever the bytes are cut", async () => {
  const cuts = fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 1 });
  await fc.assert(
    fc.property(
      fc.array(fc.string({ unit: fc.constantFrom("a", ": ", "\n", "é", "\u2028", "😀") })),
      cuts,
      (texts, sizes) => {
        const sent = texts.map((text) => ({ source: "0", data: JSON.stringify(text) }));
        const bytes = Buffer.from(sent.map(({ data }) => `source: 0\n: comment\ndata: ${data}\n\n`).join(""));
        const parser = new EventParser();
        const received = [];
        for (let at = 0, turn = 0; at < bytes.length; turn++) {
          const size = sizes[turn % sizes.length] ?? 1;
          received.push(...parser.push(bytes.subarray(at, at + size)));
          at += size;
        }
        expect(received).toEqual(sent);
      },
    ),
  );
});

describe("a feed", () => {
  test("keeps its value during an outage, and drops it when access is denied", () => {
    const feed = new PolledFeed("/v1/heddle/networks");
    feed.take(event("value", { body: [1] }));
    feed.take(event("failed", { status: 500, message: "no server" }));
    expect([feed.value.value, feed.failure.value?.status]).toEqual([[1], 500]);
    feed.take(event("failed", { status: 403, message: "denied" }));
    expect([feed.value.value, feed.failure.value?.status]).toEqual([undefined, 403]);
  });

  test("of changes shows only complete lists, and continues at its position", () => {
    const feed = new WatchedFeed<string>("/watch", (item) => item);
    feed.take(event("opened", { isResumed: false }));
    feed.take(event("current", "a"));
    expect([feed.value.value, feed.target]).toEqual([undefined, "/watch"]);
    feed.take(event("synced", {}, "7@x"));
    feed.take(event("add", "b", "8@x"));
    feed.take(event("delete", "a", "9@x"));
    feed.take(event("failed", { status: 0, message: "ended" }));
    expect([feed.value.value, feed.target, feed.failure.value?.status]).toEqual([
      ["b"],
      "/watch?since=9%40x",
      0,
    ]);

    feed.take(event("opened", { isResumed: false }));
    feed.take(event("current", "c"));
    expect([feed.value.value, feed.target]).toEqual([["b"], "/watch"]);
    feed.take(event("synced", {}, "2@y"));
    expect([feed.value.value, feed.failure.value]).toEqual([["c"], undefined]);
  });
});

test.each<[RightsAnswer["defaultAccess"], string, "read" | "deny", boolean]>([
  ["deny", "", "read", false],
  ["deny", "web", "read", true],
  ["write", "web", "read", false],
  ["write", "vault", "deny", true],
])(
  "with default access %s and the prefix %j at %s, services may be hidden: %s",
  (defaultAccess, name, access, is) => {
    const rules = [{ resource: "service", match: "prefix", name, access } as const];
    expect(mayHide({ enabled: true, accessor: "a", defaultAccess, rules }, "service")).toBe(is);
  },
);
