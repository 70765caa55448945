import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { ApiClient, type Flows } from "../../api/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { suggest } from "./policy-suggest.ts";

const nothing: Flows = {
  flows: [],
  omitted: 0,
  refusals: [],
  unobserved: [],
  incomplete: [],
  unaskedNodes: 0,
};
const web = {
  node: "h1",
  network: "shop",
  name: "web1",
  addresses: [],
  labels: { app: "web" },
  identity: ["app"],
};

afterEach(() => {
  process.exitCode = undefined;
});

/** Runs the command against an agent without a server. Returns its standard error. */
async function stderrOf(answer: Partial<Flows> | Error): Promise<string> {
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(ApiClient.prototype, "json").mockImplementation(async (_method, path) => {
    if (answer instanceof Error) throw answer;
    if (path.includes("/flows?")) return { ...nothing, ...answer };
    throw new FabricError("API_UNREACHABLE", "no server answers");
  });
  vi.spyOn(process.stdout, "write").mockReturnValue(true);
  const stderr = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  await suggest(["web1"], { runDir: "/nonexistent" });
  return stderr.mock.calls.join("");
}

test("suggest says when it could not look for the policies that it would replace", async () => {
  expect(await stderrOf({ containers: [web] })).toMatch(/could not check .*: no server answers/);
});

test("suggest blames the choice only after a complete observation", async () => {
  await expect(stderrOf({})).rejects.toMatchObject({ code: "CLI_NOT_FOUND" });
  const incomplete = [{ node: "h1", reason: "the token lacks node:read" }];
  expect(await stderrOf({ incomplete })).toMatch(/lacks node:read.*no policy was written/s);
  expect(process.exitCode).toBe(1);
});
