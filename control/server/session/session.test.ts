/** A join that waits for a slow store, and whose session has ended by then. */
import { setImmediate as turn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { TestFabric } from "../../../test/control/fabric.ts";
import { pauselessClock } from "../../../test/fakes/pauseless-clock.ts";

test("a replaced join does not overwrite the node's record with its earlier address and key", async () => {
  const fabric = new TestFabric(pauselessClock);
  onTestFinished(() => fabric.close());
  const nodeLease = await fabric.pools.joinNode("n1");
  const slow = Promise.withResolvers<typeof nodeLease>();
  const joins = vi.spyOn(fabric.pools, "joinNode").mockReturnValueOnce(slow.promise);
  const server = await fabric.server();
  const { client } = fabric.agent([server.address], { node: fabric.identity("n1") });
  await vi.waitFor(() => expect(joins).toHaveBeenCalled());
  client.rejoin();
  await vi.waitFor(() => expect(client.state.connected).toBe(true));

  const writes = vi.spyOn(server.writer, "upsertNode");
  slow.resolve(nodeLease);
  await turn();
  expect(writes).not.toHaveBeenCalled();
});
