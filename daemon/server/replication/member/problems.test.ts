import { expect, test } from "vitest";
import { viewOf } from "../../../../test/fixtures/etcd-views.ts";
import { worded } from "../../../../test/fixtures/worded.ts";
import type { Evidence } from "./evidence.ts";
import { clusterProblems } from "./problems.ts";

const brief: Evidence = {
  down: new Set(),
  isQuorumLost: false,
  isQuorumOverdue: false,
  isMajorityGone: false,
  disk: "ok",
};
const recent = { ...brief, down: new Set(["s1", "s2", "s3"]), isQuorumLost: true };
const lasting = { ...recent, isQuorumOverdue: true, isMajorityGone: true };
const force = "`heddle recover quorum --force --gone s2 s3` on s1";

test.each<[string, string, Evidence, string[], boolean]>([
  ["one late answer of a member", "s1 s2 s3!", brief, [], false],
  ["a silent member", "s1 s2 s3!", recent, ["etcd-member-down"], false],
  ["one late answer of the majority", "s1 s2! s3!", brief, [], false],
  ["a majority that has just gone", "s1 s2! s3!", recent, ["etcd-no-quorum"], false],
  ["a majority that stays away", "s1 s2! s3!", lasting, ["etcd-no-quorum"], true],
  ["a server that does not hear its own member", "s1! s2! s3!", lasting, ["etcd-no-quorum"], false],
  ["a server whose own disk stands still", "s1! s2! s3!", { ...lasting, disk: "stalled" }, [], false],
])("only a lasting loss of the majority leads to a force: %s", (_, view, evidence, codes, isForced) => {
  const problems = clusterProblems(viewOf(view), { id: "s1" }, evidence).map(worded);
  expect(problems.map(({ code }) => code)).toEqual(codes);
  expect(problems.some(({ fix }) => fix.includes(isForced ? force : "recover"))).toBe(isForced);
});

test("a majority that answers late has not lost its quorum", () => {
  const late = { ...viewOf("s1 s2 s3!"), hasQuorum: false };
  expect(clusterProblems(late, { id: "s1" }, recent)).toEqual([]);
  expect(clusterProblems(late, { id: "s1" }, lasting)).toMatchObject([{ code: "etcd-slow" }]);
});

test("a server whose own member is silent does not advise starting itself", () => {
  const fixAt = (id: string) => clusterProblems(viewOf("s1 s2 s3!"), { id }, recent).map(worded)[0]?.fix;
  expect(fixAt("s1")).toContain("start that server");
  expect(fixAt("s3")).toContain("if its process etcd hangs");
});
