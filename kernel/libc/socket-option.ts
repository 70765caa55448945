/** getsockopt(2). It is loaded on demand. */
import { load } from "koffi";

const getsockopt = load(null).func(
  "int getsockopt(int fd, int level, int name, void *value, void *length)",
) as (...args: [fd: number, level: number, name: number, value: Uint8Array, length: Uint32Array]) => number;

/** Lets Linux read and fill in `value`. Returns false after a failure. */
export function getSocketOption(fd: number, level: number, name: number, value: Uint8Array): boolean {
  return getsockopt(fd, level, name, value, Uint32Array.of(value.length)) === 0;
}
