/**
 * Domain names in canonical form: lower case, no trailing dot, at most 253 characters, labels of 1 to 63 characters
 * (RFC 1035 section 2.3.4). The root is the empty name. Labels may contain any printable ASCII character except the
 * dot, because DNS carries bytes and service names contain underscores. `isHostLabel` checks the stricter rule for
 * host names (RFC 1123).
 */
import { FabricError } from "../errors/index.ts";
import { familyOf, type Ip, ipToBytes, isIp } from "./ip.ts";

declare const fqdnBrand: unique symbol;

export type Fqdn = string & { readonly [fqdnBrand]: true };

const nameMax = 253;
const labelMax = 63;

/** Converts to lower case and drops one trailing dot. @throws ADDR_INVALID_NAME */
export function parseFqdn(text: string): Fqdn {
  const name = text.endsWith(".") ? text.slice(0, -1) : text;
  if (name.length > nameMax) throw invalid(text, `it is longer than ${nameMax} characters`);
  // Check before converting to lower case, which turns the Kelvin sign (U+212A) into a k.
  if (!/^[\x21-\x7e]*$/.test(name)) {
    throw invalid(text, "labels may hold printable ASCII only; write other scripts as xn--…");
  }
  const fqdn = name.toLowerCase() as Fqdn;
  for (const label of fqdnLabels(fqdn)) {
    if (label === "") throw invalid(text, "it has an empty label");
    if (label.length > labelMax) throw invalid(text, `a label is longer than ${labelMax} characters`);
  }
  return fqdn;
}

/** Returns the labels from left to right, without the root; empty for the root itself. */
export function fqdnLabels(name: Fqdn): string[] {
  return name === "" ? [] : name.split(".");
}

/** Letters, digits and inner hyphens only (RFC 1123 section 2.1). */
export function isHostLabel(label: string): boolean {
  return label.length <= labelMax && /^[a-z0-9]([a-z0-9-]*[a-z0-9])?$/i.test(label);
}

/** The name of a node in the fabric: a host name, which may have dots, and leaves room for `.node.DATACENTER.DOMAIN`. */
export function isNodeHostName(name: string): boolean {
  return name.length <= labelMax && name.split(".").every(isHostLabel) && !isIp(name);
}

/** `4.3.2.1.in-addr.arpa` or the nibbles under `ip6.arpa` (RFC 1035 section 3.5, RFC 3596 section 2.5). */
export function reverseName(ip: Ip): Fqdn {
  const bytes = ipToBytes(ip);
  if (familyOf(ip) === 4) return `${[...bytes].reverse().join(".")}.in-addr.arpa` as Fqdn;
  const nibbles = [...bytes].flatMap((byte) => [byte >> 4, byte & 15]).reverse();
  return `${nibbles.map((nibble) => nibble.toString(16)).join(".")}.ip6.arpa` as Fqdn;
}

function invalid(text: string, why: string): FabricError {
  return new FabricError("ADDR_INVALID_NAME", `parse name ${JSON.stringify(text.slice(0, 64))}: ${why}`);
}
