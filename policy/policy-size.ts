/**
 * The size of one policy. An `ipBlock` costs a node one element of a set, and everything else can cost it a rule or a
 * subscription. So only these entries may fill a large policy.
 */
import type { KubernetesPolicy } from "./kubernetes-form.ts";

/** Network policy as JSON, which is enough for 20,000 address ranges. It fits into an HTTP request and into one of etcd. */
export const policyBytesMax = 1000 * 1024;
/** Network policy as JSON without its `ipBlock` entries. Until `heddle upgrade finish`, they count too. */
export const policyRulesBytesMax = 64 * 1024;

const sizes = new WeakMap<KubernetesPolicy, number>();

function bytesOf(policy: KubernetesPolicy): number {
  return sizes.getOrInsertComputed(policy, () => Buffer.byteLength(JSON.stringify(policy)));
}

/** Release 0.10.0 accepts no such policy, and would turn each of its ranges into a rule. */
export function isLargePolicy(policy: KubernetesPolicy): boolean {
  return bytesOf(policy) > policyRulesBytesMax;
}

/** Returns the part of its size that its `ipBlock` entries take. */
export function rangeBytesOf(policy: KubernetesPolicy): number {
  const withoutBlocks = JSON.stringify(policy, (key, value: unknown) =>
    (key === "from" || key === "to") && Array.isArray(value)
      ? value.filter(({ ipBlock }) => !ipBlock)
      : value,
  );
  return bytesOf(policy) - Buffer.byteLength(withoutBlocks);
}

/** Returns the cause and the fix if the policy is too large, as a sentence without its subject. */
export function sizeMistake(policy: KubernetesPolicy): string | undefined {
  if (!isLargePolicy(policy)) return undefined;
  const fix = "split it into several policies, as they add up";
  if (bytesOf(policy) > policyBytesMax) return `has more than ${policyBytesMax} bytes; ${fix}`;
  return bytesOf(policy) - rangeBytesOf(policy) > policyRulesBytesMax
    ? `has more than ${policyRulesBytesMax} bytes beside its ipBlock entries; ${fix}`
    : undefined;
}
