import { expect, test } from "vitest";
import type { KubernetesPolicy } from "../../policy/index.ts";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { Registry } from "../registry.ts";
import { RegistryWriter } from "../registry-writer.ts";
import { snapshotRecords } from "../snapshot/snapshot-records.ts";
import { NetworkPolicyWriter, networkPoliciesMax, networkPolicyBytesMax } from "./network-policy-writer.ts";

function policy(name: string, namespace?: string, labels = {}): KubernetesPolicy {
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name, ...(namespace !== undefined && { namespace }) },
    spec: { podSelector: { matchLabels: labels } },
  };
}

async function open() {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const registry = await Registry.open({ store, clock, datacenter: "dc1" });
  const names = () =>
    registry.networkPolicies().map(({ metadata }) => `${metadata.namespace}/${metadata.name}`);
  const policies = new NetworkPolicyWriter({ store, registry, clock });
  return { registry, writer: new RegistryWriter({ store, registry, clock }), policies, names };
}

test("policies are stored by network and name, and replaced", async () => {
  const { registry, policies, names } = await open();
  await policies.put([
    policy("b"),
    policy("a", "shop"),
    ...Array.from({ length: 100 }, (_, i) => policy(`n${i}`, "z")),
  ]);
  expect(names().slice(0, 3)).toEqual(["default/b", "shop/a", "z/n0"]);
  await policies.put([policy("b", "default", { app: "db" })]);
  expect(registry.networkPolicies()[0]?.spec.podSelector).toEqual({ matchLabels: { app: "db" } });
  await policies.delete("shop", "a");
  expect(names()).toHaveLength(101);
  await expect(policies.delete("shop", "a")).rejects.toMatchObject({ code: "POLICY_NOT_FOUND" });
});

test("a snapshot restores them", async () => {
  const from = await open();
  const to = await open();
  await from.policies.put([policy("a", "shop/x"), policy("b")]);
  await to.policies.put([policy("old")]);
  await to.writer.restoreSnapshot([...snapshotRecords(from.registry).records]);
  expect(to.names()).toEqual(["default/b", "shop/x/a"]);
});

test("too many or too large policies are refused before anything is written", async () => {
  const { policies, names } = await open();
  const many = Array.from({ length: networkPoliciesMax + 1 }, (_, i) => policy(`n${i}`));
  await expect(policies.put(many)).rejects.toMatchObject({ code: "POLICY_LIMIT" });
  const large = policy("large", "default", { app: "x".repeat(networkPolicyBytesMax) });
  await expect(policies.put([policy("a"), large])).rejects.toMatchObject({ code: "POLICY_INVALID" });
  expect(names()).toEqual([]);
});
