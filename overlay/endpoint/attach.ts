/**
 * Creates a container's interface: a veth pair whose peer is created directly in the container's namespace,
 * without a bridge, and the entries of `entries.ts` on both sides. Cost: one batch per namespace, about 1 ms in
 * total.
 *
 * Invariants:
 * - A failed attach leaves nothing behind.
 * - Attaching the same spec twice repairs the endpoint and returns the same result.
 * - A link of that name without Heddle's mark is never changed.
 * - The host end has its settings before it comes up.
 */

import { type Family, familyOf } from "../../base/addr/index.ts";
import { FabricError, isFabricError, messageOf } from "../../base/errors/index.ts";
import { type Kernel, type KernelOperation, type Link, refusedErrno } from "../../kernel/index.ts";
import { endpointAlias, gatewayOf, isDevice, isHostEnd } from "../entry/ownership.ts";
import { entryOperation } from "../entry/table-entry.ts";
import { containerEntries, hasIpv6, hostEntries } from "./entries.ts";
import { decideRouting } from "./routing.ts";
import {
  announcedMac,
  deviceSettings,
  hostSettings,
  isNeighbourSetting,
  putSetting,
  slowAgeing,
} from "./settings.ts";
import type { AttachedEndpoint, BridgeLink, EndpointSpec, HandOver } from "./spec.ts";

/**
 * @throws OVERLAY_NAME_TAKEN when the host has a foreign link of that name
 * @throws OVERLAY_ATTACH_FAILED with the kernel's error as cause, after undoing what was done
 * @throws KERNEL_NO_NETNS when the path is not a network namespace
 */
export async function attachEndpoint(kernel: Kernel, spec: EndpointSpec): Promise<AttachedEndpoint> {
  if (spec.segment) await requireBridge(kernel, spec, spec.segment.bridge);
  if (spec.handover) return handOver(kernel, spec, spec.handover);
  const container = await kernel.inside(spec.netns);
  try {
    const existing = await kernel.link(spec.hostIfname);
    const kept = existing !== undefined && (await isStillPaired(existing, container, spec));
    if (existing && !kept) await check(kernel, spec, [{ op: "link.delete", link: existing.index }]);
    const routed = {
      ...spec,
      routing: spec.routing ?? (await decideRouting(container, routingRequestOf(spec))),
    };
    const made = kept ? [] : [createPair(spec)];
    await program(kernel, container, routed, made);
    return { ...routed, gateways: families(spec).map(gatewayOf) };
  } finally {
    container.close();
  }
}

/** Creates the bridge for the first container on this node. The reconciler adds the rest, and deletes it later. */
async function requireBridge(kernel: Kernel, spec: EndpointSpec, bridge: BridgeLink): Promise<void> {
  const existing = await kernel.link(bridge.name);
  if (existing && isDevice(existing)) return;
  if (existing) throw nameTaken(spec, existing);
  const settings = deviceSettings(bridge).map((each) => putSetting(bridge.name, ...each));
  const up = { op: "link.change", link: bridge.name, change: { up: true } } as const;
  const [error] = await kernel.apply([{ op: "link.create", link: bridge }, ...settings, up]);
  // Another container may have created it meanwhile.
  if (error && refusedErrno(error) !== "EEXIST")
    throw new FabricError(
      "OVERLAY_ATTACH_FAILED",
      `attach ${spec.ifname} of container ${spec.containerId}: ${error.message}`,
      { cause: error, details: { hostIfname: spec.hostIfname } },
    );
}

/**
 * Programs the host's side only; the peer stays in the host's namespace until the runtime moves it. An existing
 * pair of this endpoint is kept wherever its peer is, as that may be in the running container.
 */
async function handOver(kernel: Kernel, spec: EndpointSpec, handover: HandOver): Promise<AttachedEndpoint> {
  const existing = await kernel.link(spec.hostIfname);
  const kept = existing !== undefined && isHostEndOf(existing, spec);
  if (existing && !kept) await check(kernel, spec, [{ op: "link.delete", link: existing.index }]);
  await program(kernel, undefined, spec, kept ? [] : [createPair(spec)]);
  return { ...spec, gateways: handover.gateways };
}

/** Applies the steps in the host's namespace, then those in the container's; undoes them when one fails. */
async function program(
  kernel: Kernel,
  container: Kernel | undefined,
  spec: EndpointSpec,
  made: readonly KernelOperation[],
): Promise<void> {
  if (made.length > 0) await check(kernel, spec, made);
  try {
    await programHost(kernel, spec);
    if (container) await check(container, spec, containerOperations(spec));
  } catch (error) {
    const [undone] = await kernel.apply([{ op: "link.delete", link: spec.hostIfname }]);
    throw undone ? alsoNotUndone(spec, error, undone) : error;
  }
}

/** NetworkManager turns IPv6 off for a moment on each new link, and Linux then refuses an address with EACCES. */
async function programHost(kernel: Kernel, spec: EndpointSpec): Promise<void> {
  const operations = hostOperations(spec);
  await check(kernel, spec, operations).catch((error: unknown) => {
    if (!isFabricError(error) || refusedErrno(error.cause) !== "EACCES") throw error;
    return check(kernel, spec, operations);
  });
}

