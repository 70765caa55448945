import { describe, expect, test } from "vitest";
import { writtenPolicy } from "../test/fakes/random-policies.ts";
import { policyWords, policyYaml } from "./describe-policy.ts";
import { domainPatternsOf } from "./domain-names.ts";
import type { KubernetesPolicy } from "./kubernetes-form.ts";
import { policyOf } from "./policy-of.ts";
import { auditWarnings, policyWarnings } from "./policy-warnings.ts";
import { readPolicies } from "./read-policies.ts";
import { listedPolicy, readSpec, readStoredPolicy, storedPolicy } from "./stored-policy.ts";

const audit = { "heddle.io/mode": "audit" };
const byName = { to: [{ domainNames: ["example.org"] }] };
const readText = (text: string) => readPolicies([{ name: "file", text }]).policies[0] as KubernetesPolicy;

function read(metadata: string, spec = "{egress: [{to: [{domainNames: [example.org]}]}]}"): KubernetesPolicy {
  return readText(
    `apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata:\n  name: web\n  ${metadata}\nspec: ${spec}\n`,
  );
}

describe("the annotations of a file", () => {
  const all = `annotations: {owner: me, heddle.io/mode: audit, heddle.io/dns: allowed-names, heddle.io/egress: '[{"to":[{"domainNames":["example.net"]}]}]'}`;

  test("set the mode, limit queries and add egress rules; those of others are dropped", () => {
    const policy = read(all);
    expect(policyOf(policy)).toMatchObject({ isAudit: true, limitsQueries: true });
    expect(domainPatternsOf(policyOf(policy))).toEqual(["example.org", "example.net"]);
    expect(policy.metadata.annotations).not.toHaveProperty("owner");
    expect(read("annotations: {heddle.io/mode: enforce}").metadata).toEqual({
      name: "web",
      namespace: "default",
    });
  });

  test("are shown in words, and survive the YAML of `policy show`", () => {
    expect(policyWords(policyOf(read(all)))).toMatchObject({
      mode: expect.stringContaining("audit"),
      dns: expect.stringContaining("only"),
      egress: ["allows all traffic to the addresses of example.org", expect.stringContaining("example.net")],
    });
    expect(readText(policyYaml(read(all)))).toEqual(read(all));
  });

  test.each([
    ["annotations: {heddle.io/mode: Audit}", 'expected "audit" or "enforce"'],
    ["annotations: {heddle.io/mode: }", 'expected "audit" or "enforce"'],
    ["annotations: {heddle.io/dns: true}", 'expected "allowed-names"'],
    ["annotations: {heddle.io/audit: 'true'}", "no such annotation"],
    ["annotations: {Heddle.io/mode: audit}", "no such annotation"],
    ["annotations: {heddle/mode: audit}", "no such annotation"],
    ["annotations: {heddle.io/policy: {}}", "no such annotation"],
    ["labels: {heddle.io/mode: audit}", "move it to metadata.annotations"],
    ["annotations: {heddle.io/egress: example.org}", "expected JSON"],
    ["annotations: {heddle.io/egress: [{}]}", "expected JSON in quotes"],
    [
      `annotations: {heddle.io/egress: '[{}, {"to":[{"domainNames":["a:1"]}]}]'}`,
      "rule 2: expected a name without",
    ],
  ])("refuse %s", (metadata, advice) => {
    expect(() => read(metadata)).toThrow(new RegExp(`line 5: .*${advice}`));
  });

  test.each([
    ["{}", "heddle.io/dns has no effect"],
    ["{egress: [{ports: [{protocol: UDP, port: 53}]}]}", "it allows port 53"],
    ["{egress: [{to: [{domainNames: [db.shop.svc.cluster.local]}]}]}", "inside Kubernetes"],
  ])("warn of a limit of queries with %s", (spec, warning) => {
    const policy = read("annotations: {heddle.io/dns: allowed-names}", spec);
    expect(policyWarnings(policy, [])).toEqual([expect.stringContaining(warning)]);
  });
});

test("auditWarnings() names an enforced policy that leaves nothing to report", () => {
  const selecting = (app: string) => ({ podSelector: { matchLabels: { app } } });
  const trial = writtenPolicy("shop", "trial", { ...selecting("web"), egress: [byName] }, audit);
  expect(auditWarnings(trial, [trial, writtenPolicy("shop", "db", selecting("db"))])).toEqual([]);
  expect(auditWarnings(trial, [trial, writtenPolicy("shop", "closed", {})])).toEqual([
    expect.stringContaining("reports no ingress, because closed"),
  ]);
});

describe("the annotations of an object of Kubernetes", () => {
  const copy = (annotations: object, spec: object = { policyTypes: ["Egress"] }) =>
    listedPolicy("prod:shop", "web", readSpec({ metadata: { annotations }, spec }));

  test("give pods rules by name", () => {
    const policy = copy({ "heddle.io/egress": JSON.stringify([byName]) });
    expect(domainPatternsOf(policyOf(policy))).toEqual(["example.org"]);
    expect(readStoredPolicy(storedPolicy(policy))).toEqual(policy);
  });

  test("warn if Kubernetes' default leaves out the direction of those rules", () => {
    const policy = copy({ "heddle.io/egress": JSON.stringify([byName]) }, { policyTypes: ["Ingress"] });
    expect(policyWarnings(policy, [])).toEqual([expect.stringContaining("add Egress to policyTypes")]);
  });

  test("are reported if wrong, and the others stay in effect", () => {
    const policy = copy({ ...audit, "heddle.io/egress": "example.org" });
    expect(policyOf(policy)).toMatchObject({ isAudit: true, egress: [] });
    expect(policyWarnings(policy, [])).toEqual([expect.stringContaining("no effect of heddle.io/egress")]);
  });

  test("keep an unreadable policy in audit mode", () => {
    expect(policyOf(copy(audit, { future: true })).isAudit).toBe(true);
  });
});

describe("storedPolicy()", () => {
  const spec =
    "{egress: [{to: [{domainNames: [example.org]}]}, {to: [{domainNames: [example.net]}, {podSelector: {}}]}]}";
  const stored = (policy: KubernetesPolicy) => JSON.parse(JSON.stringify(storedPolicy(policy)));

  test.each([
    ["labels: {}", spec],
    ["annotations: {heddle.io/mode: audit}", spec],
    ["annotations: {heddle.io/dns: allowed-names}", "{egress: [{ports: [{port: dns}]}]}"],
  ])("keeps everything of a policy with %s", (metadata, written) => {
    const policy = read(metadata, written);
    expect(readStoredPolicy(stored(policy))).toEqual(policy);
  });

  test("leaves a policy without annotations as it is", () => {
    expect(stored(read("labels: {}", spec))).toEqual(read("labels: {}", spec));
  });

  test("reads the real policy from a record whose namespace and specification are substitutes", () => {
    const policy = read("annotations: {heddle.io/mode: audit}", spec);
    const real = { metadata: policy.metadata, spec: policy.spec };
    const annotations = { "heddle.io/policy": real, "heddle.io/spec": {} };
    const metadata = { name: policy.metadata.name, namespace: "audit~default", annotations };
    expect(readStoredPolicy({ ...policy, metadata, spec: {} })).toEqual(policy);
  });

  test("reads named ports from a record whose specification lacks them", () => {
    const policy = read("labels: {}", "{egress: [{ports: [{port: dns}]}]}");
    const metadata = { ...policy.metadata, annotations: { "heddle.io/spec": policy.spec } };
    expect(readStoredPolicy({ ...policy, metadata, spec: { egress: [] } })).toEqual(policy);
  });
});
