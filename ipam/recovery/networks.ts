/**
 * Chooses the networks of a rebuilt plan, from the store's records and the nodes' views. Pure.
 *
 * No record shows that a network was removed. But two networks with the same name or with overlapping pools never exist
 * together, so one of them has replaced the other.
 *
 * Always holds: the pools of the chosen networks do not overlap, and each conflict names a node, so that `--gone` ends it. The
 * report of a tenant's machine neither adds, changes nor removes a network.
 */
import { cidrContains, cidrOverlaps } from "../../base/addr/index.ts";
import { tenantOfNetwork } from "../../base/tenancy/index.ts";
import { someOf } from "../../base/text/index.ts";
import type { NetworkRecord } from "../plan/network.ts";
import type { NodeInventory } from "./inventory.ts";
import type { Conflict } from "./overlaps.ts";

export type Networks = ReadonlyMap<string, NetworkRecord>;

/** `inventories` are those of the nodes whose leases continue. The `expired` ones may be long out of date, and so replace nothing. */
export function chooseNetworks(
  stored: readonly NetworkRecord[],
  inventories: readonly NodeInventory[],
  expired: readonly NodeInventory[],
) {
  const trusted = inventories.filter(({ tenant }) => tenant === undefined);
  // A server that starts on an empty store creates networks of the usual names, which must not replace those in use.
  const kept = stored.filter((network) => !trusted.some((each) => usesOther(each, network)));
  const reported = trusted.flatMap(({ networks }) => networks);
  const chosen = new Map<string, NetworkRecord>();
  for (const network of [...kept, ...reported]) {
    const known = chosen.get(network.name);
    if (!known || isLater(network, known)) chosen.set(network.name, network);
  }

  const used = new Set(trusted.flatMap(usedNetworks).map(idOf));
  const seen = new Set(reported.map(idOf));
  const storedPools = new Map(stored.map((network) => [idOf(network), network.pools.length]));
  // Containers count most. A pool that was added after the copy is later than the whole store.
  const rankOf = (network: NetworkRecord) => {
    const id = idOf(network);
    const isExtended = network.pools.length > (storedPools.get(id) ?? Number.POSITIVE_INFINITY);
    return 4 * Number(used.has(id)) + 2 * Number(isExtended) + Number(seen.has(id));
  };
  const winners: NetworkRecord[] = [];
  for (const network of [...chosen.values()].sort(
    (a, b) => rankOf(b) - rankOf(a) || b.createdAtMs - a.createdAtMs,
  )) {
    if (winners.some((winner) => sharePool(winner, network))) chosen.delete(network.name);
    else winners.push(network);
  }
  const lapsed = expired.filter(({ tenant }) => tenant === undefined).flatMap(usedNetworks);
  for (const network of lapsed.sort((a, b) => b.createdAtMs - a.createdAtMs))
    if (onlyAdds(network, chosen)) chosen.set(network.name, network);
  return { chosen, conflicts: namesakes(trusted, chosen), superseded: supersededTenants(stored, reported) };
}

/**
 * Returns the tenants whose name may have passed to another team since the copy was made. The removal of a tenant removes all its
 * networks, so a stored one that a node still knows proves that the tenant is the same.
 */
function supersededTenants(
  stored: readonly NetworkRecord[],
  reported: readonly NetworkRecord[],
): readonly string[] {
  const known = Map.groupBy(reported, tenantOfNetwork);
  return [...Map.groupBy(stored, tenantOfNetwork)].flatMap(([tenant, own]) => {
    const ofNodes = known.get(tenant) ?? [];
    const isSame = ofNodes.some((network) => own.some((each) => idOf(each) === idOf(network)));
    const hasLater = ofNodes.some((network) => own.every((each) => each.createdAtMs < network.createdAtMs));
    return tenant !== undefined && hasLater && !isSame ? [tenant] : [];
  });
}

/** True for a new network or a later state of a chosen one, if no other network has its pools. */
function onlyAdds(network: NetworkRecord, chosen: Networks): boolean {
  const known = chosen.get(network.name);
  if (known && !(idOf(known) === idOf(network) && isLater(network, known))) return false;
  return chosen.values().every((other) => other === known || !sharePool(other, network));
}

/**
 * Returns a conflict for each network in which the node has containers that the plan has no place for, because other
 * containers could get their addresses. A node that has seen the removal of a network reports that itself.
 */
export function strandedContainers(inventory: NodeInventory, chosen: Networks): readonly Conflict[] {
  const { node, hasLeft, networks, tenant } = inventory;
  const names = addressesInUse(inventory).flatMap(({ network, isIn }) => {
    if (isIn(chosen.get(network))) return [];
    // A node without a lease may have missed the removal of its network.
    const isKnown = hasLeft
      ? chosen.values().some(isIn)
      : networks.some((own) => own.name === network && isIn(own));
    return isKnown ? network : [];
  });
  const cause = tenant === undefined ? "another network has replaced" : "no ordinary node confirms";
  return [...new Set(names)].map((name) => ({
    about: name,
    nodes: [node],
    why: `node "${node}" has addresses in a pool of network ${JSON.stringify(name)} that ${cause}`,
  }));
}

/** Each claim counts as used if the node does not list its containers' addresses. */
function addressesInUse({ used, blocks, statics }: NodeInventory) {
  return (used ?? [...blocks, ...statics]).map((each) => ({
    network: each.network,
    isIn: (network: NetworkRecord | undefined) =>
      network?.pools.some(({ cidr }) =>
        "ip" in each ? cidrContains(cidr, each.ip) : cidrOverlaps(cidr, each.cidr),
      ) ?? false,
  }));
}

function usedNetworks(inventory: NodeInventory): readonly NetworkRecord[] {
  const names = new Set(addressesInUse(inventory).map(({ network }) => network));
  return inventory.networks.filter(({ name }) => names.has(name));
}

function idOf({ name, createdAtMs }: NetworkRecord): string {
  return `${createdAtMs} ${name}`;
}

function sharePool(one: NetworkRecord, other: NetworkRecord): boolean {
  return one.pools.some((a) => other.pools.some((b) => cidrOverlaps(a.cidr, b.cidr)));
}

/** True if the node holds addresses in another network of the same name. */
function usesOther(
  { networks, blocks, statics }: NodeInventory,
  { name, createdAtMs }: NetworkRecord,
): boolean {
  return (
    networks.some((own) => own.name === name && own.createdAtMs !== createdAtMs) &&
    [...blocks, ...statics].some(({ network }) => network === name)
  );
}

/** A later network proves that the earlier one of its name was deleted only if both come from the same store. */
function namesakes(inventories: readonly NodeInventory[], chosen: Networks): readonly Conflict[] {
  return [...chosen.values()].flatMap((network) => {
    const { name, createdAtMs } = network;
    const later = inventories.filter(({ networks }) =>
      networks.some((own) => own.name === name && own.createdAtMs === createdAtMs),
    );
    const stores = new Set(later.map(({ storeId }) => storeId));
    const earlier = inventories.find((each) => !stores.has(each.storeId) && usesOther(each, network));
    if (!earlier) return [];
    const nodes = later.map(({ node }) => node);
    const why = `node "${earlier.node}" has addresses in network "${name}", but ${someOf(nodes)} joined another store with a network of that name`;
    return [{ about: name, nodes: [earlier.node, ...nodes], why }];
  });
}

function isLater(one: NetworkRecord, other: NetworkRecord): boolean {
  return (one.createdAtMs - other.createdAtMs || (one.generation ?? 0) - (other.generation ?? 0)) > 0;
}
