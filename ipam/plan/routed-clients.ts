/**
 * Whether machines outside of the fabric reach a network's containers by a route.
 *
 * The default must tell a new network from one of an earlier release, which stays as it is. The generation carries the
 * default, and only the other two settings are stored as a field.
 */
import { firstGeneration } from "../../base/tenancy/index.ts";

/**
 * - `auto`: closed, unless BGP announces the network or an option of Docker opens it.
 * - `closed`: closed in any case.
 * - `firewall`: only the hosts' firewalls decide.
 */
export const routedClientSettings = ["auto", "closed", "firewall"] as const;
export type RoutedClients = (typeof routedClientSettings)[number];

export interface RoutedClientFields {
  readonly routedClients?: Exclude<RoutedClients, "auto">;
  /** Increases with each change. A recovery keeps the copy with the highest. */
  readonly generation?: number;
  readonly closedByDefault?: true;
}

/** `unset` is a network of an earlier release, for which the operator has not chosen. It acts like `firewall` until the upgrade is finished. */
export function routedClientsOf({
  routedClients,
  generation = 0,
  closedByDefault,
}: RoutedClientFields): RoutedClients | "unset" {
  return routedClients ?? (closedByDefault || generation >= firstGeneration ? "auto" : "unset");
}

/** `null` takes back `closed` or `firewall`, so that the network has its previous setting again. */
export function withRoutedClients<Network extends RoutedClientFields>(
  network: Network,
  setting: RoutedClients | null | undefined,
): Network {
  if (setting === undefined) return network;
  if (setting === "closed" || setting === "firewall") return { ...network, routedClients: setting };
  const { routedClients: _, ...rest } = network;
  const { generation = 0 } = network;
  const isMarked = setting === "auto" && generation < firstGeneration;
  return { ...rest, ...(isMarked && { generation: firstGeneration + generation }) } as Network;
}
