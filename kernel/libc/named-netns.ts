/**
 * Creates a network namespace that outlives the process, as `ip netns add` does: by a bind mount on a file. It ends with that
 * mount, so a process with a mount namespace of its own takes it along when it exits.
 */
import { rmSync, writeFileSync } from "node:fs";
import { errno as lastErrno, load } from "koffi";
import { refusal } from "../refusal.ts";
import { withinNetns, withNetns } from "./netns.ts";

const self = load(null);
const cUnshare = self.func("int unshare(int flags)") as (flags: number) => number;
const cMount = self.func(
  "int mount(const char *source, const char *target, const char *type, unsigned long flags, void *data)",
) as (source: string, target: string, type: string, flags: number, data: null) => number;
const cUnmount = self.func("int umount2(const char *target, int flags)") as (
  target: string,
  flags: number,
) => number;

const ownNetns = "/proc/thread-self/ns/net";
/** CLONE_NEWNET, MS_BIND and MNT_DETACH. */
const flags = { newNet: 0x40000000, bind: 0x1000, detach: 2 } as const;

/** Replaces a file of that name. @throws KERNEL_REFUSED */
export function createNetns(path: string): void {
  deleteNetns(path);
  writeFileSync(path, "", { mode: 0o400 });
  withNetns(ownNetns, (home) =>
    withinNetns(home, () => {
      if (cUnshare(flags.newNet) !== 0 || cMount(ownNetns, path, "none", flags.bind, null) !== 0)
        throw refusal(`create network namespace ${path}`, lastErrno());
    }),
  );
}

/** Succeeds if there is none. Linux deletes the links inside a moment later. */
export function deleteNetns(path: string): void {
  // A file that is no mount point is removed anyway, and one that stays mounted makes the removal fail.
  cUnmount(path, flags.detach);
  rmSync(path, { force: true });
}
