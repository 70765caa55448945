/** Sets with two servers on etcd, one of which is killed during an apply. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import { heddleCommand } from "../lab/heddle.ts";
import { current, type HostName, MixedFabric } from "../lab/mixed-fabric.ts";

const keyCount = 200;
let fabric: MixedFabric;

beforeAll(async () => {
  fabric = new MixedFabric(current, "etcd");
  await fabric.startServers();
  for (const agent of fabric.agents) await fabric.start(agent);
});
afterAll(() => fabric?.dispose());

function heddle(name: HostName, ...args: readonly string[]) {
  return fabric.host(name).runAsync(heddleCommand(...args, "--run-dir", fabric.host(name).runDir));
}

function declare(value: string): string {
  const path = join(fabric.host("s1").dataDir, `${value}.json`);
  const keys = Object.fromEntries(Array.from({ length: keyCount }, (_, n) => [`app/${n}`, value]));
  writeFileSync(path, JSON.stringify({ set: "app", keys }));
  return path;
}

function values(): readonly string[] {
  const entries = fabric.host("s2").run(["curl", "-s", "http://127.0.0.1:8500/v1/kv/app/?recurse"]);
  return (JSON.parse(entries || "[]") as { Value: string }[]).map(({ Value }) => atob(Value));
}

test("an apply whose server is killed is repeated at the other one", async () => {
  const killed = heddle("s1", "apply", declare("a"));
  await waitFor("the first key", () => values().length > 0);
  await fabric.kill("s1");
  await killed;
  expect(await heddle("s2", "apply", declare("a"))).toMatchObject({ status: 0 });
  expect(values()).toEqual(Array(keyCount).fill("a"));
  await fabric.start("s1");
});

test("two applies at once end with one of the two files", async () => {
  const outcomes = await Promise.all([
    heddle("s1", "apply", declare("b")),
    heddle("s2", "apply", declare("c")),
  ]);
  for (const { stdout } of outcomes) expect(stdout).toContain(`set app: ${keyCount} changed`);
  expect(new Set(values()).size).toBe(1);
  await expect
    .poll(() => fabric.component("s1", "sets"))
    .toMatchObject({ state: "ok", summary: "1 set as declared" });
});

test("a manual change at one server is undone, and the other server removes the set", async () => {
  const [declared] = values();
  fabric.heddle("s1", "kv", "put", "app/0", "by hand");
  await waitFor("the report", () =>
    fabric.servers.some((name) => fabric.component(name, "sets")?.summary.includes("restored key app/0")),
  );
  await expect.poll(() => new Set(values())).toEqual(new Set([declared]));
  expect(fabric.component("s1", "registry")?.state).toBe("ok");
  expect((await heddle("s2", "set", "rm", "app", "--yes")).status).toBe(0);
  expect(values()).toEqual([]);
});
