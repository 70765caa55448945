/** Manifests as Helm, kubectl and the API of Kubernetes write them. */
import { describe, expect, test } from "vitest";
import { readPolicies } from "./read-policies.ts";

const type = { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy" };
const policy = (name: string, metadata = {}) => ({
  ...type,
  metadata: { name, ...metadata },
  spec: { podSelector: {} },
});
const json = (value: unknown) => JSON.stringify(value, null, 2);

function read(...texts: readonly string[]) {
  const { policies, skipped } = readPolicies(texts.map((text, i) => ({ name: `file${i + 1}`, text })));
  return {
    names: policies.map(({ metadata }) => `${metadata.namespace}/${metadata.name}`),
    skipped,
    policies,
  };
}

const chart = `---
# Source: shop/templates/service.yaml
apiVersion: v1
kind: Service
metadata:
  name: db
  labels: { app: db, app: db }
---
# Source: shop/templates/disabled.yaml
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: web }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: db
  namespace: ""
  labels: &labels { app: db }
spec:
  podSelector:
    matchLabels: { <<: *labels, tier: back }
`;

describe("readPolicies()", () => {
  test("takes the policies of a chart, and counts its other objects", () => {
    const { names, skipped, policies } = read(chart);
    expect(names).toEqual(["default/db"]);
    expect(policies[0]?.spec.podSelector).toEqual({ matchLabels: { app: "db", tier: "back" } });
    expect(skipped).toEqual(["skipped other objects: 1 Service, 1 Ingress"]);
  });

  test("gives the chosen network to policies without a namespace", () => {
    const files = [chart, json(policy("own", { namespace: "lab" }))].map((text) => ({ name: "file", text }));
    expect(readPolicies(files, "shop").policies.map(({ metadata }) => metadata.namespace)).toEqual([
      "shop",
      "lab",
    ]);
  });

  test.each([
    [
      "the API's list",
      json({
        ...type,
        kind: "NetworkPolicyList",
        items: ["a", "b"].map((name) => ({ metadata: { name }, spec: {} })),
      }),
    ],
    [
      "a mixed list",
      json({
        apiVersion: "v1",
        kind: "List",
        items: [policy("a"), { apiVersion: "v1", kind: "Pod" }, policy("b")],
      }),
    ],
    ["a stream of JSON", `${json(policy("a"))}\n${json(policy("b"))}\n`],
    [
      "exported metadata",
      `${json(policy("a", { finalizers: ["x"], generateName: "a-" }))}\n---\n${json(policy("b", { deletionTimestamp: "now" }))}`,
    ],
  ])("reads %s", (_, text) => {
    expect(read(text).names).toEqual(["default/a", "default/b"]);
  });

  test("reads several files, of which some have no policy", () => {
    const empty = json({ apiVersion: "v1", kind: "List", items: null });
    expect(read(json(policy("a")), empty, chart).names).toEqual(["default/a", "default/db"]);
    expect(() => read(chart, json(policy("db")))).toThrow(
      "file2, line 1: policy default/db is also in file1, line 15",
    );
  });

  test.each([
    ["cilium.io/v2", "CiliumNetworkPolicy"],
    ["projectcalico.org/v3", "NetworkPolicy"],
    ["crd.projectcalico.org/v1", "GlobalNetworkPolicy"],
    ["policy.networking.k8s.io/v1alpha1", "AdminNetworkPolicy"],
  ])("refuses a policy of %s, also beside others", (apiVersion, kind) => {
    const foreign = json({ ...policy("other"), apiVersion, kind });
    const note = `file1, line 1: Heddle cannot enforce ${kind} "other" of ${apiVersion}`;
    expect(() => read(foreign, chart)).toThrow(note);
    expect(() => read(foreign)).toThrow(note);
  });

  test.each([
    ["apiVersion", { apiVersion: "extensions/v1beta1" }],
    ["apiVersion", { apiVersion: "networking.k8.io/v1" }],
    ["kind", { kind: "Networkpolicy", apiVersion: "v1" }],
    ["kind", { kind: "NetworkPolicies" }],
    ["kind", { kind: undefined }],
  ])("does not skip a policy with a wrong %s: %j", (_, wrong) => {
    expect(() => read(chart, json({ ...policy("a"), ...wrong }))).toThrow(
      /file2, line \d: (apiVersion|kind)/,
    );
  });

  test("refuses a policy that no server would store", () => {
    const labels = Array.from({ length: 60_000 }, (_, i) => `      k${i}: v\n`).join("");
    expect(() => read(chart.replace(/matchLabels:.*/, `matchLabels:\n${labels}`))).toThrow(
      "more than 65536 bytes",
    );
  });
});
