import { expect, test } from "vitest";
import manifest from "../../package.json" with { type: "json" };
import { levels } from "../../store/index.ts";
import { levelOf, refusalBelow } from "./level.ts";

test("the levels are those of this release and of the one before it", () => {
  expect(levels).toEqual({ own: levelOf(manifest.version), previous: levelOf(manifest.version) - 1 });
});

test.each(["0.10.0", "0.10.7", "0.11.0-rc.1", "0.12.0", "1.0.0"])(
  "%s works in a fabric of level 10",
  (version) => {
    expect(refusalBelow(10, "join", version)).toBeUndefined();
  },
);

test.each([
  [10, "0.9.0", "it runs 0.9.0, and the fabric needs 0.10.0 or later"],
  [11, "0.10.3", "it runs 0.10.3, and the fabric needs 0.11.0 or later"],
  [10, "", "it runs an earlier release,"],
  [10, "0.1.0; run `reboot`", "it runs 0.1.0,"],
])("a fabric of level %i refuses %j with the step to take", (level, version, cause) => {
  expect(refusalBelow(level, "join", version)).toMatchObject({
    code: "CONTROL_PROTOCOL",
    summary: expect.stringContaining(cause),
    fix: `upgrade Heddle on that host to 0.${levels.own}.0`,
  });
});
