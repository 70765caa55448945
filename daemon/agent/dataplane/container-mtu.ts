/** The MTU of a new container's interface. */
import {
  backendOf,
  type FabricSelf,
  fabricMtu,
  type UnderlayMtu,
  wireguardMtu,
} from "../../../overlay/index.ts";

/** Returns the MTU that fits every path of the network. With `spansNetworks`, WireGuard may replace VXLAN. */
export async function containerMtu(
  underlayMtu: UnderlayMtu,
  self: FabricSelf,
  network: { readonly backend: string; readonly mtu?: number } | undefined,
  spansNetworks = false,
): Promise<number> {
  if (network?.mtu !== undefined) return network.mtu;
  const { encrypts, usesVxlan, bridgeName } = (network && backendOf(network)) ?? {};
  const linkMtu = await underlayMtu.read(self);
  const mayUseWireguard = encrypts || (spansNetworks && usesVxlan && !bridgeName);
  return mayUseWireguard ? wireguardMtu(linkMtu) : fabricMtu(linkMtu, self.underlay);
}
