/**
 * The patterns of the peer `domainNames`. `example.org` matches only itself. `*.example.org` matches names with one or
 * more further labels, and not `example.org`.
 *
 * Source: Kubernetes' NPEP-133, https://network-policy-api.sigs.k8s.io/npeps/npep-133-fqdn-egress-selector/
 */
import type { NetworkPolicy, PolicyRule } from "./network-policy.ts";

/** Both are in lower case and ASCII, without a final dot. */
export function matchesDomainName(pattern: string, name: string): boolean {
  if (!pattern.startsWith("*.")) return pattern === name;
  return name.length >= pattern.length && name.endsWith(pattern.slice(1));
}

export function patternsOfRule({ peers }: PolicyRule): readonly string[] {
  return peers.flatMap((peer) => (peer.kind === "names" ? peer.patterns : []));
}

/** Whether the policy has a rule by name, or limits queries. */
export function usesDomainNames({ egress, limitsQueries }: NetworkPolicy): boolean {
  if (!egress) return false;
  return limitsQueries ?? egress.some(({ peers }) => peers.some(({ kind }) => kind === "names"));
}

/** Returns the patterns of all its egress rules. */
export function domainPatternsOf({ egress = [] }: NetworkPolicy): readonly string[] {
  return egress.flatMap(patternsOfRule);
}
