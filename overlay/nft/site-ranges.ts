/**
 * Keeps the containers of tenants out of the site's own ranges, unless the operator has opened a range to their network.
 *
 * DNS stays open, because Docker gives a container the resolvers of its host, which have private addresses at most sites.
 *
 * Cost: one chain and one set per network with an open range, and nothing for the others.
 */
import { hash } from "node:crypto";
import { cidrFamily, type Family } from "../../base/addr/index.ts";
import type { NodeDesired } from "../desired.ts";
import { dnsPort } from "./denied.ts";
import { refuse } from "./refusals.ts";
import {
  accept,
  addressSet,
  branch,
  field,
  jumpMap,
  match,
  type NftObject,
  pass,
  plainChain,
  rule,
} from "./syntax.ts";

export type SiteInput = Pick<NodeDesired, "networks" | "siteRanges">;

/** Rules for forwarded packets of tenants' containers that open a connection. They need the sets of tenant-floor.ts. */
export function siteRules(
  name: string,
  family: Family,
  { networks, siteRanges = [] }: SiteInput,
): NftObject[] {
  if (siteRanges.length === 0) return [];
  const ip = family === 4 ? "ip" : "ip6";
  const to = (op: "==" | "!=", set: string) => match(op, field(ip, "daddr"), `@${set}${family}`);
  const opened = networks.flatMap(({ name: network, allow = [], pools }) => {
    const target = `allowed_${hash("sha256", network).slice(0, 12)}_`;
    return allow.some((range) => cidrFamily(range) === family) ? [{ target, allow, pools }] : [];
  });
  return [
    addressSet(`site${family}`, family, siteRanges),
    ...branch(
      name,
      [to("==", "site"), to("!=", "pools"), to("!=", "balanced")],
      `to_site${family}`,
      (site) => [
        ...["udp", "tcp"].map((protocol) => rule(site, match("==", field(protocol, "dport"), dnsPort), pass)),
        ...opened.flatMap(({ target, allow }) => [
          addressSet(`${target}${family}`, family, allow),
          plainChain(`${target}${family}`),
          rule(`${target}${family}`, to("==", target), accept),
        ]),
        jumpMap(
          `allowing${family}`,
          family,
          opened.flatMap(({ target, pools }) =>
            pools.flatMap((pool) =>
              cidrFamily(pool) === family ? [[pool, `${target}${family}`] as const] : [],
            ),
          ),
        ),
        rule(site, { vmap: { key: field(ip, "saddr"), data: `@allowing${family}` } }),
        rule(site, ...refuse("tenant-site")),
      ],
    ),
  ];
}
