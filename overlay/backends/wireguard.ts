/**
 * `wireguard`, or `--encrypt`: every packet between nodes passes WireGuard. Without WireGuard on either node there is no
 * route.
 *
 * Cost: 1 route per block. The peers are configured by wireguard/.
 */
import type { Backend } from "./backend.ts";
import { vxlan } from "./vxlan.ts";
import { carryByWireguard } from "./wireguard-route.ts";

/** The VXLAN device holds the node's own address in the fabric, so this backend has it too. */
export const wireguard: Backend = {
  ...vxlan,
  summary: "encrypted between nodes",
  encrypts: true,
  carry: carryByWireguard,
};
