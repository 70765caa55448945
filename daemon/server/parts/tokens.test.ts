import { expect, test } from "vitest";
import { tokenProblems } from "./tokens.ts";

const dayMs = 24 * 3600_000;
const token = (days: number, uses = { uses: 1e6, usesLeft: 1e6 }) => ({
  id: "t1",
  hash: "",
  createdAtMs: 0,
  expiresAtMs: days * dayMs,
  ...uses,
});

test.each([
  ["of ten years, 91 days before its end", token(3650), 3559, undefined],
  ["of ten years, 90 days before its end", token(3650), 3560, "expires in 90 days"],
  ["of a year, 60 days before its end", token(365), 305, "expires in 60 days"],
  ["of a year, after its end", token(365), 366, "has expired"],
  ["of a week, on its last day", token(7), 6.9, undefined],
  ["with a tenth of its uses", token(365, { uses: 1e6, usesLeft: 1e5 }), 1, "has 100,000 uses left"],
  ["with the last of ten uses", token(365, { uses: 10, usesLeft: 1 }), 1, undefined],
])("the warning for an ephemeral token %s", (_, record, days, end) => {
  const summaries = tokenProblems(record, days * dayMs).map(({ summary }) => summary);
  expect(summaries).toEqual(end ? [`the token t1 of ephemeral nodes ${end}`] : []);
});
