import { expect, test } from "vitest";
import type { NetworkRecord } from "../../../ipam/index.ts";
import { readSwarmNetworks, type SwarmEngine } from "./engine-swarm.ts";
import { configName } from "./plan.ts";

const config = configName({ name: "shop", labels: {} } as NetworkRecord);
const engine: SwarmEngine = {
  read: () => Promise.reject(new Error("the test needs no services")),
  listNetworks: async () => [],
};

test.each([
  { driver: "", configFrom: config, found: config },
  { driver: "", configFrom: `${config}.17`, found: `${config}.17` },
  { driver: "", configFrom: `${config}-old`, found: undefined },
  { driver: "", configFrom: "lan-config", found: undefined },
  { driver: "", configFrom: undefined, found: undefined },
  { driver: "macvlan", configFrom: config, found: undefined },
])("a network that Swarm has yet to allocate is Heddle's only by its configuration: %j", async (each) => {
  const { driver, configFrom, found } = each;
  const listed = { id: "1", name: "shop", driver, ipamDriver: "", endpoints: [], addresses: [] };
  const networks = [{ ...listed, isOfSwarm: true as const, ...(configFrom && { configFrom }) }];
  const [network] = await readSwarmNetworks(engine, networks, ["shop"], () => false);
  expect(network).toMatchObject({ name: "shop" });
  expect(network?.config).toBe(found);
});
