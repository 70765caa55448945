import { expect, test } from "vitest";
import { answerByKind } from "./questions.ts";

const parts = [{}, { answers: { one: async () => "1" } }, { answers: { two: async (json: string) => json } }];

test("the kind of a question selects the part that answers", async () => {
  await expect(answerByKind(parts, '{"kind":"one"}')).resolves.toBe("1");
  await expect(answerByKind(parts, '{"kind":"two","n":2}')).resolves.toBe('{"kind":"two","n":2}');
});

test.each(["{", "null", '{"kind":"three"}', '{"kind":"constructor"}'])("refuses %s", async (json) => {
  await expect(answerByKind(parts, json)).rejects.toThrow("install the same release on all nodes");
});
