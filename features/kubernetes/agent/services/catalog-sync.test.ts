import { expect, onTestFinished, test } from "vitest";
import type { Ip } from "../../../../base/addr/index.ts";
import { type AgentLimits, AgentState, allRights } from "../../../../registry/index.ts";
import { MemoryStore } from "../../../../store/index.ts";
import { ManualClock } from "../../../../test/fakes/manual-clock.ts";
import { kubernetesService } from "../../../../test/fixtures/kubernetes-service.ts";
import type { Watch } from "../../client/watch.ts";
import { CatalogSync } from "./catalog-sync.ts";
import { readSlice } from "./endpoint-slice.ts";

const poll = { interval: 5, timeout: 30_000 };
const ignore = () => undefined;
const pod = (name: string, address: string, more: object = {}) => ({
  addresses: [address],
  nodeName: "n1",
  targetRef: { kind: "Pod", name },
  ...more,
});
const slice = (endpoints: readonly object[], ports = [{ name: "http", port: 8080 }]) =>
  readSlice(
    { metadata: { namespace: "shop", labels: { "kubernetes.io/service-name": "web" } }, ports, endpoints },
    "n1",
  );

function watchOf<T>(entries: readonly (readonly [string, T])[]) {
  const items = new Map(entries);
  const unreadable = new Map<string, string>();
  return {
    items,
    unreadable,
    synced: true,
    current: true,
    onChange: () => ignore,
    stop: ignore,
  } satisfies Watch<T>;
}

async function open(
  journal = new MemoryStore(),
  clock = new ManualClock(),
  limits: Partial<AgentLimits> = {},
) {
  const state = await AgentState.open({ store: journal, node: "n1", limits });
  const cluster = { slices: [slice([pod("a", "10.0.0.1"), pod("b", "10.0.0.2")])], gone: [] as string[] };
  const endpoints = {
    services: watchOf([
      ["shop/web", kubernetesService("shop/web", { spec: { ipFamilies: ["IPv4", "IPv6"] } })],
    ]),
    synced: true,
    current: true,
    slices: () => cluster.slices,
  };
  const sync = await CatalogSync.open({
    cluster: { name: "east", namespaces: watchOf([]) },
    endpoints,
    state,
    rights: { own: allRights, onChange: () => ignore },
    isGone: (address: Ip) => cluster.gone.includes(address),
    journal,
    clock,
    log: { debug: ignore, info: ignore, warn: ignore, error: ignore },
  });
  onTestFinished(() => sync.close());
  /** Lets the timers of the next pass run. */
  const tick = <T>(value: T) => clock.advance(100).then(() => value);
  const hasAddresses = (...addresses: readonly string[]) =>
    expect.poll(() => tick(state.services().map(({ address }) => address)), poll).toEqual(addresses);
  return { journal, clock, state, cluster, endpoints, sync, tick, hasAddresses };
}

test("a ready pod of this node is one instance with both families and its named ports", async () => {
  const { state, cluster, sync, hasAddresses } = await open();
  const ports = [
    { name: "metrics", port: 9100 },
    { name: "http", port: 8080 },
  ];
  const others = [
    pod("b", "10.0.0.2", { conditions: { ready: false } }),
    pod("c", "10.0.1.1", { nodeName: "n2" }),
  ];
  cluster.slices = [
    slice([pod("a", "fd00::1")], ports),
    slice([pod("a", "10.0.0.1"), ...others], ports),
    slice([pod("a", "10.0.0.1")], ports),
    slice([pod("without-http", "10.0.0.3")], ports.slice(0, 1)),
  ];
  sync.request();
  await hasAddresses("10.0.0.1");
  expect(state.service("kubernetes:east:shop:web:a")).toMatchObject({
    name: "web-shop",
    tags: ["east"],
    port: 8080,
    ports: ports.toReversed(),
    taggedAddresses: { lan_ipv6: { address: "fd00::1", port: 8080 } },
    meta: { "kubernetes-pod": "a" },
  });
});

test("before the first list, a restarted agent drops only ended containers, and reports the age", async () => {
  const first = await open();
  first.sync.request();
  await first.hasAddresses("10.0.0.1", "10.0.0.2");
  await first.sync.close();
  await first.clock.advance(600_000);
  const { cluster, endpoints, sync, clock, hasAddresses } = await open(first.journal, first.clock);
  Object.assign(endpoints, { synced: false, current: false });
  endpoints.services.items.clear();
  cluster.gone = ["10.0.0.2"];
  sync.request();
  await hasAddresses("10.0.0.1");
  const summary = "1 instance of 1 service in the catalog, last confirmed by Kubernetes 10 min ago";
  expect(sync.components()).toMatchObject([{ state: "ok", summary }]);
  await clock.advance(20_000);
  expect(sync.components()).toMatchObject([{ state: "degraded" }]);
  endpoints.synced = true;
  sync.request();
  await hasAddresses();
});

test("an instance that a client deregisters comes back", async () => {
  const { state, sync, hasAddresses } = await open();
  sync.request();
  await hasAddresses("10.0.0.1", "10.0.0.2");
  await state.deregisterService("kubernetes:east:shop:web:a");
  await hasAddresses("10.0.0.2", "10.0.0.1");
});

test("a refused instance is reported and retried, and holds up no other change", async () => {
  const { cluster, sync, tick, hasAddresses } = await open(undefined, undefined, { servicesMax: 2 });
  sync.request();
  await hasAddresses("10.0.0.1", "10.0.0.2");
  cluster.slices = [slice([pod("b", "10.0.0.2"), pod("c", "10.0.0.3"), pod("d", "10.0.0.4")])];
  sync.request();
  await hasAddresses("10.0.0.2", "10.0.0.3");
  await expect.poll(() => tick(sync.components()), poll).toMatchObject([{ state: "degraded" }]);
});
