/** Modules as people write them, with their mistakes: each ends in an outcome that names file and line. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { systemClock } from "../../base/clock/index.ts";
import { until } from "../../test/fixtures/api.ts";
import { testDirectory } from "../../test/fixtures/directory.ts";
import { UserModule } from "./user-module.ts";

let directory: string;
let module: UserModule;
let edits = 0;

beforeEach(() => {
  directory = testDirectory();
  edits = 0;
});
afterEach(() => {
  module.close();
});

function write(name: string, content: string | Uint8Array): string {
  const path = join(directory, name);
  writeFileSync(path, content);
  return path;
}

async function resultOf(content: string | Uint8Array, name = "site.ts") {
  module = new UserModule(write(name, content), systemClock, () => edits++);
  return (await module.evaluate({ views: new Map(), last: {} })).result;
}

const plain = `import type { Render } from "./heddle.d.ts";
const render: Render = () => "text";
export default render;
`;

describe("a module", () => {
  test("returns a text", async () => {
    expect(await resultOf(plain)).toMatchObject({ kind: "rendered", files: { "": "text" } });
  });

  test.each([
    ["a byte-order mark", `\uFEFF${plain}`],
    ["Windows line ends", plain.replaceAll("\n", "\r\n")],
    ["UTF-16", Buffer.from(`\uFEFF${plain}`, "utf16le")],
  ])("may have %s", async (_, content) => {
    expect(await resultOf(content)).toMatchObject({ kind: "rendered", files: { "": "text" } });
  });

  test.each([
    ["a syntax error", "site.ts", "const a: string = '';\nconst b = a +;\n", 2, /Expression expected/],
    [
      "a name declared twice",
      "site.ts",
      "const a: string = '';\n\nconst a = 1;\n",
      3,
      /already been declared/,
    ],
    ["a syntax error in JavaScript", "site.js", "const a = '';\nconst b = a +;\n", 2, /Expression expected/],
    ["an error", "site.ts", "export default () => {\n  throw new Error('no luck');\n};", 2, /^no luck$/],
    ["an enum", "site.ts", "\nenum A { b }\n", 2, /enum is not supported/],
    ["a type as a value", "site.ts", "\nimport { A } from './a.ts';\n", 2, /write `import type`/],
  ])("with %s names file and line", async (_, name, content, line, message) => {
    write("a.ts", "export interface A {}\n");
    const result = await resultOf(content, name);
    expect(result).toMatchObject({ kind: "failed", at: `${join(directory, name)}:${line}` });
    expect(result).toHaveProperty("message", expect.stringMatching(message));
  });

  test.each([
    ["without a default export", "export const a = 1;", /add `export default render`/],
    ["that ends its thread", "export default () => process.exit(0);", /ended its thread/],
    [
      "that fails in the background",
      "export default () => new Promise(() => setTimeout(() => { throw new Error('late') }))",
      /in the background: late/,
    ],
  ])("%s is reported", async (_, content, message) => {
    const result = await resultOf(content);
    expect(result).toHaveProperty("message", expect.stringMatching(message));
  });

  test("is loaded again after an edit of what it imports", async () => {
    write("a.ts", "export const a = 'old';\n");
    expect(await resultOf("import { a } from './a.ts';\nexport default () => a;\n")).toMatchObject({
      files: { "": "old" },
    });
    write("a.ts", "export const a = 'newer';\n");
    await until(() => edits > 0);
    const { result } = await module.evaluate({ views: new Map(), last: {} });
    expect(result).toMatchObject({ files: { "": "newer" } });
  });
});
