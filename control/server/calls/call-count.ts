/**
 * Counts the agents' calls in progress, per node and in total, so that one agent that hangs or floods does not use up
 * the capacity of the others.
 */
import { FabricError } from "../../../base/errors/index.ts";
import type { ControlServerLimits } from "../../limits.ts";

export class CallCount {
  readonly #limits: ControlServerLimits;
  readonly #byNode = new Map<string, number>();
  #all = 0;

  constructor(limits: ControlServerLimits) {
    this.#limits = limits;
  }

  /** @throws CONTROL_LIMIT */
  enter(node: string): void {
    const { callsMax, callsReserved, callsPerAgentMax } = this.#limits;
    const ofNode = this.#byNode.get(node) ?? 0;
    const isFull = this.#all >= callsMax + callsReserved;
    if (isFull || ofNode >= callsPerAgentMax) {
      const limit = isFull ? "callsMax" : "callsPerAgentMax";
      throw new FabricError(
        "CONTROL_LIMIT",
        `serve a call of node "${node.slice(0, 80)}": the limit ${limit} is reached; send fewer calls at a time`,
        {
          details: { limit, max: this.#limits[limit] },
        },
      );
    }
    this.#all += 1;
    this.#byNode.set(node, ofNode + 1);
  }

  leave(node: string): void {
    const left = (this.#byNode.get(node) ?? 1) - 1;
    this.#all -= 1;
    if (left > 0) this.#byNode.set(node, left);
    else this.#byNode.delete(node);
  }
}
