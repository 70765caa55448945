import * as fc from "fast-check";
import { expect, test } from "vitest";
import { printable } from "../../../base/files/index.ts";
import { assertNoRegistrarMeta, defaultAgentLimits, planService } from "../../../registry/index.ts";
import { kubernetesService } from "../../../test/fixtures/kubernetes-service.ts";
import type { KubernetesService } from "../client/objects/service.ts";
import { planCatalog } from "./catalog-entries.ts";

function plan(services: readonly KubernetesService[], hasAcl = false) {
  const { entries, notices } = planCatalog(services, () => !hasAcl);
  const warnings = notices.filter(({ type }) => type === "Warning").map(({ message }) => message);
  return { entries, notices, warnings, names: entries.map(({ service, name }) => `${service.key} ${name}`) };
}

const named = (key: string, name: string) =>
  kubernetesService(key, { annotations: { "service-name": name } });

test("annotations set the name, tags, default port and metadata", () => {
  const annotations = {
    "service-name": " Web\n",
    "service-tags": "v2,\n rule=a\\,b,,",
    "service-port": "metrics",
    "service-meta-team": "sales",
    "service-meta-heddle-subset": "4",
  };
  expect(plan([kubernetesService("shop/front", { annotations })])).toMatchObject({
    entries: [
      {
        name: "web",
        tags: ["v2", "rule=a,b"],
        port: "metrics",
        meta: { team: "sales", "heddle-subset": "4" },
      },
    ],
    warnings: [],
  });
});

test("of two Services with one default name, the older keeps it, and no annotation takes it", () => {
  const { names, warnings } = plan([
    kubernetesService("b-c/a", { year: 2022 }),
    kubernetesService("c/a-b", { year: 2021 }),
    named("x/y", "a-b-c"),
  ]);
  expect(names).toEqual(["x/y y-x", "c/a-b a-b-c"]);
  expect(warnings).toEqual([
    "heddle.io/service-name is ignored: a-b-c is the name of c/a-b; choose another",
    "not in Heddle's catalog: c/a-b has the name a-b-c; set heddle.io/service-name",
  ]);
});

test("namespaces that both ask for a name share it, and learn of each other", () => {
  expect(plan([named("a/web", "web"), named("b/web", "web")]).notices.map(({ message }) => message)).toEqual([
    "in Heddle's catalog as web, together with b/web",
    "in Heddle's catalog as web, together with a/web",
  ]);
});

test("with ACLs, a name must end in its namespace", () => {
  expect(plan([named("shop/a", "vault"), named("shop/b", "web-shop")], true).names).toEqual([
    "shop/a a-shop",
    "shop/b web-shop",
  ]);
});

test.each([
  ["service-name", "consul", "Heddle's servers have the name"],
  ["service-name", "0123456789abcdef.policy-peers", "is no DNS label"],
  ["service-port", "grpc", 'no port with the name "grpc"'],
  ["service-tags", "a\nb", "line break"],
  ["service-tags", "a,".repeat(256), "more than 255 tags"],
  ["service-tag", "a", "it is unknown"],
  ["service-meta-a.b", "c", "only letters"],
  ["service-meta-heddle-container", "abc", "reserved"],
  ["service-meta-heddle-virtual-advertise", "true", "reserved"],
  ["service-meta-kubernetes-namespace", "other", "reserved"],
  ["service-meta-long", "x".repeat(513), "longer than 512 bytes"],
])("the annotation %s is ignored and reported (%#)", (annotation, value, message) => {
  expect(plan([kubernetesService("shop/web", { annotations: { [annotation]: value } })])).toMatchObject({
    entries: [{ name: "web-shop", tags: [], meta: {}, port: "http" }],
    warnings: [expect.stringContaining(message)],
  });
});

test.each([
  [kubernetesService("shop/web", { sync: "yes" }), 'set it to "true"'],
  [kubernetesService("shop/web", { spec: { type: "ExternalName" } }), "has no endpoints"],
  [kubernetesService(`shop/${"w".repeat(60)}`), "longer than 63"],
])("a Service that cannot be synced is reported (%#)", (service, message) => {
  expect(plan([service])).toMatchObject({ entries: [], warnings: [expect.stringContaining(message)] });
});

test("any annotations yield an entry that the agent accepts, and printable messages", async () => {
  const metaKey = fc.oneof(
    fc.constantFrom("heddle-source", "heddle-provides", "__proto__", "team"),
    fc.string(),
  );
  const key = fc.oneof(
    fc.constantFrom("service-name", "service-tags", "service-port"),
    metaKey.map((each) => `service-meta-${each}`),
  );
  const value = fc.oneof(fc.string(), fc.constantFrom("\ud800", "a\u001b[2J", "é".repeat(300)));
  await fc.assert(
    fc.property(fc.dictionary(key, value), (annotations) => {
      const { entries, warnings } = plan([kubernetesService("shop/web", { annotations })]);
      expect(entries).toHaveLength(1);
      for (const { name, tags, meta } of entries) {
        assertNoRegistrarMeta({ name, meta });
        expect(planService("n1", { name, tags, meta }, defaultAgentLimits).service.meta).toEqual(meta);
      }
      expect(warnings.map(printable)).toEqual(warnings);
    }),
  );
});

test("no Service gets a name with the prefix of a tenant", () => {
  const services = [kubernetesService("prod/physics"), named("lab/physics", "simulator")];
  const { entries, notices } = planCatalog(services, () => true, new Set(["physics"]));
  expect(entries.map(({ name }) => name)).toEqual(["simulator"]);
  expect(notices).toContainEqual(
    expect.objectContaining({ reason: "NotSynced", message: expect.stringContaining("prefix of a tenant") }),
  );
});
