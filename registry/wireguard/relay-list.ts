/**
 * The nodes that may be relays. An ephemeral node and a tenant's machine never may. Pure.
 *
 * Without a stored list, only the node of a server becomes a relay, and a relay stays one. Until the upgrade is finished, every
 * node may instead, as in release 0.10.0.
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
  return item && parseRecord<{ nodes?: string[] }>(item).nodes;
}

/** Returns the list that holds without a stored one. */
export function defaultRelayList(
  servers: readonly string[],
  nodes: readonly (NodeRecord | undefined)[],
): readonly string[] {
  const relays = nodes.flatMap((node) => (node?.fabric?.wireguard?.isRelay ? node.name : []));
  return [...new Set([...servers, ...relays].map(canonicalNodeName))].sort();
}

export function writeRelayList(list: RelayList, isRaised: boolean): Write {
  if (!list) return isRaised ? putRecord(relayListKey, {}) : { op: "delete", key: relayListKey };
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
