import { expect, test } from "vitest";
import { datacenterRows } from "./datacenter-row.ts";

test("a node reports a datacenter that differs from its server's", () => {
  expect(datacenterRows("dc1", "east")).toMatchObject([
    {
      state: "degraded",
      details: { ofServer: "east" },
      problems: [{ code: "datacenter-differs", fix: expect.stringContaining("`--datacenter east`") }],
    },
  ]);
});

test.each([["east"], ["EAST"], [undefined]])(
  "the datacenter east has no row if the server has %s",
  (name) => {
    expect(datacenterRows("east", name)).toEqual([]);
  },
);
