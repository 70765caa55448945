/** bpf(2), for which the C library has no function. It is loaded on demand. */
import { address, errno, load } from "koffi";

const syscall = load(null).func("long syscall(long number, long command, void *attributes, long size)") as (
  ...args: [number: number, command: number, attributes: Uint8Array, size: number]
) => number;

const bpfNumber = process.arch === "x64" ? 321 : 280;

/**
 * The members of a C struct, in order. A number is a `__u32`, a bigint a `__u64`, a string a `char[16]`, and a buffer of
 * `fixedBytes` a pointer.
 */
export type Struct = Readonly<Record<string, number | bigint | string | Buffer>>;

const nameBytes = 16;
const structBytes = 128;
/** Keeps the garbage collector from buffers that only Linux refers to. */
const inUse = new Set<Struct>();

/** Returns zeroed memory outside of V8's heap, where its address could change. */
export function fixedBytes(size: number): Buffer {
  return Buffer.from(new ArrayBuffer(size));
}

export function fixedCopy(bytes: Buffer, size = bytes.length): Buffer {
  const copy = fixedBytes(size);
  copy.set(bytes);
  return copy;
}

/** The caller must still use the buffer after Linux has used its address. */
export function addressOf(fixed: Buffer): bigint {
  return address(fixed);
}

/** Returns the result, or the negative errno. */
export function bpf(command: number, attributes: Struct): number {
  inUse.add(attributes);
  const result = bpfInPlace(command, pack(attributes));
  inUse.delete(attributes);
  return result;
}

/** The same for a command that writes its answer into the attributes. */
export function bpfInPlace(command: number, attributes: Buffer): number {
  const result = syscall(bpfNumber, command, attributes, attributes.length);
  return result < 0 ? -errno() : result;
}

function pack(struct: Struct): Buffer {
  const bytes = fixedBytes(structBytes);
  let at = 0;
  for (const value of Object.values(struct)) {
    if (typeof value === "number") at = bytes.writeUInt32LE(value, at);
    else if (typeof value === "string") {
      bytes.write(value, at, nameBytes - 1, "latin1");
      at += nameBytes;
    } else at = bytes.writeBigUInt64LE(typeof value === "bigint" ? value : address(value), at + (at % 8));
  }
  return bytes;
}
