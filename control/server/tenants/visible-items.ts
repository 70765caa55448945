/**
 * Decides which items of a view a confined node gets (view-items.ts lists them). Pure.
 *
 * A hidden name has an empty view, like a name that does not exist. All networks, blocks and nodes stay in the view `fabric`,
 * because the node's packet filter and tunnels need them. A view that is not listed here is empty.
 */

import type { MachineView } from "../../../base/tenancy/index.ts";
import { tenantsPrefix } from "../../../base/tenancy/index.ts";
import { bgpPeersPrefix } from "../../../bgp/index.ts";
import { ipamKeys, type StaticClaim } from "../../../ipam/index.ts";
import {
  heldNamesPrefix,
  isInternal,
  isSwarmServicesList,
  networkPoliciesPrefix,
  parseContainerService,
  publicAddressPrefix,
  routesKey,
  serviceOfOwner,
} from "../../../registry/index.ts";
import { datacenterViews } from "../../federation/federation-views.ts";
import {
  fabricView,
  type QueryViewItem,
  type ReverseViewItem,
  type ServiceViewItem,
  serviceAddressesView,
  serviceAddressView,
  trustView,
  wireguardPeersView,
} from "../../view-items.ts";

/** Returns the item as the node gets it; undefined if it is hidden. `prefix` and `rest` make up the name of the view. */
export function visibleItem(
  scope: MachineView,
  [prefix, rest]: readonly [prefix: string, rest: string],
  key: string,
  json: string,
): string | undefined {
  if (prefix === fabricView) return fabricItem(scope, key, json);
  if (isHidden(scope, prefix, rest, key, json)) return undefined;
  return ["service/", "query/", datacenterViews.remote].includes(prefix) ? instanceForDns(scope, json) : json;
}

/** The metadata that DNS reads, and the tags that a name can ask for. */
const metaOfDns = /^(?:heddle-|framework$|protocol$)/;
const tagOfDns = /^[\w.-]+$/;

/** Reduces an instance of the operator to what the tenant could learn from DNS. Its other tags and metadata may be secrets. */
function instanceForDns(scope: MachineView, json: string): string {
  const item = JSON.parse(json) as Partial<ServiceViewItem>;
  if (typeof item.service !== "object" || isInternal(item.service) || scope.ownsName(item.service.name))
    return json;
  const { proxy: _, tags = [], meta = {}, ...service } = item.service;
  const kept = Object.entries(meta).filter(([key]) => metaOfDns.test(key));
  return JSON.stringify({
    ...item,
    service: { ...service, tags: tags.filter((tag) => tagOfDns.test(tag)), meta: Object.fromEntries(kept) },
  });
}

/** Takes the name of a service, of a query, or of a container's record. */
function hidesRecord(scope: MachineView, name: string): boolean {
  const container = parseContainerService(name.toLowerCase());
  if (container && isSwarmServicesList(name)) return !scope.ownsNetworkNamed(container.network);
  return container ? scope.hidesNetwork(container.network) : scope.hidesName(name);
}

function isHidden(scope: MachineView, prefix: string, rest: string, key: string, json: string): boolean {
  const hidesInstance = () => {
    const { service } = JSON.parse(json) as Partial<ServiceViewItem>;
    return (
      service !== undefined && (hidesRecord(scope, service.name ?? "") || scope.hidesAddress(service.address))
    );
  };
  const hidesKey = () => hidesRecord(scope, decodeURIComponent(key.split("/")[1] ?? ""));
  switch (prefix) {
    case "service/":
      return hidesInstance();
    case "query/":
      if (hidesRecord(scope, rest)) return true;
      return key === "query"
        ? hidesRecord(scope, (JSON.parse(json) as QueryViewItem).service)
        : hidesInstance();
    case "reverse/": {
      const { kind, name } = JSON.parse(json) as ReverseViewItem;
      return scope.hidesAddress(rest) || (kind !== "node" && hidesRecord(scope, name));
    }
    case serviceAddressView:
      return hidesRecord(scope, rest);
    case serviceAddressesView:
      return hidesKey();
    case datacenterViews.list:
      return hidesRecord(scope, key.slice(datacenterViews.failoverItems.length));
    case datacenterViews.remote:
      return key.includes("/") && hidesRecord(scope, rest.split("/").slice(2).join("/"));
    case heldNamesPrefix:
      return !rest.startsWith(`${scope.tenant}/`);
    case "node/":
    case "nodes":
    case "keys/":
    case trustView:
    case wireguardPeersView(""):
      return false;
    default:
      return true;
  }
}

/** A tenant's machine learns only the routes of the networks that it can have containers in. */
function routesOfTenant(scope: MachineView, json: string): string | undefined {
  const routes = (JSON.parse(json) as { readonly networks: readonly { readonly name: string }[] }[])
    .map((route) => ({
      ...route,
      nodes: false,
      storeAddresses: [],
      networks: route.networks.filter((network) => scope.ownsNetwork(network)),
    }))
    .filter(({ networks }) => networks.length > 0);
  return routes.length > 0 ? JSON.stringify(routes) : undefined;
}

function fabricItem(scope: MachineView, key: string, json: string): string | undefined {
  const after = (prefix: string) => key.slice(prefix.length).replace(/\/.*/s, "");
  // With a router's password, the node could announce any address.
  if (key.startsWith(bgpPeersPrefix)) return undefined;
  if (key === routesKey) return routesOfTenant(scope, json);
  if (key.startsWith(tenantsPrefix)) return scope.hidesOwner(after(tenantsPrefix)) ? "{}" : json;
  if (key.startsWith(networkPoliciesPrefix))
    return scope.hidesNetwork(decodeURIComponent(after(networkPoliciesPrefix))) ? undefined : json;
  if (key.startsWith(publicAddressPrefix)) {
    // A node announces only the addresses that it knows. The record of the ranges has no owner.
    const { owner } = JSON.parse(json) as { readonly owner?: string };
    return owner === undefined || scope.ownsName(serviceOfOwner(owner) ?? "") ? json : undefined;
  }
  if (!key.startsWith(ipamKeys.statics)) return json;
  const claim = JSON.parse(json) as StaticClaim;
  if (!scope.hidesNetwork(claim.network)) return json;
  return JSON.stringify({ ...claim, owner: { containerId: "", ifname: "" } });
}
