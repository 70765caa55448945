import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { hidePrograms } from "./declared-programs.ts";
import { run, tryRun } from "./lab/command.ts";
import { requireSandbox } from "./world.ts";

requireSandbox();

test("an undeclared program is found neither by its name nor by its path", () => {
  const folder = mkdtempSync(join(tmpdir(), "heddle-programs-"));
  onTestFinished(() => {
    run(["umount", folder]);
    rmSync(folder, { recursive: true });
  });
  for (const name of ["declared", "stray", "another"])
    writeFileSync(join(folder, name), "#!/bin/sh\necho ran\n", { mode: 0o755 });
  hidePrograms(folder, (program) => program.endsWith("/declared"));
  expect(readdirSync(folder)).toEqual(["declared"]);
  expect(run([join(folder, "declared")])).toBe("ran\n");
  expect(tryRun(["/bin/sh", "-c", "stray"], { env: { PATH: folder } }).status).toBe(127);
  expect(existsSync(join(folder, "stray"))).toBe(false);
});

test("tests find the programs of a minimal Debian and of the declared packages, and no others", () => {
  const isFound = (name: string) => tryRun(["sh", "-c", `command -v ${name}`]).status === 0;
  expect(["awk", "conntrack", "tc", "ip6tables", "npm"].filter((name) => !isFound(name))).toEqual([]);
  expect(["gdb", "go", "valgrind", "iperf3", "micromamba"].filter(isFound)).toEqual([]);
});
