import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Contacts, contactsPath } from "./contacts.ts";

function dataDir(): string {
  const directory = mkdtempSync(join(tmpdir(), "heddle-contacts-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

test("a handshake outlasts a restart", () => {
  const directory = dataDir();
  const contacts = new Contacts(directory);
  contacts.note("a", { hasMet: true });
  contacts.save();
  expect(new Contacts(directory).of("a")).toEqual({ hasMet: true });
  expect(new Contacts(directory).of("b")).toEqual({});
});

test.each(["", '{"a":{"hasMet":tr', "null"])("the damaged file %j allows no fallback to VXLAN", (text) => {
  const directory = dataDir();
  writeFileSync(contactsPath(directory), text);
  const contacts = new Contacts(directory);
  contacts.note("b", { answeredAt: "10.0.0.2" });
  contacts.save();
  for (const node of ["a", "b"]) expect(new Contacts(directory).of(node).hasMet).toBe(true);
});
