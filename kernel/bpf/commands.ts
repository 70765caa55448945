/** The commands of bpf(2) that Heddle uses (linux/bpf.h). */
import { constants } from "node:os";
import { bpf, bpfInPlace, fixedBytes, type Struct } from "../libc/bpf.ts";
import { refusal } from "../refusal.ts";

export const commands = {
  createMap: 0,
  lookUp: 1,
  update: 2,
  delete: 3,
  loadProgram: 5,
  attach: 8,
  detach: 9,
  nextProgram: 11,
  openProgram: 13,
  openMap: 14,
  describe: 15,
  listAttached: 16,
  lookUpBatch: 24,
} as const;

const loadTriesMax = 20;

/**
 * Returns the result of the call, or the negative errno. The verifier gives up whenever a signal arrives, such as that of a child
 * process that has ended, so loading a program is repeated.
 */
export function attempt(command: keyof typeof commands, attributes: Struct): number {
  const triesMax = command === "loadProgram" ? loadTriesMax : 1;
  let result = bpf(commands[command], attributes);
  for (let tries = 1; result === -constants.errno.EAGAIN && tries < triesMax; tries++)
    result = bpf(commands[command], attributes);
  return result;
}

/** Returns the result, which is a new descriptor for some commands. @throws KERNEL_REFUSED with `what` as its operation */
export function run(what: string, command: keyof typeof commands, attributes: Struct): number {
  const result = attempt(command, attributes);
  if (result < 0) throw refusal(what, -result);
  return result;
}

/** Returns undefined after the last program. @throws KERNEL_REFUSED */
export function nextProgramId(after: number): number | undefined {
  const attributes = fixedBytes(8);
  attributes.writeUInt32LE(after);
  const result = bpfInPlace(commands.nextProgram, attributes);
  if (result === -constants.errno.ENOENT) return undefined;
  if (result < 0) throw refusal("list BPF programs", -result);
  return attributes.readUInt32LE(4);
}
