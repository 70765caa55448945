import { expect, test } from "vitest";
import { capabilities } from "../../control/index.ts";
import { defineNetwork, type NetworkSpec, type PoolAuthority } from "../../ipam/index.ts";
import type { RegistryReads } from "../../registry/index.ts";
import { nodeRecord } from "../../test/fixtures/api.ts";
import { guardedPools } from "./releases.ts";

test.each<[string, Partial<NetworkSpec>]>([
  ["shared networks", { policy: "shared" }],
  ["denied ranges", { deny: ["192.168.0.0/16"] }],
])("a node that lacks %s gets no addresses in such a network", async (title, spec) => {
  const earlier = capabilities.filter((each) => each !== "shared-networks" && each !== "denied-ranges");
  const { fabric, ...rest } = nodeRecord("h2");
  const node = { ...rest, fabric: { ...fabric, release: { version: "0.8.0", capabilities: earlier } } };
  const networks = async () => [defineNetwork({ name: "lab", pools: [{ cidr: "10.1.0.0/16" }], ...spec }, 0)];
  const pools = new Proxy({} as PoolAuthority, { get: () => networks });
  const guarded = guardedPools(pools, { node: () => node } as unknown as RegistryReads);
  await expect(guarded.claimBlock("h2", 1, { network: "lab" } as never)).rejects.toThrow(title);
});
