import { expect, test } from "vitest";
import { worded } from "../../test/fixtures/worded.ts";
import { disagreements, isAdopted, type StoredSetting } from "./shared-settings.ts";

const range = (own: string | undefined, more: Partial<StoredSetting> = {}): StoredSetting => ({
  name: "range",
  own,
  current: () => "old",
  adopt: async () => undefined,
  ...more,
});
/** `-` is a server without the option, and `?` one of an earlier release. */
const servers = (values: string) =>
  values.split(" ").map((value, index) => ({
    name: `s${index + 1}`,
    settings: value === "?" ? undefined : value === "-" ? {} : { range: value },
  }));

test.each([
  ["the only server was edited", "new", "old", true],
  ["the last of three was edited", "new new new", "old", true],
  ["one of three was edited", "new old old", "old", false],
  ["the others follow the fabric", "new - -", "old", false],
  ["another server is of an earlier release", "new new ?", "old", false],
  ["the servers with the old value were forgotten, and this one only restarts", "new", "new", false],
])("isAdopted() when %s", (_, values, previous, expected) => {
  expect(isAdopted(range("new"), { range: previous }, servers(values))).toBe(expected);
});

test("a value that takes nothing away needs no agreement", () => {
  expect(
    isAdopted(range("new", { needsNoAgreement: () => true }), { range: "new" }, servers("new - old")),
  ).toBe(true);
});

test("a problem names the setting, the fabric's value, and the servers with another one", () => {
  expect(disagreements([range(undefined)], servers("old - ?"))).toEqual([]);
  expect(disagreements([range(undefined)], servers("old new new other -")).map(worded)).toMatchObject([
    {
      code: "settings-differ",
      summary: "the fabric uses `range: old`, but s2, s3 have new, and s4 has other",
    },
  ]);
});

test("a setting without a stored value is compared between the servers", () => {
  expect(disagreements([], servers("5 5 ?"))).toEqual([]);
  expect(disagreements([], servers("5 - -")).map(worded)).toMatchObject([
    { summary: "the servers differ in `range`: s1 has 5, and s2, s3 have the default" },
  ]);
});
