/**
 * Reads the cached view `fabric` as earlier releases stored it. They kept a tenant's network in a suspended form, which holds the
 * real record, and added a policy that closes the network. Pure.
 */
import { parseJson } from "../../base/text/index.ts";
import { ipamKeys, type SuspendedNetwork } from "../../ipam/index.ts";
import { networkPoliciesPrefix } from "../../registry/index.ts";
import type { ViewDelta } from "./view-mirror.ts";

const isNetworkKey = (key: string) => key.startsWith(ipamKeys.networks);
/** A stored key never has a space, because its segments are encoded. */
const closingPolicyKey = (networkKey: string) =>
  `${networkPoliciesPrefix}${networkKey.slice(ipamKeys.networks.length)}/ suspended`;

/** Undoes the cache's suspensions. Those of a server stay until the next one answers, because it has withheld the policies. */
export function resumeNetworks(items: Map<string, string>): void {
  for (const [key, json] of items) {
    if (!isNetworkKey(key)) continue;
    const { suspendedBy, original }: SuspendedNetwork = Object(parseJson(json));
    if (suspendedBy !== "cache") continue;
    items.set(key, original);
    items.delete(closingPolicyKey(key));
  }
}

/** Returns the keys that a change deletes from the cache. A closing policy must not outlast the suspended record. */
export function deletesWithClosingPolicies({ puts, deletes }: ViewDelta): ReadonlySet<string> {
  return new Set([...[...deletes, ...puts.keys()].filter(isNetworkKey).map(closingPolicyKey), ...deletes]);
}
