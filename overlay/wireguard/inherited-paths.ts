/** Reads the paths that the previous agent process chose from the kernel, so that a restart changes none of them. */
import { type Cidr, cidrContains, cidrFirst } from "../../base/addr/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import { type Kernel, type Link, mainTable, type WireguardPeer } from "../../kernel/index.ts";
import { routeProtocol } from "../entry/ownership.ts";
import { probeRange } from "./link.ts";
import type { Member } from "./members.ts";
import { deviceOf } from "./mesh-link.ts";
import type { PeerStart } from "./mesh-peer.ts";

/** Returns the path with which a member starts. */
export type InheritedPaths = (member: Member, relays: readonly Member[]) => PeerStart;

/** VXLAN to an address that two nodes have could reach the wrong one, so it needs a proof first. */
export function newPath({ name, isAmbiguous }: Member): PeerStart {
  return { hop: name, avoidsVxlan: isAmbiguous };
}

export async function readInheritedPaths(kernel: Kernel, linkName: string): Promise<InheritedPaths> {
  const link = await kernel.link(linkName);
  if (!link) return newPath;
  const routes = new Map(
    (await kernel.routes({ table: mainTable, protocol: routeProtocol })).map((route) => [route.to, route]),
  );
  // Keys may have been rotated meanwhile, so a peer is identified by its probe address.
  const carriers = new Map<Cidr, string | undefined>();
  for (const { allowed } of await readPeers(link)) {
    const address = allowed.map(cidrFirst).find((ip) => cidrContains(probeRange, ip));
    for (const prefix of allowed) carriers.set(prefix, address);
  }
  return (member, relays) => {
    const own = member.prefixes.flatMap((prefix) => routes.get(prefix) ?? []);
    if (own.length === 0) return newPath(member);
    const relay = relays.find(({ probeAddress }) => own.some(({ to }) => carriers.get(to) === probeAddress));
    return {
      hop: (relay ?? member).name,
      avoidsVxlan: own.every(({ linkIndex }) => linkIndex === link.index),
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
