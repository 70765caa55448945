import { expect, test } from "vitest";
import { lastServerWarnings, lonelyTemplateNotes } from "./template-notes.ts";

const servers = [1, 2, 3].map((at) => ({ id: `id${at}`, name: `s${at}`, address: `192.0.2.${at}:8502` }));
const withLine = (named?: string[]) => ({
  servers,
  templates: [{ token: "t1", ...(named && { servers: named.map((name) => name.replace("s", "id")) }) }],
});

test.each([
  [["s1"], ["S1"], "without s1, the join line of token t1 leads to no server"],
  [["s1"], ["192.0.2.1:8502"], "without s1, the join line of token t1 leads to no server"],
  [["s1", "s2"], ["s1", "s2"], "without s1 and s2, the join line of token t1 leads to no server"],
  [["s1", "s2"], ["s1"], undefined],
  [undefined, ["s2"], "the join line of token t1 may name only s2"],
  [undefined, ["worker"], undefined],
])("lastServerWarnings() for a line with %j, when %j goes", (named, going, cause) => {
  const causes = lastServerWarnings(withLine(named), going).map((each) => each.split(";")[0]);
  expect(causes).toEqual(cause ? [cause] : []);
});

test("lonelyTemplateNotes() names a template that is older than the third server", () => {
  expect(lonelyTemplateNotes(withLine(["s1"]))).toEqual([
    expect.stringContaining("names only s1; put a token"),
  ]);
  expect(lonelyTemplateNotes(withLine(["s1", "s2"]))).toEqual([]);
});
