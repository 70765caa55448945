import { existsSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, test } from "vitest";
import { testDirectory } from "../../test/fixtures/directory.ts";
import type { Fix, HostProblem } from "./check.ts";
import { applyFixes, plannedUndo, undoFixes } from "./fixes.ts";

const fixedBy = (summary: string, safeFix: Fix): HostProblem => ({
  code: "writes-refused",
  facts: { summary },
  safeFix,
});

describe("applyFixes()", () => {
  let directory = "";
  beforeEach(() => {
    directory = testDirectory();
  });

  const touch = (name: string, ...more: (readonly string[])[]) => {
    const path = join(directory, name);
    return fixedBy(`no ${name}`, { commands: [["touch", path], ...more], reverse: [["rm", "-f", path]] });
  };

  test("applies fixes that can be undone, and records how", () => {
    const [applied] = applyFixes(directory, [touch("a"), { code: "host-resolver", facts: {} }]);
    expect(applied).toMatchObject({ summary: "no a", undo: `rm -f ${join(directory, "a")}` });
    expect(existsSync(join(directory, "a"))).toBe(true);

    applyFixes(directory, [touch("b")]);
    expect(plannedUndo(directory)).toEqual(["b", "a"].map((name) => `rm -f ${join(directory, name)}`));
    undoFixes(directory);
    expect(["a", "b"].filter((name) => existsSync(join(directory, name)))).toEqual([]);
    expect(plannedUndo(directory)).toEqual([]);
  });

  test("keeps what was there if a fix fails at once", () => {
    const path = join(directory, "a");
    const fix = fixedBy("no a", { commands: [["mkdir", path]], reverse: [["rmdir", path]] });
    applyFixes(directory, [fix]);
    expect(applyFixes(directory, [fix])[0]?.error).toContain("File exists");
    expect([existsSync(path), plannedUndo(directory)]).toEqual([true, [`rmdir ${path}`]]);
  });

  test("undoes a fix that fails halfway", () => {
    const [applied] = applyFixes(directory, [touch("a", ["false"])]);
    expect(applied?.error).toBe("false: it ended with status 1");
    expect(existsSync(join(directory, "a"))).toBe(false);
    expect(plannedUndo(directory)).toEqual([]);
  });
});
