import { expect, test } from "vitest";
import { planChange } from "./plan.ts";
import {
  baseChain,
  type Elements,
  namedSet,
  oneGroup,
  type Part,
  regularChain,
  type Table,
} from "./table.ts";
import { tableScript, textNotation } from "./text-notation.ts";

const tableOf = (...parts: readonly Part[]): Table => ({ family: "inet", name: "heddle_x", parts });
const hook = (...rules: readonly string[]) => baseChain({ name: "in", hook: "input", priority: 0 }, rules);
const groupOf = (...keys: readonly string[]): Elements => new Map(keys.map((key) => [key, ""]));

/** Returns the lines of each transaction, without the table's name. */
function steps(before: Table, after: Table | undefined, known?: "names"): string[][] | undefined {
  return planChange([{ ...before, ...(known && { known }) }], after ? [after] : [])
    ?.filter((step) => step.length > 0)
    .map((step) => textNotation.write(step).replaceAll(" inet heddle_x", "").trim().split("\n"));
}

test("planChange() sends only the elements that differ", () => {
  const table = (...pairs: [string, string][]) =>
    tableOf(namedSet("m", "mark : verdict", oneGroup(pairs)), hook("accept"));
  const before = table(["1", "accept"], ["2", "accept"], ["3", "accept"]);
  expect(steps(before, table(["1", "accept"], ["2", "drop"], ["4", "drop"]))).toEqual([
    ["delete element m { 2,3 }", "add element m { 2 : drop,4 : drop }"],
  ]);
  expect(steps(before, before)).toEqual([]);
});

test("planChange() does not read a group that is the same object as before", () => {
  const unread = Object.assign(new Map(), { [Symbol.iterator]: () => expect.unreachable() });
  const table = (group: Elements) =>
    tableOf(
      namedSet(
        "s",
        "ipv4_addr; flags interval",
        new Map([
          [1, unread],
          [2, group],
        ]),
      ),
    );
  expect(steps(table(groupOf()), table(groupOf("10.0.0.0/8")))).toEqual([["add element s { 10.0.0.0/8 }"]]);
});

test("planChange() adds a chain before an element leads to it, but together with a rule that does", () => {
  const map = (...pairs: [string, string][]) => namedSet("m", "mark : verdict", oneGroup(pairs));
  const before = tableOf(map(), hook());
  expect(steps(before, tableOf(map(["1", "jump c"]), hook(), regularChain("c", ["drop"])))).toEqual([
    ["add chain c", "add rule c drop"],
    ["add element m { 1 : jump c }"],
  ]);
  expect(steps(before, tableOf(map(), hook("jump c"), regularChain("c")))).toHaveLength(1);
});

test("planChange() adds a selected group before its rules, and removes the former one afterwards", () => {
  const table = (id: number) =>
    tableOf(
      namedSet("s", "mark", new Map([[id, groupOf(`${id}`)]]), "first"),
      regularChain(`c${id}`),
      hook(`jump c${id}`),
    );
  expect(steps(table(1), table(2))).toEqual([
    ["add chain c2", "add element s { 2 }"],
    ["flush chain in", "flush chain c1", "add rule in jump c2", "delete chain c1"],
    ["delete element s { 1 }"],
  ]);
});

test("planChange() deletes a map or a table only after no rule uses it", () => {
  const before = tableOf(namedSet("m", "mark : verdict"), hook("meta mark vmap @m"));
  expect(steps(before, tableOf(hook()))).toEqual([["flush chain in"], ["flush map m", "delete map m"]]);
  expect(steps(before, undefined)).toEqual([["flush chain in"], ["delete table"]]);
});

test("planChange() keeps the elements of a dynamic set when it takes a table over", () => {
  const table = tableOf(namedSet("seen", "mark; flags dynamic"), namedSet("fixed", "mark"));
  expect(
    steps(table, table, "names")
      ?.flat()
      .filter((line) => line.startsWith("flush")),
  ).toEqual(["flush set fixed"]);
});

test("tableScript() creates each part before it empties it", () => {
  expect(tableScript(tableOf(hook("accept"))).replaceAll(" inet heddle_x", "")).toBe(
    "add table\nadd chain in { type filter hook input priority 0; policy accept; }\nflush chain in\nadd rule in accept\n",
  );
});
