import { expect, test } from "vitest";
import { type KubernetesPolicy, policyShape } from "../../../policy/index.ts";
import { Registry, RegistryWriter, registryLimits } from "../../../registry/index.ts";
import { MemoryStore } from "../../../store/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { storedPolicies } from "./stored-policies.ts";

function policy(
  name: string,
  length: number,
  peer: object = { ipBlock: { cidr: "2001:db8:aaaa:bbbb::/64" } },
): KubernetesPolicy {
  const type = { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy" };
  return policyShape.parse({
    ...type,
    metadata: { name },
    spec: { ingress: [{ from: Array(length).fill(peer) }] },
  });
}

async function open(isRaised: boolean) {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const registry = await Registry.open({ store, clock, datacenter: "dc1" });
  const writer = new RegistryWriter({ store, registry, clock });
  const pools = { networks: async () => [{ name: "default" }] } as never;
  return storedPolicies({ store, registry, writer, pools, clock, level: { isRaised }, clusters: [] });
}

test("a policy with 20,000 ranges is stored only after the upgrade is finished", async () => {
  const unfinished = await open(false);
  const finished = await open(true);
  const large = policy("large", 20_000);
  await finished.applyPolicies([large]);
  expect((await finished.policies()).map(({ spec }) => spec.ingress?.[0]?.from?.length)).toEqual([20_000]);
  await expect(unfinished.applyPolicies([large])).rejects.toThrow("run `heddle upgrade finish` first");
  await unfinished.applyPolicies([policy("small", 900)]);
  expect(await unfinished.policies()).toHaveLength(1);
}, 60_000);

test("only ranges may fill a large policy", async () => {
  const stored = await open(true);
  const selectors = policy("selectors", 5000, { podSelector: {} });
  await expect(stored.applyPolicies([selectors])).rejects.toThrow(
    "bytes beside its ipBlock entries; split it",
  );
});

test("a restore may exceed the limits of an owner, and an apply may not", async () => {
  const stored = await open(true);
  const put = Array.from({ length: registryLimits.largePoliciesMax + 1 }, (_, i) => policy(`p${i}`, 1500));
  await expect(stored.applyPolicies(put)).rejects.toMatchObject({ code: "POLICY_LIMIT" });
  await stored.changePolicies({ put, remove: [], labels: new Map() }, true);
  expect(await stored.policies()).toHaveLength(put.length);
}, 60_000);
