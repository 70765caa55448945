/**
 * Every kind of hop, in the order in which a packet passes it. The nodes of both ends judge the same list, each from its
 * own facts. A further kind is one entry here.
 */
import type { HopKind } from "../hop.ts";
import { bgp, learnedRoute } from "./bgp.ts";
import { health, interfaceHop, name, peer, policy, server } from "./ends.ts";
import { gateway } from "./gateway.ts";
import { answer, connections, conntrack, container, firewall, size, underlay } from "./packets.ts";
import { fdb, mtu, nat, neighbour, pathHop, route } from "./path.ts";
import { everyInstance, service, serviceAnswer } from "./service.ts";

export const hopKinds: readonly HopKind[] = [
  server,
  interfaceHop,
  peer,
  name,
  health,
  service,
  policy,
  gateway,
  pathHop,
  bgp,
  learnedRoute,
  route,
  neighbour,
  fdb,
  mtu,
  nat,
  connections,
  conntrack,
  firewall,
  underlay,
  container,
];

/** The sender judges these last, after the hops of the receiver. */
export const probeKinds: readonly HopKind[] = [answer, size, everyInstance, serviceAnswer];
