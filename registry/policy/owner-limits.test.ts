import { expect, test } from "vitest";
import type { KubernetesPolicy } from "../../policy/index.ts";
import { assertOwnerLimits, ownerPolicyLimits } from "./owner-limits.ts";

const { largePoliciesMax, tenantRulesMax, tenantSelectorsMax } = ownerPolicyLimits;
const times = <T>(length: number, each: (i: number) => T) => Array.from({ length }, (_, i) => each(i));

function policy(spec: KubernetesPolicy["spec"]): KubernetesPolicy {
  return { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata: { name: "p" }, spec };
}

const large = policy({ ingress: [{ from: times(3000, () => ({ ipBlock: { cidr: "192.0.2.0/24" } })) }] });
const selecting = (i: number) =>
  policy({ ingress: [{ from: [{ podSelector: { matchLabels: { app: `a${i}` } } }] }] });

test.each([
  ["policies above 64 KiB", largePoliciesMax, () => large],
  ["rules", tenantRulesMax, () => selecting(0)],
  ["different selectors", tenantSelectorsMax, selecting],
  [
    "different selectors",
    tenantSelectorsMax,
    (i: number) => policy({ egress: [{ to: [{ domainNames: [`n${i}.org`] }] }] }),
  ],
])("a tenant's %s are limited to %i, and an excess that is stored may stay", (noun, max, make) => {
  const tooMany = times(max + 1, make);
  assertOwnerLimits("team", [], tooMany.slice(1));
  expect(() => assertOwnerLimits("team", tooMany.slice(1), tooMany)).toThrow(
    `tenant team would have ${max + 1} ${noun}, the maximum is ${max}; remove some`,
  );
  assertOwnerLimits("team", tooMany, tooMany);
});

test("only the operator's large policies are limited", () => {
  assertOwnerLimits(undefined, [], times(tenantRulesMax + 1, selecting));
  expect(() =>
    assertOwnerLimits(
      undefined,
      [],
      times(largePoliciesMax + 1, () => large),
    ),
  ).toThrow("the operator");
});
