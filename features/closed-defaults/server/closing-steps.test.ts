import { expect, test } from "vitest";
import type { NetworkRecord } from "../../../ipam/index.ts";
import { examplesMax } from "../closing-flows.ts";
import { closingSteps } from "./closing-steps.ts";

async function planFor(destinations: number, set?: string) {
  const network = {
    name: "lab",
    labels: { "heddle.io/tenant": "lab" },
    generation: 1_000_000,
  };
  const flows = Array.from({ length: destinations }, (_, index) => ({
    network: "lab",
    way: "site",
    from: "10.60.0.2",
    to: `192.168.1.${index + 1}`,
    port: "80/tcp",
  }));
  const ask = async () => new Map([["h1", { json: JSON.stringify(flows) }]]);
  return (await closingSteps([network as unknown as NetworkRecord], ask, () => set)).join("\n");
}

test("the command that keeps a tenant's flows has their destinations", async () => {
  expect(await planFor(2)).toContain("`heddle network update lab --allow 192.168.1.1/32 192.168.1.2/32`:");
});

test("the plan asks for ranges if a node may have left out destinations", async () => {
  expect(await planFor(examplesMax)).toContain("--allow CIDR`, with the ranges of its destinations");
});

test("a declared network is kept in its set's file, because the servers would undo the command", async () => {
  expect(await planFor(1, "site")).toContain(
    "first add `allow: [192.168.1.1/32]` to it in the file of the set site, and run `heddle apply`:",
  );
});
