/**
 * Links of the fake, with the side effects of Linux:
 * - Deleting a veth deletes its peer.
 * - Deleting a link deletes its addresses, routes, neighbours and FDB entries.
 * - A link that goes down loses its routes and neighbours, and its IPv6 addresses (RFC 4862 state is rebuilt on
 *   up).
 */
import { createHash } from "node:crypto";
import { familyOf, type Ip, type Mac, privateMac } from "../../../base/addr/index.ts";
import type { Address, NetnsPath } from "../../../kernel/index.ts";
import type { KernelOperation, LinkChange, LinkSpec, VethEnd } from "../../../kernel/operation.ts";
import { addKernelRoutes, dropRoutesFrom } from "./address-operations.ts";
import { kernelProtocol } from "./entry-keys.ts";
import { dropEntries, type MemoryLink, type MemoryNamespace } from "./namespace.ts";
import { findLink, refuse } from "./refuse.ts";

type FindNamespace = (path: NetnsPath) => MemoryNamespace;
const nameMax = 15;
const mtuMin = 68;

export function createLink(ns: MemoryNamespace, spec: LinkSpec, find: FindNamespace): void {
  const peerNs = spec.kind === "veth" && spec.peer.netns !== undefined ? find(spec.peer.netns) : ns;
  const op: KernelOperation = { op: "link.create", link: spec };
  checkName(ns, spec.name, op);
  if (spec.kind === "veth") {
    checkName(peerNs, spec.peer.name, op);
    if (peerNs === ns && spec.name === spec.peer.name) throw refuse(op, "EEXIST");
  }
  if (spec.kind === "vxlan") checkVxlan(ns, spec, op);
  switch (spec.kind) {
    case "veth": {
      const link = add(ns, spec, 1500, { kind: "veth" });
      const peer = add(peerNs, spec.peer, 1500, { kind: "veth" });
      link.peer = peer;
      peer.peer = link;
      if (spec.peer.up) setUp(peer, true);
      if (spec.up) setUp(link, true);
      break;
    }
    case "bridge":
      setUp(add(ns, spec, 1500, { kind: "bridge" }), spec.up ?? false);
      break;
    case "vxlan": {
      const { kind, vni, port, local, learning, underlayIndex } = spec;
      const underlay = underlayIndex === undefined ? {} : { underlayIndex };
      setUp(add(ns, spec, 1450, { kind, vni, port, local, learning, ...underlay }), spec.up ?? false);
      break;
    }
    default:
      spec satisfies never;
  }
}

function checkVxlan(
  ns: MemoryNamespace,
  spec: LinkSpec & { readonly kind: "vxlan" },
  op: KernelOperation,
): void {
  if (spec.underlayIndex !== undefined && !ns.links.has(spec.underlayIndex))
    throw refuse(op, "ENODEV", "Invalid local interface for VXLAN device");
  for (const { detail } of ns.links.values()) {
    if (detail.kind === "vxlan" && detail.vni === spec.vni && detail.port === spec.port)
      throw refuse(op, "EEXIST", "A VXLAN device with the specified VNI already exists");
  }
}

function checkName(ns: MemoryNamespace, name: string, op: KernelOperation): void {
  if (!/^[^/\s:]+$/.test(name) || name === "." || name === "..") throw refuse(op, "EINVAL");
  if (Buffer.byteLength(name) > nameMax) throw refuse(op, "ERANGE", "Attribute failed policy validation");
  if (ns.linkNamed(name)) throw refuse(op, "EEXIST");
}

function add(
  ns: MemoryNamespace,
  end: VethEnd & { readonly mtu?: number },
  defaultMtu: number,
  detail: MemoryLink["detail"],
): MemoryLink {
  const link = ns.addLink({
    name: end.name,
    mac: end.mac ?? inventedMac(ns, end.name),
    mtu: end.mtu ?? defaultMtu,
    up: false,
    ...(end.alias ? { alias: end.alias } : {}),
    detail,
  });
  ns.changedLink("link", link.index);
  return link;
}

/** Linux uses random bytes; the fake is deterministic. */
function inventedMac(ns: MemoryNamespace, name: string): Mac {
  return privateMac(createHash("sha256").update(`${ns.id} ${name}`).digest());
}

