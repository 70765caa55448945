import { expect, test, vi } from "vitest";
import { tenantFloorPart } from "./part.ts";

test("a running node publishes the port of its API when the fabric gets its first tenant", async () => {
  const tenants = new Set<string>();
  const onChange = vi.fn<(listener: () => void) => void>();
  // The control client reads the records during the call.
  const recordsChanged = vi.fn(() => [...(hooks.records?.() ?? [])].flatMap(({ tags }) => tags));
  const client = { subscribe: () => ({ onChange: vi.fn() }) };
  const hooks = await tenantFloorPart.open(
    { options: { https: { listen: { ip: "0.0.0.0", port: 8501 } } }, teardown: { add: vi.fn() } } as never,
    {
      node: { name: "n1" },
      connection: { client, fabric: { onChange }, recordsChanged },
      dataplane: { view: { tenants }, apply: vi.fn() },
    } as never,
  );
  tenants.add("shop");
  onChange.mock.lastCall?.[0]();
  await vi.dynamicImportSettled();
  expect(recordsChanged).toHaveLastReturnedWith(["https 8501"]);
});
