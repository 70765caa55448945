import { expect, test } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import type { PublishedPort } from "../../../overlay/index.ts";
import { MemoryStore } from "../../../store/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { twoTenants } from "../../../test/fixtures/tenancy.ts";
import { PortHolds, portHoldLimits } from "./port-holds.ts";

const { portHoldMs, heldPortsMax } = portHoldLimits;
const portAt = (ip: string, hostPort = 8080): PublishedPort => ({
  protocol: "tcp",
  hostPort,
  ip: parseIp(ip),
  port: 80,
});
const ofPhysics = portAt("10.60.0.2");

async function node() {
  const clock = new ManualClock();
  const journal = new MemoryStore({ clock });
  const state = { tenancy: twoTenants(), published: [] as PublishedPort[] };
  const open = () =>
    PortHolds.open({ journal, clock, tenancy: () => state.tenancy, published: () => state.published });
  let holds = await open();
  const publish = (...ports: PublishedPort[]) => {
    state.published = ports;
    return holds.follow();
  };
  const isFree = (network: string, hostPort?: number, ofService?: string) =>
    !holds.reservedPorts(network, () => ofService)(portAt("0.0.0.0", hostPort));
  const reboot = async () => {
    state.published = [];
    holds = await open();
  };
  return { clock, state, publish, isFree, reboot };
}

test("the port of a tenant's container passes to another tenant only after the holding time", async () => {
  const { clock, publish, isFree } = await node();
  await publish(ofPhysics);
  expect(isFree("genomics")).toBe(false);
  await publish();
  expect(["physics", "genomics", "default"].map((network) => isFree(network))).toEqual([true, false, true]);
  expect(isFree("genomics", 8081)).toBe(true);
  await clock.advance(portHoldMs);
  expect(isFree("genomics")).toBe(true);
});

test("a tenant gets its port back after a reboot, although the operator has registered a service there since", async () => {
  const { clock, publish, isFree, reboot } = await node();
  await publish(ofPhysics);
  await reboot();
  expect([8080, 8081].map((port) => isFree("physics", port, "a service"))).toEqual([true, false]);
  await clock.advance(portHoldMs);
  expect(isFree("physics", 8080, "a service")).toBe(false);
});

test("a tenant gets neither the operator's port at once, nor its predecessor's", async () => {
  const { state, publish, isFree } = await node();
  await publish(ofPhysics, portAt("10.9.0.2", 443));
  await publish();
  state.tenancy = twoTenants(undefined, 2);
  expect([isFree("physics"), isFree("physics", 443)]).toEqual([false, false]);
});

test("after a reboot, a port waits for its previous owner", async () => {
  const { clock, publish, isFree, reboot } = await node();
  await publish(ofPhysics);
  await clock.advance(10 * portHoldMs);
  await reboot();
  expect([isFree("physics"), isFree("genomics")]).toEqual([true, false]);
});

test("a tenant that uses many ports in turn holds only the latest ones", async () => {
  const { publish, isFree } = await node();
  for (let n = 0; n <= heldPortsMax; n++) await publish(portAt("10.60.0.2", 1000 + n));
  await publish();
  expect([isFree("genomics", 1000), isFree("genomics", 1001)]).toEqual([true, false]);
});
