/** The prefixes that count as announced, where a node has several sessions. test/long/frr.test.ts has a single router. */
import { expect, test } from "vitest";
import { type Family, parseCidr } from "../../../base/addr/index.ts";
import type { BgpSession } from "../../../bgp/index.ts";
import { bgpComponent } from "./bgp-component.ts";

const block = parseCidr("fd20::/122");
const routers = ["10.1.0.1", "fd01::1"];

function session(address: string, ...agreed: readonly Family[]): BgpSession {
  const families = agreed.map((family) => ({ family, announced: 1, learned: 0, nextHop: "own" }));
  return { peer: "p", address, as: 65_000, isEstablished: true, state: "Established", sinceMs: 1, families };
}

test.each([
  ["a second session with the router carries it", session("fd01::1", 6), true, true],
  ["only a mesh carries it, and outside clients need it", session("10.1.0.12", 4, 6), true, false],
  ["only a mesh carries it, and only nodes need it", session("10.1.0.12", 4, 6), false, true],
])("an IPv6 block beside a session for IPv4, if %s", (_, other, needsRouter, isAnnounced) => {
  const status = { sessions: [session("10.1.0.1", 4), other], peerings: [], ignored: [] };
  expect(bgpComponent(status, { offered: [{ cidr: block, needsRouter }], routers })).toMatchObject(
    isAnnounced
      ? { state: "ok", details: { announced: [block] } }
      : { state: "degraded", details: { announced: [], unannounced: [block] } },
  );
});
