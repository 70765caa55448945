import { expect, test } from "vitest";
import { printableLines } from "../base/files/index.ts";
import { policyWords, policyYaml } from "./describe-policy.ts";
import type { KubernetesPolicy } from "./kubernetes-form.ts";
import { policyOf } from "./policy-of.ts";
import { readPolicies } from "./read-policies.ts";

const policy = (spec: KubernetesPolicy["spec"]): KubernetesPolicy => ({
  apiVersion: "networking.k8s.io/v1",
  kind: "NetworkPolicy",
  metadata: { name: "db", namespace: "shop" },
  spec,
});

test("policyWords() has one sentence per rule", () => {
  const spec: KubernetesPolicy["spec"] = {
    podSelector: {
      matchLabels: { app: "db" },
      matchExpressions: [{ key: "test", operator: "DoesNotExist" }],
    },
    ingress: [
      {
        from: [
          { podSelector: { matchLabels: { app: "web" } } },
          { ipBlock: { cidr: "10.0.0.0/8", except: ["10.1.0.0/16"] } },
        ],
        ports: [{ port: 5432 }, { port: 80, endPort: 89 }, { protocol: "UDP" }],
      },
      { from: [{ namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": "ops" } } }] },
      {
        from: [
          { namespaceSelector: { matchLabels: { "heddle.io/nodes": "true" } } },
          { namespaceSelector: {} },
        ],
      },
      { ports: [{ port: 443 }] },
    ],
  };
  expect(policyWords(policyOf(policy(spec)))).toEqual({
    selects: "containers with app=db and without label test in network shop",
    ingress: [
      "allows TCP 5432, TCP 80-89, all UDP ports from containers with app=web in network shop, and from 10.0.0.0/8 except 10.1.0.0/16",
      "allows all traffic from all containers in network ops",
      "allows all traffic from all nodes, and from all containers in all networks",
      "allows TCP 443 from anywhere",
    ],
    egress: ["not restricted by this policy"],
  });
});

test("policyWords() tells a closed direction from an open one", () => {
  expect(policyWords(policyOf(policy({ policyTypes: ["Egress"] })))).toMatchObject({
    ingress: ["not restricted by this policy"],
    egress: ["allows nothing"],
  });
});

test.each(["web", "yes", "010", "1e3", "", "null", "a: #b", "a\nb", "\u202e\u009b2J"])(
  "policyYaml() of the label %j is printable, and is read as the same policy",
  (app) => {
    const written = policy({ podSelector: { matchLabels: { app } }, ingress: [{}] });
    const text = policyYaml(written);
    expect(printableLines(text)).toBe(text);
    expect(readPolicies([{ name: "shown", text }]).policies).toEqual([written]);
  },
);
