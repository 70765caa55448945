import { expect, onTestFinished, test, vi } from "vitest";
import { wireguardPeerKeys } from "../../../registry/index.ts";
import { TestFabric } from "../../../test/control/fabric.ts";
import { fabricView, wireguardPeersView } from "../../view-items.ts";

test("a gateway's key reaches that node and no other", async () => {
  const fabric = new TestFabric();
  onTestFinished(() => fabric.close());
  const { address } = await fabric.server();
  const clientOf = (name: string) => fabric.agent([address], { node: fabric.identity(name) }).client;
  const other = clientOf("h2");
  const own = clientOf("h1").subscribe(wireguardPeersView("h1"));
  const all = other.subscribe(fabricView);
  const put = (key: string, text: string) => ({ op: "put", key, value: Buffer.from(`"${text}"`) }) as const;
  const success = [
    put(wireguardPeerKeys.servedBy("h1") + wireguardPeerKeys.ownItem, "secret"),
    put(wireguardPeerKeys.gateway("h1"), "public"),
  ];
  await fabric.store.txn({ success });
  await vi.waitFor(() => expect([...own.items]).toEqual([["gateway", "secret"]]), 10_000);
  await vi.waitFor(() => expect([...all.items.values()]).toContain("public"), 10_000);
  expect([...all.items.values()]).not.toContain("secret");
  await expect(other.subscribe(wireguardPeersView("h1")).whenReady()).rejects.toThrow(
    "the key of another node",
  );
});
