/** The data directory of a host as a disk that can fill up, or be restored from a backup. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { type Background, run, tryRun } from "./command.ts";
import type { Host } from "./host.ts";

/** Unmount it before the laboratory ends. */
export function mountSmallDisk({ dataDir }: Host): void {
  run(["mount", "-t", "tmpfs", "-o", "size=16m,mode=700", "tmpfs", dataDir]);
}

/** Returns a function that makes room again. */
export function fillDisk({ dataDir }: Host): () => void {
  const ballast = join(dataDir, "ballast");
  const { stderr } = tryRun(["dd", "if=/dev/zero", `of=${ballast}`, "bs=4k"], { env: { LC_ALL: "C" } });
  expect(stderr).toContain("No space");
  return () => rmSync(ballast);
}

/** Copies the disk at one instant. Returns a function that restores it, while no agent runs. */
export function backUpDisk({ dataDir }: Host, agent: Background): () => void {
  const backup = `${dataDir}.backup`;
  agent.kill("SIGSTOP");
  run(["cp", "-aT", dataDir, backup]);
  agent.kill("SIGCONT");
  return () => {
    run(["find", dataDir, "-mindepth", "1", "-delete"]);
    run(["cp", "-aT", backup, dataDir]);
  };
}
