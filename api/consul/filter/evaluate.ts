/**
 * Compiles a filter expression into comparisons, which select.ts runs for the items of a response. Selectors name fields of the returned JSON. A field that
 * the item's type does not have is an error. A missing key of a map is empty and unequal to every value. Below a list
 * of objects, a comparison is true if it is true for one of them.
 */
import { messageOf } from "../../../base/errors/index.ts";
import { LinearRegex } from "../../../registry/index.ts";
import { type Expression, filterStepsMax, invalidFilter } from "./expression.ts";
import { omittedValue } from "./omitted-fields.ts";
import { parseFilter } from "./parser.ts";

/** The result, or the next comparison on the way to it. A run can therefore pause between any two values. */
export type Filter = boolean | Comparison;

interface Comparison {
  /** Returns the values that the selector names in an item. @throws API_BAD_REQUEST for an unknown selector */
  valuesOf(item: object): readonly unknown[];
  /** Returns an upper bound for the work of `holdsFor`. */
  workOf(value: unknown): number;
  /** @throws API_BAD_REQUEST */
  holdsFor(value: unknown): boolean;
  /** Follows if the comparison holds for one of the values. */
  readonly ifTrue: Filter;
  readonly ifFalse: Filter;
}

type Omitted = typeof omittedValue;
type Match = Extract<Expression, { kind: "match" }>;
type Leaf = Pick<Comparison, "workOf" | "holdsFor">;

/** Stands for a key that a map does not have. */
const missing = Symbol("missing");

/** Objects whose keys are defined by users. */
const maps = new Set([
  "Meta",
  "NodeMeta",
  "ServiceMeta",
  "TaggedAddresses",
  "ServiceTaggedAddresses",
  "Services",
]);

/**
 * @param omitted returns the value of a field that an item leaves out, and undefined for an unknown field
 * @throws API_BAD_REQUEST
 */
export function compileFilter(text: string, omitted: Omitted = omittedValue): Filter {
  let steps = 0;
  const patternOf = (pattern: string) => {
    const regex = asFilterError(() => new LinearRegex(pattern));
    steps += regex.steps;
    if (steps > filterStepsMax) throw invalidFilter(`its patterns need more than ${filterStepsMax} steps`);
    return regex;
  };
  const compile = (expression: Expression, ifTrue: Filter, ifFalse: Filter): Filter => {
    switch (expression.kind) {
      case "and":
        return compile(expression.left, compile(expression.right, ifTrue, ifFalse), ifFalse);
      case "or":
        return compile(expression.left, ifTrue, compile(expression.right, ifTrue, ifFalse));
      case "not":
        return compile(expression.operand, ifFalse, ifTrue);
      case "match": {
        const { selector, comparison, isNegated } = expression;
        const { workOf, holdsFor } = positiveLeaf(expression, patternOf);
        return {
          valuesOf: (item) => collect(selector, omitted, item, 0, []),
          workOf,
          holdsFor: (value) => (value === missing ? comparison === "empty" : holdsFor(value)) !== isNegated,
          ifTrue,
          ifFalse,
        };
      }
      default:
        return expression satisfies never;
    }
  };
  return compile(parseFilter(text), true, false);
}

/** Adds the values that the selector names from `depth` on to `found`, and returns that. */
function collect(
  selector: readonly string[],
  omitted: Omitted,
  value: unknown,
  depth: number,
  found: unknown[],
): unknown[] {
  const name = selector[depth];
  const parent = depth > 0 ? (selector[depth - 1] as string) : "";
  const isObject = typeof value === "object" && value !== null;
  if (name === undefined) found.push(value);
  else if (Array.isArray(value)) for (const item of value) collect(selector, omitted, item, depth, found);
  else if (isObject && Object.hasOwn(value, name))
    collect(selector, omitted, (value as Record<string, unknown>)[name], depth + 1, found);
  else if (maps.has(parent)) found.push(missing);
  else {
    const empty = isObject ? omitted(parent, name) : undefined;
    if (empty === undefined) throw invalidFilter(`Selector "${selector.join(".")}" is not valid`);
    collect(selector, omitted, empty, depth + 1, found);
  }
  return found;
}

function positiveLeaf({ comparison, value }: Match, patternOf: (pattern: string) => LinearRegex): Leaf {
  switch (comparison) {
    case "==":
      return { workOf: () => 1, holdsFor: (actual) => isEqual(actual, value) };
    case "in":
      return { workOf: lengthOf, holdsFor: (actual) => isIn(actual, value) };
    case "empty":
      return { workOf: () => 8, holdsFor: isEmpty };
    case "matches": {
      const regex = patternOf(value);
      return {
        workOf: (actual) => (typeof actual === "string" ? regex.workOf(actual) : 1),
        holdsFor(actual) {
          if (typeof actual !== "string")
            throw invalidFilter(`"matches" needs a string, not ${typeOf(actual)}`);
          return asFilterError(() => regex.test(actual));
        },
      };
    }
    default:
      return comparison satisfies never;
  }
}

function lengthOf(actual: unknown): number {
  return typeof actual === "string" || Array.isArray(actual) ? actual.length : 1;
}

function asFilterError<T>(task: () => T): T {
  try {
    return task();
  } catch (error) {
    throw invalidFilter(messageOf(error));
  }
}

function isEqual(actual: unknown, value: string): boolean {
  if (typeof actual === "string") return actual === value;
  if (typeof actual === "number") {
    const expected = Number(value);
    if (value.trim() === "" || Number.isNaN(expected))
      throw invalidFilter(`${JSON.stringify(value)} is not a number`);
    return actual === expected;
  }
  if (typeof actual === "boolean") {
    if (/^(1|t|true)$/i.test(value)) return actual;
    if (/^(0|f|false)$/i.test(value)) return !actual;
    throw invalidFilter(`${JSON.stringify(value)} is not true or false`);
  }
  throw invalidFilter(`"==" needs a string, a number or a boolean, not ${typeOf(actual)}`);
}

function isIn(actual: unknown, value: string): boolean {
  if (typeof actual === "string") return actual.includes(value);
  if (Array.isArray(actual)) return actual.some((item) => item === value);
  if (typeof actual === "object" && actual !== null) return Object.hasOwn(actual, value);
  throw invalidFilter(`"in" and "contains" need a string, a list or a map, not ${typeOf(actual)}`);
}

function isEmpty(actual: unknown): boolean {
  if (typeof actual === "string") return actual === "";
  if (Array.isArray(actual)) return actual.length === 0;
  if (typeof actual === "object") return actual === null || Object.keys(actual).length === 0;
  throw invalidFilter(`"is empty" needs a string, a list or a map, not ${typeOf(actual)}`);
}

function typeOf(actual: unknown): string {
  return Array.isArray(actual) ? "a list" : actual === null ? "nothing" : `of type ${typeof actual}`;
}
