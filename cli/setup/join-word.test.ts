import { expect, test } from "vitest";
import { parseJoinWord, printJoinWord } from "./join-word.ts";

test.each([
  [["192.0.2.10:8502"]],
  [["[2001:db8::1]:8502"]],
  [["192.0.2.10:8502", "server.example:9", "[2001:db8::1]:8502"]],
] as const)("the word for %j needs no quotes in a shell, and is read back", (servers) => {
  const word = printJoinWord("heddle1.a.b-c.d_e", servers);
  expect(word).toMatch(/^[\w.:@,-]+$/);
  expect(parseJoinWord(word)).toEqual({ token: "heddle1.a.b-c.d_e", servers });
});

test.each([
  ["secret@server.example:9", "server.example:9"],
  ["secret@a:1,a:1", "a:1"],
  ["secret@[::1]:8502", "[::1]:8502"],
  ["  heddle join secret@192.0.2.10:8502\r\n", "192.0.2.10:8502"],
])("parseJoinWord() accepts %j", (text, server) => {
  expect(parseJoinWord(text)).toEqual({ token: "secret", servers: [server] });
});

test.each([
  "secret",
  "secret@host",
  "secret@host:0",
  "secret@a_b:1",
  "@host:1",
  "secret@a@b:1",
  "secret@a:1,",
  "secret@a,b:1",
  "secret@unix:/a:1",
  `secret@${Array.from({ length: 33 }, (_, at) => `a:${at + 1}`)}`,
])("parseJoinWord() refuses %j without repeating it", (text) => {
  expect(() => parseJoinWord(text)).toThrow(/^(?!.*secret).*expected TOKEN@HOST:PORT/);
});

test("parseJoinWord() keeps the option of a whole printed line", () => {
  expect(parseJoinWord("heddle join secret@host:1 --docker-dns\n")).toMatchObject({ dockerDns: true });
});
