import { runInThisContext } from "node:vm";
import { expect, test } from "vitest";
import { asScript } from "./scripts.ts";

/** Returns the exports of a module, and the chunks that it loaded. Every chunk exports `a` and `b`. */
function run(module: string) {
  const loaded: string[] = [];
  const script = asScript(module, (chunk) => chunk === "empty.js");
  const exported: unknown = runInThisContext(script)((chunk: string) => {
    loaded.push(chunk);
    return { a: 1, b: 2 };
  });
  return { exported, loaded };
}

test("asScript() keeps the imports and exports of a module, with their names", () => {
  expect(run('import{a,\nb as $c}from"./x.js";var sum=a+$c;export{sum,\n$c as two};\n')).toEqual({
    exported: { sum: 3, two: 2 },
    loaded: ["x.js"],
  });
});

test("asScript() loads chunks in their order, except for empty ones", () => {
  expect(run('import"./y.js";import"./empty.js";\nimport"./x.js";').loaded).toEqual(["y.js", "x.js"]);
});

test("asScript() returns a CommonJS package as the default export", () => {
  expect(run("var require_x=()=>7;export default require_x();\n").exported).toEqual({ default: 7 });
});

test("asScript() leaves strings and methods alone that look like imports and exports", () => {
  const module = 'var text="export default x();export{y};",sets={import(name){}};export{text};';
  expect(run(module).exported).toEqual({ text: "export default x();export{y};" });
});

test("asScript() moves the code down by one line and keeps its columns", () => {
  const module = 'import{a}from"./x.js";\nimport{b}from"./y.js";import("./z.js");here();';
  const lines = asScript(module, () => false).split("\n");
  expect(lines[2]).toBe(`${" ".repeat(22)}$chunk("./z.js");here();`);
});
