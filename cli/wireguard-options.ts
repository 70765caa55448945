/** Parses the machine's public address, and the agent's options for WireGuard. */

import {
  cidrContains,
  type Ip,
  isIp,
  isLinkLocal,
  isLoopback,
  parseCidr,
  parseIp,
} from "../base/addr/index.ts";
import { FabricError } from "../base/errors/index.ts";
import type { HostPort, WireguardOptions } from "../daemon/index.ts";
import { duration, type WireguardFlags, wholeNumber } from "./options.ts";

/**
 * Neither is 51820, which a VPN on the host may use. They differ because a NAT gateway keeps source ports where it can:
 * a private node's flow would take the port that the gateway forwards to its public neighbour.
 */
const defaultPort = { public: 51_872, private: 51_873 } as const;
const notUnicast = ["0.0.0.0/8", "224.0.0.0/3", "::/128", "ff00::/8"];

/** @throws CLI_USAGE */
export function wireguardOptions(flags: WireguardFlags): WireguardOptions {
  const {
    relay: isRelay = false,
    wireguardGo: allowsWireguardGo = false,
    wireguardPort,
    publicAddress: text,
  } = flags;
  const port =
    wireguardPort === undefined ? undefined : wholeNumber("--wireguard-port", wireguardPort, 1, 65_535);
  const publicAddress = text === undefined ? undefined : parsePublicAddress(text, port ?? defaultPort.public);
  return {
    port: port ?? publicAddress?.port ?? (isRelay ? defaultPort.public : defaultPort.private),
    ...(publicAddress && { publicAddress }),
    peerPort: wholeNumber("--peer-port", flags.peerPort, 1, 65_535),
    isRelay,
    allowsWireguardGo,
    keyLifetimeMs: duration("--wireguard-key-lifetime", flags.wireguardKeyLifetime),
  };
}

/** The port in `--public-address` is that of WireGuard, so a server takes only the address. @throws CLI_USAGE */
export function publicIpOption({ publicAddress }: Pick<WireguardFlags, "publicAddress">): {
  readonly publicIp?: Ip;
} {
  return publicAddress === undefined
    ? {}
    : { publicIp: parsePublicAddress(publicAddress, defaultPort.public).ip };
}

/** @throws CLI_USAGE */
export function publicPortOf(publicAddress: string): number {
  return parsePublicAddress(publicAddress, defaultPort.public).port;
}

function parsePublicAddress(text: string, portDefault: number): HostPort {
  const [, host = text, digits] = /^\[(.*)\](?::(\d+))?$/.exec(text) ?? /^([^:]*):(\d+)$/.exec(text) ?? [];
  const port = Number(digits ?? portDefault);
  const invalid = (why: string) =>
    new FabricError("CLI_USAGE", `read --public-address ${JSON.stringify(text)}: ${why}`);
  if (!isIp(host) || port < 1 || port > 65_535)
    throw invalid(`expected IP or IP:PORT, for example 203.0.113.7 or [2001:db8::7]:${defaultPort.public}`);
  const ip = parseIp(host);
  if (isLoopback(ip) || isLinkLocal(ip) || notUnicast.some((range) => cidrContains(parseCidr(range), ip)))
    throw invalid("other networks cannot reach this address; give the address that leads to this machine");
  return { ip, port };
}
