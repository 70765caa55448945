import { expect, test } from "vitest";
import { worded } from "../../../test/fixtures/worded.ts";
import { templateProblems, templatesOf, tokenProblems } from "./tokens.ts";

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
  const summaries = tokenProblems(record, days * dayMs)
    .map(worded)
    .map(({ summary }) => summary);
  expect(summaries).toEqual(end ? [`the token t1 of ephemeral nodes ${end}`] : []);
});

test.each([
  ["with an address of a server", ["192.0.2.9:8502", "[2001:db8::1]:8502"], 1, [["s1"]], 0],
  ["with none", ["192.0.2.9:8502"], 1, [[]], 1],
  ["that has expired", ["192.0.2.9:8502"], 366, [], 0],
  ["with the operator's own addresses", [], 1, [], 0],
  ["of release 0.8.0", undefined, 1, [undefined], 0],
])("the servers of a template %s", (_, line, days, named, problems) => {
  const server = { id: "s1", address: "192.0.2.1:8502", otherAddresses: ["[2001:db8::1]:8502"] };
  const templates = templatesOf([{ ...token(365), ...(line && { servers: line }) }], [server], days * dayMs);
  expect(templates.map(({ servers }) => servers)).toEqual(named);
  expect(templates.flatMap(templateProblems)).toHaveLength(problems);
});
