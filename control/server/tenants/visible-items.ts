/**
 * Decides which items of a view a confined node gets (view-items.ts lists them). Pure.
 *
 * A hidden name has an empty view, like a name that does not exist. All networks, blocks and nodes stay in the view `fabric`,
 * because the node's packet filter and tunnels need them. A view that is not listed here is empty.
 */
import { bgpPeersPrefix } from "../../../bgp/index.ts";
import { ipamKeys, type StaticClaim } from "../../../ipam/index.ts";
import {
  networkPoliciesPrefix,
  publicAddressPrefix,
  serviceOfOwner,
  tenantsPrefix,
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
import type { TenantScope } from "./tenant-scope.ts";

/** Returns the item as the node gets it; undefined if it is hidden. `prefix` and `rest` make up the name of the view. */
export function visibleItem(
  scope: TenantScope,
  [prefix, rest]: readonly [prefix: string, rest: string],
  key: string,
  json: string,
): string | undefined {
  if (prefix === fabricView) return fabricItem(scope, key, json);
  return isHidden(scope, prefix, rest, key, json) ? undefined : json;
}

function isHidden(scope: TenantScope, prefix: string, rest: string, key: string, json: string): boolean {
  const hidesInstance = () => {
    const { service } = JSON.parse(json) as Partial<ServiceViewItem>;
    return (
      service !== undefined && (scope.hidesName(service.name ?? "") || scope.hidesAddress(service.address))
    );
  };
  const hidesKey = () => scope.hidesName(decodeURIComponent(key.split("/")[1] ?? ""));
  switch (prefix) {
    case "service/":
      return hidesInstance();
    case "query/":
      if (scope.hidesName(rest)) return true;
      return key === "query" ? scope.hidesName((JSON.parse(json) as QueryViewItem).service) : hidesInstance();
    case "reverse/": {
      const { kind, name } = JSON.parse(json) as ReverseViewItem;
      return scope.hidesAddress(rest) || (kind !== "node" && scope.hidesName(name));
    }
    case serviceAddressView:
      return scope.hidesName(rest);
    case serviceAddressesView:
      return hidesKey();
    case datacenterViews.list:
      return scope.hidesName(key.slice(datacenterViews.failoverItems.length));
    case datacenterViews.remote:
      return key.includes("/") && scope.hidesName(rest.split("/").slice(2).join("/"));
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

function fabricItem(scope: TenantScope, key: string, json: string): string | undefined {
  const after = (prefix: string) => key.slice(prefix.length).replace(/\/.*/s, "");
  // With a router's password, the node could announce any address.
  if (key.startsWith(bgpPeersPrefix)) return scope.tenant === undefined ? json : undefined;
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
