import { expect, test } from "vitest";
import { parseIp, parseIpRange } from "../../../../base/addr/index.ts";
import { kubernetesService, type ServiceFields } from "../../../../test/fixtures/kubernetes-service.ts";
import {
  type BalancedService,
  claimOrder,
  isOurs,
  type PublicFacts,
  planClaim,
} from "./plan-load-balancer.ts";

const facts = (owners: Record<string, string> = {}): PublicFacts => ({
  ranges: [parseIpRange("192.0.2.10-192.0.2.20")],
  records: new Map(Object.entries(owners).map(([ip, owner]) => [parseIp(ip), { owner }])),
  ofOwner: (owner) => Object.keys(owners).flatMap((ip) => (owners[ip] === owner ? parseIp(ip) : [])),
});
const balancer = ({ spec, ...fields }: ServiceFields = {}) =>
  kubernetesService("shop/web", { ...fields, spec: { type: "LoadBalancer", ...spec } }) as BalancedService;
const wishing = (text: string) => balancer({ annotations: { "load-balancer-ips": text } });
const published = balancer({ ingress: [{ ip: "192.0.2.11" }] });

test("the annotation or spec.loadBalancerIP names the wished address", () => {
  const wish = { families: [4], wished: ["192.0.2.12"] };
  expect(planClaim(wishing(" 192.0.2.12\n"), "me", facts())).toEqual({ wish });
  expect(planClaim(balancer({ spec: { loadBalancerIP: "192.0.2.12" } }), "me", facts())).toEqual({ wish });
});

test("the address in the status is adopted only if it is free and the Service holds no other", () => {
  const wished = (owners?: Record<string, string>) => planClaim(published, "me", facts(owners)).wish.wished;
  expect(wished()).toEqual(["192.0.2.11"]);
  expect(wished({ "192.0.2.11": "other" })).toEqual([]);
  expect(wished({ "192.0.2.15": "me" })).toEqual([]);
});

test("published addresses are claimed before wished ones, and these before any other", () => {
  expect([published, wishing("192.0.2.11"), balancer()].map(claimOrder)).toEqual([0, 1, 2]);
});

test.each([
  ["192.0.2.300", "is no IP address"],
  ["192.0.2.12,192.0.2.13", "two addresses of one family"],
  ["2001:db8::1", "has no IPv6"],
])("with the wish %s, a Service keeps its address and gets no new one", (text, message) => {
  const mistake = expect.stringContaining(message);
  expect(planClaim(wishing(text), "me", facts())).toMatchObject({ wish: { families: [] }, mistake });
  expect(planClaim(wishing(text), "me", facts({ "192.0.2.15": "me" })).wish.families).toEqual([4]);
});

test("PreferDualStack omits a family without a range; RequireDualStack claims it", () => {
  const families = (ipFamilyPolicy: string) =>
    planClaim(balancer({ spec: { ipFamilies: ["IPv6", "IPv4"], ipFamilyPolicy } }), "me", facts()).wish
      .families;
  expect(families("PreferDualStack")).toEqual([4]);
  expect(families("RequireDualStack")).toEqual([6, 4]);
});

test("a Service without a class is left alone without ranges, when switched off, or if another controller serves it", () => {
  expect(isOurs(published, "me", facts(), true)).toBe(true);
  expect(isOurs(published, "me", facts(), false)).toBe(false);
  expect(isOurs(balancer(), "me", { ...facts(), ranges: [] }, true)).toBe(false);
  for (const entry of [{ ip: "198.51.100.1" }, { hostname: "lb.example.org" }])
    expect(isOurs(balancer({ ingress: [entry] }), "me", facts(), true)).toBe(false);
  // Its range was removed, so it needs a new address.
  expect(
    isOurs(balancer({ ingress: [{ ip: "198.51.100.1" }] }), "me", facts({ "198.51.100.1": "me" }), true),
  ).toBe(true);
});
