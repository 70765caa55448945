/**
 * BGP peers: routers outside of the fabric, and their definition by the operator. Stored at `bgp/peers/<name>`.
 *
 * A definition is validated as a whole before it is stored, so that text of users reaches BIRD's configuration only
 * where BIRD reads it as text.
 */
import {
  cidrContains,
  familyOf,
  type Ip,
  isLinkLocal,
  isLoopback,
  parseCidr,
  parseIp,
} from "../base/addr/index.ts";
import { FabricError } from "../base/errors/index.ts";
import { bgpLimits } from "./limits.ts";

export const bgpPeersPrefix = "bgp/peers/";

export interface BgpPeer {
  readonly name: string;
  /** Absent: a mesh, in which each node is a peer of all others. */
  readonly address?: Ip;
  readonly as: number;
  readonly localAs: number;
  /** Nodes and zones that have this peer; absent: all. */
  readonly nodes?: readonly string[];
  readonly zones?: readonly string[];
  /** TCP MD5 signature (RFC 2385). */
  readonly password?: string;
  readonly bfd?: true;
  /** Hold time that the nodes offer; absent: `holdTimeDefaultSeconds`. A session uses the shorter of the two offers. */
  readonly holdTimeSeconds?: number;
  /** Packets are sent with a TTL of 255, and those of the peer must be too (RFC 5082). */
  readonly ttlSecurity?: true;
}

/** The operator's definition. Its text is parsed here, at the edge. */
export interface BgpPeerSpec {
  readonly name: string;
  readonly address?: string;
  /** Default: `localAs`. */
  readonly as?: number;
  /** Default 64512, the first private number (RFC 6996). */
  readonly localAs?: number;
  readonly nodes?: readonly string[];
  readonly zones?: readonly string[];
  readonly password?: string;
  readonly bfd?: boolean;
  readonly holdTimeSeconds?: number;
  readonly ttlSecurity?: boolean;
}

/** The settings to change; the others stay. An empty list selects all nodes or zones, and `null` removes the password. */
export type BgpPeerChange = Omit<BgpPeerSpec, "name" | "password"> & { readonly password?: string | null };

export const holdTimeDefaultSeconds = 9;
/** RFC 4271 section 4.2. It also allows 0, with which a router would never notice a dead node. */
const holdTimeSecondsRange = { min: 3, max: 65_535 };

const localAsDefault = 64_512;
const asMax = 2 ** 32 - 1;
/** AS_TRANS (RFC 6793) and the last number of each size (RFC 7300) belong to nobody. */
const reservedAs = [23_456, 65_535, asMax];
const nameGrammar = /^[a-z0-9][a-z0-9_.-]{0,39}$/i;
/** TCP_MD5SIG_MAXKEYLEN of Linux. BIRD's strings end at a quotation mark or the end of the line. */
const passwordGrammar = /^[\x20\x21\x23-\x7e]{1,80}$/;
const multicast = [parseCidr("224.0.0.0/3"), parseCidr("ff00::/8"), parseCidr("0.0.0.0/8")];
/** Every node has this address itself. */
const containerGateway = parseIp("169.254.1.1");

/** Checks the operator's definition and fills in defaults. @throws BGP_PEER_INVALID */
export function defineBgpPeer(spec: BgpPeerSpec): BgpPeer {
  const fail = (why: string, cause?: unknown) =>
    new FabricError("BGP_PEER_INVALID", `define BGP peer ${JSON.stringify(spec.name)}: ${why}`, { cause });
  if (!nameGrammar.test(spec.name))
    throw fail(
      "the name must be 1-40 letters, digits, dots, hyphens or underscores, beginning with a letter or digit",
    );
  const { localAs = localAsDefault, as = localAs, password, bfd, nodes = [], zones = [] } = spec;
  for (const number of [as, localAs]) {
    if (!Number.isInteger(number) || number < 1 || number > asMax || reservedAs.includes(number))
      throw fail(
        `AS ${number} is not an assignable number; use the router's, or a private one from 64512 to 65534`,
      );
  }
  if (spec.address === undefined && as !== localAs)
    throw fail(
      `nodes of a mesh have the same AS number, not ${as} and ${localAs}; give the address of a router, or one number`,
    );
  if (password !== undefined && !passwordGrammar.test(password))
    throw fail("the password must be 1-80 printable ASCII characters without quotation marks");
  const { holdTimeSeconds = holdTimeDefaultSeconds, ttlSecurity } = spec;
  const { min, max } = holdTimeSecondsRange;
  if (!Number.isInteger(holdTimeSeconds) || holdTimeSeconds < min || holdTimeSeconds > max)
    throw fail(`a hold time of ${holdTimeSeconds} s is not valid; give whole seconds from ${min} to ${max}`);
  for (const [what, names] of Object.entries({ nodes, zones })) {
    if (names.length > bgpLimits.peerSelectionMax)
      throw fail(
        `${names.length} ${what} are more than the maximum of ${bgpLimits.peerSelectionMax}; name the others in a second peer`,
      );
  }
  return {
    name: spec.name,
    ...(spec.address !== undefined && { address: addressOf(spec.address, fail) }),
    as,
    localAs,
    ...(nodes.length > 0 && { nodes: [...new Set(nodes)] }),
    ...(zones.length > 0 && { zones: [...new Set(zones)] }),
    ...(password !== undefined && { password }),
    ...(bfd && { bfd }),
    ...(holdTimeSeconds !== holdTimeDefaultSeconds && { holdTimeSeconds }),
    ...(ttlSecurity && { ttlSecurity }),
  };
}

function addressOf(text: string, fail: (why: string, cause?: unknown) => FabricError): Ip {
  let address: Ip;
  try {
    address = parseIp(text);
  } catch (cause) {
    throw fail(cause instanceof FabricError ? cause.message : "the address cannot be parsed", cause);
  }
  if (
    isLoopback(address) ||
    address === containerGateway ||
    multicast.some((range) => cidrContains(range, address))
  )
    throw fail(`${address} is not the address of another host; give the router's global or private address`);
  // Clouds put their routers in 169.254.0.0/16. An address in fe80::/10 would need the name of a link on each node.
  if (familyOf(address) === 6 && isLinkLocal(address))
    throw fail(`${address} is valid on one link only; give the router's global or private address`);
  return address;
}

/** Returns true if the node has this peer. */
export function isBgpPeerOf(peer: BgpPeer, node: { readonly name: string; readonly zone: string }): boolean {
  return (peer.nodes?.includes(node.name) ?? true) && (peer.zones?.includes(node.zone) ?? true);
}

/** Returns false if no node can have both peers. */
export function canMeet(a: BgpPeer, b: BgpPeer): boolean {
  const shares = (some?: readonly string[], others?: readonly string[]) =>
    !some || !others || some.some((each) => others.includes(each));
  return shares(a.nodes, b.nodes) && shares(a.zones, b.zones);
}
