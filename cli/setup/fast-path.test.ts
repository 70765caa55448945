import { expect, test } from "vitest";
import { chooseFastPath } from "./fast-path.ts";
import { Settings } from "./settings.ts";

interface Case {
  readonly lines?: string;
  /** The value that an earlier run has written. */
  readonly block?: { readonly "fast-path"?: string };
  readonly hasJournal?: boolean;
  readonly fastPathVariable?: boolean;
  readonly asked?: boolean;
  readonly obstacle?: string;
}

async function choose({ lines = "", block, hasJournal = false, fastPathVariable, asked, obstacle }: Case) {
  const file = new Settings("heddle.yaml", lines);
  const settings = block ? file.with("join", block) : file;
  const choice = await chooseFastPath(
    "join",
    { settings, hasJournal, fastPathVariable },
    asked,
    async () => obstacle,
  );
  return { value: settings.with("join", choice.settings).value("fast-path"), notes: choice.notes.join("\n") };
}

const old = "this kernel lacks tcx";
const named = /--no-fast-path.*be_liberal.*logs miss.*a second late.*steps aside/s;
const nothing = /^$/;

test.each<[string, Case, string | undefined, RegExp]>([
  ["a new node gets it", {}, "true", named],
  ["a new node may decline it", { asked: false }, "false", nothing],
  ["an old kernel keeps it off", { obstacle: old }, undefined, /^The fast path stays off, because .* tcx\.$/],
  ["the option waits for a newer kernel", { obstacle: old, asked: true }, "true", /stays idle/],
  ["an upgraded node stays without it", { block: {}, hasJournal: true }, undefined, nothing],
  ["a killed run keeps it off", { block: {} }, undefined, nothing],
  ["a killed run keeps it on", { block: { "fast-path": "true" } }, "true", named],
  [
    "a node keeps it on an older kernel",
    { block: { "fast-path": "true" }, hasJournal: true, obstacle: old },
    "true",
    nothing,
  ],
  ["a repeated run turns it on", { block: {}, hasJournal: true, asked: true }, "true", named],
  [
    "a repeated run turns it off",
    { block: { "fast-path": "true" }, hasJournal: true, asked: false },
    "false",
    nothing,
  ],
  ["the operator's line keeps it off", { lines: "fast-path: no\n" }, "no", nothing],
  ["the operator's line may agree with the option", { lines: "fast-path: yes\n", asked: true }, "yes", named],
  ["the negated key keeps it off", { lines: "no-fast-path: true\n" }, undefined, nothing],
  ["the variable keeps it off", { fastPathVariable: false }, undefined, nothing],
])("%s", async (_, given, value, notes) => {
  expect(await choose(given)).toEqual({ value, notes: expect.stringMatching(notes) });
});

test.each<Case>([
  { lines: "fast-path: false\n" },
  { lines: "no-fast-path: true\n" },
  { fastPathVariable: false },
])("--fast-path is refused beside %j", (given) =>
  expect(choose({ ...given, asked: true })).rejects.toThrow("remove that line"),
);
