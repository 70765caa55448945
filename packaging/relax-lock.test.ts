import { expect, test } from "vitest";
import { demandingPackages } from "./relax-lock.ts";

test("package-lock.json lets npm install every optional package on Node 18", () => {
  expect(
    demandingPackages.map(([path]) => path),
    "run `node packaging/relax-lock.ts`",
  ).toEqual([]);
});
