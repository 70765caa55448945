import { expect, test } from "vitest";
import { viewOf } from "../test/fixtures/etcd-views.ts";
import { clusterProblems } from "./problems.ts";

test("only a server that hears its own member advises a recovery of the quorum", () => {
  const advice = (view: string) => clusterProblems(viewOf(view), { id: "s1" })[0]?.fix;
  expect(advice("s1 s2! s3!")).toContain("`heddle recover quorum --force --gone s2 s3` on s1");
  expect(advice("s1! s2! s3!")).toContain("own member does not answer");
  expect(advice("s1! s2! s3!")).not.toContain("recover");
});
