import { expect, test } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import type { Announced } from "../../../daemon/process/status/shares.ts";
import { listAnnouncements, publicAddressesComponent } from "./announcements.ts";

const address = parseIp("192.0.2.200");

function rowOf(report: Partial<Announced>, { healthy = ["h1"], isLasting = true } = {}) {
  const addresses = listAnnouncements({
    owners: new Map([[address, "service/web"]]),
    reports: new Map([["h1", { lan: [], standby: [], bgp: [], obstacles: [], ...report }]]),
    healthyNodes: () => healthy,
  });
  return publicAddressesComponent({
    addresses,
    isLasting: () => isLasting,
    refusals: new Map(),
    exhausted: [],
  });
}

const obstacle = { address, reason: "has no router; add one", fix: "add one", isConflict: false };

test("an address that one node announces is ok, whatever keeps others from it", () => {
  expect(rowOf({ lan: [address], obstacles: [obstacle] })).toMatchObject({
    state: "ok",
    summary: "1 of 1 address announced",
  });
});

test("a failover raises no alarm", () => {
  expect(rowOf({ standby: [address] }, { isLasting: false }).state).toBe("ok");
});

test.each([
  [{}, [], "no node has a healthy IPv4 instance"],
  [{}, ["old"], "node old has a healthy instance, but does not offer it"],
  [{ standby: [address] }, ["h1"], "a node without contact to the servers answers for it"],
  [{ obstacles: [obstacle] }, ["h1"], "node h1 has no router"],
  [{ lan: [address], obstacles: [{ ...obstacle, isConflict: true }] }, ["h1"], "is in conflict"],
])("the row names the cause and a fix: %j %j", (report, healthy, cause) => {
  const row = rowOf(report, { healthy });
  expect(row.state).toBe("degraded");
  expect(row.problems?.[0]).toMatchObject({
    summary: expect.stringContaining(cause),
    fix: expect.not.stringContaining("see the log"),
  });
});

test("the name of a service is quoted, and writes no fix", () => {
  const refusals = new Map([["service/a; run `b`\n", { summary: "it is taken", fix: "choose another one" }]]);
  const row = publicAddressesComponent({ addresses: [], isLasting: () => true, refusals, exhausted: [] });
  expect(row.problems).toMatchObject([
    {
      summary: String.raw`"service/a; run \u0060b\u0060\n" is refused an address: it is taken`,
      fix: "choose another one",
    },
  ]);
});