/** An interface in a segment has its network's pools on the link, so it needs no routes to them. */
function routingRequestOf({ segment, pools, ...spec }: EndpointSpec): EndpointSpec {
  return segment || !pools ? spec : { ...spec, pools };
}

/** True when the pair of an earlier attach of this spec is intact; false when it must be recreated. */
async function isStillPaired(existing: Link, container: Kernel, spec: EndpointSpec): Promise<boolean> {
  if (!isHostEndOf(existing, spec) || existing.detail.kind !== "veth") return false;
  const peer = await container.link(spec.ifname);
  return (
    peer?.detail.kind === "veth" &&
    peer.index === existing.detail.peerIndex &&
    peer.detail.peerIndex === existing.index &&
    peer.mac === spec.mac
  );
}

/** @throws OVERLAY_NAME_TAKEN when the link belongs to another program */
function isHostEndOf(existing: Link, spec: EndpointSpec): boolean {
  if (!isHostEnd(existing)) throw nameTaken(spec, existing);
  return existing.alias === endpointAlias(spec.containerId, spec.ifname) && existing.mac === spec.hostMac;
}

function nameTaken(spec: EndpointSpec, { name, alias = "" }: Link): FabricError {
  return new FabricError(
    "OVERLAY_NAME_TAKEN",
    `attach ${spec.ifname} of container ${spec.containerId}: link ${name} belongs to another program; rename or delete it`,
    { details: { link: name, alias } },
  );
}

function createPair(spec: EndpointSpec): KernelOperation {
  const { hostIfname: name, hostMac, mtu, ifname, mac, netns, handover } = spec;
  const alias = endpointAlias(spec.containerId, ifname);
  const peer = handover ? { name: handover.peerIfname, mac, mtu } : { name: ifname, mac, mtu, netns };
  return { op: "link.create", link: { kind: "veth", name, mac: hostMac, mtu, alias, peer } };
}

function hostOperations(spec: EndpointSpec): KernelOperation[] {
  const { hostIfname: link, mtu, segment } = spec;
  // Hairpin mode lets a container reach itself by a service address or published port.
  const port = segment ? { masterIndex: segment.bridge.name, hairpin: true } : {};
  return [
    ...hostSettings(spec).map((each) => putSetting(link, ...each)),
    ...slowAgeing(segment?.bridge.name ?? link, families(spec)),
    { op: "link.change", link, change: { mtu, up: true, ...port } },
    ...hostEntries(spec).map((entry) => entryOperation("put", entry)),
  ];
}

/**
 * Also prepares loopback, without which a container reaches neither localhost nor its own address. Nomad leaves it
 * down, and Docker before 26 turns IPv6 off on it.
 */
function containerOperations(spec: EndpointSpec): KernelOperation[] {
  const { ifname: link, mtu } = spec;
  const withIpv6 = hasIpv6(spec.addresses) ? ["lo", link] : [];
  return [
    ...withIpv6.map((each) => putSetting(each, "ipv6/disable_ipv6", 0)),
    { op: "link.change", link: "lo", change: { up: true } },
    ...announcedMac(link, families(spec)),
    { op: "link.change", link, change: { mtu, up: true } },
    ...containerEntries(spec).map((entry) => entryOperation("put", entry)),
    ...(spec.routing?.rules ?? []).map((rule): KernelOperation => ({ op: "rule.put", rule })),
  ];
}

async function check(
  kernel: Kernel,
  spec: EndpointSpec,
  operations: readonly KernelOperation[],
): Promise<void> {
  const errors = await kernel.apply(operations);
  const at = errors.findIndex((error, i) => error !== undefined && !isOptional(operations[i], error));
  if (at < 0) return;
  if (operations[at]?.op === "link.create" && refusedErrno(errors[at]) === "EEXIST") {
    throw new FabricError(
      "OVERLAY_ATTACH_FAILED",
      `attach ${spec.ifname} of container ${spec.containerId}: ${spec.netns} already has an interface ${spec.ifname}; remove it, or choose another name`,
      { cause: errors[at], details: { hostIfname: spec.hostIfname } },
    );
  }
  throw new FabricError(
    "OVERLAY_ATTACH_FAILED",
    `attach ${spec.ifname} of container ${spec.containerId} in ${spec.netns}: ${errors[at]?.message}`,
    { cause: errors[at], details: { ...errors[at]?.details, hostIfname: spec.hostIfname } },
  );
}

/** True for IPv6 settings on a kernel without IPv6, and for neighbour settings, which only improve efficiency. */
function isOptional(operation: KernelOperation | undefined, error: FabricError): boolean {
  if (operation?.op !== "sysctl.put") return false;
  if (isNeighbourSetting(operation.path)) return true;
  const isTurnedOff = operation.path.at(-1) === "disable_ipv6" && operation.value === "1";
  return isTurnedOff && error.details["errnoName"] === "ENOENT";
}

function alsoNotUndone(spec: EndpointSpec, error: unknown, undone: FabricError): FabricError {
  const message = messageOf(error);
  return new FabricError(
    "OVERLAY_ATTACH_FAILED",
    `${message}; the cleanup also failed, so delete link ${spec.hostIfname}: ${undone.message}`,
    { cause: error, details: { hostIfname: spec.hostIfname } },
  );
}

function families(spec: EndpointSpec): Family[] {
  return [...new Set(spec.addresses.map(familyOf))];
}
