/** A replaced file grants the access of the previous one. Needs root, to read as other users. */
import { spawnSync } from "node:child_process";
import { chmodSync, chownSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { readFileAttributes, setFileAttribute } from "../../kernel/index.ts";
import { testDirectory } from "../../test/fixtures/directory.ts";
import { publishFiles } from "./publish-files.ts";

const owner = 5001;
const group = 5002;
const guest = 5003;
let directory: string;
let file: string;

beforeEach(() => {
  directory = testDirectory();
  chmodSync(directory, 0o755);
  file = join(directory, "secret");
  writeFileSync(file, "old");
  chownSync(file, owner, group);
  chmodSync(file, 0o640);
});

/** `user::rw- user:GUEST:r-- group::--- mask::r-- other::---` in the form of linux/posix_acl_xattr.h. */
function guestAcl(): Uint8Array {
  const entry = (tag: number, rights: number, id = 0xffffffff) => [tag | (rights << 16), id];
  const entries = [entry(0x01, 6), entry(0x02, 4, guest), entry(0x04, 0), entry(0x10, 4), entry(0x20, 0)];
  return new Uint8Array(Uint32Array.from([2, ...entries.flat()]).buffer);
}

function readers(): readonly number[] {
  return [owner, group, guest].filter((id) => spawnSync("cat", [file], { uid: id, gid: id }).status === 0);
}

test("keeps the owner, the ACL and extended attributes", async () => {
  setFileAttribute(file, "system.posix_acl_access", guestAcl());
  setFileAttribute(file, "user.origin", Buffer.from("team a"));
  setFileAttribute(file, "user.empty", Buffer.alloc(0));
  const attributes = readFileAttributes(file);
  expect(readers()).toEqual([owner, guest]);
  await publishFiles({ [file]: "new" }, {});
  expect(readers()).toEqual([owner, guest]);
  expect(readFileAttributes(file)).toEqual(attributes);
  expect(attributes.get("user.origin")?.toString()).toBe("team a");
});

test("does not add the default ACL of the directory", async () => {
  setFileAttribute(directory, "system.posix_acl_default", guestAcl());
  await publishFiles({ [file]: "new" }, {});
  expect(readers()).toEqual([owner, group]);
});

test("keeps a restriction that was made during the check", async () => {
  await publishFiles({ [file]: "new" }, { check: `test -e {} && chmod 600 ${file}` });
  expect(readers()).toEqual([owner]);
});

test("does not replace a pipe by a file", async () => {
  const pipe = join(directory, "pipe");
  spawnSync("mkfifo", [pipe]);
  await expect(publishFiles({ [pipe]: "new" }, {})).rejects.toThrow(/pipe or socket; name a regular file/);
  expect(statSync(pipe).isFIFO()).toBe(true);
});
