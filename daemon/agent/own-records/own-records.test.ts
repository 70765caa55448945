import { expect, test } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import type { ServiceViewItem } from "../../../control/index.ts";
import {
  type CheckRecord,
  containerNameKind,
  containerServiceName,
  type NodeRecord,
  primaryNameTag,
  type ServiceRecord,
} from "../../../registry/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { instancesOf } from "../../process/view-answers.ts";
import { OwnRecords, ownRecordsStayMs } from "./own-records.ts";

const node = { name: "n1", address: "192.0.2.1" } as NodeRecord;
const service = (id: string, address: string, more: Partial<ServiceRecord> = {}) =>
  ({
    node: "n1",
    id,
    name: "SQL",
    address,
    port: 5432,
    tags: [],
    meta: {},
    taggedAddresses: {},
    weights: { passing: 1, warning: 1 },
    ...more,
  }) as ServiceRecord;
const item = (of: NodeRecord, record: ServiceRecord): ServiceViewItem => ({
  node: of,
  service: record,
  checks: [],
});
/** The last content that a server has sent. */
const view = new Map([
  ["n1/old", item(node, service("old", "10.1.0.1"))],
  ["n10/far", item({ ...node, name: "n10" }, service("far", "10.2.0.1"))],
]);

function cutOffNode() {
  const clock = new ManualClock();
  const changes = new Listeners();
  const states = new Listeners();
  const records = { services: [service("new", "10.1.0.2")], checks: [] as CheckRecord[] };
  const stored = Promise.withResolvers<number>();
  const client = {
    state: { connected: false, storeSilentMs: undefined as number | undefined },
    onState: (listener: () => void) => states.add(listener),
    flushRegistrations: () => stored.promise,
  };
  const own = new OwnRecords({
    client,
    source: { registrations: () => records, onChange: (listener) => changes.add(listener) },
    node: () => node,
    balanced: (name) => ({ name, addresses: ["240.72.0.1", "fd00::1"].map(parseIp), isSticky: false }),
    clock,
  });
  return {
    own,
    clock,
    stored,
    named: (name = "service/sql", items: ReadonlyMap<string, unknown> = view) =>
      instancesOf(new Map([...own.apply(name, items)].filter(([key]) => key !== "query"))).map(
        ({ id, status }) => `${id} ${status}`,
      ),
    register(change: Partial<typeof records>) {
      Object.assign(records, change);
      changes.notify();
    },
    contact(state: Partial<typeof client.state>) {
      Object.assign(client.state, state);
      states.notify();
    },
  };
}

const failing = (serviceId: string) => ({ id: "c", name: "c", status: "critical", serviceId }) as CheckRecord;

test("a node without a server replaces its own instances of a view, with their health", () => {
  const { named, register } = cutOffNode();
  expect(named()).toEqual(["far passing", "new passing"]);
  for (const serviceId of ["new", ""]) {
    register({ checks: [failing(serviceId)] });
    expect(named()).toEqual(["far passing", "new critical"]);
  }
  register({ services: [] });
  expect(named()).toEqual(["far passing"]);
  expect(named("service/consul")).toEqual(["old passing", "far passing"]);
});

test("the views apply again only after a server has stored the records", async () => {
  const { named, contact, stored, clock } = cutOffNode();
  contact({ connected: true });
  await clock.advance(10 * ownRecordsStayMs);
  expect(named()).toContain("new passing");
  stored.resolve(1);
  await clock.advance(0);
  await clock.advance(ownRecordsStayMs);
  expect(named()).toEqual(["old passing", "far passing"]);
  contact({ storeSilentMs: 3000 });
  expect(named()).toContain("new passing");
});

test("a prepared query loses the node's failed instances, and gets no new ones", () => {
  const { named, register } = cutOffNode();
  const result = new Map<string, unknown>([["query", { service: "sql" }], ...view]);
  register({ services: [service("old", "10.1.0.9"), service("new", "10.1.0.2")] });
  expect(named("query/q", result)).toEqual(["far passing", "old passing"]);
  register({ checks: [failing("old")] });
  expect(named("query/q", result)).toEqual(["far passing"]);
});

test("the node finds its own name, its containers by address, and the address of its service", () => {
  const { own, register } = cutOffNode();
  const name = containerServiceName("db", "shop");
  const container = service("c", "10.1.0.1", { name, kind: containerNameKind, tags: [primaryNameTag] });
  register({ services: [container, service("new", "10.1.0.2", { meta: { "heddle-virtual": "true" } })] });
  const found = (view: string, items = new Map()) => [...own.apply(view, items).values()];
  expect(found("reverse/10.1.0.1", new Map([["service/n1/old", {}]]))).toEqual([
    { kind: "container", name, node: "n1" },
  ]);
  expect([found("node/n1"), found("node/n2")]).toEqual([[{ node, checks: [] }], []]);
  expect([found("service-address/sql"), found("service-address/web")]).toEqual([[["240.72.0.1"]], []]);
  expect([own.hasContainer("db"), own.hasContainer("web")]).toEqual([true, false]);
});
