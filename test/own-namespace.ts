/**
 * Runs before each test file. Inside the sandbox, the process moves to a new network namespace with its own /run and
 * home folder, so that files can run side by side and leave nothing behind. Of the cache, it sees only the file's own
 * prerequisites, and cannot change them. unshare(2) moves only the calling thread; processes that it starts inherit the
 * namespaces.
 */
import { spawnSync } from "node:child_process";
import { basename, delimiter } from "node:path";
import koffi from "koffi";
import { expect, inject } from "vitest";
import { cacheFolder } from "./lab/cache.ts";
import { insideSandbox, settleNamespaces } from "./world.ts";

const cloneNewNs = 0x0002_0000;
const cloneNewNet = 0x4000_0000;

/** `$0` is the cache, and the arguments are the entries to show. The working directory stays below the new mount. */
const settle = `${settleNamespaces}
[ -d "$0" ] || exit 0
cd "$0"
mount -t tmpfs -o mode=755 hidden "$0"
for entry; do
  [ -d "$entry" ] || continue
  mkdir "$0/$entry"
  mount --no-canonicalize --bind "$entry" "$0/$entry"
  mount -o remount,bind,ro "$0/$entry"
  [ ! -d "$entry/node_modules/.cache" ] || mount -t tmpfs -o mode=755 compiled "$0/$entry/node_modules/.cache"
done`;

if (insideSandbox()) {
  const unshare = koffi.load("libc.so.6").func("int unshare(int flags)");
  if (unshare(cloneNewNs | cloneNewNet) !== 0)
    throw new Error("move to a new network namespace: unshare(2) failed; run these tests as root");
  const entries = inject("prerequisites")[expect.getState().testPath ?? ""] ?? [];
  const names = new Set(entries.map((path) => basename(path)));
  const { status, stderr } = spawnSync("sh", ["-ec", settle, cacheFolder, ...names], { encoding: "utf8" });
  if (status !== 0) throw new Error(`prepare the namespaces of a test file: ${stderr}`);
  process.env["HOME"] = "/run/home";
  // Servers then run the etcd that operators install, and not that of Debian.
  const etcd = entries.find((path) => basename(path).startsWith("etcd-"));
  if (etcd) process.env["PATH"] = etcd + delimiter + process.env["PATH"];
}
