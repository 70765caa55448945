/** A program that manages a host's packet filter: how to recognize its tables, and how to make it accept packets. */

import type { Command, Fix } from "../doctor/check.ts";
import type { PacketFilter } from "./filter/packet-filter.ts";
import type { RequiredFlow } from "./filter/required-flows.ts";

export interface Blocked {
  readonly flow: RequiredFlow;
  readonly filter: PacketFilter;
  /** Chains up to the one that drops the packet. */
  readonly trail: readonly string[];
}

export interface Firewall {
  readonly name: string;
  owns(filter: PacketFilter): boolean;
  /** Returns the commands that accept the packets in `blocked`, all dropped by tables of this program. */
  open(blocked: readonly Blocked[]): Opening;
}

export interface Opening extends Fix {
  /** False if an operator must run the commands; `--fix` then skips them. */
  readonly isSafe: boolean;
}

/** Removes duplicate commands. */
export function distinct(commands: readonly Command[]): readonly Command[] {
  return [...new Map(commands.map((command) => [command.join("\0"), command])).values()];
}
