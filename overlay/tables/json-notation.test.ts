import { describe, expect, test } from "vitest";
import { canonicalTable } from "../../test/fixtures/nft-objects.ts";
import { dualStackNetwork } from "../../test/fixtures/overlay-nodes.ts";
import { nodeTable } from "../nft/ruleset.ts";

const desired = nodeTable({
  self: { underlay: [], vxlanPort: 4789 },
  networks: [dualStackNetwork],
});

/** Gives every member called `flags` another form, and each object a handle, as the kernel does. */
function listed(flags: (flags: readonly unknown[]) => unknown): unknown[] {
  const text = JSON.stringify(desired, (key, value) =>
    key === "flags" ? flags(Array.isArray(value) ? value : [value]) : value,
  );
  const objects = JSON.parse(text) as Record<string, object>[];
  return objects.map((object, i) =>
    Object.fromEntries(Object.entries(object).map(([kind, fields]) => [kind, { ...fields, handle: i + 1 }])),
  );
}

describe("jsonNotation", () => {
  test("treats a rule listed by nft 1.1.5 as equal to the same rule listed by nft 1.0.6", () => {
    const rule = (flags: unknown, handle: number) => [
      { chain: { family: "inet", table: "heddle", name: "source_nat" } },
      {
        rule: {
          family: "inet",
          table: "heddle",
          chain: "source_nat",
          handle,
          expr: [{ masquerade: { flags } }],
        },
      },
    ];
    expect(canonicalTable(rule(["fully-random"], 12))).toBe(canonicalTable(rule("fully-random", 7)));
    expect(canonicalTable(rule(["random"], 12))).not.toBe(canonicalTable(rule("fully-random", 12)));
  });

  test.each([
    ["always an array, as since nft 1.1.5", (flags: readonly unknown[]) => flags],
    [
      "text when there is one, as in nft 1.1.4",
      (flags: readonly unknown[]) => (flags.length === 1 ? flags[0] : flags),
    ],
    ["in another order", (flags: readonly unknown[]) => flags.toReversed()],
  ])("treats the table as unchanged when flags are %s", (_what, flags) => {
    expect(canonicalTable(listed(flags))).toBe(canonicalTable(desired));
  });
});