export function changeLink(ns: MemoryNamespace, op: LinkChangeOperation, find: FindNamespace): void {
  const link = findLink(ns, op.link, op);
  const { name, mac, mtu, up, masterIndex, alias, netns, local, hairpin } = op.change;
  if (local !== undefined) changeLocal(link, local, op);
  if (masterIndex !== undefined && masterIndex !== 0) findLink(ns, masterIndex, op);
  if (mtu !== undefined && mtu < mtuMin) throw refuse(op, "EINVAL", "mtu less than device minimum");
  if (netns !== undefined) moveLink(link, find(netns), name ?? link.name, op);
  if (name !== undefined && name !== link.name) {
    checkName(link.namespace, name, op);
    link.name = name;
  }
  if (mac !== undefined) link.mac = mac;
  if (mtu !== undefined) link.mtu = mtu;
  if (masterIndex !== undefined) enslave(link, masterIndex, op);
  if (hairpin !== undefined) setHairpin(link, hairpin, op);
  if (alias === "") delete link.alias;
  else if (alias !== undefined) link.alias = alias;
  if (up !== undefined) setUp(link, up);
  link.namespace.changedLink("link", link.index);
}

function changeLocal(link: MemoryLink, local: Ip, op: KernelOperation): void {
  const { detail } = link;
  if (detail.kind !== "vxlan" || detail.local === undefined || familyOf(detail.local) !== familyOf(local))
    throw refuse(op, "EOPNOTSUPP");
  link.detail = { ...detail, local };
}

type LinkChangeOperation = KernelOperation & { readonly op: "link.change" };

function setHairpin(link: MemoryLink, isOn: boolean, op: KernelOperation): void {
  if (link.masterIndex === undefined) throw refuse(op, "EINVAL");
  if (isOn) link.hairpin = true;
  else delete link.hairpin;
}

function enslave(link: MemoryLink, master: LinkChange["masterIndex"] & {}, op: KernelOperation): void {
  if (master === 0) {
    leaveBridge(link);
    return;
  }
  const bridge = findLink(link.namespace, master, op);
  if (bridge.detail.kind !== "bridge") throw refuse(op, "EOPNOTSUPP");
  link.masterIndex = bridge.index;
}

function leaveBridge(link: MemoryLink): void {
  delete link.masterIndex;
  delete link.hairpin;
}

function moveLink(link: MemoryLink, target: MemoryNamespace, name: string, op: KernelOperation): void {
  if (target === link.namespace) return;
  if (target.linkNamed(name)) throw refuse(op, "EEXIST");
  setUp(link, false);
  forgetRows(link);
  link.namespace.links.delete(link.index);
  link.namespace.changedLink("link", link.index);
  leaveBridge(link);
  const { namespace: _old, index, ...fields } = link;
  const moved = target.addLink(fields, index);
  target.links.set(moved.index, Object.assign(link, { namespace: target, index: moved.index }));
}

/** Deletes the link and the other end of its pair. */
export function deleteLink(link: MemoryLink): void {
  for (const end of link.peer ? [link, link.peer] : [link]) {
    const { namespace: ns, index } = end;
    ns.links.delete(index);
    forgetRows(end);
    for (const other of [...ns.links.values()]) {
      if (other.masterIndex === index) leaveBridge(other);
      if (other.detail.kind === "vxlan" && other.detail.underlayIndex === index) deleteLink(other);
    }
    ns.changedLink("link", index);
  }
}

function forgetRows(link: MemoryLink): void {
  const { namespace: ns, index } = link;
  const isOurs = (entry: { readonly linkIndex?: number }) => entry.linkIndex === index;
  for (const address of [...ns.addresses.values()].filter(isOurs)) dropAddress(ns, address);
  dropEntries(ns.routes, isOurs);
  if (dropEntries(ns.neighbours, isOurs)) ns.changed("neighbour");
  if (dropEntries(ns.fdb, isOurs)) ns.changed("neighbour");
}

export function setUp(link: MemoryLink, up: boolean): void {
  if (link.up === up) return;
  const { namespace: ns, index } = link;
  link.up = up;
  ns.changedLink("link", index);
  const addresses = [...ns.addresses.values()].filter((address) => address.linkIndex === index);
  if (up) {
    for (const address of addresses) addKernelRoutes(ns, address);
    return;
  }
  for (const address of addresses) if (familyOf(address.ip) === 6) dropAddress(ns, address);
  const isLocal = (table: number, protocol: number) => table === 255 && protocol === kernelProtocol;
  const isLost = (linkIndex: number | undefined, table: number, protocol: number) =>
    linkIndex === index && !isLocal(table, protocol);
  // As for IPv4 in Linux, only the link's notification reports this.
  dropEntries(ns.routes, (entry) => isLost(entry.linkIndex, entry.table, entry.protocol));
  if (dropEntries(ns.neighbours, (entry) => entry.linkIndex === index && !entry.proxy))
    ns.changed("neighbour");
}

function dropAddress(ns: MemoryNamespace, address: Address): void {
  ns.addresses.delete(`${address.linkIndex} ${address.ip}/${address.prefix}`);
  dropRoutesFrom(ns, address);
  ns.changedEntry("address", { kind: "address", address, gone: true });
}
