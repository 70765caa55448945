/**
 * Parses routes, next hops and connections from the files below /proc/net (proc(5)). These are readable without
 * privileges, which a server does not have. Each function takes the text of one file and skips invalid lines.
 */
import { type Cidr, cidrFromIp, type Ip, ipFromBytes, isIp, parseIp } from "../../base/addr/index.ts";

/** Types of routes that reject packets, so no host is behind them. */
const rejecting = new Set(["UNREACHABLE", "BLACKHOLE", "PROHIBIT", "THROW"]);
/** RTF_REJECT and RTF_LOCAL of linux/ipv6_route.h. */
const rejectFlag = 0x0200;
const localFlag = 0x8000_0000;
const establishedState = "01";

export interface ListedRoute {
  readonly to: Cidr;
  readonly via?: Ip;
  /** True for an address of the host itself. */
  readonly isOwn: boolean;
}

/** Parses `fib_trie`: IPv4 routes of all tables, without their next hops. */
export function* routesOfTrie(text: string): Generator<ListedRoute> {
  let ip: Ip | undefined;
  for (const line of text.split("\n")) {
    const leaf = /\|-- (\S+)/.exec(line)?.[1];
    if (leaf !== undefined) ip = isIp(leaf) ? parseIp(leaf) : undefined;
    const [, length, type = ""] = /^\s*\/(\d+) \S+ (\S+)/.exec(line) ?? [];
    if (ip !== undefined && length !== undefined && !rejecting.has(type))
      yield { to: cidrFromIp(ip, Number(length)), isOwn: type === "LOCAL" };
  }
}

/** Parses `ipv6_route`: IPv6 routes of all tables. */
export function* routesOfIpv6(text: string): Generator<ListedRoute> {
  for (const line of text.split("\n")) {
    const [to = "", length = "", , , via = "", , , , flagText = ""] = line.trim().split(/\s+/);
    const flags = Number.parseInt(flagText, 16);
    if (!/^[0-9a-f]{32}$/.test(to) || flags & rejectFlag) continue;
    const hop = /^0*$/.test(via) ? {} : { via: ipFromBytes(Buffer.from(via, "hex")) };
    const block = cidrFromIp(ipFromBytes(Buffer.from(to, "hex")), Number.parseInt(length, 16));
    yield { to: block, ...hop, isOwn: (flags & localFlag) !== 0 };
  }
}

/** Parses `route`: IPv4 gateways of the main table. */
export function* gatewaysOf(text: string): Generator<Ip> {
  for (const line of text.split("\n")) {
    const [, , gateway = ""] = line.split("\t");
    if (/^[0-9A-F]{8}$/.test(gateway) && gateway !== "00000000") yield hostOrder(gateway);
  }
}

export interface Peer {
  readonly ip: Ip;
  readonly remotePort: number;
  readonly localIp: Ip;
  /** Local port. */
  readonly port: number;
  /** The owner of the local socket. */
  readonly uid: number;
  /** Retransmission timeouts since the peer last acknowledged data. */
  readonly retransmissions: number;
}

/** Parses `tcp` and `tcp6`: the remote ends of established connections. */
export function* peersOf(text: string): Generator<Peer> {
  for (const line of text.split("\n")) {
    const [, local = "", remote = "", state, , , timeouts = "0", uid] = line.trim().split(/\s+/);
    const [address = "", remotePort = ""] = remote.split(":");
    if (state !== establishedState || !/^([0-9A-F]{8}){1,4}$/.test(address)) continue;
    const [localAddress = "", port = ""] = local.split(":");
    yield {
      ip: hostOrder(address),
      remotePort: Number.parseInt(remotePort, 16),
      localIp: hostOrder(localAddress),
      port: Number.parseInt(port, 16),
      uid: Number(uid),
      retransmissions: Number.parseInt(timeouts, 16),
    };
  }
}

/** Parses an address of 4-byte words in host byte order; an IPv4-mapped IPv6 address becomes an IPv4 address. */
function hostOrder(hex: string): Ip {
  const words = hex.match(/.{8}/g) ?? [];
  const bytes = Buffer.concat(words.map((word) => Buffer.from(word, "hex").reverse()));
  const isMapped = bytes.length === 16 && bytes.subarray(0, 12).equals(mappedPrefix);
  return ipFromBytes(isMapped ? bytes.subarray(12) : bytes);
}

const mappedPrefix = Buffer.from("00000000000000000000ffff", "hex");
