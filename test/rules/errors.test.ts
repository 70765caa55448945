/** Compares the codes of errors and problems with the source that uses them. */

import { describe, expect, test } from "vitest";
import { errorCodes } from "../../base/errors/index.ts";
import { problemCodes } from "../../base/problems/index.ts";
import { beginsWithOperation } from "../../cli/cannot.ts";
import { declaredCodes, isDeclaration } from "../reference/declared-codes.ts";
import { errorOpenings } from "./error-openings.ts";
import { productFiles } from "./source-files.ts";

describe.each([
  ["errors", errorCodes],
  ["problems", problemCodes],
] as const)("the codes of %s", (kind, registered) => {
  const declared = declaredCodes(kind);
  const files = productFiles();
  const usersOf = (code: string, among = files) =>
    among.flatMap(({ path, text }) => (text.includes(`"${code}"`) ? path : []));

  test("are declared once, by a file that is listed in features/declared.ts or in the registry", () => {
    expect(declared.map(({ code }) => code).toSorted()).toEqual(registered().toSorted());
  });

  test("are all used in the product", () => {
    const others = files.filter(({ path }) => !isDeclaration(path));
    expect(registered().filter((code) => usersOf(code, others).length === 0)).toEqual([]);
  });

  test("that a feature declares are not used in a lower layer", () => {
    const lower = files.filter(({ path }) => !/^(features|cli|web)\//.test(path));
    // `hidden` is an ordinary word too.
    const ofFeatures = declared.filter(({ code, path }) => path.startsWith("features/") && /[_-]/.test(code));
    expect(ofFeatures.flatMap(({ code }) => usersOf(code, lower).map((path) => `${path}: ${code}`))).toEqual(
      [],
    );
  });
});

test("a feature's declarations import only from base, because every command loads them", () => {
  const heavy = productFiles().filter(
    ({ path, text }) =>
      path.startsWith("features/") &&
      isDeclaration(path) &&
      /^import (?!type )[^;]*from "(?!\.\.\/\.\.\/base\/|\.\/problems(-\w+)?\.ts")/m.test(text),
  );
  expect(heavy.map(({ path }) => path)).toEqual([]);
});

describe("error codes", () => {
  test("are present on every error that the product throws", () => {
    const bare = productFiles().filter(({ text }) => /throw new (Error|TypeError|RangeError)\(/.test(text));
    expect(bare.map(({ path }) => path)).toEqual([]);
  });
});

test("a command can put `cannot` before the operation of every error", { timeout: 120_000 }, () => {
  const noVerbs = /^(a|an|the|this|it|its|no|on|too|field|range|refused|session|wg) /;
  const messages = errorOpenings(productFiles())
    // A single word is often no operation, such as the `action` of a plan.
    .filter(({ text, isOperation }) => (isOperation ? /^[a-z]+ / : /^[a-z]+( .*)?: /).test(text))
    .map(({ path, text, isOperation }) => ({ path, message: isOperation ? `${text}: X` : text }));
  expect(messages.length).toBeGreaterThan(500);
  expect(
    messages.filter(({ message }) => !noVerbs.test(message) && !beginsWithOperation(message)),
    "begin with the bare operation, and add a new verb to cli/cannot.ts",
  ).toEqual([]);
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
