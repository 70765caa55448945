import { Readable } from "node:stream";
import fc from "fast-check";
import { expect, test } from "vitest";
import { linesOf, refusal } from "./transport.ts";

test("a refusal quotes the API server as text, and names the fix", () => {
  expect(refusal("watch pods", 403, { message: "pods is forbidden\x1b[2J" })).toMatchObject({
    code: "KUBERNETES_FORBIDDEN",
    message: expect.stringMatching(/^watch pods: pods is forbidden\\\w+\[2J; grant this permission$/),
  });
  expect(refusal("watch pods", 502, undefined).message).toMatch("status 502; check the API server");
});

test("linesOf() yields the same lines wherever the chunks end, and never an incomplete one", async () => {
  const line = fc.string({ unit: fc.constantFrom("a", "\r", "é", "😀") });
  await fc.assert(
    fc.asyncProperty(fc.array(line), line, fc.array(fc.nat(200)), async (lines, rest, cuts) => {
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
