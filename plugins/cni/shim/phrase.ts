/**
 * Short instruction sequences for the shim's steps: loops over bytes, bounds, and system calls that a signal
 * may interrupt. Each one documents the registers that it overwrites. By convention keep1 is the end of the
 * buffer's contents, and keep4 the position up to which they have been processed.
 */
import type { Condition, Instruction, Register, SyscallName } from "./instruction.ts";

/** EINTR as returned by a system call. */
const interrupted = -4;

/** A system call that restarts at `again` when a signal interrupted it. */
export function call(name: SyscallName, again: string): Instruction[] {
  return [{ op: "syscall", name }, ...branchIf("result", "equal", interrupted, again)];
}

/** Jumps to `otherwise` unless the string at arg0 begins with the constant. Overwrites temp0, temp1, arg1 and arg2. */
export function unlessBeginsWith(constant: string, otherwise: string): Instruction[] {
  const compare = `compare ${constant}`;
  const done = `begins with ${constant}`;
  return [
    { op: "copy", to: "arg1", from: "arg0" },
    { op: "address", to: "arg2", of: constant },
    label(compare),
    { op: "loadByte", to: "temp1", at: "arg2" },
    ...branchIf("temp1", "equal", 0, done),
    { op: "loadByte", to: "temp0", at: "arg1" },
    { op: "compare", left: "temp0", right: "temp1" },
    { op: "branch", when: "notEqual", to: otherwise },
    { op: "increase", to: "arg1", by: 1 },
    { op: "increase", to: "arg2", by: 1 },
    jump(compare),
    label(done),
  ];
}

/** Appends a byte at keep1 if there is space. Overwrites temp1. */
export function append(byte: Register): Instruction[] {
  return [
    { op: "address", to: "temp1", of: "buffer end" },
    { op: "compare", left: "keep1", right: "temp1" },
    { op: "branch", when: "equal", to: "answer tooLarge" },
    { op: "storeByte", from: byte, at: "keep1" },
    { op: "increase", to: "keep1", by: 1 },
  ];
}

/** Sets arg1 = keep1 and arg2 = the remaining bytes of the buffer; jumps to `full` when there are none. */
export function spaceLeft(full: string): Instruction[] {
  return [
    { op: "copy", to: "arg1", from: "keep1" },
    { op: "address", to: "arg2", of: "buffer end" },
    { op: "subtract", to: "arg2", by: "keep1" },
    ...branchIf("arg2", "equal", 0, full),
  ];
}

/** Sets arg2 = number of bytes from keep4 to keep1; jumps to `none` when there are none. */
export function remaining(none: string): Instruction[] {
  return [
    { op: "copy", to: "arg2", from: "keep1" },
    { op: "subtract", to: "arg2", by: "keep4" },
    ...branchIf("arg2", "equal", 0, none),
  ];
}

export function branchIf(left: Register, when: Condition, value: number, to: string): Instruction[] {
  return [
    { op: "compareValue", left, value },
    { op: "branch", when, to },
  ];
}

export function label(name: string): Instruction {
  return { op: "label", name };
}

export function jump(to: string): Instruction {
  return { op: "branch", when: "always", to };
}
