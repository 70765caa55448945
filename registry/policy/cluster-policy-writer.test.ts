import { expect, test, vi } from "vitest";
import { assertNetworksExist, policyShape } from "../../policy/index.ts";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { clusterPoliciesPrefix, networkPoliciesPrefix, policyClusterKey } from "../keys.ts";
import { Registry } from "../registry.ts";
import { RegistryWriter } from "../registry-writer.ts";
import { snapshotRecords } from "../snapshot/snapshot-records.ts";
import { ClusterPolicyWriter, clusterPoliciesMax, clusterPolicyBytesMax } from "./cluster-policy-writer.ts";
import { NetworkPolicyWriter } from "./network-policy-writer.ts";

const db = { matchLabels: { app: "db" } };

function object(namespace: string, name: string, spec: unknown = { podSelector: db }) {
  return { metadata: { namespace, name, resourceVersion: "7", futureField: true }, spec };
}

async function open() {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const registry = await Registry.open({ store, clock, datacenter: "dc1" });
  const listed = async () => {
    await registry.barrier();
    return registry.networkPolicies();
  };
  const names = async () => (await listed()).map(({ metadata }) => `${metadata.namespace}/${metadata.name}`);
  const cluster = (name: string) => new ClusterPolicyWriter({ store, cluster: name });
  return { store, registry, clock, listed, names, cluster };
}

test("replace() copies the policies of one cluster, and leaves those of others", async () => {
  const { store, listed, names, cluster } = await open();
  await cluster("prod-2").replace([object("shop", "db")]);
  await cluster("prod").replace([object("shop", "db"), object("shop", "old")]);
  await cluster("prod").replace([object("shop", "db"), object("default", "new")]);
  expect(await names()).toEqual(["prod:default/new", "prod:shop/db", "prod-2:shop/db"]);
  expect((await listed())[1]).toMatchObject({
    origin: { cluster: "prod", namespace: "shop" },
    spec: { podSelector: db },
  });
  expect((await store.range(networkPoliciesPrefix)).items).toEqual([]);
});

test("replace() writes nothing when nothing changed, and repairs a store that lost records", async () => {
  const { store, names, cluster } = await open();
  const writer = cluster("prod");
  const objects = [object("shop", "db")];
  await writer.replace(objects);
  const txn = vi.spyOn(store, "txn");
  await writer.replace(structuredClone(objects));
  expect(txn).not.toHaveBeenCalled();
  await store.txn({ success: [{ op: "deletePrefix", prefix: clusterPoliciesPrefix }] });
  await writer.replace(objects);
  expect(await names()).toEqual(["prod:shop/db"]);
});

test("an interrupted replace() neither marks the cluster as copied nor removes a policy early", async () => {
  const { store, names, cluster } = await open();
  const many = (prefix: string) => Array.from({ length: 600 }, (_, i) => object("shop", `${prefix}${i}`));
  const isCopied = async () =>
    (await store.range(policyClusterKey("prod"), { limit: 1 })).items[0]?.key === policyClusterKey("prod");
  const original = store.txn.bind(store);
  const interrupted = (objects: readonly object[]) => {
    vi.spyOn(store, "txn").mockImplementationOnce(original).mockRejectedValueOnce(new Error("away"));
    return expect(cluster("prod").replace(objects)).rejects.toThrow("away");
  };
  await interrupted(many("a"));
  expect(await isCopied()).toBe(false);
  await cluster("prod").replace(many("a"));
  expect(await isCopied()).toBe(true);
  await interrupted(many("b"));
  expect((await names()).filter((name) => name.includes("/a"))).toHaveLength(600);
});

const both = ["Ingress", "Egress"];
const blocks = Array.from({ length: clusterPolicyBytesMax / 20 }, () => ({
  ipBlock: { cidr: "192.0.2.0/24" },
}));

test.each([
  [
    "an unknown peer",
    { podSelector: db, policyTypes: ["Ingress"], ingress: [{ from: [{ user: "x" }] }] },
    db,
    ["Ingress"],
    "spec.ingress.0.from.0",
  ],
  [
    "an unknown selector",
    { podSelector: { matchFields: [] }, policyTypes: ["Egress"] },
    {},
    ["Egress"],
    "matchFields",
  ],
  ["an unknown direction", { podSelector: db, policyTypes: ["Sideways"] }, db, both, "spec.policyTypes.0"],
  ["no specification", null, {}, both, "spec: "],
  [
    "too many bytes",
    { podSelector: db, policyTypes: ["Ingress"], ingress: [{ from: blocks }] },
    db,
    ["Ingress"],
    "bytes",
  ],
])("a policy with %s closes what it may select", async (_, spec, podSelector, policyTypes, cause) => {
  const { listed, cluster } = await open();
  const problem = expect.stringContaining(cause);
  const { unreadable } = await cluster("prod").replace([object("shop", "odd", spec)]);
  expect(unreadable).toEqual([{ name: "shop/odd", problem }]);
  const [policy] = await listed();
  expect(policy?.spec).toEqual({ podSelector, policyTypes });
  expect(policy?.origin?.problem).toEqual(problem);
});

test("a namespace with too many policies is closed, and the others keep theirs", async () => {
  const { listed, names, cluster } = await open();
  const flood = Array.from({ length: clusterPoliciesMax }, (_, i) => object("noisy", `p${i}`, {}));
  await cluster("prod").replace([object("shop", "a"), object("shop", "b"), ...flood]);
  expect(await names()).toEqual(["prod:noisy/too-many-policies", "prod:shop/a", "prod:shop/b"]);
  expect((await listed())[0]?.spec).toEqual({ podSelector: {}, policyTypes: both });
});

test("neither a snapshot nor a removal changes a cluster's policies", async () => {
  const { store, registry, clock, names, cluster } = await open();
  await cluster("prod").replace([object("shop", "db")]);
  await registry.barrier();
  expect([...snapshotRecords(registry).records]).toEqual([]);
  await new RegistryWriter({ store, registry, clock }).restoreSnapshot([]);
  for (const scope of ["prod:shop", "shop"])
    await expect(
      new NetworkPolicyWriter({ store, registry, clock }).delete(scope, "db"),
    ).rejects.toMatchObject({
      code: "POLICY_READ_ONLY",
      message: expect.stringContaining("kubectl --namespace shop delete networkpolicy db"),
    });
  expect(await names()).toEqual(["prod:shop/db"]);
});

test("a policy for a namespace, and not for a network, is refused with the command that changes it", async () => {
  const { listed, cluster } = await open();
  await cluster("prod").replace([object("shop", "db")]);
  const copies = await listed();
  const edited = copies.map((copy) => ({ ...copy, metadata: { name: "db", namespace: "shop" } }));
  for (const policies of [copies, edited])
    expect(() => assertNetworksExist(policies, [], copies)).toThrow(
      "kubectl --namespace shop edit networkpolicy db",
    );
  expect(() => assertNetworksExist(edited, [{ name: "shop" }], copies)).not.toThrow();
});

test("a network's policy keeps its named ports", async () => {
  const { store, registry, clock, listed } = await open();
  const spec = {
    ingress: [{ ports: [{ port: "http" }, { port: 22 }] }, {}],
    egress: [{ ports: [{ port: "dns" }] }],
  };
  const type = { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy" };
  const policy = policyShape.parse({ ...type, metadata: { name: "web", namespace: "shop" }, spec });
  await new NetworkPolicyWriter({ store, registry, clock }).put([policy]);
  expect(await listed()).toEqual([policy]);
});
