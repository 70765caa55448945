/** Messages between probers: JSON, at most 1 KiB. Other packets are ignored. */
import { type Ip, parseIp } from "../../base/addr/index.ts";
import type { ProbePacket } from "./path-state.ts";

export type ProbeMessage = {
  readonly from: string;
  readonly to: string;
  /** The sender's fabric addresses, where it receives probes. */
  readonly addresses: readonly Ip[];
  /** The sender wants a probe at once.  */
  readonly asks: boolean;
} & (
  | ({ readonly kind: "probe"; readonly network: string } & ProbePacket)
  /** Sent through the tunnel. `lost` is the sender's nonce of a path that it has left, because nothing arrives on it. */
  | { readonly kind: "greeting"; readonly lost?: string }
);

const messageBytesMax = 1024;
const addressesMax = 2;

export function encodeProbe(message: ProbeMessage): Uint8Array {
  return Buffer.from(JSON.stringify(message));
}

export function decodeProbe(bytes: Uint8Array): ProbeMessage | undefined {
  if (bytes.length > messageBytesMax) return undefined;
  try {
    const { kind, from, to, ...rest } = JSON.parse(Buffer.from(bytes).toString()) as Record<string, unknown>;
    if (typeof from !== "string" || typeof to !== "string") return undefined;
    const addresses = addressesOf(rest["addresses"]);
    const { network, nonce, heard, everyMs, asks, lost, isStale } = rest;
    const sender = { from, to, addresses, asks: asks === true };
    if (kind === "greeting") return { kind, ...sender, ...(typeof lost === "string" && { lost }) };
    if (kind !== "probe" || typeof network !== "string" || typeof nonce !== "string") return undefined;
    if (typeof everyMs !== "number" || !(everyMs > 0)) return undefined;
    return {
      kind,
      ...sender,
      network,
      nonce,
      everyMs,
      ...(typeof heard === "string" ? { heard } : {}),
      ...(isStale === true && { isStale }),
    };
  } catch {
    return undefined;
  }
}

/** @throws ADDR_INVALID_IP */
function addressesOf(value: unknown): Ip[] {
  return Array.isArray(value) ? value.slice(0, addressesMax).map((text) => parseIp(String(text))) : [];
}
