import { expect, test } from "vitest";
import { firstGeneration, Tenancy, tenantLabel } from "../../../base/tenancy/index.ts";
import { OrphanedContainers } from "./orphaned-containers.ts";

/** Takes the times at which the networks were created. Those that begin with `lab` are that tenant's. */
const fabric = (networks: Record<string, number>) =>
  new Tenancy(
    new Map([["lab", { name: "lab", createdAtMs: 1, quotas: {} }]]),
    Object.entries(networks).map(([name, createdAtMs]) => ({
      name,
      createdAtMs,
      generation: firstGeneration,
      pools: [],
      labels: name.startsWith("lab") ? { [tenantLabel]: "lab" } : {},
    })),
  );

/** The node has one container per network, whose address is that network's name. */
function node(cached: Tenancy) {
  const state = { attached: ["lab", "lab-batch", "shop"], removed: [] as string[], errors: [] as Error[] };
  const leasesIn = (names: readonly string[]) => names.map((name) => ({ network: name, ip: name }));
  const sources = {
    ipam: { leases: () => leasesIn(state.attached), remains: () => ({ leases: leasesIn(state.removed) }) },
    endpoints: {
      list: () => [{ phase: "attached", addresses: leasesIn(state.attached) }],
      async detachVoid(revoked: readonly string[]) {
        if (state.errors.length === 0) state.attached = state.attached.filter((ip) => !revoked.includes(ip));
        return state.errors;
      },
    },
  };
  return { state, orphans: new OrphanedContainers(sources as never, cached) };
}

const all = fabric({ lab: 1, "lab-batch": 2, shop: 3 });

test.each([
  ["has seen the network", all],
  ["has started after the removal", fabric({ lab: 1 })],
])("only a tenant's container goes with its network, if the agent %s", async (_, cached) => {
  const { state, orphans } = node(cached);
  state.removed = ["lab-batch", "shop"];
  await orphans.follow(fabric({ lab: 1 }));
  expect(state.attached).toEqual(["lab", "shop"]);
});

test("a container does not pass to a later network of the same name and pool, even after a failure", async () => {
  const { state, orphans } = node(all);
  const later = fabric({ lab: 4, "lab-batch": 2, shop: 5 });
  state.errors = [new Error("refused")];
  expect(await orphans.follow(later)).toHaveLength(1);
  state.errors = [];
  await orphans.follow(later);
  expect(state.attached).toEqual(["lab-batch", "shop"]);
  state.attached.push("lab");
  await orphans.follow(later);
  expect(state.attached).toContain("lab");
});
