import { describe, expect, test } from "vitest";
import type { KubernetesPolicy } from "./kubernetes-form.ts";
import { assertEffective, policyWarnings } from "./policy-warnings.ts";

type Spec = KubernetesPolicy["spec"];
type Selector = NonNullable<Spec["podSelector"]>;

const networks = [
  { name: "shop", policy: "open", labels: { stage: "prod" } },
  { name: "lab", policy: "open", labels: { stage: "dev", owner: "qa" } },
  { name: "vault", policy: "isolated", labels: { owner: "security" } },
] as const;

function warnings(spec: Spec, namespace = "shop"): readonly string[] {
  const metadata = { name: "db", namespace };
  return policyWarnings(
    { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata, spec },
    networks,
  );
}

const from = (namespaceSelector: Selector): Spec => ({ ingress: [{ from: [{ namespaceSelector }] }] });
const allBut = (key: string, ...values: string[]): Selector => ({
  matchExpressions: [{ key, operator: "NotIn", values }],
});

describe("policyWarnings()", () => {
  test("names a label that no network has, and its effect", () => {
    expect(warnings(from(allBut("env", "dev")))).toEqual([
      'policy shop/db, ingress rule 1: no network has the label "env=dev", so namespaceSelector excludes none; correct it, or add it with `heddle network update`',
    ]);
  });

  test.each<[string, Selector]>([
    ['"team=ops", so namespaceSelector selects none', { matchLabels: { team: "ops" } }],
    ['"stage=dve", so namespaceSelector excludes none', allBut("stage", "dve")],
    ['"stage=test"; correct it', allBut("stage", "dev", "test")],
    [
      '"constructor", so namespaceSelector excludes',
      { matchExpressions: [{ key: "constructor", operator: "DoesNotExist" }] },
    ],
    ['no network is named "kube-system"', { matchLabels: { "kubernetes.io/metadata.name": "kube-system" } }],
    ["selects no network", { matchLabels: { stage: "prod", owner: "qa" } }],
    ["selects no node", { matchLabels: { "heddle.io/nodes": "all" } }],
    ["network vault is isolated", { matchLabels: { owner: "security" } }],
  ])("says of a namespaceSelector: %s", (text, selector) => {
    expect(warnings(from(selector))).toEqual([expect.stringContaining(text)]);
  });

  test("says that a named port matches no container, unless the destination is a pod", () => {
    const ports = [{ port: "http" }];
    const pods = { namespaceSelector: { matchLabels: { "heddle.io/cluster": "prod" } } };
    expect(warnings({ ingress: [{ from: [pods], ports }] })).toEqual([
      'policy shop/db, ingress rule 1: only pods have named ports, so port "http" allows no connection to a container; write its number',
    ]);
    expect(warnings({ egress: [{ to: [pods], ports }] })).toEqual([]);
    expect(warnings({ ingress: [{ ports }] }, "prod:shop")).toEqual([]);
  });

  test("judges a namespaceSelector of Kubernetes by the networks only if it names one", () => {
    const network = (name: string) => from({ matchLabels: { "heddle.io/network": name } });
    expect(warnings(from({ matchLabels: { team: "ops" } }), "prod:shop")).toEqual([]);
    expect(warnings(network("lab"), "prod:shop")).toEqual([]);
    expect(warnings(network("lba"), "prod:shop")).toEqual([
      expect.stringContaining('no network is named "lba"'),
    ]);
    expect(warnings(network("vault"), "prod:shop")).toEqual([expect.stringContaining("vault is isolated")]);
    expect(warnings(network("lab"))).toEqual([expect.stringContaining("write kubernetes.io/metadata.name")]);
  });

  test("warns when the policy's own network reaches no other", () => {
    expect(warnings(from({ matchLabels: { stage: "dev" } }), "vault")).toEqual([
      expect.stringContaining("network vault is isolated"),
    ]);
  });

  test.each([
    ["{{ .Values.app }}", "fill in the template"],
    ["$APP", "fill in the template"],
    ["*", "Exists"],
    ["web, api", "operator In"],
    ["web ", 'text "web "; check its spelling'],
  ])("warns of the value %j in either podSelector", (app, fix) => {
    const podSelector = { matchLabels: { app } };
    expect(warnings({ podSelector, egress: [{ to: [{ podSelector }] }] })).toEqual([
      expect.stringMatching(`spec.podSelector: .*${fix}`),
      expect.stringMatching(`egress rule 1: .*${fix}`),
    ]);
  });

  test.each<[string, Spec]>([
    ['label name "app=web"', { podSelector: { matchLabels: { "app=web": "" } } }],
    ["exclude each other", { podSelector: { matchLabels: { app: "web" }, ...allBut("app", "web") } }],
    [
      "exclude each other",
      {
        podSelector: {
          matchLabels: { app: "web" },
          matchExpressions: [{ key: "app", operator: "In", values: ["db"] }],
        },
      },
    ],
    ["add Egress to policyTypes", { policyTypes: ["Ingress"], egress: [{}] }],
  ])("says %s", (text, spec) => {
    expect(warnings(spec)).toEqual([expect.stringContaining(text)]);
  });

  test("is silent about selectors that can match", () => {
    for (const selector of [
      {},
      { matchLabels: { "heddle.io/nodes": "true" } },
      allBut("stage", "dev"),
      { matchLabels: { stage: "dev" } },
    ])
      expect(
        warnings({
          ...from(selector),
          podSelector: { matchLabels: { "com.docker.compose.service": "web_1" } },
        }),
      ).toEqual([]);
  });
});

describe("assertEffective()", () => {
  const check = (spec: Spec) => () =>
    assertEffective({
      apiVersion: "networking.k8s.io/v1",
      kind: "NetworkPolicy",
      metadata: { name: "p" },
      spec,
    });

  test.each<[string, Spec]>([
    ["add Ingress", { policyTypes: ["Egress"], ingress: [{}] }],
    ["Exists", { podSelector: { matchLabels: { app: "*" } } }],
    ["exclude each other", { podSelector: { matchLabels: { app: "web" }, ...allBut("app", "web") } }],
    ["fill in the template", { ingress: [{ from: [{ podSelector: allBut("app", "$APP") }] }] }],
  ])("refuses a policy that leaves a container open, and says %s", (text, spec) => {
    expect(check(spec)).toThrow(text);
  });

  test("accepts a value that only Docker allows, and a rule that allows too little", () => {
    expect(check({ podSelector: { matchLabels: { image: "nginx:1" } } })).not.toThrow();
    expect(check({ ingress: [{ from: [{ podSelector: { matchLabels: { app: "$APP" } } }] }] })).not.toThrow();
  });
});
