/**
 * Regular expressions from clients, with the syntax and the linear time of RE2, which Consul uses
 * (docs/internals/decisions/code.md#maintained-packages).
 * JavaScript's own engine backtracks, so a short pattern can block the process for hours.
 *
 * Cost: the first pattern loads the engine (16 ms of CPU, 7 MB). Each pattern takes 20 to 600 µs, so keep it compiled.
 */

import { createRequire } from "node:module";
import type { RE2JS } from "re2js";
import { FabricError, messageOf } from "../../base/errors/index.ts";
import { ownFile } from "../../base/files/index.ts";
import { regexStepsMax, stepsOf } from "./pattern-steps.ts";

/** Synchronous, because names are resolved and responses filtered in one step. */
const require = createRequire(import.meta.url);
let engine: typeof import("./re2.ts") | undefined;

export class LinearRegex {
  readonly #compiled: RE2JS;

  /** @throws REGISTRY_INVALID */
  constructor(pattern: string) {
    if (stepsOf(pattern) > regexStepsMax)
      throw invalidPattern(`error parsing regexp: it needs more than ${regexStepsMax} steps`);
    engine ??= require(ownFile(import.meta.dirname, "re2.ts")) as typeof import("./re2.ts");
    try {
      this.#compiled = engine.RE2JS.compile(pattern);
    } catch (cause) {
      throw invalidPattern(messageOf(cause), cause);
    }
  }

  /** Whether the pattern matches anywhere in the text. */
  test(text: string): boolean {
    return this.#compiled.test(text);
  }

  /** Returns the whole match and its groups, with "" for unused groups; undefined if there is no match. */
  match(text: string): readonly string[] | undefined {
    const found: readonly (string | undefined)[] | null = this.#compiled.exec(text);
    return found ? Array.from(found, (group) => group ?? "") : undefined;
  }
}

function invalidPattern(message: string, cause?: unknown): FabricError {
  return new FabricError("REGISTRY_INVALID", message, { cause });
}
