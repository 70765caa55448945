import { expect, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import type { FabricNetwork } from "../../overlay/index.ts";
import { byNetworks, type PolicyParty } from "./policy.ts";

const ip = parseIp("10.1.1.2");
const outside: PolicyParty = { kind: "outside", ip };
const node: PolicyParty = { kind: "node", ip };

function inside(name: string, policy: FabricNetwork["policy"]): PolicyParty {
  return { kind: "container", ip, network: { name, policy } };
}

test.each<[string, PolicyParty, PolicyParty, boolean, string]>([
  ["one internal network", inside("a", "internal"), inside("a", "internal"), true, "reach each other"],
  ["two isolated networks", inside("a", "isolated"), inside("b", "isolated"), false, "network a is isolated"],
  [
    "an open and an isolated one",
    inside("a", "open"),
    inside("b", "isolated"),
    false,
    "network b is isolated",
  ],
  ["two open networks", inside("a", "open"), inside("b", "open"), true, "a and b are open"],
  ["internal to outside", inside("a", "internal"), outside, false, "network a is internal"],
  ["isolated to outside", inside("a", "isolated"), outside, true, "outside of the fabric"],
  ["a node to an internal network", node, inside("a", "internal"), true, "nodes reach every container"],
])("%s", (_, from, to, isAllowed, text) => {
  const decision = byNetworks({ side: "sender", from, to });
  expect(decision?.rule).toContain(text);
  expect(decision?.fix === undefined).toBe(isAllowed);
  expect(byNetworks({ side: "receiver", from, to })).toBeUndefined();
});

test.each(["isolated", "internal"] as const)(
  "the fix for a service beyond an %s network does not open networks",
  (policy) => {
    const question = { side: "sender", from: inside("a", policy), to: inside("b", "isolated") } as const;
    expect(byNetworks(question)?.fix).toContain("--policy open");
    expect(byNetworks({ ...question, isService: true })?.fix).toMatch(/^start an instance(?!.*open)/);
  },
);

test("the advice for a tenant is a shared network, and never an open or a further one", () => {
  const ofTenant = (name: string): PolicyParty => ({
    kind: "container",
    ip,
    network: { name, policy: "isolated", labels: { "heddle.io/tenant": name } },
  });
  const decide = (to: PolicyParty) => byNetworks({ side: "sender", from: ofTenant("a"), to });
  expect(decide(inside("common", "shared"))).toEqual({ rule: expect.stringContaining("is shared") });
  for (const to of [ofTenant("b"), inside("lab", "open")])
    expect(decide(to)).toEqual({
      rule: "tenant a reaches only its own network and shared ones",
      fix: expect.stringContaining("--policy shared"),
    });
});
