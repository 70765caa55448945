/** Compares the codes of errors and problems with the source that uses them. */

import { describe, expect, test } from "vitest";
import { errorCodes } from "../../base/errors/index.ts";
import { problemCodes } from "../../base/problems/index.ts";
import { productFiles } from "./source-files.ts";

test("every code of a problem is used in the product", () => {
  // That table has every code.
  const ofTenants = "features/tenants/server/problem-table.ts";
  const files = productFiles().filter(({ path }) => path !== ofTenants && !path.startsWith("base/problems/"));
  expect(problemCodes.filter((code) => !files.some(({ text }) => text.includes(`"${code}"`)))).toEqual([]);
});

describe("error codes", () => {
  test("are declared once", () => {
    expect(errorCodes).toEqual([...new Set(errorCodes)]);
  });

  test("are all used in the product", () => {
    const source = productFiles()
      .filter(({ path }) => !path.startsWith("base/errors/"))
      .map(({ text }) => text)
      .join("\n");
    expect(errorCodes.filter((code) => !source.includes(`"${code}"`))).toEqual([]);
  });

  test("are present on every error that the product throws", () => {
    const bare = productFiles().filter(({ text }) => /throw new (Error|TypeError|RangeError)\(/.test(text));
    expect(bare.map(({ path }) => path)).toEqual([]);
  });
});

test("every name in an advised command is quoted for the shell", () => {
  const numbersAndAddresses =
    /^(\d \* max|lacking .*|servers|family|port|.*\.pid|(.*\.)?(address|ip)|selector|token\.id)$/;
  const ownWords = /^(command|excludingLabel|flag|kind|option|policy|setting|settings\.map.*|unit|verb)$/;
  const quotedBefore = /^(gone|placeholders|where)$/;
  const allowed = [/shell(Word|Operands)/, numbersAndAddresses, ownWords, quotedBefore];
  const unquoted = productFiles().flatMap(({ path, text }) =>
    (text.match(/\\`.*?\\`/g) ?? [])
      .filter((span) => /^\\`[a-z][\w-]* /.test(span))
      .flatMap((command) => command.match(/(?<=\$\{)[^}]*/g) ?? [])
      .filter((value) => !allowed.some((pattern) => pattern.test(value)))
      .map((value) => `${path}: ${value}`),
  );
  expect(unquoted).toEqual([]);
});
