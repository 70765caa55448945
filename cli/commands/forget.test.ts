import { expect, onTestFinished, test, vi } from "vitest";
import { listen } from "../../test/fixtures/api.ts";
import { forget } from "./forget.ts";

test.each([
  ["STORE_UNAVAILABLE", 2],
  ["STORE_AMBIGUOUS", 1],
])("forget() outlasts the stall after the removal of a member (%s)", async (code, expectedRemovals) => {
  let servers = [{ name: "s3", etcd: { state: "silent" } }];
  let nodes = [{ name: "s3", alive: false }];
  let removals = 0;
  const answer = (body: unknown, status = 200) => ({ status, headers: {}, body: JSON.stringify(body) });
  const { port } = await listen(async ({ method, target }) => {
    if (method === "GET")
      return answer(target.endsWith("/nodes") ? nodes : { servers, hasQuorum: true, problems: [] });
    if (target.includes("/servers/")) servers = [];
    if (!target.includes("/nodes/")) return answer({});
    removals++;
    if (removals === expectedRemovals) nodes = [];
    return removals === 1 ? answer({ code, message: "the store stands still" }, 503) : answer({});
  });
  const write = vi.spyOn(process.stdout, "write").mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  await forget(["s3"], { runDir: "/nonexistent", http: `http://127.0.0.1:${port}` });
  expect(String(write.mock.lastCall?.[0])).toContain("removed node s3");
  expect({ nodes, removals }).toEqual({ nodes: [], removals: expectedRemovals });
});
