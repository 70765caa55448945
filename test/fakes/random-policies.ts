/** Random policies in their written form, for networks `a` and `b` and for namespaces of the clusters `k` and `other`. */
import * as fc from "fast-check";
import { type NetworkPolicy, policyOf, policyShape } from "../../policy/index.ts";

const requirement = fc
  .record({
    key: fc.constantFrom("app", "tier"),
    operator: fc.constantFrom("In", "NotIn", "Exists", "DoesNotExist"),
    values: fc.subarray(["web", "db", "front"], { minLength: 1 }),
  })
  .map(({ key, operator, values }) => ({
    key,
    operator,
    values: operator === "In" || operator === "NotIn" ? values : [],
  }));
const podSelector = fc.record({ matchExpressions: fc.array(requirement, { maxLength: 2 }) });
const ipBlock = fc.constantFrom(
  { cidr: "10.1.0.0/24", except: ["10.1.0.128/25", "10.1.0.2/32"] },
  { cidr: "0.0.0.0/0", except: ["10.0.0.0/8"] },
  { cidr: "10.0.0.0/8" },
  { cidr: "192.0.2.9/32" },
  { cidr: "::/0", except: ["fd00::/8"] },
  { cidr: "fd00::/8", except: ["fd03::2/128"] },
);
const namespaceSelector = fc.record({
  matchLabels: fc.constantFrom<Readonly<Record<string, string>>>(
    {},
    { "kubernetes.io/metadata.name": "b" },
    { stage: "prod" },
    { "heddle.io/network": "a" },
    { "heddle.io/cluster": "k" },
    { "heddle.io/cluster": "other", stage: "prod" },
  ),
});
const peer = fc.oneof(
  { weight: 1, arbitrary: fc.record({ ipBlock }) },
  { weight: 2, arbitrary: fc.record({ podSelector, namespaceSelector }, { requiredKeys: ["podSelector"] }) },
);
const port = fc.constantFrom<object>(
  { protocol: "UDP", port: 80 },
  { protocol: "UDP", port: 81, endPort: 90 },
  { protocol: "UDP" },
  { protocol: "UDP", port: "api" },
  { protocol: "UDP", port: "admin" },
  { port: "api" },
  { port: 80, endPort: 81 },
  { protocol: "SCTP", port: 80, endPort: 81 },
  { protocol: "SCTP", port: "admin" },
);
const names = fc.record({
  domainNames: fc.subarray(["example.org", "*.example.org", "API.example.org.", "example.net"], {
    minLength: 1,
  }),
});
const peerOf = { from: peer, to: fc.oneof(peer, peer, names) };
const rules = (peers: "from" | "to") =>
  fc.array(
    fc.record({
      [peers]: fc.array(peerOf[peers], { maxLength: 3 }),
      ports: fc.array(port, { maxLength: 3 }),
    }),
    { maxLength: 2 },
  );
const mode = fc.constantFrom("enforce", "enforce", "audit");
const policy = fc.record({
  namespace: fc.constantFrom("a", "b", "pods", "k:a", "k:a", "k:b", "other:a"),
  mode,
  spec: fc.record({
    podSelector,
    policyTypes: fc.subarray(["Ingress", "Egress"]),
    ingress: rules("from"),
    egress: rules("to"),
  }),
});

export function writtenPolicy(
  namespace: string,
  name: string,
  spec: object,
  annotations: object = {},
): NetworkPolicy {
  const type = { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy" };
  return policyOf(policyShape.parse({ ...type, metadata: { name, namespace, annotations }, spec }));
}

type Parts = readonly { readonly namespace: string; readonly mode: string; readonly spec: object }[];

function numbered(parts: Parts): readonly NetworkPolicy[] {
  return parts.map(({ namespace, mode, spec }, i) =>
    writtenPolicy(namespace, `p${i}`, spec, { "heddle.io/mode": mode }),
  );
}

export const randomPolicies = fc.array(policy, { maxLength: 6 }).map(numbered);

const ruleByName = fc.record({
  to: fc.array(names, { minLength: 1, maxLength: 2 }),
  ports: fc.array(port, { maxLength: 1 }),
});
const policyByName = fc.record({
  namespace: fc.constantFrom("a", "pods", "k:a"),
  mode,
  spec: fc.record({
    policyTypes: fc.constant(["Egress"]),
    egress: fc.array(ruleByName, { minLength: 1, maxLength: 2 }),
  }),
});

/** Few of the policies above have a rule by name that decides about a packet. */
export const randomNamePolicies = fc.array(policyByName, { minLength: 1, maxLength: 4 }).map(numbered);
