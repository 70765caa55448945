/**
 * Gives a new file the owner, mode, ACL, security label and other extended attributes of the file that it replaces. The mode
 * alone is not enough: with an ACL, its group bits are the mask of all entries and not the rights of the group (acl(5)).
 */
import { chmodSync, chownSync, statSync } from "node:fs";
import { readFileAttributes, removeFileAttribute, setFileAttribute } from "../../kernel/index.ts";

const acl = "system.posix_acl_access";
/** These belong to the previous content. The kernel computes them again, or drops them at a write. */
const contentAttributes: readonly string[] = ["security.ima", "security.evm", "security.capability"];

/** @throws the system's error, KERNEL_REFUSED */
export function copyAccess(from: string, to: string): void {
  const old = statSync(from);
  const made = statSync(to);
  if (old.uid !== made.uid || old.gid !== made.gid) chownSync(to, old.uid, old.gid);
  const desired = readFileAttributes(from);
  const current = readFileAttributes(to);
  // A new file inherits the default ACL of its directory.
  if (current.has(acl) && !desired.has(acl)) removeFileAttribute(to, acl);
  // The ACL is last, because it may withdraw the right to set the others.
  for (const [name, value] of [...desired].toSorted(([a], [b]) => Number(a === acl) - Number(b === acl)))
    if (!contentAttributes.includes(name) && !current.get(name)?.equals(value))
      setFileAttribute(to, name, value);
  chmodSync(to, old.mode & 0o7777);
}
