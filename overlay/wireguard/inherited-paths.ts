/** Reads the paths from the kernel, so that neither a restart nor the start of the mesh changes one. */
import { type Cidr, cidrContains, cidrFirst } from "../../base/addr/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import { type Kernel, type Link, mainTable, type Route, type WireguardPeer } from "../../kernel/index.ts";
import { routeProtocol, vxlanDevice } from "../entry/ownership.ts";
import { probeRange } from "./link.ts";
import type { Member } from "./members.ts";
import { deviceOf } from "./mesh-link.ts";
import type { PeerStart } from "./mesh-peer.ts";
import { startsOnVxlan } from "./vxlan-rule.ts";

/** Returns the path with which a member starts. */
export type InheritedPaths = (member: Member, relays: readonly Member[]) => PeerStart;

/** VXLAN to an address that two nodes have could reach the wrong one, so it needs a proof first. */
export function newPath({ name, isAmbiguous, far }: Member): PeerStart {
  return { hop: name, avoidsVxlan: isAmbiguous || !startsOnVxlan(far?.rule) };
}

export async function readInheritedPaths(kernel: Kernel, linkName: string): Promise<InheritedPaths> {
  const link = await kernel.link(linkName);
  const vxlan = await kernel.link(vxlanDevice);
  const reached = new Set((vxlan ? await kernel.fdb(vxlan.index) : []).map(({ destination }) => destination));
  const routes = new Map(
    (await kernel.routes({ table: mainTable, protocol: routeProtocol })).map((route) => [route.to, route]),
  );
  // Keys may have been rotated meanwhile, so a peer is identified by its probe address.
  const carriers = new Map<Cidr, string | undefined>();
  for (const { allowed } of link ? await readPeers(link) : []) {
    const address = allowed.map(cidrFirst).find((ip) => cidrContains(probeRange, ip));
    for (const prefix of allowed) carriers.set(prefix, address);
  }
  return (member, relays) => {
    const own = member.prefixes.flatMap((prefix) => routes.get(prefix) ?? []);
    if (own.length === 0) return newPath(member);
    const relay = relays.find(({ probeAddress }) => own.some(({ to }) => carriers.get(to) === probeAddress));
    const { rule = "open", address } = member.far ?? {};
    // Where VXLAN needs a permission, only a route that this address of the node already has is kept.
    const isPlain = ({ linkIndex }: Route) =>
      rule === "sealed" || rule === "closed" || rule === "fallback"
        ? linkIndex === vxlan?.index
        : linkIndex !== link?.index;
    const hasMoved = rule !== "open" && !reached.has(address);
    return {
      hop: (relay ?? member).name,
      avoidsVxlan: hasMoved || !own.some(isPlain),
      // Routes of IPv6 may have a higher one than the path.
      mtu: own.flatMap(({ mtu }) => mtu ?? []).sort((a, b) => a - b)[0],
    };
  };
}

/** A device that cannot be read must not stop the agent; the mesh reports the same failure in the status. */
async function readPeers(link: Link): Promise<readonly WireguardPeer[]> {
  try {
    return (await (await deviceOf(link)).read()).peers;
  } catch (error) {
    if (isFabricError(error)) return [];
    throw error;
  }
}
