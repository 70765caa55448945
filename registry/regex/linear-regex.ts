/**
 * Regular expressions from clients, with the syntax and the linear time of RE2, which Consul uses.
 * JavaScript's own engine backtracks, so a short pattern can block the process for hours.
 *
 * Cost: the first pattern loads the engine (16 ms of CPU, 7 MB). Each pattern takes 20 to 600 µs, so keep it compiled.
 * A match takes up to 35 ns per step and character, and cannot be interrupted, so `regexWorkMax` limits that product.
 */

import { createRequire } from "node:module";
import type { RE2JS } from "re2js";
import { FabricError, messageOf } from "../../base/errors/index.ts";
import { ownFile } from "../../base/files/index.ts";
import { regexStepsAlwaysAllowed, regexStepsMax, regexWorkMax, stepsOf } from "./pattern-steps.ts";

/** Synchronous, because names are resolved and responses filtered in one step. */
const require = createRequire(import.meta.url);
let engine: typeof import("./re2.ts") | undefined;

export class LinearRegex {
  readonly steps: number;
  readonly #compiled: RE2JS;

  /** @throws REGISTRY_INVALID */
  constructor(pattern: string) {
    this.steps = stepsOf(pattern);
    if (this.steps > regexStepsMax)
      throw invalidPattern(`error parsing regexp: it needs more than ${regexStepsMax} steps`);
    engine ??= require(ownFile(import.meta.dirname, "re2.ts")) as typeof import("./re2.ts");
    try {
      this.#compiled = engine.RE2JS.compile(pattern);
    } catch (cause) {
      throw invalidPattern(messageOf(cause), cause);
    }
  }

  /** Returns an upper bound for the work of matching this text. */
  workOf(text: string): number {
    return (this.steps + 1) * (text.length + 1);
  }

  /** Whether the pattern matches anywhere in the text. @throws REGISTRY_INVALID */
  test(text: string): boolean {
    this.#assertBounded(text);
    return this.#compiled.test(text);
  }

  /** Returns the whole match and its groups, with "" for unused groups; undefined if there is no match. @throws REGISTRY_INVALID */
  match(text: string): readonly string[] | undefined {
    this.#assertBounded(text);
    const found: readonly (string | undefined)[] | null = this.#compiled.exec(text);
    return found ? Array.from(found, (group) => group ?? "") : undefined;
  }

  #assertBounded({ length }: string): void {
    if (this.steps <= regexStepsAlwaysAllowed || this.steps * length <= regexWorkMax) return;
    throw invalidPattern(
      `cannot match a pattern of ${this.steps} steps against a text of ${length} characters; shorten the pattern`,
    );
  }
}

function invalidPattern(message: string, cause?: unknown): FabricError {
  return new FabricError("REGISTRY_INVALID", message, { cause });
}
