import { expect, test } from "vitest";
import { parseCidr, parseIp } from "../../base/addr/index.ts";
import { planPeers } from "./plan-peers.ts";

const one = parseCidr("10.0.1.0/24");
const two = parseCidr("10.0.2.0/24");
const relay = { publicKey: "relay", allowed: [one, two], keepaliveSeconds: 25, receivedBytes: 0 };

test("moves a prefix without touching the peer that had it", () => {
  const moved = { publicKey: "direct", allowed: [two] };
  expect(planPeers([{ ...relay, allowed: [one] }, moved], [relay])).toMatchObject([
    { ...moved, replacesAllowed: false },
  ]);
});

test("changes nothing on a device in the desired state", () => {
  expect(planPeers([relay], [relay])).toEqual([]);
});

test("ends the keepalive of an idle peer, and restores it", () => {
  expect(planPeers([{ ...relay, isIdle: true }], [relay])).toMatchObject([{ keepaliveSeconds: 0 }]);
  expect(planPeers([relay], [{ ...relay, keepaliveSeconds: 0 }])).toMatchObject([{ keepaliveSeconds: 25 }]);
});

test("removes prefixes and peers that have left the fabric", () => {
  expect(planPeers([{ ...relay, allowed: [one] }], [relay])).toMatchObject([
    { allowed: [one], replacesAllowed: true },
  ]);
  expect(planPeers([], [relay])).toEqual([{ publicKey: "relay", isRemoved: true }]);
});

test("recreates a peer with its prefixes and its endpoint", () => {
  const endpoint = { ip: parseIp("203.0.113.2"), port: 1 };
  expect(planPeers([{ ...relay, needsReset: true }], [{ ...relay, endpoint }])).toEqual([
    { publicKey: "relay", isRemoved: true },
    { publicKey: "relay", allowed: [one, two], replacesAllowed: false, keepaliveSeconds: 25, endpoint },
  ]);
});
