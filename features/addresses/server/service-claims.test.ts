import { expect, onTestFinished, test, vi } from "vitest";
import { parseIpRange } from "../../../base/addr/index.ts";
import { planNode } from "../../../registry/catalog/plan-node.ts";
import {
  AddressAssigner,
  drawServiceRanges,
  PublicAddressBook,
  Registry,
  RegistryWriter,
} from "../../../registry/index.ts";
import { MemoryStore, RunningTime } from "../../../store/index.ts";
import { service } from "../../../test/control/fabric.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { ServiceClaims } from "./service-claims.ts";

const wait = (assert: () => void) => vi.waitFor(assert, { timeout: 20_000 });

/** Two servers on one store. */
async function fabric(range: string) {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const onFailure = vi.fn();
  const open = async () => {
    const registry = await Registry.open({ store, clock, datacenter: "dc1" });
    const book = new PublicAddressBook({ store, registry, clock });
    const claims = new ServiceClaims({ book, registry, clock, onFailure });
    onTestFinished(() => claims.close().then(() => registry.close()));
    return { registry, book };
  };
  const [{ registry, book }, other] = await Promise.all([open(), open()]);
  const assigner = new AddressAssigner({
    store,
    registry,
    clock,
    onFailure,
    ages: new RunningTime(store, clock),
    rangesAfter: async () => drawServiceRanges(() => true),
  });
  onTestFinished(() => assigner.close());
  const writer = new RegistryWriter({ store, registry, clock });
  await writer.upsertNode(
    planNode({ name: "n1", id: "", address: "192.0.2.1", datacenter: "dc1", meta: {}, taggedAddresses: {} }),
  );
  await book.setRanges([parseIpRange(range)]);
  const register = (name: string, meta = {}) =>
    writer.registerService(service("n1", name, { meta: { "heddle-virtual-advertise": "true", ...meta } }));
  const addressesOf = (name: string) => registry.publicAddresses.ofService(name);
  return { book, other: other.book, register, addressesOf };
}

test("a service waits for an address of an exhausted range, and gets the next free one", async () => {
  const { book, register, addressesOf } = await fabric("198.51.100.1");
  await register("Web");
  await wait(() => expect(addressesOf("web")).toEqual(["198.51.100.1"]));
  await register("api");
  await wait(() => expect(book.refusals.get("service/api")?.summary).toContain("is exhausted"));
  await register("Web", { "heddle-virtual-advertise": "false" });
  await wait(() =>
    expect([addressesOf("web"), addressesOf("api"), book.refusals.size]).toEqual([[], ["198.51.100.1"], 0]),
  );
});

test("a service follows a change of the ranges", async () => {
  const { book, register, addressesOf } = await fabric("198.51.100.1");
  await register("web");
  await wait(() => expect(addressesOf("web")).toEqual(["198.51.100.1"]));
  await book.setRanges([parseIpRange("198.51.100.2")]);
  await wait(() => expect(addressesOf("web")).toEqual(["198.51.100.2"]));
});

test.each([
  ["web.example.org", "which is no IP address"],
  ["198.51.100.1, 198.51.100.2", "several addresses of one family"],
  ["2001:db8::1", "is in no public range"],
])("the wish %j is refused with its reason", async (wished, reason) => {
  const { book, register } = await fabric("198.51.100.0/24");
  await register("web", { "heddle-virtual-advertise-address": wished });
  await wait(() => expect(book.refusals.get("service/web")?.summary).toContain(reason));
});

test("of two servers that claim the last address at once, one gets it", async () => {
  const { book, other } = await fabric("198.51.100.1");
  await wait(() => expect(other.families).toEqual([4]));
  const claims = await Promise.allSettled(
    [book, other].map((each, i) => each.claim(`owner/${i}`, { families: [4] })),
  );
  expect(claims.toSorted((a, b) => a.status.localeCompare(b.status))).toMatchObject([
    { value: ["198.51.100.1"] },
    { reason: { code: "REGISTRY_PUBLIC_ADDRESS" } },
  ]);
});
