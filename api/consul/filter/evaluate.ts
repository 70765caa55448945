/**
 * Evaluates a filter expression for one item of a response. Selectors name fields of the returned JSON. A field that
 * the item's type does not have is an error. A missing key of a map is empty and unequal to every value. Below a list
 * of objects, a comparison is true if it is true for one of them.
 */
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
      const [left, right] = [compile(expression.left, omitted), compile(expression.right, omitted)];
      return (item) => left(item) && right(item);
    }
    case "or": {
      const [left, right] = [compile(expression.left, omitted), compile(expression.right, omitted)];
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
  return (held) => holds(held) !== isNegated;
}

function positiveLeaf(comparison: Extract<Expression, { kind: "match" }>["comparison"], value: string): Leaf {
  switch (comparison) {
    case "==":
      return (held) => isEqual(held, value);
    case "in":
      return (held) => isIn(held, value);
    case "empty":
      return isEmpty;
    case "matches": {
      const regex = compileRegex(value);
      return (held) => {
        if (typeof held !== "string") throw invalidFilter(`"matches" needs a text, not ${typeOf(held)}`);
        return regex.test(held);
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
    throw invalidFilter(error instanceof Error ? error.message : "invalid regular expression");
  }
}

function isEqual(held: unknown, value: string): boolean {
  if (typeof held === "string") return held === value;
  if (typeof held === "number") {
    const wanted = Number(value);
    if (value.trim() === "" || Number.isNaN(wanted))
      throw invalidFilter(`${JSON.stringify(value)} is no number`);
    return held === wanted;
  }
  if (typeof held === "boolean") {
    if (/^(1|t|true)$/i.test(value)) return held;
    if (/^(0|f|false)$/i.test(value)) return !held;
    throw invalidFilter(`${JSON.stringify(value)} is not true or false`);
  }
  throw invalidFilter(`"==" needs a text, a number or a truth value, not ${typeOf(held)}`);
}

function isIn(held: unknown, value: string): boolean {
  if (typeof held === "string") return held.includes(value);
  if (Array.isArray(held)) return held.some((item) => item === value);
  if (typeof held === "object" && held !== null) return Object.hasOwn(held, value);
  throw invalidFilter(`"in" and "contains" need a text, a list or a map, not ${typeOf(held)}`);
}

function isEmpty(held: unknown): boolean {
  if (typeof held === "string") return held === "";
  if (typeof held === "object") return held === null || Object.keys(held).length === 0;
  throw invalidFilter(`"is empty" needs a text, a list or a map, not ${typeOf(held)}`);
}

function typeOf(held: unknown): string {
  return Array.isArray(held) ? "a list" : held === null ? "nothing" : `of type ${typeof held}`;
}
