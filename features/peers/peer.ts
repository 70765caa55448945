/**
 * A peer as the operator defines it, and the records of peers and gateways. A definition is validated as a whole before it
 * is stored, so that no text of a user reaches a peer's file as anything but a value.
 */
import { createPublicKey, diffieHellman, generateKeyPairSync } from "node:crypto";
import { type Cidr, familyOf, type Ip, isIp, parseIp } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import type { Pin } from "../../ipam/index.ts";
import { isLabelKey, isLabelValue, type Labels, labelSyntax } from "../../policy/index.ts";
import { isWireguardKey } from "../../registry/index.ts";
import { peerLimits } from "./limits.ts";

export interface PeerSpec {
  readonly name: string;
  readonly network: string;
  /** The node that is its gateway. */
  readonly via: string;
  readonly publicKey: string;
  readonly labels?: Labels;
  /** RFC 3339. */
  readonly expires?: string;
  /** `HOST` or `HOST:PORT` at which the peer reaches its gateway. Default: the gateway's own address and port. */
  readonly endpoint?: string;
  /** False: it has no IPv6 address. Default true. */
  readonly ipv6?: boolean;
}

/** `all`: the file lists every range that the peer can reach. `own`: only its network, so that it runs beside another file. */
export type PeerRoutes = "all" | "own";

/** The settings in a peer's file that follow from the fabric, and can therefore become outdated. */
export interface PeerRoute {
  readonly endpoint: string;
  readonly allowed: readonly Cidr[];
  /** Absent for `all`. */
  readonly routes?: "own";
}

export interface PeerRecord {
  readonly spec: PeerSpec;
  /** The `containerId` of its endpoint. A later peer of the same name has another. */
  readonly id: string;
  /** Its addresses, one per family. */
  readonly pins: readonly Pin[];
  /** As in the last file that was issued. */
  readonly issued: PeerRoute;
}

export interface GatewayRecord {
  readonly node: string;
  readonly publicKey: string;
}

/** In the store, so that the files of its peers survive the loss of the gateway's disk. */
export interface GatewaySecret extends GatewayRecord {
  readonly privateKey: string;
  readonly peerCount: number;
}

/** More than any valid field has. Errors quote the fields. */
const textCharsMax = 320;
const dnsLabel = "[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?";
const nameGrammar = new RegExp(`^${dnsLabel}$`);
/** The last label starts with a letter, so that a mistyped address is no name. */
const hostGrammar = new RegExp(`^(?:${dnsLabel}\\.)*(?=[a-z])${dnsLabel}$`, "i");
const timeGrammar = /^(\d{4}-\d\d-\d\d)(?:T\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:\d\d))?$/;

/** Returns the normal form, which has no empty field. @throws PEER_INVALID */
export function definePeerSpec(spec: PeerSpec): PeerSpec {
  const { name, network, via, publicKey, labels = {}, expires, endpoint, ipv6 } = spec;
  const fail = (why: string) => invalidPeer(name, why);
  const texts = { network, via, publicKey, expires, endpoint };
  for (const [field, text = ""] of [
    ...Object.entries(texts),
    ...Object.entries(labels)
      .flat()
      .map((text) => ["a label", text] as const),
  ])
    if (text.length > textCharsMax)
      throw fail(`${field} has more than ${textCharsMax} characters; shorten it`);
  if (!nameGrammar.test(name))
    throw fail("the name is used in DNS; give up to 63 lower-case letters, digits and inner hyphens");
  if (!isUsableKey(publicKey))
    throw fail("the public key is not valid; give the 44 characters that `wg pubkey` prints");
  if (expires !== undefined && !isTime(expires))
    throw fail(`${JSON.stringify(expires)} is no time; write it as 2030-01-31 or 2030-01-31T18:00:00Z`);
  if (endpoint !== undefined && !splitEndpoint(endpoint))
    throw fail(
      `endpoint ${JSON.stringify(endpoint)} is invalid; give HOST or HOST:PORT, such as vpn.example.com or [2001:db8::7]:51874`,
    );
  const sorted = Object.entries(labels).toSorted(([a], [b]) => (a < b ? -1 : 1));
  if (sorted.length > peerLimits.peerLabelsMax)
    throw fail(`it has ${sorted.length} labels, the maximum is ${peerLimits.peerLabelsMax}; remove some`);
  for (const [key, value] of sorted)
    if (!isLabelKey(key) || !isLabelValue(value))
      throw fail(`label ${JSON.stringify(`${key}=${value}`)} is invalid; use ${labelSyntax}`);
  return {
    name,
    network,
    via,
    publicKey,
    ...(sorted.length > 0 && { labels: Object.fromEntries(sorted) }),
    ...(expires !== undefined && { expires: new Date(expires).toISOString() }),
    ...(endpoint !== undefined && { endpoint }),
    ...(ipv6 === false && { ipv6 }),
  };
}

export function invalidPeer(name: string, why: string): FabricError {
  return new FabricError("PEER_INVALID", `define peer ${JSON.stringify(name.slice(0, 80))}: ${why}`);
}

export function addressesOf({ pins }: PeerRecord): readonly Ip[] {
  return pins.map(({ ip }) => ip);
}

/** Infinity for a peer that never expires. */
export function expiryMs({ expires }: PeerSpec): number {
  return expires === undefined ? Number.POSITIVE_INFINITY : Date.parse(expires);
}

/** Returns the host as it stands before a port; undefined if the text is invalid. */
export function splitEndpoint(text: string): { readonly host: string; readonly port?: number } | undefined {
  const [, host = text, digits] = /^\[(.*)\](?::(\d+))?$/.exec(text) ?? /^([^:]*):(\d+)$/.exec(text) ?? [];
  const port = digits === undefined ? undefined : Number(digits);
  if (port === 0 || (port ?? 0) > 65_535 || !(isIp(host) || hostGrammar.test(host))) return undefined;
  return { host: isIp(host) ? hostOf(parseIp(host)) : host, ...(port && { port }) };
}

export function hostOf(ip: Ip): string {
  return familyOf(ip) === 6 ? `[${ip}]` : ip;
}

/** JavaScript reads the 31st of February as a day in March. */
function isTime(text: string): boolean {
  const [, day] = timeGrammar.exec(text) ?? [];
  if (day === undefined || Number.isNaN(Date.parse(text))) return false;
  return new Date(day).toISOString().startsWith(day);
}

/** A point of small order yields no shared secret (RFC 7748 section 6.1), and a device may refuse all peers after it. */
function isUsableKey(key: string): boolean {
  if (!isWireguardKey(key)) return false;
  const x = Buffer.from(key, "base64").toString("base64url");
  try {
    const publicKey = createPublicKey({ format: "jwk", key: { kty: "OKP", crv: "X25519", x } });
    diffieHellman({ publicKey, privateKey: generateKeyPairSync("x25519").privateKey });
    return true;
  } catch {
    return false;
  }
}
