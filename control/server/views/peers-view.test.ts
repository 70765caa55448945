import { expect, onTestFinished, test, vi } from "vitest";
import { peerKeys } from "../../../registry/index.ts";
import { TestFabric } from "../../../test/control/fabric.ts";
import { fabricView, peersView } from "../../view-items.ts";

test("a gateway's key reaches that node and no other", async () => {
  const fabric = new TestFabric();
  onTestFinished(() => fabric.close());
  const { address } = await fabric.server();
  const clientOf = (name: string) => fabric.agent([address], { node: fabric.identity(name) }).client;
  const other = clientOf("h2");
  const own = clientOf("h1").subscribe(peersView("h1"));
  const all = other.subscribe(fabricView);
  const put = (key: string, text: string) => ({ op: "put", key, value: Buffer.from(`"${text}"`) }) as const;
  const success = [
    put(peerKeys.servedBy("h1") + peerKeys.ownItem, "secret"),
    put(peerKeys.gateway("h1"), "public"),
  ];
  await fabric.store.txn({ success });
  await vi.waitFor(() => expect([...own.items]).toEqual([["gateway", "secret"]]), 10_000);
  await vi.waitFor(() => expect([...all.items.values()]).toContain("public"), 10_000);
  expect([...all.items.values()]).not.toContain("secret");
  await expect(other.subscribe(peersView("h1")).whenReady()).rejects.toThrow("the key of another node");
});
