import { expect, test } from "vitest";
import { FabricError, isErrorCode, statusesOf } from "../base/errors/index.ts";
import { type ProblemCode, traitsOf } from "../base/problems/index.ts";
import { declareFeatures } from "./declare-features.ts";

test("lower layers know the codes of the features, and the type checker refuses any other", () => {
  declareFeatures();
  expect(statusesOf("PEER_NOT_FOUND")).toEqual({ http: 404, exit: 4 });
  expect(traitsOf("peers-failing" satisfies ProblemCode).isForDoctor).toBe(true);
  // @ts-expect-error No feature declares this error.
  expect(isErrorCode(new FabricError("PEER_MISSPELT", "").code)).toBe(false);
  // @ts-expect-error No feature declares this problem.
  expect(traitsOf("peers-misspelt" satisfies ProblemCode)).toEqual({});
});
