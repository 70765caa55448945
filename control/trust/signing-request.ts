/**
 * Writes the signing request of a P-256 key (PKCS#10, RFC 2986). Only the key and its signature vary, and node:crypto encodes
 * both. Agents therefore do without the X.509 library, which would keep 3 MB of their memory. Servers read requests with it.
 */
import { createPublicKey, type KeyObject, sign } from "node:crypto";

const tags = { bitString: 0x03, sequence: 0x30 } as const;
/** INTEGER 0. */
const version = Buffer.from("020100", "hex");
/** CN=heddle. The server chooses the names of the certificate. */
const subject = Buffer.from("3011310f300d06035504030c06686564646c65", "hex");
const noAttributes = Buffer.from("a000", "hex");
/** RFC 5758 section 3.2. */
const ecdsaWithSha256 = Buffer.from("300a06082a8648ce3d040302", "hex");
const noUnusedBits = Buffer.of(0);

/** Returns PEM. */
export function createSigningRequest(key: KeyObject): string {
  const publicKey = createPublicKey(key).export({ type: "spki", format: "der" });
  const info = der(tags.sequence, version, subject, publicKey, noAttributes);
  const signature = der(tags.bitString, noUnusedBits, sign("sha256", info, key));
  const request = der(tags.sequence, info, ecdsaWithSha256, signature);
  const lines = request.toString("base64").match(/.{1,64}/g) ?? [];
  return ["-----BEGIN CERTIFICATE REQUEST-----", ...lines, "-----END CERTIFICATE REQUEST-----"].join("\n");
}

/** Encodes a value of at most 255 bytes (X.690 section 8.1.3); a whole request has 205. */
function der(tag: number, ...parts: readonly Buffer[]): Buffer {
  const value = Buffer.concat(parts);
  const length = value.length < 0x80 ? [value.length] : [0x81, value.length];
  return Buffer.concat([Buffer.of(tag, ...length), value]);
}
