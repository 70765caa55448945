import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { loadIdentity, saveIdentity } from "./identity-files.ts";

test("saveIdentity() keeps the last of several concurrent writes, complete", async () => {
  const directory = mkdtempSync(join(tmpdir(), "heddle-identity-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const all = ["the longest key", "a long key", "key"].map((key) => ({ key, chain: "", authority: "" }));
  await Promise.all(all.map((identity) => saveIdentity(directory, identity)));
  expect(await loadIdentity(directory)).toEqual(all.at(-1));
});
