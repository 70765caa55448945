/** MAC addresses of host ends, derived from the interface: a repeated attach gets the same one. */
import { createHash } from "node:crypto";
import { type Mac, privateMac } from "../../base/addr/index.ts";
import type { EndpointRef } from "./endpoint.ts";

export function hostMac({ containerId, ifname }: EndpointRef): Mac {
  return privateMac(createHash("sha256").update(`host ${containerId} ${ifname}`).digest());
}
