import { expect, test } from "vitest";
import { parseIp } from "../base/addr/index.ts";
import { readIgnoredRoutes } from "./ignored-routes.ts";
import { defineBgpPeer } from "./peer.ts";
import { peeringsOf } from "./peering.ts";

test("readIgnoredRoutes() returns one entry per prefix and peer", () => {
  const answer = `Table master4:
10.8.1.0/24          unicast [peer.tor 12:00:00.000] * (100) [AS65000i]
\tvia 10.1.0.1 on eth0
                     unreachable [peer.rr 12:00:01.000 from 10.1.5.2] (100) [i]
2001:db8:1234:5678::/64 unreachable [peer.rr 12:00:01.000 from 10.1.5.2] * (100) [i]`;
  const peers = [
    defineBgpPeer({ name: "tor", address: "10.1.0.1" }),
    defineBgpPeer({ name: "rr", address: "10.1.5.2" }),
  ];
  const peerings = peeringsOf(
    peers,
    { name: "a", zone: "", underlay: [parseIp("10.1.0.2")] },
    [],
    () => true,
  );
  expect(readIgnoredRoutes(answer.split("\n"), peerings)).toEqual([
    { to: "10.8.1.0/24", peer: "tor", reason: "host" },
    { to: "10.8.1.0/24", peer: "rr", reason: "unresolved" },
    { to: "2001:db8:1234:5678::/64", peer: "rr", reason: "unresolved" },
  ]);
});
