import { spawnSync } from "node:child_process";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { suiteDirectory } from "../test/fixtures/directory.ts";
import { pinnedEtcd, removalScript } from "./etcd-package.ts";

const root = suiteDirectory();

test("pinnedEtcd() reads a release of etcd 3.6 or later from go.mod", () => {
  expect(pinnedEtcd()).toMatch(/^3\.(?:[6-9]|\d\d)\.\d+$/);
});

test("heddle-etcd cannot be removed from a member, until it has left or Heddle is removed", () => {
  const run = (action: string) =>
    spawnSync("sh", ["-c", removalScript(), "prerm", action], {
      env: { ...process.env, DPKG_ROOT: root },
      encoding: "utf8",
    });
  const record = (text: string) => writeFileSync(join(root, "var/lib/heddle/etcd/member.json"), text);
  mkdirSync(join(root, "usr/bin"), { recursive: true });
  writeFileSync(join(root, "usr/bin/heddle"), "");
  expect(run("remove").status).toBe(0);
  mkdirSync(join(root, "var/lib/heddle/etcd/data"), { recursive: true });
  for (const text of [JSON.stringify({ phase: "member" }), "damaged"]) {
    record(text);
    for (const removal of ["remove", "0"])
      expect(run(removal)).toMatchObject({ status: 1, stderr: expect.stringContaining("server leave") });
    for (const upgrade of ["upgrade", "1"]) expect(run(upgrade).status).toBe(0);
  }
  record(JSON.stringify({ phase: "removed" }));
  expect(run("remove").status).toBe(0);
  record(JSON.stringify({ phase: "member" }));
  rmSync(join(root, "usr/bin/heddle"));
  expect(run("remove").status).toBe(0);
});
