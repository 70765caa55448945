import { expect, test } from "vitest";
import { parseCidr, parseIp } from "../../../base/addr/index.ts";
import { type IpamFacts, ipamComponent } from "./ipam-component.ts";

const pool = parseCidr("10.9.0.0/24");
const block = parseCidr("10.9.0.0/26");
const other = parseCidr("10.9.0.64/26");
const lease = (ip: string) => ({
  network: "web",
  ip: parseIp(ip),
  pool,
  owner: { containerId: "c1", ifname: "eth0" },
  epoch: 4,
  allocatedAtMs: 0,
  isStatic: false,
});

function facts(leases: readonly string[]): IpamFacts {
  return {
    unclaimedLeases: () => [],
    epoch: () => 4,
    fenceStatus: () => ({ kind: "open", epoch: 4, untilMs: 1000 }),
    leases: () => leases.map(lease),
    leaseTime: () => ({ leftMs: 1000, lengthMs: 1000 }),
    remains: () => ({ blocks: [], leases: [] }),
    shortages: () => [],
    status: () => [
      { network: "web", pool, blocks: [block], capacity: 64, used: 1, quarantined: 0, free: 63 },
    ],
  };
}

test.each([
  ["everything is claimed", ["10.9.0.1"], [block, other], undefined],
  ["the servers' claims are unknown", ["10.9.0.1"], undefined, undefined],
  ["the block belongs to another node or to none", ["10.9.0.1"], [other], [block]],
  ["a static address is claimed", ["10.9.0.77"], [block, parseCidr("10.9.0.77/32")], undefined],
  ["a static address is not claimed", ["10.9.0.77"], [block], ["10.9.0.77"]],
] as const)("when %s", (_what, leases, claimed, unclaimed) => {
  const { state, details } = ipamComponent(facts(leases), claimed);
  expect(state).toBe(unclaimed ? "degraded" : "ok");
  expect((details as { unclaimed?: unknown }).unclaimed).toEqual(unclaimed);
});

test("the blocks of a removed network are no problem, but its containers are", () => {
  const blocks = [{ cidr: block } as never];
  const empty = ipamComponent({ ...facts([]), remains: () => ({ blocks, leases: [] }) }, []);
  expect(empty.state).toBe("ok");
  const remains = () => ({ blocks, leases: [lease("10.9.0.1")] });
  const { problems } = ipamComponent({ ...facts(["10.9.0.1"]), remains }, []);
  expect(problems).toMatchObject([{ code: "network-removed", summary: expect.stringContaining("(web)") }]);
});

test("the row warns when half of the node lease has passed without a renewal", () => {
  const dayMs = 24 * 3600_000;
  const row = (leftMs: number) =>
    ipamComponent({ ...facts([]), leaseTime: () => ({ leftMs, lengthMs: 14 * dayMs }) }, undefined);
  expect(row(7 * dayMs + 1).state).toBe("ok");
  expect(row(7 * dayMs).problems).toMatchObject([
    { code: "lease-ending", summary: expect.stringContaining("ends in 7 days") },
  ]);
});
