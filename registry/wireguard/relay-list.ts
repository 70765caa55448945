/**
 * The nodes that may be relays. Without a stored list, every node may that is neither ephemeral nor a tenant's. Pure.
 *
 * Agents of all releases take the role from the node's record, so servers apply the list when they write that record.
 */
import { parseRecord, putRecord, type StoreItem, type Write } from "../../store/index.ts";
import { canonicalNodeName } from "../acl/subjects.ts";
import type { NodeRecord } from "../model.ts";

/** Beside the other records about who may join, so complete backups contain it. */
export const relayListKey = "trust/relays";

/** Canonical names; undefined if every node may be a relay. */
export type RelayList = readonly string[] | undefined;

export function readRelayList(item: StoreItem | undefined): RelayList {
  return item && parseRecord<{ nodes: string[] }>(item).nodes;
}

export function writeRelayList(list: RelayList): Write {
  if (!list) return { op: "delete", key: relayListKey };
  const nodes = [...new Set(list.map(canonicalNodeName))].sort();
  return putRecord(relayListKey, { nodes });
}

/** Returns true if the node's agent was started with `--relay`. */
export function offersRelay({ fabric }: NodeRecord): boolean {
  return fabric?.wireguard?.isRelay === true || fabric?.wireguard?.isRelayRefused === true;
}

/** Returns the record with the role that the list allows. */
export function withRelayRole(node: NodeRecord, list: RelayList): NodeRecord {
  const { fabric } = node;
  if (!fabric?.wireguard || !offersRelay(node)) return node;
  const isRelay =
    !fabric.isEphemeral && !fabric.tenant && (list?.includes(canonicalNodeName(node.name)) ?? true);
  const { isRelayRefused: _previous, ...identity } = fabric.wireguard;
  const wireguard = { ...identity, isRelay, ...(!isRelay && { isRelayRefused: true as const }) };
  return { ...node, fabric: { ...fabric, wireguard } };
}
