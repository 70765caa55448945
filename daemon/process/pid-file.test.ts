import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { Background } from "../../test/lab/command.ts";
import { claimRole, runningProcesses } from "./pid-file.ts";

test("a role belongs to the process that claimed it until it is released", () => {
  const directory = mkdtempSync(join(tmpdir(), "heddle-pid-"));
  const giveBack = claimRole(directory, "agent");
  expect(runningProcesses(directory)).toEqual([{ role: "agent", pid: process.pid }]);
  expect(() => claimRole(directory, "up")).toThrow(
    expect.objectContaining({ code: "DAEMON_ALREADY_RUNNING" }),
  );
  giveBack();
  claimRole(directory, "up")();
  rmSync(directory, { recursive: true });
});

test("a killed process that has become a zombie does not hold its role", async () => {
  const directory = mkdtempSync(join(tmpdir(), "heddle-pid-"));
  // `sleep` replaces the shell and never waits for the inherited child.
  const parent = new Background(["sh", "-c", "sleep 60 & echo $!; exec sleep 60"]);
  const pid = await vi.waitUntil(() => Number(parent.stdout.trim()));
  await vi.waitUntil(() => readFileSync(`/proc/${parent.pid}/comm`, "utf8") === "sleep\n");
  const fields = () => readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]?.split(" ") ?? [];
  writeFileSync(join(directory, "agent.pid"), `${pid} ${fields()[19]}\n`);
  expect(runningProcesses(directory)).toEqual([{ role: "agent", pid }]);
  process.kill(pid, "SIGKILL");
  await vi.waitUntil(() => fields()[0] === "Z");
  expect(runningProcesses(directory)).toEqual([]);
  await parent.killHard();
  rmSync(directory, { recursive: true });
});
