/**
 * The defaults that close a network: to the hosts' own bridges, to routed clients, and to the metadata services of clouds.
 *
 * A stored record has only the operator's choices. The defaults are added where it is read, by agents and by the API, so they
 * hold for a network however it was made. They begin with the fabric's level 11, because they can end traffic of release 0.10.0.
 */
import type { NetworkRecord } from "./network.ts";

export function withClosedDefaults(network: NetworkRecord): NetworkRecord {
  return { ...network, separate: network.separate ?? true, closedByDefault: true };
}
