import { expect, test } from "vitest";
import type { RecoveryReport } from "../../api/index.ts";
import { reportText } from "./recover.ts";

const s1 = { node: "s1", atMs: 0, hasLeft: false, blocks: [], statics: [] };
const textOf = (fields: Partial<RecoveryReport>) =>
  reportText({ phase: "gathering", nodes: [s1], missing: [], conflicts: [], networks: [], ...fields });

test("reportText() offers to give up the missing nodes only when they have had the time to reconnect", () => {
  const early = textOf({ missing: ["s2", "w1"], waitMs: 21_200 });
  expect(early).toContain("missing: s2, w1\nrunning nodes may still be reconnecting; wait 22 s");
  expect(early).not.toContain("recover finish");
  expect(textOf({ missing: ["s2"] })).toContain("`heddle recover finish --gone s2`");
});

test("reportText() does not ask to wait when all nodes have reported", () => {
  expect(textOf({ waitMs: 21_200 })).toMatch(/run `heddle recover finish`$/);
});

test("reportText() advises a restore only for a store that knows no node", () => {
  expect(textOf({ nodes: [], waitMs: 21_200 })).toContain("`heddle snapshot restore FILE`");
  expect(textOf({ nodes: [], missing: ["w1"], waitMs: 21_200 })).not.toContain("`");
  expect(textOf({ nodes: [], missing: ["w1"] })).not.toMatch(/snapshot restore|recover cancel/);
});

test("reportText() names the next step for a conflict", () => {
  const conflicts = [{ about: "web", nodes: ["s1"], why: "…" }];
  expect(textOf({ conflicts })).toContain("`heddle recover finish --gone NODE`");
});

test("reportText() says whether an expired lease continues", () => {
  const expired = { ...s1, hasLeft: true, blocks: ["10.9.0.0/26"] };
  expect(textOf({ nodes: [expired] })).toContain("nothing (lease expired)");
  expect(textOf({ nodes: [{ ...expired, leaseContinues: true }] })).toMatch(
    /1 block, .*the recovery continues it/,
  );
});
