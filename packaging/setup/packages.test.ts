/** Runs with a PATH of stub programs, including an apt-get that records its arguments. */
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { tryRun } from "../../test/lab/command.ts";
import { declaredFor } from "./packages.ts";

const directory = mkdtempSync(join(tmpdir(), "heddle-setup-"));
const log = join(directory, "log");
const evaluate = (code: string) =>
  tryRun(
    [process.execPath, "-e", `import("${import.meta.dirname}/packages.ts").then((setup) => { ${code} })`],
    {
      env: { PATH: directory },
    },
  );

beforeAll(() => {
  for (const [name, script] of [
    ["apt-get", `echo "$@" >>${log}`],
    // Simulates Docker CE, whose package conflicts with docker.io.
    ["dockerd", ""],
  ] as const) {
    writeFileSync(join(directory, name), `#!/bin/sh\n${script}\n`);
    chmodSync(join(directory, name), 0o755);
  }
});

afterAll(() => rmSync(directory, { recursive: true, force: true }));

describe("installFor()", () => {
  test("installs missing packages and says why, removes nothing, and accepts an existing Docker", () => {
    const { status, stderr } = evaluate('setup.installFor("test")');
    expect(status, stderr).toBe(0);
    const install =
      readFileSync(log, "utf8")
        .split("\n")
        .find((line) => line.includes(" install ")) ?? "";
    expect(install).toContain("--no-remove");
    expect(install).toContain(" tcpdump ");
    expect(install).not.toContain("docker.io");
    expect(stderr).toMatch(/^ {2}tcpdump +shows the packets between hosts$/m);
  });
});

test.each(["run", "demo", "quick", "bench"] as const)(
  "%s gets netbase, without which nft refuses the rules",
  (purpose) => {
    expect(declaredFor(purpose).packages).toContain("netbase");
  },
);

describe("requireFor()", () => {
  test("names the missing program and the command that installs it", () => {
    const { status, stderr } = evaluate('setup.requireFor("demo")');
    expect(status).not.toBe(0);
    expect(stderr).toMatch(/ping, tcpdump.*: not installed; run apt install .*iputils-ping tcpdump/);
  });
});
