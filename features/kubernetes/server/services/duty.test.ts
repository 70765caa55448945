import { expect, onTestFinished, test, vi } from "vitest";
import { tenantsPrefix } from "../../../../base/tenancy/index.ts";
import { PublicAddressBook, Registry } from "../../../../registry/index.ts";
import { MemoryStore, putRecord } from "../../../../store/index.ts";
import { ManualClock } from "../../../../test/fakes/manual-clock.ts";
import { kubernetesService, type ServiceFields } from "../../../../test/fixtures/kubernetes-service.ts";
import type { WatchOptions } from "../../client/watch.ts";
import { manageServices } from "./duty.ts";

async function open() {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const registry = await Registry.open({ store, clock, datacenter: "dc1" });
  const publicAddresses = new PublicAddressBook({ store, registry, clock });
  const items = new Map<string, unknown>();
  const events: string[] = [];
  const client = {
    watch: vi.fn((_: WatchOptions<unknown>) => ({
      items,
      unreadable: new Map(),
      current: true,
      stop: vi.fn(),
    })),
    request: async (_: string, path: string, { reason }: { readonly reason: string }) =>
      events.push(`${path.split("/")[4]} ${reason}`),
  };
  const duty = manageServices({ cluster: "east", client, registry, publicAddresses, clock } as never);
  onTestFinished(() => duty.close());
  return {
    duty,
    publicAddresses,
    put(key: string, fields?: ServiceFields) {
      const before = items.get(key);
      const after = fields && kubernetesService(key, fields);
      if (after) items.set(key, after);
      else items.delete(key);
      client.watch.mock.calls[0]?.[0].onChange?.([{ key, before, after }]);
    },
    addTenant: async (name: string) =>
      registry.applied((await store.txn({ success: [putRecord(tenantsPrefix + name, {})] })).revision),
    /** Returns the namespaces and reasons of the new Events. */
    written: (afterMs = 10) => clock.advance(afterMs).then(() => events.splice(0)),
  };
}

test("a Service gets an Event when its own outcome changes, and only a warning is repeated", async () => {
  const { duty, put, written, publicAddresses } = await open();
  put("c/a-b", { year: 2019 });
  put("b-c/a", {});
  expect(await written()).toEqual(["c Synced", "b-c NotSynced"]);
  const owners = vi.spyOn(publicAddresses, "owners");
  put("c/a-b", { year: 2019, annotations: { "service-tags": "v2" } });
  expect(await written()).toEqual([]);
  expect(owners, "a pass over the LoadBalancers").not.toHaveBeenCalled();
  expect(await written(32 * 60_000)).toEqual(["b-c NotSynced"]);
  expect(duty.problems?.()).toHaveLength(1);
  put("c/a-b");
  expect(await written()).toEqual(["b-c Synced"]);
  expect(duty.problems?.()).toEqual([]);
});

test("a new tenant is reported at once to the Services with its prefix", async () => {
  const { put, written, addTenant } = await open();
  for (const key of ["prod/physics", "shop/web"]) put(key, {});
  await written();
  await addTenant("physics");
  expect(await written()).toEqual(["prod NotSynced"]);
});
