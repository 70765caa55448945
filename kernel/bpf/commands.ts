/** The commands of bpf(2) that Heddle uses (linux/bpf.h). */
import { bpf, type Struct } from "../libc/bpf.ts";
import { refusal } from "../refusal.ts";

export const commands = {
  createMap: 0,
  lookUp: 1,
  update: 2,
  loadProgram: 5,
  attach: 8,
  detach: 9,
  openProgram: 13,
  openMap: 14,
  describe: 15,
  listAttached: 16,
} as const;

/** Returns the result, which is a new descriptor for some commands. @throws KERNEL_REFUSED with `what` as its operation */
export function run(what: string, command: keyof typeof commands, attributes: Struct): number {
  const result = bpf(commands[command], attributes);
  if (result < 0) throw refusal(what, -result);
  return result;
}
