/** A server recognizes its etcd by the path of its data, which a server in a container on the same machine has too. */
import { expect, onTestFinished, test } from "vitest";
import { findProcess } from "../../base/process/index.ts";
import { testDirectory } from "../fixtures/directory.ts";
import { Background, waitFor } from "../lab/command.ts";
import { requireSandbox } from "../world.ts";

test.for([
  ["true", true],
  ['mount -t tmpfs tmpfs "$0"', false],
] as const)("a process in its own mount namespace after `%s` is ours: %s", async ([setUp, isOurs]) => {
  requireSandbox();
  const directory = testDirectory();
  const script = `${setUp}; echo ready; sleep 5; true`;
  const other = new Background(["unshare", "--mount", "sh", "-ec", script, directory, `--data=${directory}`]);
  onTestFinished(() => other.killHard());
  await waitFor("the process", () => other.stdout.includes("ready") || undefined);
  expect(findProcess(`--data=${directory}`, 0)).toBeDefined();
  expect(findProcess(`--data=${directory}`, 0, directory) !== undefined).toBe(isOurs);
});
