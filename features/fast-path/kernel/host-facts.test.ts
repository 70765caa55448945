import { expect, test } from "vitest";
import type { Kernel, Link, TrafficControl } from "../../../kernel/index.ts";
import type { FirewallWatch } from "./firewall-watch.ts";
import { readHostFacts } from "./host-facts.ts";

const ownProgram = 1;
const link = { index: 7, name: "heddle0" } as Link;
const firewall = { unknownRules: [] } as unknown as FirewallWatch;
const plainHost = { hasXdp: false, tcx: [ownProgram], stack: [] as string[], bridgeCalls: "0" };

test.each([
  ["an XDP program", { hasXdp: true }],
  ["a tcx program", { tcx: [ownProgram, 2] }],
  ["a program for netfilter", { stack: ["guard"] }],
  ["br_netfilter", { bridgeCalls: "1" }],
])("the facts are outdated when %s comes or goes, which Linux does not announce", async (_, change) => {
  let host = plainHost;
  const kernel = {
    links: async () => [link],
    addresses: async () => [],
    sysctl: async ([group]: string[]) => (group === "bridge" ? host.bridgeCalls : "1"),
  } as unknown as Kernel;
  const control = {
    qdiscs: () => [],
    stackPrograms: () => host.stack,
    programIds: () => host.tcx,
    wiring: () => ({ hasXdp: host.hasXdp, callsNetfilter: false }),
  } as unknown as TrafficControl;
  const read = async () => {
    const facts = await readHostFacts(kernel, control, firewall, [], (id) => id === ownProgram);
    facts.hasOtherPrograms(link);
    facts.areBridgesFiltered();
    return facts;
  };
  const before = await read();
  expect(await before.isCurrent()).toBe(true);
  host = { ...plainHost, ...change };
  expect(await before.isCurrent()).toBe(false);
  const during = await read();
  expect(await during.isCurrent()).toBe(true);
  host = plainHost;
  expect(await during.isCurrent()).toBe(false);
});
