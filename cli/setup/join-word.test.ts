import { expect, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { parseJoinWord, printJoinWord } from "./join-word.ts";

test.each([
  ["192.0.2.10", "192.0.2.10:8502"],
  ["2001:db8::1", "[2001:db8::1]:8502"],
])("the word for a server at %s needs no quotes in a shell, and is read back", (ip, server) => {
  const word = printJoinWord("heddle1.a.b-c.d_e", { ip: parseIp(ip), port: 8502 });
  expect(word).toMatch(/^[\w.:@-]+$/);
  expect(parseJoinWord(word)).toEqual({ token: "heddle1.a.b-c.d_e", server });
});

test.each([
  ["secret@server.example:9", "server.example:9"],
  ["secret@[::1]:8502", "[::1]:8502"],
  ["  heddle join secret@192.0.2.10:8502\r\n", "192.0.2.10:8502"],
])("parseJoinWord() accepts %j", (text, server) => {
  expect(parseJoinWord(text)).toEqual({ token: "secret", server });
});

test.each(["secret", "secret@host", "secret@host:0", "secret@a_b:1", "@host:1", "secret@a@b:1"])(
  "parseJoinWord() refuses %j without repeating it",
  (text) => {
    expect(() => parseJoinWord(text)).toThrow(/^(?!.*secret).*expected TOKEN@HOST:PORT/);
  },
);

test("parseJoinWord() keeps the option of a whole printed line", () => {
  expect(parseJoinWord("heddle join secret@host:1 --docker-dns\n")).toMatchObject({ dockerDns: true });
});
