import { expect, test } from "vitest";
import type { RouterConflict } from "../../registry/index.ts";
import { routerProblems } from "./routers.ts";

const instances = ["shop", "payroll"].map((name) => ({ service: { name }, node: { name: "h1" } }));
const conflicts = [{ subject: "router site", setting: "rule", instances }] as unknown as RouterConflict[];

test("a token that may not read one of the services learns of the conflict, but of no name", () => {
  expect(routerProblems(conflicts, { allows: () => true })).toMatchObject([{ code: "router-conflict" }]);
  const problems = routerProblems(conflicts, { allows: (_, name) => name === "shop" });
  expect(problems).toMatchObject([{ code: "hidden" }]);
  expect(JSON.stringify(problems)).not.toMatch(/payroll|site/);
});
