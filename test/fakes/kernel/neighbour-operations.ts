/** Neighbours and FDB entries of the fake. */

import type { KernelOperation } from "../../../kernel/operation.ts";
import { fdbKey, neighbourKey } from "./entry-keys.ts";
import type { MemoryLink, MemoryNamespace } from "./namespace.ts";
import { findLink, refuse, seekLink } from "./refuse.ts";

type NeighbourOperation = Extract<KernelOperation, { readonly op: "neighbour.put" | "neighbour.delete" }>;
type FdbOperation = Extract<KernelOperation, { readonly op: "fdb.put" | "fdb.delete" }>;

export function putNeighbour(ns: MemoryNamespace, op: NeighbourOperation): void {
  const { link: ref, mac, proxy, ...rest } = op.neighbour;
  const link = findLink(ns, ref, op);
  const entry = proxy
    ? { linkIndex: link.index, ip: rest.ip, permanent: false, proxy }
    : { linkIndex: link.index, ...rest, ...(mac ? { mac } : {}) };
  ns.neighbours.set(neighbourKey(entry), entry);
  ns.changedEntry("neighbour", { kind: "neighbour", neighbour: entry, gone: false });
}

export function deleteNeighbour(ns: MemoryNamespace, op: NeighbourOperation): void {
  const { link: ref, ...rest } = op.neighbour;
  const link = seekLink(ns, ref);
  const key = link && neighbourKey({ linkIndex: link.index, ...rest });
  const neighbour = key === undefined ? undefined : ns.neighbours.get(key);
  if (key === undefined || !neighbour) return;
  ns.neighbours.delete(key);
  ns.changedEntry("neighbour", { kind: "neighbour", neighbour, gone: true });
}

export function putFdb(ns: MemoryNamespace, op: FdbOperation): void {
  const { link: ref, ...rest } = op.entry;
  const link = findLink(ns, ref, op);
  if (!isForwarder(link, op)) throw refuse(op, "EOPNOTSUPP");
  const entry = { linkIndex: link.index, ...rest };
  ns.fdb.set(fdbKey(entry), entry);
  ns.changedEntry("neighbour", { kind: "fdb", entry, gone: false });
}

/** An entry with a destination belongs to a VXLAN device, one without to a port of a bridge. */
function isForwarder(link: MemoryLink, op: FdbOperation): boolean {
  if (op.entry.destination !== undefined) return link.detail.kind === "vxlan";
  return link.masterIndex !== undefined;
}

export function deleteFdb(ns: MemoryNamespace, op: FdbOperation): void {
  const { link: ref, ...rest } = op.entry;
  const link = seekLink(ns, ref);
  const key = link && fdbKey({ linkIndex: link.index, ...rest });
  const entry = key === undefined ? undefined : ns.fdb.get(key);
  if (key === undefined || !entry) return;
  ns.fdb.delete(key);
  ns.changedEntry("neighbour", { kind: "fdb", entry, gone: true });
}
