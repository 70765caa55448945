import { expect, test } from "vitest";
import { parseCidr, parseIp } from "../../base/addr/index.ts";
import { type OpeningFacts, routedOpenings } from "./routed-openings.ts";

const pools = [parseCidr("10.50.0.0/16"), parseCidr("fd50::/64")];

function factsWith(option: string, value: string): OpeningFacts {
  const port = { protocol: "tcp", hostPort: 8080, ip: parseIp("10.50.0.2"), port: 80 } as const;
  return {
    networks: [{ name: "shop", pools, routedClients: "auto" }],
    dockerNetworks: [
      { id: "a", network: "shop", bridgeOptions: { [`com.docker.network.bridge.${option}`]: value } },
    ],
    endpoints: [{ networkId: "a", ports: [port] }],
    allowsDirectRouting: () => false,
  };
}

test("nat-unprotected opens only its own family", () => {
  expect(routedOpenings(factsWith("gateway_mode_ipv6", "nat-unprotected"))).toEqual([{ to: "fd50::/64" }]);
});

test("a trusted interface opens the container's port, and an impossible name opens nothing", () => {
  expect(routedOpenings(factsWith("trusted_host_interfaces", "@set:*::much-too-long-a-name:wg0"))).toEqual([
    { to: "10.50.0.2/32", port: { protocol: "tcp", number: 80 }, from: "wg0" },
  ]);
});

test("no option opens a network with the setting closed", () => {
  const facts = factsWith("gateway_mode_ipv4", "nat-unprotected");
  const networks = [{ name: "shop", pools, routedClients: "closed" as const }];
  expect(routedOpenings({ ...facts, networks, allowsDirectRouting: () => true })).toEqual([]);
});
