/** A program that manages a host's packet filter: how to recognize its tables, and how to make it accept packets. */

import { hostPrefix } from "../../overlay/index.ts";
import type { Command, Fix } from "../doctor/check.ts";
import type { PacketFilter } from "./filter/packet-filter.ts";
import type { Refusal } from "./filter/refusal.ts";
import type { RequiredFlow } from "./filter/required-flows.ts";

export interface Blocked extends Refusal {
  readonly flow: RequiredFlow;
  readonly filter: PacketFilter;
  /** A reason for which the operator decides about the fix. It completes "the fix …". */
  readonly caution?: string | undefined;
}

export interface Firewall {
  readonly name: string;
  /** Returns true if the commands of this program can lift the refusal. */
  owns(blocked: Blocked): boolean;
  /** Returns the commands that accept the packets in `blocked`, all dropped by tables of this program. */
  open(blocked: readonly Blocked[]): Opening;
}

export interface Opening extends Fix {
  /** False if an operator must run the commands; `--fix` then skips them. */
  readonly isSafe: boolean;
}

/** Returns the links to which a tunnel leads: those of containers, on a relay the tunnel itself, and on a gateway its exit. */
export function tunnelExit(
  { packet: { inLink, outLink = "" }, range }: RequiredFlow,
  wildcard: "+" | "*",
): string {
  return inLink === outLink || range ? outLink : `${hostPrefix}${wildcard}`;
}

/** Removes duplicate commands. */
export function distinct(commands: readonly Command[]): readonly Command[] {
  return [...new Map(commands.map((command) => [command.join("\0"), command])).values()];
}
