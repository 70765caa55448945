/**
 * The views by which agents see other datacenters:
 *
 * - `datacenters`: `links` → LinkSummary[], nearest first, and `failover/<service>` → its policy; empty without either
 * - `remote/<datacenter>/service/<name>` and `…/node/<name>`: the items of the local view, and `link` → RemoteViewItem;
 *   empty while the datacenter is unreachable
 *
 * The age is part of each remote view, so that content and age change in one update.
 */

import { type RegistryReads, topicKey } from "../../registry/index.ts";
import type { ViewReader } from "../server/views/query-view.ts";
import { type Items, nodeItems, serviceItems } from "../server/views/service-items.ts";
import type { Federation } from "./federation.ts";
import { federationTopics } from "./federation-context.ts";

export const datacenterViews = {
  list: "datacenters",
  linksItem: "links",
  failoverItems: "failover/",
  remote: "remote/",
  linkItem: "link",
} as const;

export interface RemoteViewItem {
  readonly staleSinceMs?: number | undefined;
}

export function datacentersReader(federation: Federation): ViewReader {
  return () => {
    const items = new Map<string, string>();
    const links = federation.linked().map((link) => link.summary());
    if (links.length > 0) items.set(datacenterViews.linksItem, JSON.stringify(links));
    for (const [service, policy] of federation.failoverPolicies())
      items.set(datacenterViews.failoverItems + service, JSON.stringify(policy));
    return { topics: [], federationTopics: [federationTopics.list], items };
  };
}

/** Returns undefined if no remote view has this name. */
export function remoteReader(federation: Federation, path: string): ViewReader | undefined {
  const [, datacenter = "", kind, name = ""] = /^([^/]+)\/(\w+)\/(.+)$/s.exec(path) ?? [];
  if (kind !== "service" && kind !== "node") return undefined;
  const sources = {
    topics: [],
    federationTopics: [
      federationTopics.of(datacenter),
      federationTopics.of(datacenter, topicKey({ kind, name })),
    ],
  };
  const instanceItems = serviceItems();
  const read = (catalog: RegistryReads, isUsable: (address: string) => boolean): Items => {
    if (kind === "service") return instanceItems(catalog.service(name));
    return isUsable(catalog.node(name)?.address ?? "") ? nodeItems(catalog, name) : new Map();
  };
  return () => {
    const link = federation.find(datacenter);
    if (!link?.catalog) return { ...sources, items: new Map() };
    const item: RemoteViewItem = { staleSinceMs: link.staleSinceMs };
    const items = new Map(read(link.catalog, (address) => link.isUsable(address)));
    return { ...sources, items: items.set(datacenterViews.linkItem, JSON.stringify(item)) };
  };
}
