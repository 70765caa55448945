/**
 * Evaluates a filter expression for one item of a response. Selectors name fields of the returned JSON. A field that
 * the item's type does not have is an error. A missing key of a map is empty and unequal to every value. Below a list
 * of objects, a comparison is true if it is true for one of them.
 */
import { messageOf } from "../../../base/errors/index.ts";
import { LinearRegex } from "../../../registry/index.ts";
import { type Expression, invalidFilter } from "./expression.ts";
import { omittedValue } from "./omitted-fields.ts";
import { parseFilter } from "./parser.ts";

export type Filter = (item: object) => boolean;

type Omitted = typeof omittedValue;
type Leaf = (value: unknown) => boolean;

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
 * @throws API_BAD_REQUEST; the returned filter throws the same for an unknown selector
 */
export function compileFilter(text: string, omitted: Omitted = omittedValue): Filter {
  return compile(parseFilter(text), omitted);
}

function compile(expression: Expression, omitted: Omitted): Filter {
  switch (expression.kind) {
    case "and": {
      const left = compile(expression.left, omitted);
      const right = compile(expression.right, omitted);
      return (item) => left(item) && right(item);
    }
    case "or": {
      const left = compile(expression.left, omitted);
      const right = compile(expression.right, omitted);
      return (item) => left(item) || right(item);
    }
    case "not": {
      const operand = compile(expression.operand, omitted);
      return (item) => !operand(item);
    }
    case "match":
      return compileMatch(expression, omitted);
    default:
      return expression satisfies never;
  }
}

function compileMatch(expression: Extract<Expression, { kind: "match" }>, omitted: Omitted): Filter {
  const { selector } = expression;
  const leaf = compileLeaf(expression);
  const some = (value: unknown, depth: number): boolean => {
    const name = selector[depth];
    if (name === undefined) return leaf(value);
    if (Array.isArray(value)) return value.some((item) => some(item, depth));
    const parent = selector[depth - 1] ?? "";
    const isObject = typeof value === "object" && value !== null;
    if (isObject && Object.hasOwn(value, name))
      return some((value as Record<string, unknown>)[name], depth + 1);
    if (maps.has(parent)) return expression.isNegated !== (expression.comparison === "empty");
    const empty = isObject ? omitted(parent, name) : undefined;
    if (empty !== undefined) return some(empty, depth + 1);
    throw invalidFilter(`Selector "${selector.join(".")}" is not valid`);
  };
  return (item) => some(item, 0);
}

function compileLeaf({ comparison, isNegated, value }: Extract<Expression, { kind: "match" }>): Leaf {
  const holds = positiveLeaf(comparison, value);
  return (actual) => holds(actual) !== isNegated;
}

function positiveLeaf(comparison: Extract<Expression, { kind: "match" }>["comparison"], value: string): Leaf {
  switch (comparison) {
    case "==":
      return (actual) => isEqual(actual, value);
    case "in":
      return (actual) => isIn(actual, value);
    case "empty":
      return isEmpty;
    case "matches": {
      const regex = compileRegex(value);
      return (actual) => {
        if (typeof actual !== "string")
          throw invalidFilter(`"matches" needs a string, not ${typeOf(actual)}`);
        return regex.test(actual);
      };
    }
    default:
      return comparison satisfies never;
  }
}

function compileRegex(pattern: string): LinearRegex {
  try {
    return new LinearRegex(pattern);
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
  if (typeof actual === "object") return actual === null || Object.keys(actual).length === 0;
  throw invalidFilter(`"is empty" needs a string, a list or a map, not ${typeOf(actual)}`);
}

function typeOf(actual: unknown): string {
  return Array.isArray(actual) ? "a list" : actual === null ? "nothing" : `of type ${typeof actual}`;
}
