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

/** Returns the result, which is a new descriptor for some commands. @throws KERNEL_REFUSED with `what` as its operation */
export function run(what: string, command: keyof typeof commands, attributes: Struct): number {
  const result = bpf(commands[command], attributes);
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
