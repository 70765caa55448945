import { expect, test } from "vitest";
import { narrowIndex, withNarrowImports } from "./barrels.ts";

const index = `export { a, type A, b as c } from "./a.ts";
export type { D } from "./d.ts";
export {
  e,
} from "./e.ts";
export * from "./sub/index.ts";
export const own = new Map();`;

test("withNarrowImports() names the imported values in the query, and keeps the lines", () => {
  const source = 'import {\n  a,\n  type A,\n  c as x,\n} from "../m/index.ts";\nimport { y } from "./y.ts";';
  expect(withNarrowImports(source)).toBe(source.replace("index.ts", "index.ts?a,c"));
});

test("narrowIndex() keeps only the named re-exports", () => {
  expect(narrowIndex(index, "?c")).toBe('export { b as c } from "./a.ts";');
});

test("narrowIndex() looks for other names in the index's own code and behind `export *`", () => {
  expect(narrowIndex(index, "?e,own").split("\n")).toEqual([
    'export { e } from "./e.ts";',
    'export * from "./index.ts?own-code";',
    'export * from "./sub/index.ts?e,own";',
  ]);
});

test("narrowIndex() keeps the index's own code in one module, on its lines", () => {
  expect(narrowIndex(index, "?own-code")).toBe("\n\n\n\n\n\nexport const own = new Map();");
});

test("narrowIndex() exports everything without a query", () => {
  expect(narrowIndex(index, "").split("\n")).toEqual([
    'export { a, b as c } from "./a.ts";',
    'export { e } from "./e.ts";',
    'export * from "./index.ts?own-code";',
    'export * from "./sub/index.ts";',
  ]);
});
