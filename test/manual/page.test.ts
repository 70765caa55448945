import { expect, test } from "vitest";
import { pasted, showsOutput, stepsOf } from "./page.ts";

const block = (...lines: readonly string[]) => ["```sh", ...lines, "```", ""].join("\n");

test("stepsOf() returns each command with its host and output", () => {
  expect(stepsOf(block("# on a", "date  # after a moment", "#> Mon …", "false  # fails"))).toEqual([
    { host: "a", command: "date  # after a moment", output: [" Mon …"], repeats: true, fails: false },
    { host: "a", command: "false  # fails", output: [], repeats: false, fails: true },
  ]);
});

test("a block runs on each host in turn, and later blocks keep the hosts", () => {
  const page = block("# on a, b", "one", "two") + block("# not tested: why", "never") + block("three");
  const steps = stepsOf(page).map(({ host, command }) => `${host} ${command}`);
  expect(steps).toEqual(["a one", "a two", "b one", "b two", "a three", "b three"]);
});

test("loops and here-documents are one command each", () => {
  const commands = ["for a in b; do\n  echo\ndone", "cat <<END\n#> text\nEND", "true"];
  expect(stepsOf(block(...commands)).map(({ command }) => command)).toEqual(commands);
});

test("a command with an ellipsis is copied from the latest output that has it", () => {
  const outputs = ["run:\n  join a@b\n", "  join c@b\njoin d@e\n"];
  expect(pasted("join …@b", outputs)).toBe("  join c@b");
  expect(pasted("join … --docker-dns --relay", ["join a --docker-dns"])).toBe("join a --docker-dns --relay");
  expect(pasted("join … --beside-consul", ["join a --beside-consul"])).toBe("join a --beside-consul");
  expect(pasted("status", outputs)).toBe("status");
  expect(() => pasted("leave …", outputs)).toThrow("no earlier command");
});

test.each([
  [["a  b"], "a\tb\n\n", true],
  [["a …/24"], "a 10.0.0.0/24", true],
  [["…", "c", "…"], "a\nb\nc\n", true],
  [["a …"], "a b\nc\n", false],
  [["a"], "a\nb\n", false],
  [["a", "b"], "b\na\n", false],
  [["a.c"], "abc", false],
  [["a"], "", false],
])("showsOutput(%j, %j) is %s", (shown, actual, expected) => {
  expect(showsOutput(shown, actual)).toBe(expected);
});
