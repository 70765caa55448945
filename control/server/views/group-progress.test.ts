import { expect, test, vi } from "vitest";
import { tenantsPrefix } from "../../../base/tenancy/index.ts";
import { instanceOf } from "../../../daemon/process/view-answers.ts";
import { groupIdsOf, groupsDigest, policyOf, policyShape } from "../../../policy/index.ts";
import {
  evaluatedGroups,
  NetworkPolicyWriter,
  Registry,
  RegistryWriter,
  topicKey,
} from "../../../registry/index.ts";
import { MemoryStore, putRecord } from "../../../store/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { nodeRecord } from "../../../test/fixtures/api.ts";
import { groupProgressKey } from "../../view-items.ts";
import {
  GroupProgress,
  groupReportsWaitMs,
  stoppedNodeAwaitedMs,
  whenGroupsReported,
} from "./group-progress.ts";

const admitting = (app: string) =>
  policyShape.parse({
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name: app },
    spec: { podSelector: {}, ingress: [{ from: [{ podSelector: { matchLabels: { app } } }] }] },
  });
const groupsOf = (...apps: readonly string[]) =>
  new Set(apps.flatMap((app) => groupIdsOf(policyOf(admitting(app)))));

async function open() {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const registry = await Registry.open({ store, clock, datacenter: "dc1" });
  const writer = new RegistryWriter({ store, registry, clock });
  const policies = new NetworkPolicyWriter({ store, registry, clock });
  const [group = ""] = groupsOf("web");
  const read = new GroupProgress(registry, clock, () => undefined).reader(group, () => ({
    topics: [],
    items: new Map(),
  }));
  return {
    clock,
    policies,
    whenReported: (tenant?: string) => whenGroupsReported(registry, clock, tenant),
    read,
    progress: () => JSON.parse(read().items.get(groupProgressKey) ?? "null"),
    addTenant: async (name: string) =>
      registry.applied((await store.txn({ success: [putRecord(tenantsPrefix + name, {})] })).revision),
    async join(name: string, tenant?: string) {
      const { fabric, ...node } = nodeRecord(name);
      await writer.upsertNode({
        ...node,
        ...(fabric && {
          fabric: {
            ...fabric,
            ...(tenant && { tenant }),
          },
        }),
      });
    },
    setLive: async (name: string) =>
      writer.setLive(name, (await store.grantLease(10 * stoppedNodeAwaitedMs)).id),
    report(node: string, ...apps: readonly string[]) {
      const [record] = evaluatedGroups.records(node, groupsDigest(groupsOf(...apps)));
      return writer.registerService(record as never);
    },
  };
}

test("a group awaits each node until it has reported a version of the policies that has the group", async () => {
  const { policies, progress, join, report } = await open();
  for (const name of ["n1", "n2"]) await join(name);
  await report("n1", "db");
  expect(progress()).toBeNull();
  await policies.put([admitting("web")]);
  expect(progress().awaited).toEqual(["n1", "n2"]);
  await policies.put([admitting("db")]);
  await report("n1", "web");
  expect(progress().awaited).toEqual(["n2"]);
  await report("n2", "web", "db");
  await report("n1", "later");
  expect(progress().awaited).toEqual([]);
  await policies.delete("default", "web");
  expect(progress()).toBeNull();
});

test("a group ignores changed policies unless they name it first or last, or it awaits a node", async () => {
  const { policies, read, join, report } = await open();
  await join("n1");
  const isIgnored = async (change: () => Promise<void>) => {
    const { ignores } = read();
    await change();
    expect(ignores?.(topicKey({ kind: "nodes" }))).toBe(false);
    return ignores?.(topicKey({ kind: "networkPolicies" }));
  };
  expect(await isIgnored(() => policies.put([admitting("db")]))).toBe(true);
  expect(await isIgnored(() => policies.put([admitting("web")]))).toBe(false);
  expect(await isIgnored(() => policies.delete("default", "db"))).toBe(false);
  await report("n1", "web");
  expect(await isIgnored(() => policies.put([admitting("db")]))).toBe(true);
  expect(await isIgnored(() => policies.delete("default", "web"))).toBe(false);
});

test("a reader that takes the progress for an instance finds no address in it", async () => {
  const { policies, progress } = await open();
  await policies.put([admitting("web")]);
  const instance = instanceOf(progress());
  expect(instance).toMatchObject({ nodeAddresses: [], lanAddresses: [], tags: [], port: 0 });
  expect(instance.address).toBeUndefined();
});

test("a node that stopped long ago is not awaited", async () => {
  const { clock, policies, progress, join, setLive } = await open();
  for (const name of ["live", "stopped"]) await join(name);
  await setLive("live");
  await policies.put([admitting("web")]);
  expect(progress()).toMatchObject({ awaited: ["live", "stopped"], stopped: [], earlier: [] });
  await clock.advance(stoppedNodeAwaitedMs);
  expect(progress()).toMatchObject({ awaited: ["live"], stopped: ["stopped"], earlier: [] });
});

test("whenGroupsReported() waits for the running agents, for a limited time", async () => {
  const { clock, policies, join, setLive, report, whenReported } = await open();
  for (const name of ["live", "stopped"]) await join(name);
  await setLive("live");
  await policies.put([admitting("web")]);
  const resolved = vi.fn();
  void whenReported().then(resolved);
  await clock.advance(groupReportsWaitMs - 1);
  void whenReported().then(resolved);
  expect(resolved).toHaveBeenCalledTimes(0);
  await clock.advance(1);
  expect(resolved).toHaveBeenCalledTimes(1);
  await report("live", "web");
  await clock.advance(0);
  expect(resolved).toHaveBeenCalledTimes(2);
});

test("whenGroupsReported() for a tenant does not wait for the machine of another one", async () => {
  const { clock, policies, join, setLive, whenReported } = await open();
  await join("p1", "physics");
  await setLive("p1");
  await policies.put([admitting("web")]);
  const resolved: string[] = [];
  for (const tenant of ["physics", "genomics"]) void whenReported(tenant).then(() => resolved.push(tenant));
  await clock.advance(0);
  expect(resolved).toEqual(["genomics"]);
});

test("the node of a tenant is awaited only for the policies that it gets", async () => {
  const { policies, progress, join, report, addTenant } = await open();
  await addTenant("genomics");
  await join("p1", "physics");
  const ofOthers = { ...admitting("db"), metadata: { name: "db", namespace: "genomics" } };
  await policies.put([admitting("web"), ofOthers]);
  expect(progress().awaited).toEqual(["p1"]);
  await report("p1", "web");
  expect(progress().awaited).toEqual([]);
});
