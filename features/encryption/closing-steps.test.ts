import { expect, test } from "vitest";
import { missingWireguard } from "./closing-steps.ts";

test("the finish is refused only for a node that has a closing path and lacks WireGuard", async () => {
  const plain = new Map([
    ["h1", ["h2"]],
    ["h2", ["h1"]],
    ["private", []],
  ]);
  const refusalIf = (...able: readonly string[]) =>
    missingWireguard(
      { setting: "on", plain, tenantMachines: [] },
      { ask: async (nodes) => new Map(nodes.map((node) => [node, { json: `${able.includes(node)}` }])) },
    );
  expect((await refusalIf("h1"))?.summary).toMatch(/no WireGuard to encrypt them: h2$/);
  expect(await refusalIf("h1", "h2")).toBeUndefined();
});
