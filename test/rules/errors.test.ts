/** Compares the error codes in the registry, in the code that throws them and in docs/reference/errors.md. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { errorCodes } from "../../base/errors/index.ts";
import { productFiles, projectRoot } from "./source-files.ts";

const codes = Object.keys(errorCodes).toSorted();
const documented = [
  ...readFileSync(join(projectRoot, "docs/reference/errors.md"), "utf8").matchAll(/^### ([A-Z0-9_]+)$/gm),
]
  .map((match) => match[1] ?? "")
  .toSorted();

describe("error codes", () => {
  test("have one section each in docs/reference/errors.md, which has no other sections", () => {
    expect(documented).toEqual(codes);
  });

  test("are all used in the product", () => {
    const source = productFiles()
      .filter(({ path }) => !path.startsWith("base/errors/"))
      .map(({ text }) => text)
      .join("\n");
    expect(codes.filter((code) => !source.includes(`"${code}"`))).toEqual([]);
  });

  test("start with the name of their module", () => {
    expect(
      codes.filter(
        (code) =>
          !/^(ADDR|API|BGP|CLI|CNI|CONTROL|DAEMON|DNS|FILES|HEALTH|IPAM|KERNEL|OVERLAY|POLICY|REGISTRY|RENDER|STORE|ENDPOINT|REGISTRAR|DOCKER)_/.test(
            code,
          ),
      ),
    ).toEqual([]);
  });

  test("are present on every error that the product throws", () => {
    const bare = productFiles().filter(({ text }) => /throw new (Error|TypeError|RangeError)\(/.test(text));
    expect(bare.map(({ path }) => path)).toEqual([]);
  });
});
