import { expect, test } from "vitest";
import { doubtsAbout } from "./import-doubts.ts";
import { type MoveRecord, noMove } from "./move-record.ts";

const ofKeys = { kind: "key", create: [], change: [], delete: [], same: 1 };
const ofTokens = { ...ofKeys, kind: "token", delete: ["admin"] };
const doubts = (record: Partial<MoveRecord>) =>
  doubtsAbout({ index: 9, keys: [] }, { ...noMove, round: 3, ...record }, ofKeys, {
    differences: [ofTokens, ofKeys],
  });

test("an import deletes tokens without consent only while the fabric knows its own", () => {
  expect(doubts({})).toEqual([{ name: "own-tokens", text: expect.stringContaining("would delete 1 token") }]);
  expect(doubts({ own: ["token other"] })).toEqual([]);
  expect(doubts({ importedIndex: 9 })).toEqual([]);
});
