/**
 * Runs before each test file. Inside the sandbox, the process moves to a new network namespace with its own
 * /run/netns, so that files can run side by side and leave nothing behind. unshare(2) moves only the calling thread;
 * processes that it starts inherit the namespace.
 */
import { spawnSync } from "node:child_process";
import koffi from "koffi";
import { insideSandbox } from "./world.ts";

const cloneNewNs = 0x0002_0000;
const cloneNewNet = 0x4000_0000;

if (insideSandbox()) {
  const unshare = koffi.load("libc.so.6").func("int unshare(int flags)");
  if (unshare(cloneNewNs | cloneNewNet) !== 0)
    throw new Error("move to a new network namespace: unshare(2) failed; run these tests as root");
  for (const [program = "", ...args] of [
    ["mount", "-t", "tmpfs", "tmpfs", "/run/netns"],
    ["ip", "link", "set", "lo", "up"],
  ]) {
    const { status, stderr } = spawnSync(program, args, { encoding: "utf8" });
    if (status !== 0) throw new Error(`${program} ${args.join(" ")}: ${stderr}`);
  }
}
