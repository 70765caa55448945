/** Probes of the mesh: JSON, padded with spaces where the size of the packet matters. Other packets are ignored. */
import { isIp, parseIp } from "../../base/addr/index.ts";
import { parseJson } from "../../base/text/index.ts";
import type { UdpEndpoint } from "../../kernel/index.ts";
import { probeBytesMin } from "./mtu-search.ts";

export interface MeshMessage {
  /** A pong repeats `nonce`, `sentAtMs` and `bytes` of its ping, and returns by the same path. */
  readonly kind: "ping" | "pong";
  readonly from: string;
  readonly to: string;
  /** Random per pair and process. */
  readonly nonce: string;
  /** Monotonic time of the node that pings. */
  readonly sentAtMs: number;
  /** The relay that the sender of a ping uses for the receiver; absent for the direct path. */
  readonly relay?: string;
  /** Size of the padded ping, with its IP header. */
  readonly bytes?: number;
  /** Added by a relay: the endpoint at which it sees the sender. */
  readonly seenAt?: UdpEndpoint;
  /** Added by a relay: it sees both nodes behind one NAT, or both in its own private network. */
  readonly isSameSite?: true;
  /** The sender of a ping routes the receiver's prefixes through VXLAN. */
  readonly usesVxlan?: true;
  /** The sender of a ping misses answers, so the receiver should end its rest. */
  readonly isUrgent?: true;
}

/** IPv4 and UDP. */
const headerBytes = 28;
/** Maximum length of a host name. */
const textMax = 253;

export function encodeMessage(message: MeshMessage): Uint8Array {
  const { kind, bytes = 0 } = message;
  return Buffer.from(JSON.stringify(message).padEnd(kind === "ping" ? bytes - headerBytes : 0));
}

export function decodeMessage(payload: Uint8Array): MeshMessage | undefined {
  const { kind, from, to, nonce, sentAtMs, relay, bytes, seenAt, isSameSite, usesVxlan, isUrgent } = fieldsOf(
    parseJson(payload),
  );
  if ((kind !== "ping" && kind !== "pong") || typeof sentAtMs !== "number") return undefined;
  if (!isText(from) || !isText(to) || !isText(nonce)) return undefined;
  const { ip, port } = fieldsOf(seenAt);
  return {
    kind,
    from,
    to,
    nonce,
    sentAtMs,
    ...(isText(relay) && { relay }),
    ...(isWithin(bytes, probeBytesMin, kind === "ping" ? payload.length + headerBytes : 65_535) && { bytes }),
    ...(isText(ip) && isIp(ip) && isWithin(port, 1, 65_535) && { seenAt: { ip: parseIp(ip), port } }),
    ...(isSameSite === true && { isSameSite }),
    ...(usesVxlan === true && { usesVxlan }),
    ...(isUrgent === true && { isUrgent }),
  };
}

function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === "object" ? { ...value } : {};
}

function isText(value: unknown): value is string {
  return typeof value === "string" && value.length <= textMax && /^[\w.:-]+$/.test(value);
}

function isWithin(value: unknown, min: number, max: number): value is number {
  return typeof value === "number" && Number.isInteger(value) && value >= min && value <= max;
}
