import { expect, test } from "vitest";
import { splitServiceProblems } from "./split-services.ts";

test("a split service is named only to a token that may read it", () => {
  const split = [{ service: "payroll", networks: ["a", "b"] }];
  expect(splitServiceProblems(split, { allows: () => true })).toMatchObject([
    { code: "service-split", subject: "payroll" },
  ]);
  const hidden = splitServiceProblems(split, { allows: () => false });
  expect(hidden).toMatchObject([{ code: "hidden" }]);
  expect(JSON.stringify(hidden)).not.toContain("payroll");
});
