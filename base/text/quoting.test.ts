import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { shellOperands, shellWord, shownName } from "./quoting.ts";

const odd = [
  "",
  "a b",
  "it's",
  "$(echo a)",
  "`echo a`",
  "`'; echo a #",
  "a\necho b",
  "\x1b[2K1",
  "\u202eé😀",
  "\\`",
  "*",
  "~",
  "=a",
  '"',
];
const wordsIn = (shell: string) =>
  execFileSync(shell, ["-c", `printf '%s\\0' ${odd.map(shellWord).join(" ")}`], { encoding: "utf8" })
    .split("\0")
    .slice(0, -1);

test("shellWord() quotes only where a shell needs it", () => {
  expect(["web-1", "/a/b.snap", "a b"].map(shellWord)).toEqual(["web-1", "/a/b.snap", "'a b'"]);
});

test("bash reads each text back, and every shell reads one word", () => {
  expect(wordsIn("bash")).toEqual(odd);
  expect(wordsIn("sh")).toHaveLength(odd.length);
});

test.each(odd)("%j ends neither a command nor a line", (text) => {
  expect(shellWord(text) + shownName(text)).not.toMatch(/[`\p{C}]/u);
  expect(JSON.parse(shownName(text))).toBe(text);
});

test("shellOperands() keeps a name from becoming an option", () => {
  expect([shellOperands("a", "b c"), shellOperands("a", "--force")]).toEqual(["a 'b c'", "-- a --force"]);
});
