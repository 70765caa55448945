/** Messages between the process and the thread that runs a module. */
import type { Outcome } from "./evaluate.ts";
import type { FabricData } from "./reads.ts";

export interface ModuleThreadData {
  /** Absolute path of the module. */
  readonly path: string;
}

export type ModuleRequest = FabricData;

export interface ModuleReply {
  readonly outcome: Outcome;
  /** Paths of the module and of what it imports. */
  readonly files: readonly string[];
}
