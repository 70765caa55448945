/** Refuses two forms that save lines and cost the reader: a spread of a literal, and several variables from one literal. */
import { type ESTree, parseAst } from "vite";
import { expect, test } from "vitest";
import { sourceFiles } from "./source-files.ts";

function isRefused(node: ESTree.Node): boolean {
  if (node.type === "SpreadElement")
    return ["ObjectExpression", "ArrayExpression"].includes(node.argument.type);
  if (node.type !== "VariableDeclarator" || node.id.type !== "ArrayPattern") return false;
  return (
    node.init?.type === "ArrayExpression" &&
    node.init.elements.every((each) => each?.type !== "SpreadElement")
  );
}

function refusedIn(text: string, lang: "ts" | "tsx" = "ts"): string[] {
  const found: string[] = [];
  const visit = (value: unknown): void => {
    if (typeof value !== "object" || value === null) return;
    const node = value as ESTree.Node;
    if (isRefused(node)) found.push(text.slice(node.start, node.end));
    Object.values(value).forEach(visit);
  };
  // Parsing all files would take seconds.
  if (/\.\.\.[[{]|(const|let) \[[^=]*= \[/.test(text)) visit(parseAst(text, { lang }));
  return found;
}

test("the rule finds both forms, and no other spread or destructuring", () => {
  const text = "const [a, b] = [1, 2]; f({ ...{ a, b }, ...c }); const [d] = [a, b].map(f);";
  expect(refusedIn(text)).toEqual(["[a, b] = [1, 2]", "...{ a, b }"]);
});

test("members and variables are written one by one", () => {
  expect(
    sourceFiles().flatMap(({ path, text }) =>
      refusedIn(text, path.endsWith(".tsx") ? "tsx" : "ts").map((form) => `${path}: ${form}`),
    ),
  ).toEqual([]);
});
