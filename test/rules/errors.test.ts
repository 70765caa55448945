/** Compares the error codes in the registry with the code that throws them. */
import { describe, expect, test } from "vitest";
import { errorCodes } from "../../base/errors/index.ts";
import { productFiles } from "./source-files.ts";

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
