import { expect, test } from "vitest";
import { testDirectory } from "../../test/fixtures/directory.ts";
import { loadIdentity, saveIdentity } from "./identity-files.ts";

test("saveIdentity() keeps the last of several concurrent writes, complete", async () => {
  const directory = testDirectory();
  const all = ["the longest key", "a long key", "key"].map((key) => ({ key, chain: "", authority: "" }));
  await Promise.all(all.map((identity) => saveIdentity(directory, identity)));
  expect(await loadIdentity(directory)).toEqual(all.at(-1));
});
