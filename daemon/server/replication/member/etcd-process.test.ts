import { spawn } from "node:child_process";
import { copyFileSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { systemClock } from "../../../../base/clock/index.ts";
import { EtcdProcess } from "./etcd-process.ts";
import { memberLimits } from "./limits.ts";
import { MemberDirectory } from "./member-directory.ts";

test("notices that a package has replaced the program of the running process", async () => {
  const folder = mkdtempSync(join(tmpdir(), "heddle-etcd-"));
  const directory = new MemberDirectory(folder);
  const program = join(folder, "etcd");
  const install = () => {
    copyFileSync("/bin/sh", `${program}.new`);
    renameSync(`${program}.new`, program);
  };
  install();
  const child = spawn(program, ["-c", "read line", `--data-dir=${directory.data}`]);
  onTestFinished(() => {
    child.kill();
    rmSync(folder, { recursive: true });
  });
  const found = () => new EtcdProcess(directory, systemClock, memberLimits);
  await expect.poll(() => found().pid).toBe(child.pid);
  expect(found().isReplaced).toBe(false);
  install();
  expect(found().isReplaced).toBe(true);
});
