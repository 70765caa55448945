/**
 * Calls on files that Node does not offer: extended attributes, which also hold ACLs and SELinux labels (xattr(7)), and
 * real pipes. Node connects child processes by sockets, which cannot be opened as /dev/stdout.
 */
import { constants } from "node:os";
import { errno as lastErrno, load } from "koffi";
import { refusal } from "../refusal.ts";

const self = load(null);
type Call = (...args: readonly (string | number | ArrayBufferView)[]) => number;
const cList: Call = self.func("long listxattr(const char *path, void *names, size_t size)");
const cGet: Call = self.func("long getxattr(const char *path, const char *name, void *value, size_t size)");
const cSet: Call = self.func(
  "int setxattr(const char *path, const char *name, void *value, size_t size, int flags)",
);
const cRemove: Call = self.func("int removexattr(const char *path, const char *name)");
const cPipe: Call = self.func("int pipe2(void *ends, int flags)");

/** XATTR_SIZE_MAX and XATTR_LIST_MAX */
const attributeBytes = 64 * 1024;
const closeOnExec = 0x80000;

/** Returns the values by name; none on a file system without attributes. @throws KERNEL_REFUSED */
export function readFileAttributes(path: string): ReadonlyMap<string, Buffer> {
  const buffer = Buffer.allocUnsafe(attributeBytes);
  const length = cList(path, buffer, buffer.length);
  if (length < 0 && lastErrno() === constants.errno.ENOTSUP) return new Map();
  const names = buffer.toString("utf8", 0, checked(length, "list extended attributes")).split("\0");
  return new Map(
    names.slice(0, -1).map((name) => {
      const size = checked(cGet(path, name, buffer, buffer.length), `read attribute ${name}`);
      return [name, Buffer.from(buffer.subarray(0, size))];
    }),
  );
}

/** @throws KERNEL_REFUSED */
export function setFileAttribute(path: string, name: string, value: Uint8Array): void {
  checked(cSet(path, name, value, value.length, 0), `set attribute ${name}`);
}

/** @throws KERNEL_REFUSED */
export function removeFileAttribute(path: string, name: string): void {
  checked(cRemove(path, name), `remove attribute ${name}`);
}

/** Returns the descriptors of both ends, which no child process inherits by itself. @throws KERNEL_REFUSED */
export function openPipe(): { readonly reader: number; readonly writer: number } {
  const ends = new Int32Array(2);
  checked(cPipe(ends, closeOnExec), "open a pipe");
  const [reader = -1, writer = -1] = ends;
  return { reader, writer };
}

function checked(result: number, action: string): number {
  if (result < 0) throw refusal(action, lastErrno());
  return result;
}
