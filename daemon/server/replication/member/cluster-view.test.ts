import { expect, test } from "vitest";
import { memberOf } from "../../../../test/fixtures/etcd-views.ts";
import { seemDiverged } from "./cluster-view.ts";

test.each([
  ["the same entry and revision", 50, 20, false],
  ["a member that lags", 40, 12, false],
  ["a member that has a snapshot, and still reports its previous entry", 5, 20, false],
  ["the same entry with another revision", 50, 19, true],
  ["more missing revisions than entries", 48, 17, true],
  ["a higher revision at an earlier entry", 48, 21, true],
])("beside entry 50 and revision 20: %s", (_, entry, revision, isDiverged) => {
  const first = { ...memberOf("s1"), progress: { entry: 50, revision: 20 } };
  const second = { ...memberOf("s2"), progress: { entry, revision } };
  expect(seemDiverged([first, second, memberOf("s3!")])).toBe(isDiverged);
});
