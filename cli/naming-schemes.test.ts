import { describe, expect, test } from "vitest";
import { namingSchemes } from "./naming-schemes.ts";

describe("namingSchemes()", () => {
  test("reads names with their usual domain or another", () => {
    expect(namingSchemes({})).toEqual({});
    expect(namingSchemes({ naming: ["skydns"] })).toEqual({ skydns: "skydns.local" });
    expect(namingSchemes({ naming: ["skydns=example.org", "mesos"] })).toEqual({
      skydns: "example.org",
      mesos: "mesos",
    });
  });

  test.each([["bind"], ["skydns="], ["skydns", "skydns"], [""], ["toString"]])(
    "refuses %s %s",
    (...texts) => {
      expect(() => namingSchemes({ naming: texts })).toThrow(expect.objectContaining({ code: "CLI_USAGE" }));
    },
  );
});
