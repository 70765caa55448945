import * as fc from "fast-check";
import { expect, test } from "vitest";
import * as z from "zod";
import { checkBounded } from "./bounded-check.ts";

test("a small value gets all its mistakes", () => {
  const { issues } = checkBounded(z.array(z.string()), [1, "a", 2]);
  expect(issues?.map(({ path }) => path)).toEqual([[0], [2]]);
});

test("a large value is not checked beyond its first mistake", () => {
  let checked = 0;
  const never = z.string().refine(() => checked++ < 0);
  const schema = z.array(
    z.strictObject({ list: z.array(never).optional(), map: z.record(z.string(), never).exactOptional() }),
  );
  const list = Array.from({ length: 10_000 }, String);
  expect(checkBounded(schema, [{}, { list }]).issues).toMatchObject([{ path: [1, "list", 0] }]);
  expect(checkBounded(schema, [{ map: { ...list } }]).issues).toMatchObject([{ path: [0, "map", "0"] }]);
  expect(checked).toBe(2);
});

test("the result is that of zod, with some of its mistakes", async () => {
  const schema = z.array(z.strictObject({ ports: z.array(z.int().min(1)) })).min(1);
  const ports = fc.array(fc.nat(300), { maxLength: 100, size: "max" });
  await fc.assert(
    fc.property(fc.array(fc.record({ ports }), { maxLength: 2 }), (value) => {
      const { data, issues = [] } = checkBounded(schema, value);
      const reference = schema.safeParse(value);
      expect(data).toEqual(reference.data);
      expect(issues.length === 0).toBe(reference.success);
      for (const issue of issues) expect(reference.error?.issues).toContainEqual(issue);
    }),
  );
});
