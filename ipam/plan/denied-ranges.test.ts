import { expect, test } from "vitest";
import { parseCidr } from "../../base/addr/index.ts";
import { tenantLabel } from "../../base/tenancy/index.ts";
import { withClosedDefaults } from "./closed-defaults.ts";
import { deniedRanges } from "./denied-ranges.ts";
import { changeNetwork, defineNetwork, type NetworkSpec } from "./network.ts";

const define = (more: Partial<NetworkSpec>) =>
  defineNetwork({ name: "lab", pools: [{ cidr: "10.1.0.0/16" }], ...more }, 0);
const standIn = [parseCidr("192.0.2.10/32")];

test("changeNetwork() adds denied ranges and takes them back, and leaves no empty field", () => {
  const denying = changeNetwork(define({ deny: ["fd00:9::/32"] }), { deny: ["192.168.0.0/16"] });
  expect(denying.deny).toEqual(["192.168.0.0/16", "fd00:9::/32"]);
  expect(changeNetwork(denying, { separate: true }).deny).toEqual(denying.deny);
  expect(changeNetwork(denying, { removeDeny: denying.deny ?? [] })).toStrictEqual(define({}));
});

test.each([
  ["deny", { labels: { [tenantLabel]: "lab" } }],
  ["denyExceptDns", {}],
] as const)("a network has the metadata addresses in %s, until the operator allows them", (field, spec) => {
  const network = define(spec);
  const allowed = changeNetwork(network, { allowMetadata: true });
  const closed = changeNetwork(allowed, { allowMetadata: false });
  const none = { deny: [], denyExceptDns: [] };
  const denied = { ...none, [field]: standIn };
  const all = [network, allowed, closed].map(withClosedDefaults);
  expect(all.map((each) => deniedRanges(each, standIn))).toEqual([denied, none, denied]);
});

test("until the upgrade is finished, only a tenant's network denies the metadata addresses", () => {
  const all = [define({}), define({ labels: { [tenantLabel]: "lab" } })];
  expect(all.map((each) => Object.values(deniedRanges(each, standIn)).flat())).toEqual([[], standIn]);
});

test.each<[Partial<NetworkSpec>, string]>([
  [{ deny: ["campus"] }, "campus"],
  [{ deny: Array.from({ length: 65 }, (_, i) => `192.168.${i}.0/24`) }, "at most 64 ranges"],
  [{ separate: false, labels: { [tenantLabel]: "lab" } }, "always separate"],
  [{ policy: "shared", labels: { [tenantLabel]: "lab" } }, "cannot be shared"],
])("defineNetwork() refuses a wrong denial (%#)", (spec, cause) => {
  expect(() => define(spec)).toThrow(cause);
});
