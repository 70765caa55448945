/** Reads and validates the WireGuard part of a hello, which ends up in the devices of all other nodes. */
import { parseIp } from "../../../base/addr/index.ts";
import { isWireguardKey, type WireguardIdentity } from "../../../registry/index.ts";
import type { Wireguard } from "../../proto/gen/fabric_pb.ts";

/** @throws ADDR_INVALID_IP, and the error of `refuse` */
export function readWireguard(
  { publicKey, port, isRelay, publicAddress: address }: Wireguard,
  refuse: (reason: string) => never,
): WireguardIdentity {
  if (!isWireguardKey(publicKey)) refuse("its WireGuard key is not 32 bytes in base64");
  if ([port, address?.port ?? port].some((each) => each < 1 || each > 65_535))
    refuse("its WireGuard port is outside of 1-65535");
  return {
    publicKey,
    port,
    isRelay,
    ...(address && { publicAddress: { ip: parseIp(address.ip), port: address.port } }),
  };
}
