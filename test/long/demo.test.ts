/** `npm run demo -- --stay`, used as the README and its own output say. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { runAsync } from "../lab/command.ts";
import { heddleCommand } from "../lab/heddle.ts";
import { projectRoot } from "../rules/source-files.ts";
import { requireSandbox } from "../world.ts";

const address = "http://127.0.0.1:8580";
const heddle = (...args: readonly string[]) => runAsync(heddleCommand(...args, "--http", address));

test("the demo stays up, injects a typed fault, and leaves nothing behind", async () => {
  requireSandbox();
  const directory = mkdtempSync(join(tmpdir(), "demo-"));
  const demo = spawn(process.execPath, [join(projectRoot, "test/demo.ts"), "--stay"], {
    env: { ...process.env, TMPDIR: directory },
  });
  const exit = once(demo, "exit");
  onTestFinished(() => {
    demo.kill("SIGKILL");
    rmSync(directory, { recursive: true, force: true });
  });
  let output = "";
  for (const stream of [demo.stdout, demo.stderr]) stream.on("data", (text) => (output += text));
  await expect.poll(() => output).toContain("Type a fault");
  expect(await (await fetch(`${address}/ui/`)).text()).toContain("<title>");

  const tenantToken = /"Enter token": (\S+)/.exec(output)?.[1] ?? "";
  const ofTenant = await fetch(`${address}/v1/heddle/containers`, {
    headers: { "X-Consul-Token": tenantToken },
  });
  expect(await ofTenant.json()).toMatchObject({
    containers: [{ container: { name: "notebook-1" } }, { container: { name: "results-1" } }],
  });

  // Both containers run on other nodes than the one that is asked.
  await expect
    .poll(async () => (await heddle("trace", "api-2", "cache-1:6379")).stdout, { interval: 1000 })
    .toMatch(/^api-2 .* on h3\) → cache-1 .* on h2\).*The connection works/s);

  demo.stdin.write("check\n");
  await expect
    .poll(() => heddle("status", "--fabric"), { interval: 1000 })
    .toMatchObject({ status: 1, stdout: expect.stringMatching(/web-2.*404/s) });

  demo.stdin.write("quit\n");
  expect(await exit).toEqual([0, null]);
  expect(readdirSync(directory).filter((name) => name.startsWith("heddle-"))).toEqual([]);
});
