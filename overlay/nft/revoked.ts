/**
 * Keeps revoked nodes and their containers out, whatever runs on these machines. The rules also end open connections.
 *
 * The node has neither routes nor WireGuard peers for them, and vxlan-senders.ts refuses their tunnels. These rules close the
 * paths without a tunnel. A revoked machine keeps only the published ports, which are open to every outside machine.
 *
 * Cost: one look-up per arriving packet, and another one per forwarded packet. All objects are absent while no node is revoked.
 */
import { hostCidr } from "../../base/addr/index.ts";
import type { NodeDesired } from "../desired.ts";
import { hostPrefix } from "../entry/ownership.ts";
import { publishedPorts } from "./isolation.ts";
import { refuse } from "./refusals.ts";
import { addressSet, branch, field, link, match, type NftObject, pass, protocols, rule } from "./syntax.ts";

export type RevokedInput = Pick<NodeDesired, "revoked" | "serviceRanges">;

/** Rules for all arriving packets, with the sets `revoked_machines…` that vxlan-senders.ts uses too. */
export function revokedSourceRules(name: string, { revoked }: RevokedInput): NftObject[] {
  if (!revoked) return [];
  return protocols.flatMap(([family, ip]) => [
    addressSet(`revoked_machines${family}`, family, revoked.underlay.map(hostCidr)),
    addressSet(`revoked${family}`, family, revoked.prefixes),
    rule(
      name,
      match("==", field(ip, "saddr"), `@revoked${family}`),
      link("iifname", "!=", `${hostPrefix}*`),
      ...refuse("revoked"),
    ),
  ]);
}

/** Rules for all forwarded packets. */
export function revokedForwardRules(
  name: string,
  { revoked, serviceRanges = [] }: RevokedInput,
): NftObject[] {
  if (!revoked) return [];
  return protocols.flatMap(([family, ip]) =>
    branch(
      name,
      [match("==", field(ip, "saddr"), `@revoked_machines${family}`)],
      `from_revoked${family}`,
      (target) => [
        rule(target, match("==", { ct: { key: "direction" } }, "reply"), pass),
        ...publishedPorts(target, serviceRanges, pass),
        rule(target, match("==", field(ip, "daddr"), `@pools${family}`), ...refuse("revoked")),
      ],
    ),
  );
}
