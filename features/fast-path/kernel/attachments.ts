/**
 * The programs of the cache on the links of the node. A link is examined when it is first seen, which also replaces or
 * removes the programs of an earlier agent, and afterwards only when its placement changes.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import {
  type Link,
  type LinkHook,
  type Program,
  refusedErrno,
  type TrafficControl,
} from "../../../kernel/index.ts";
import { type KernelFailure, problemOf } from "../../../overlay/index.ts";

export const linkHooks: readonly LinkHook[] = ["ingress", "egress"];

type Control = Pick<TrafficControl, "attach" | "programIds">;

export class Attachments {
  readonly #control: Control;
  readonly #programOf: (hook: LinkHook) => Program;
  /** Whether each examined link has the program, by index. */
  readonly #known = { ingress: new Map<number, boolean>(), egress: new Map<number, boolean>() };

  constructor(control: Control, programOf: (hook: LinkHook) => Program) {
    this.#control = control;
    this.#programOf = programOf;
  }

  /** Continues after a refusal; the next call tries that link again. */
  async apply(
    links: readonly Link[],
    served: ReadonlySet<number>,
    signal: AbortSignal,
  ): Promise<KernelFailure[]> {
    const problems: KernelFailure[] = [];
    const indexes = new Set(links.map(({ index }) => index));
    for (const hook of linkHooks) {
      const known = this.#known[hook];
      for (const index of known.keys()) if (!indexes.has(index)) known.delete(index);
      for (const { index, name } of links) {
        const isDesired = served.has(index);
        if (known.get(index) === isDesired || signal.aborted) continue;
        try {
          this.#control.attach(index, hook, isDesired ? this.#programOf(hook) : undefined);
          known.set(index, isDesired);
        } catch (error) {
          if (refusedErrno(error) !== "ENODEV") problems.push(problemOf(`link ${name}`, error));
        }
        // Linux may wait for an RCU grace period in each call.
        await nextTurn();
      }
    }
    return problems;
  }

  /**
   * Returns false if somebody has detached a program, or has put another between it and the network stack. Linux sends no
   * notification for that. The next `apply` corrects it.
   */
  verify(): boolean {
    let isIntact = true;
    for (const hook of linkHooks) {
      const known = this.#known[hook];
      for (const [index, isAttached] of known) {
        if (!isAttached || programsOn(this.#control, index, hook)[0] === this.#programOf(hook).id) continue;
        known.delete(index);
        isIntact = false;
      }
    }
    return isIntact;
  }
}

/** A link that has ended has none. */
export function programsOn(
  control: Pick<Control, "programIds">,
  index: number,
  hook: LinkHook,
): readonly number[] {
  try {
    return control.programIds(index, hook);
  } catch (error) {
    if (refusedErrno(error) === "ENODEV") return [];
    throw error;
  }
}
