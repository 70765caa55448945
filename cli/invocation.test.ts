import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { invocation } from "./invocation.ts";

const root = mkdtempSync(join(tmpdir(), "heddle-invocation-"));
const launcher = join(root, "my tools", "heddle");
const bin = join(root, "bin");
mkdirSync(join(root, "my tools"));
writeFileSync(launcher, "");
mkdirSync(bin);
symlinkSync(launcher, join(bin, "heddle"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

describe("invocation()", () => {
  test("returns `heddle` when the PATH leads to the program that was started", () => {
    expect(invocation({ HEDDLE_CALLED_AS: join(bin, "heddle"), PATH: `/usr/bin:${bin}` })).toBe("heddle");
    expect(invocation({ HEDDLE_CALLED_AS: launcher, PATH: bin })).toBe("heddle");
  });

  test("returns the whole path, quoted for a shell, when the PATH does not lead there", () => {
    expect(invocation({ HEDDLE_CALLED_AS: join(bin, "heddle"), PATH: "/usr/bin" })).toBe(join(bin, "heddle"));
    expect(invocation({ HEDDLE_CALLED_AS: launcher, PATH: "" })).toBe(`'${launcher}'`);
  });

  test("ignores another program of that name, and the folders that npm adds to the PATH", () => {
    const modules = join(root, "node_modules", ".bin");
    mkdirSync(modules, { recursive: true });
    symlinkSync(launcher, join(modules, "heddle"));
    expect(invocation({ HEDDLE_CALLED_AS: join(modules, "heddle"), PATH: modules })).toBe(
      join(modules, "heddle"),
    );
    const other = join(root, "other");
    mkdirSync(other);
    writeFileSync(join(other, "heddle"), "");
    expect(invocation({ HEDDLE_CALLED_AS: join(bin, "heddle"), PATH: `${other}:${bin}` })).toBe(
      join(bin, "heddle"),
    );
  });

  test("returns `heddle` when no launcher started the process", () => {
    expect(invocation({ PATH: bin })).toBe("heddle");
  });
});
