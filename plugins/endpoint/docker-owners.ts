/**
 * Owners of the leases for Docker's addresses. RequestAddress names no container, so each address has its own
 * owner. A requested address has the same owner each time. So a container that restarts with `--ip` gets it
 * back at once, although it is in quarantine for all others. Any other address gets a new owner each time,
 * also when its container gets it back (kept-addresses.ts).
 */
import type { Ip } from "../../base/addr/index.ts";
import type { EndpointRef } from "./endpoint.ts";

const named = "docker-named";
const drawn = "docker-drawn-";

export function namedOwner(ip: Ip): EndpointRef {
  return { containerId: named, ifname: ip };
}

export function drawnOwner(random: (size: number) => Uint8Array): EndpointRef {
  return { containerId: `${drawn}${Buffer.from(random(12)).toString("hex")}`, ifname: "address" };
}

export function isDrawnOwner({ containerId }: EndpointRef): boolean {
  return containerId.startsWith(drawn);
}

export function isDockerOwner(owner: EndpointRef): boolean {
  return owner.containerId === named || isDrawnOwner(owner);
}
