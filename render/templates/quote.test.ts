/** Texts of other people become one word of a configuration. test/e2e/render.test.ts has HAProxy and nginx read them. */
import { expect, test } from "vitest";
import { quoteHaproxy, quoteHaproxyFormat, quoteNginx } from "./quote.ts";

test("quotes what would end a word or begin a variable", () => {
  expect(quoteHaproxy(`a "b" \\ $HOME #`)).toBe(`"a \\"b\\" \\\\ \\$HOME #"`);
  expect(quoteHaproxyFormat("%[env(HOME)]")).toBe(`"%%[env(HOME)]"`);
  expect(quoteNginx(`a "b"; } \\`)).toBe(`"a \\"b\\"; } \\\\"`);
  expect(quoteNginx("")).toBe(`""`);
});

test("refuses what a format cannot express", () => {
  for (const quote of [quoteHaproxy, quoteHaproxyFormat, quoteNginx])
    expect(() => quote("a\nglobal")).toThrow(/quote "a\\nglobal" for .*control characters.*leave it out/);
  expect(() => quoteNginx("$host")).toThrow(/has a \$/);
});

test.each(["", "}", "{", "-f", "--"])("refuses %j for HAProxy, where it is syntax even in quotes", (word) => {
  for (const quote of [quoteHaproxy, quoteHaproxyFormat])
    expect(() => quote(word)).toThrow(/a meaning of its own/);
  expect(quoteHaproxy(`${word}x`)).toBe(`"${word}x"`);
});
