import { Readable } from "node:stream";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { linesOf, readAtMost } from "./streams.ts";

test("readAtMost() returns a stream of exactly the limit, and closes a longer one", async () => {
  const stream = () => Readable.from(["ab", "cd", "ef"].map((text) => Buffer.from(text)));
  expect(String(await readAtMost(stream(), 6))).toBe("abcdef");
  expect(await readAtMost(stream(), 5)).toBeUndefined();
  const long = stream();
  await readAtMost(long, 1);
  expect(long).toMatchObject({ destroyed: true, readableEnded: false });
});

test("linesOf() yields the same lines wherever the chunks end, and never an incomplete one", async () => {
  const line = fc.string({ unit: fc.constantFrom("a", "\r", "é", "😀") });
  await fc.assert(
    fc.property(fc.array(line), line, fc.array(fc.nat(200)), async (lines, rest, cuts) => {
      const bytes = Buffer.from([...lines, rest].join("\n"));
      const starts = [0, ...cuts.toSorted((a, b) => a - b)];
      const chunks = starts.map((start, index) => bytes.subarray(start, starts[index + 1]));
      const found: string[] = [];
      let pending = 0;
      for await (const each of linesOf(Readable.from(chunks), (size) => (pending = size)))
        found.push(String(each));
      expect([found, pending]).toEqual([lines, Buffer.byteLength(rest)]);
    }),
  );
});
