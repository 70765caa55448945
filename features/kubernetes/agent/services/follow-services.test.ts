import * as fc from "fast-check";
import { expect, test } from "vitest";
import { parseCidr } from "../../../../base/addr/index.ts";
import { Listeners } from "../../../../base/listeners/index.ts";
import { AgentState, allRights } from "../../../../registry/index.ts";
import { MemoryStore } from "../../../../store/index.ts";
import { ManualClock } from "../../../../test/fakes/manual-clock.ts";
import { kubernetesService } from "../../../../test/fixtures/kubernetes-service.ts";
import type { Change, WatchOptions } from "../../client/watch.ts";
import { readSlice, serviceNameLabel } from "./endpoint-slice.ts";
import { followServices } from "./follow-services.ts";

/** Containers are listed by their address. */
type Kind = "services" | "endpointslices" | "containers" | "tenants";
type Step = readonly [kind: Kind, key: string, value: unknown];

const ignore = () => undefined;

/** Starts a node, which learns of the steps with its first lists. */
async function open(steps: readonly Step[]) {
  const clock = new ManualClock();
  const journal = new MemoryStore();
  const state = await AgentState.open({ store: journal, node: "n1" });
  const sources = new Map<string, ReturnType<typeof newSource>>();
  const source = (kind: string) => sources.getOrInsertComputed(kind, newSource);
  const apply = ([kind, key, after]: Step) => {
    const { items, listeners } = source(kind);
    const before = items.get(key);
    if (after) items.set(key, after);
    else items.delete(key);
    listeners.notify([{ key, before, after: after || undefined }]);
  };
  for (const step of steps) apply(step);
  const watch = ({ path, onChange = ignore }: WatchOptions<unknown>) => {
    const { items, listeners, ...rest } = source(path.split("/").at(-1) ?? "");
    const stop = listeners.add(onChange);
    const watched = { ...rest, items, unreadable: new Map(), synced: false, current: true, stop };
    queueMicrotask(() => {
      watched.synced = true;
      listeners.notify([...items].map(([key, after]) => ({ key, before: undefined, after })));
    });
    return watched;
  };
  const list = () =>
    [...source("containers").items.keys()].map((ip) => ({ phase: "attached", addresses: [{ ip }] }));
  let offers: readonly string[] = [];
  const stops: (() => unknown)[] = [];
  const options = {
    cluster: { name: "east", node: "n1", client: { watch }, namespaces: source("namespaces") },
    dataplane: {
      view: { pools: [parseCidr("10.0.0.0/24")], tenants: source("tenants").items },
      endpoints: { list, onChange: source("containers").onChange },
    },
    fabric: source("tenants"),
    rights: { own: allRights, onChange: () => ignore },
    onOffers(current: ReadonlyMap<string, unknown>) {
      offers = [...current.keys()].toSorted();
    },
    state,
    journal,
    clock,
    log: { warn: ignore },
  };
  await followServices(
    options as never,
    { add: (_: string, stop: () => unknown) => stops.push(stop) } as never,
  );
  return {
    apply,
    async result() {
      for (let turn = 0; turn < 5; turn++) await clock.advance(1);
      return { offers, instances: state.services().toSorted((a, b) => a.id.localeCompare(b.id)) };
    },
    async [Symbol.asyncDispose]() {
      for (const stop of stops.toReversed()) await stop();
    },
  };
}

function newSource() {
  const listeners = new Listeners<[readonly Change<unknown>[]]>();
  return { items: new Map<string, unknown>(), listeners, onChange: listeners.add.bind(listeners) };
}

function sliceOf(service: string, address: string, nodeName = "n1") {
  const [namespace, name] = service.split("/");
  const metadata = { namespace, labels: { [serviceNameLabel]: name } };
  return readSlice(
    { metadata, ports: [{ name: "http", port: 80 }], endpoints: [{ addresses: [address], nodeName }] },
    "n1",
  );
}

test("a new tenant takes the names with its prefix from Services at once", async () => {
  await using node = await open([
    ["services", "prod/physics", kubernetesService("prod/physics")],
    ["endpointslices", "prod/1", sliceOf("prod/physics", "10.0.0.1")],
    ["containers", "10.0.0.1", true],
  ]);
  expect((await node.result()).instances).toMatchObject([{ name: "physics-prod" }]);
  node.apply(["tenants", "physics", true]);
  expect((await node.result()).instances).toEqual([]);
});

test("a node that follows changes has the instances and offers of one that starts afterwards", async () => {
  const key = fc.constantFrom("c/a-b", "b-c/a", "c/d");
  const address = fc.constantFrom("10.0.0.1", "10.0.0.2", "192.0.2.1");
  const fields = fc.record({
    year: fc.integer({ min: 2020, max: 2021 }),
    annotations: fc.record({ "service-name": fc.constantFrom("a-b-c", "d-c") }, { requiredKeys: [] }),
    spec: fc.constantFrom(
      {},
      { type: "LoadBalancer" },
      { type: "LoadBalancer", externalTrafficPolicy: "Local" },
    ),
  });
  const slice = fc.tuple(key, address, fc.constantFrom("n1", "n1", "n2")).map((each) => sliceOf(...each));
  const step = fc.oneof(
    fc
      .tuple(key, fc.option(fields))
      .map(([at, each]): Step => ["services", at, each && kubernetesService(at, each)]),
    fc.tuple(fc.constant("endpointslices" as const), fc.constantFrom("1", "2", "3"), fc.option(slice)),
    fc.tuple(fc.constant("containers" as const), address, fc.boolean()),
    fc.tuple(fc.constant("tenants" as const), fc.constant("d"), fc.boolean()),
  );
  await fc.assert(
    fc.asyncProperty(fc.array(step, { minLength: 20, maxLength: 30 }), async (steps) => {
      await using node = await open([]);
      for (const [at, each] of steps.entries()) {
        node.apply(each);
        await using fresh = await open(steps.slice(0, at + 1));
        expect(await node.result()).toEqual(await fresh.result());
      }
    }),
    { seed: 97, numRuns: 25 },
  );
});
