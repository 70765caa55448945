import { expect, onTestFinished, test, vi } from "vitest";
import { PoolAuthority } from "../../ipam/index.ts";
import { liveKey, Registry, RegistryWriter } from "../../registry/index.ts";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { nodeRecord } from "../../test/fixtures/api.ts";
import { fabricBackend } from "./fabric-backend.ts";

test.each([false, true])(
  "forgetNode() removes a node that only the catalog has (force: %s)",
  async (force) => {
    const clock = new ManualClock();
    const store = new MemoryStore({ clock });
    const registry = await Registry.open({ store, clock, datacenter: "dc1" });
    onTestFinished(() => registry.close());
    const writer = new RegistryWriter({ store, registry, clock });
    const pools = new PoolAuthority(store, clock, { liveKeyOf: liveKey });
    const issuer = {
      forget: vi.fn(async () => {}),
      endForgotten: async () => {},
      validUntilMs: async () => undefined,
    };
    const backend = fabricBackend(
      pools,
      registry,
      writer,
      issuer,
      { share: () => undefined },
      { ask: async () => new Map() },
    );
    const { fabric: _, ...external } = nodeRecord("db");
    await writer.upsertNode(external);
    await writer.upsertNode(nodeRecord("s2"));

    await backend.forgetNode("s2", { force });
    expect(issuer.forget.mock.calls).toEqual([["s2"]]);
    for (const name of ["s2", "db"])
      await expect(backend.forgetNode(name, { force })).rejects.toMatchObject({
        code: "IPAM_NODE_NOT_FOUND",
      });
    expect(await backend.nodes()).toMatchObject([{ name: "db" }]);
  },
);
