import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { isByteStream } from "../http/request.ts";
import { type Call, json } from "../http/route.ts";
import { jsonAroundList } from "./json-list.ts";

test.each([0, 1, 5000])("jsonAroundList() of %i items has the text of json()", async (length) => {
  const items = Array.from({ length }, (_, id) => ({ id, tags: ["a\nb", "$&"], notes: "x".repeat(600) }));
  const around = (list: readonly unknown[]) => ({ before: "a", list, after: { b: 1 } });
  for (const isPretty of [false, true]) {
    const call = { query: { has: () => isPretty } } as unknown as Call;
    const { body } = jsonAroundList(call, around, items, (item) => item, {});
    expect(isByteStream(body)).toBe(length > 1);
    expect(isByteStream(body) ? await text(body) : body).toBe(json(call, around(items)).body);
  }
});
