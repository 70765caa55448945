/**
 * Owners of the leases for Docker's addresses. RequestAddress names no container, so each address has its own
 * owner. A requested address has the same owner each time. So a container that restarts with `--ip` gets it
 * back at once, although it is in quarantine for all others. Any other address gets a new owner.
 */
import type { Ip } from "../../../base/addr/index.ts";
import type { EndpointRef } from "../../endpoint/endpoint.ts";

const named = "docker-named";
const drawn = "docker-drawn-";

export function namedOwner(ip: Ip): EndpointRef {
  return { containerId: named, ifname: ip };
}

export function drawnOwner(random: (size: number) => Uint8Array): EndpointRef {
  return { containerId: `${drawn}${Buffer.from(random(12)).toString("hex")}`, ifname: "address" };
}

export function isDockerOwner({ containerId }: EndpointRef): boolean {
  return containerId === named || containerId.startsWith(drawn);
}
