/**
 * The form in which an agent without tenants gets a tenant's network, from a server or from the cache of a later release. Pure.
 *
 * Leaving the network out would open its pools, because the agent's packet filter would take them for outside addresses. It is
 * suspended instead, with three things that such an agent obeys:
 *
 * - `deleting` ends all allocations, also from the blocks in the journal. The node keeps these blocks and their leases.
 * - The isolation `internal` closes the node, the outside and all other networks to its containers.
 * - A policy without rules closes the containers to each other.
 *
 * All blocks stay in the view and in the routes of other nodes. Otherwise the agent's path probes would fail, and as a relay
 * it would drop the packets of other nodes.
 */

import { tenantOfNetwork } from "../../base/tenancy/index.ts";
import { parseJson } from "../../base/text/index.ts";
import { ipamKeys, type NetworkRecord, type SuspendedNetwork } from "../../ipam/index.ts";
import { listedPolicy } from "../../policy/index.ts";
import { networkPoliciesPrefix } from "../../registry/index.ts";
import type { ViewDelta } from "../agent/view-mirror.ts";

/** A stored key never has a space, because its segments are encoded. */
const policySuffix = "/ suspended";
const policyKeyOf = (networkKey: string) =>
  networkPoliciesPrefix + networkKey.slice(ipamKeys.networks.length) + policySuffix;

/** Takes a change of the view `fabric`. `by` is the writer. */
export function suspendNetworks(delta: ViewDelta, by: SuspendedNetwork["suspendedBy"]): ViewDelta {
  const keys = [...delta.deletes, ...delta.puts.keys()].filter((key) => key.startsWith(ipamKeys.networks));
  if (keys.length === 0) return delta;
  const puts = new Map(delta.puts);
  const deletes = new Set(delta.deletes);
  for (const key of keys) {
    const original = puts.get(key) ?? "{}";
    const { advertise: _, ...network }: NetworkRecord = Object(parseJson(original));
    if ("suspendedBy" in network) continue;
    if (tenantOfNetwork(network) === undefined) {
      deletes.add(policyKeyOf(key));
      continue;
    }
    const suspended: SuspendedNetwork = {
      ...network,
      policy: "internal",
      deleting: true,
      suspendedBy: by,
      original,
    };
    const policy = listedPolicy(network.name, "node-lacks-tenants", {
      spec: { podSelector: {}, policyTypes: ["Ingress", "Egress"] },
    });
    puts.set(key, JSON.stringify(suspended));
    puts.set(policyKeyOf(key), JSON.stringify(policy));
    deletes.delete(policyKeyOf(key));
  }
  return { puts, deletes: [...deletes] };
}

/** Undoes the cache's suspensions. Those of a server stay until the next one answers, because it has withheld the policies. */
export function resumeNetworks(items: Map<string, string>): void {
  for (const [key, json] of items) {
    if (!key.startsWith(ipamKeys.networks)) continue;
    const { suspendedBy, original }: SuspendedNetwork = Object(parseJson(json));
    if (suspendedBy !== "cache") continue;
    items.set(key, original);
    items.delete(policyKeyOf(key));
  }
}
