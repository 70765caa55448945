/** Syntax tree of a filter expression, and the error for an invalid one. */
import { FabricError } from "../../../base/errors/index.ts";

/** Maximum length of an expression. */
export const filterCharsMax = 4096;
/** Maximum nesting depth of parentheses and `not`. */
export const filterDepthMax = 64;
/** Steps of all regular expressions of a filter. */
export const filterStepsMax = 4096;
/** Work of a filter on one list: its comparisons, and the steps of each pattern times the characters that it reads. */
export const filterWorkMax = 2 ** 32;

export type Comparison = "==" | "in" | "matches" | "empty";

export type Expression =
  | { readonly kind: "and" | "or"; readonly left: Expression; readonly right: Expression }
  | { readonly kind: "not"; readonly operand: Expression }
  | {
      readonly kind: "match";
      /** Names from the outermost to the innermost. */
      readonly selector: readonly string[];
      readonly comparison: Comparison;
      /**
       * `!=`, `not in`, `is not empty`, …: evaluated for each element, so that "some check is not passing" can be
       * expressed.
       */
      readonly isNegated: boolean;
      /** "" for `is empty`. */
      readonly value: string;
    };

export function invalidFilter(why: string): FabricError {
  return new FabricError("API_BAD_REQUEST", `Failed to create boolean expression evaluator: ${why}`);
}
