/** The programs of checks run with the rights of whoever can choose them, and not with those of the agent. */
import { chownSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { systemClock } from "../../base/clock/index.ts";
import { openRegistrations } from "../../daemon/agent/registrations/registrations.ts";
import { MemoryStore } from "../../store/index.ts";
import { deadlineMs } from "../deadline.ts";
import { testDirectory } from "../fixtures/directory.ts";

const nobody = 65_534;

async function start(owner: number, scriptUser: string | undefined, { isFolderLate = false } = {}) {
  const servicesDir = join(testDirectory(), "services");
  const createFolder = () => {
    mkdirSync(servicesDir);
    chownSync(servicesDir, owner, owner);
    const check = { id: "who", name: "who", args: ["sh", "-c", "id; env"], interval: "1s" };
    writeFileSync(join(servicesDir, "who.json"), JSON.stringify({ check }));
  };
  if (!isFolderLate) createFolder();
  const ignore = () => undefined;
  const opened = await openRegistrations({
    node: "n1",
    store: new MemoryStore(),
    clock: systemClock,
    random: () => 0,
    enableScripts: true,
    scriptUser,
    servicesDir,
    exec: async () => ({ exitCode: 0 }),
    ask: () => Promise.reject(new Error("no server")),
    log: { debug: ignore, info: ignore, warn: ignore, error: ignore },
  });
  onTestFinished(() => opened.close());
  if (isFolderLate) createFolder();
  const record = () => opened.state.check("who")?.record;
  await expect.poll(() => record()?.output, { timeout: deadlineMs }).toBeTruthy();
  return { ...opened, ...record() };
}

test.each([
  ["root's folder", 0, undefined, /^uid=0\(/],
  ["another user's folder", nobody, undefined, /^uid=65534\S* gid=65534\S* groups=65534\S*\n/],
  ["a user by name", 0, "nobody", /^uid=65534\S* gid=65534\S* groups=65534\S*\n/],
  ["a number without an account", 0, "54321", /^uid=54321 gid=65534\S* groups=65534\S*\n/],
  ["root by name", nobody, "root", /^uid=0\(/],
])("with %s, a script runs as that user", async (_, owner, scriptUser, identity) => {
  expect(await start(owner, scriptUser)).toMatchObject({
    status: "passing",
    output: expect.stringMatching(identity),
  });
});

test("a folder that another user gets after the agent's start runs no script as root", async () => {
  expect((await start(nobody, undefined, { isFolderLate: true })).output).toMatch(/^uid=65534\(/);
});

test("another user gets neither the agent's variables nor its access to Docker", async () => {
  process.env["SECRET_OF_AGENT"] = "1";
  const { output, backend } = await start(nobody, undefined);
  expect(output).not.toContain("SECRET_OF_AGENT");
  const probe = { kind: "exec", container: "db", args: ["true"], intervalMs: 1000 } as const;
  await expect(backend.registerCheck({ name: "inside", probe }, "")).rejects.toThrow(
    "set script-user to root",
  );
  await (await start(nobody, "root")).backend.registerCheck({ name: "inside", probe }, "");
});

test("a check is critical if its user does not exist", async () => {
  expect(await start(0, "no-such-user")).toMatchObject({
    status: "critical",
    output: expect.stringContaining("no such user"),
  });
});
