import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { ApiClient } from "../../api/index.ts";
import { remove } from "./policy-rm.ts";

const policy = (name: string, namespace = "default") => ({
  apiVersion: "networking.k8s.io/v1",
  kind: "NetworkPolicy",
  metadata: { name, namespace },
  spec: { podSelector: {} },
});

/** Runs the command beside a file `web` with the policies a, b and c, of which c is gone. Returns its writes. */
async function writesOf(operands: readonly string[], refusal?: Error) {
  const folder = mkdtempSync(join(tmpdir(), "policy-rm-"));
  const before = process.cwd();
  writeFileSync(
    join(folder, "web"),
    ["a", "b", "c"].map((name) => JSON.stringify(policy(name))).join("\n---\n"),
  );
  process.chdir(folder);
  onTestFinished(() => {
    vi.restoreAllMocks();
    process.chdir(before);
    rmSync(folder, { recursive: true });
  });
  vi.spyOn(ApiClient.prototype, "json").mockImplementation(async (_method, path) =>
    path.endsWith("/policies") ? [policy("a"), policy("b"), policy("web"), policy("c", "shop")] : {},
  );
  const send = vi.spyOn(ApiClient.prototype, "send").mockImplementation(async () => {
    if (refusal) throw refusal;
    return undefined as never;
  });
  for (const stream of [process.stdout, process.stderr]) vi.spyOn(stream, "write").mockReturnValue(true);
  await remove(operands, { runDir: "/nonexistent" });
  return send.mock.calls.map((call) => call.join(" "));
}

test("the policies of a file go in one request", async () => {
  expect(await writesOf(["./web"])).toEqual([
    'POST /v1/heddle/policy-removals {"policies":["default/a","default/b"]}',
  ]);
});

test("a policy of the same name in another network stays, and a warning names it", async () => {
  expect(await writesOf(["./web"])).toHaveLength(1);
  expect(process.stderr.write).toHaveBeenCalledWith(expect.stringContaining("shop/c stays"));
});

test("the name of a policy keeps its meaning beside a file of that name", async () => {
  expect(await writesOf(["web"])).toEqual(["DELETE /v1/heddle/policies/default/web"]);
});
