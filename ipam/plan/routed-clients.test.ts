import { expect, test } from "vitest";
import { changeNetwork, defineNetwork, type NetworkRecord } from "./network.ts";
import { routedClientsOf } from "./routed-clients.ts";

const created = defineNetwork({ name: "shop", pools: [{ cidr: "10.50.0.0/16" }] }, 0);
const earlier: NetworkRecord = { ...created, generation: 7 };

test("a new network follows Docker without a field, and one of an earlier release has no setting", () => {
  expect([created, earlier].map(routedClientsOf)).toEqual(["auto", "unset"]);
  expect(created).not.toHaveProperty("routedClients");
  expect(routedClientsOf(changeNetwork(earlier, { separate: true }))).toBe("unset");
});

test.each(["auto", "closed", "firewall"] as const)(
  "the setting %s applies once to every network",
  (setting) => {
    for (const network of [created, earlier, { ...earlier, routedClients: "closed" as const }]) {
      const changed = changeNetwork(network, { routedClients: setting });
      expect(routedClientsOf(changed)).toBe(setting);
      expect(changeNetwork(changed, { routedClients: setting })).toEqual(changed);
    }
  },
);

test("taking a setting back does not close a network of an earlier release", () => {
  const accepted = changeNetwork(earlier, { routedClients: "firewall" });
  expect(changeNetwork(accepted, { routedClients: null })).toEqual(earlier);
});
