/**
 * DNS cookies (RFC 7873): a client that returns the cookie sent to its address has not forged that address. The server
 * cookie follows RFC 9018: version 1, three zero bytes, the time in seconds, and SipHash-2-4 over the client cookie,
 * those eight bytes and the client's address. The server therefore stores no state, servers with the same secret accept
 * each other's cookies, and several secrets allow a rotation.
 *
 * Both paths of a UDP query use this code, so they cannot differ. It works in place and allocates nothing.
 */
import { sipHash } from "./siphash.ts";

const clientCookieBytes = 8;
const serverCookieBytes = 16;
/** Size of the complete cookie in a reply: client cookie and server cookie. */
export const cookieBytes = clientCookieBytes + serverCookieBytes;
/** RFC 7873 section 4: a server cookie, if present, has 8 to 32 bytes. */
const foreignBytesMin = 16;
const foreignBytesMax = 40;

/** RFC 9018 section 4.3: an older cookie is rejected; one of at least half that age is accepted and replaced. */
const believedSeconds = 3600;
const renewedAfterSeconds = 1800;
const futureSeconds = 300;

export interface CookiePolicy {
  /** 16 bytes each. The first one creates cookies, all are accepted. */
  readonly secrets: readonly Uint8Array[];
  /** A UDP query with a cookie option but without a valid server cookie gets BADCOOKIE instead of an answer. */
  readonly required: boolean;
}

/** The client's address as bytes, and the current time. Its owner changes it in place. */
export class ClientView {
  bytes: Uint8Array = new Uint8Array(0);
  at = 0;
  /** 4 or 16. */
  length = 0;
  nowSeconds = 0;
}

/** RFC 7873 section 5.2.2: any other length causes FORMERR. */
export function isCookieLength(length: number): boolean {
  return length === clientCookieBytes || (length >= foreignBytesMin && length <= foreignBytesMax);
}

export class CookieJar {
  readonly required: boolean;
  readonly #secrets: readonly Uint8Array[];
  /** The client cookie, version and time, and the address. */
  readonly #input = new Uint8Array(32);
  readonly #hash = new Uint8Array(8);

  constructor(policy: CookiePolicy) {
    this.required = policy.required;
    this.#secrets = policy.secrets;
  }

  /** Returns true if this server created the cookie for this client and it has not expired. */
  isValid(bytes: Uint8Array, at: number, length: number, client: ClientView): boolean {
    if (length !== cookieBytes || bytes[at + 8] !== 1) return false;
    const age = (client.nowSeconds - timeOf(bytes, at)) | 0;
    if (age > believedSeconds || age < -futureSeconds) return false;
    const inputBytes = this.#fillInput(bytes, at, client);
    for (let i = 8; i < 16; i++) this.#input[i] = bytes[at + i] as number;
    for (const secret of this.#secrets) {
      sipHash(secret, this.#input, inputBytes, this.#hash, 0);
      let difference = 0;
      for (let i = 0; i < 8; i++) difference |= (this.#hash[i] as number) ^ (bytes[at + 16 + i] as number);
      if (difference === 0) return true;
    }
    return false;
  }

  /**
   * Writes the cookie for the reply: the client cookie, followed by the received server cookie if it is valid and
   * recent, otherwise by a new one. `out` may be `bytes`. @param valid result of `isValid`
   */
  write(
    bytes: Uint8Array,
    at: number,
    valid: boolean,
    client: ClientView,
    out: Uint8Array,
    outAt: number,
  ): void {
    if (valid && ((client.nowSeconds - timeOf(bytes, at)) | 0) < renewedAfterSeconds) {
      for (let i = 0; i < cookieBytes; i++) out[outAt + i] = bytes[at + i] as number;
      return;
    }
    const input = this.#input;
    const inputBytes = this.#fillInput(bytes, at, client);
    input[8] = 1;
    input[9] = 0;
    input[10] = 0;
    input[11] = 0;
    for (let i = 0; i < 4; i++) input[12 + i] = client.nowSeconds >>> (24 - 8 * i);
    for (let i = 0; i < 16; i++) out[outAt + i] = input[i] as number;
    sipHash(this.#secrets[0] as Uint8Array, input, inputBytes, out, outAt + 16);
  }

  /** Writes everything except version and time. Returns the number of bytes to hash. */
  #fillInput(bytes: Uint8Array, at: number, client: ClientView): number {
    for (let i = 0; i < clientCookieBytes; i++) this.#input[i] = bytes[at + i] as number;
    for (let i = 0; i < client.length; i++) this.#input[16 + i] = client.bytes[client.at + i] as number;
    return 16 + client.length;
  }
}

function timeOf(bytes: Uint8Array, at: number): number {
  return (
    ((bytes[at + 12] as number) << 24) |
    ((bytes[at + 13] as number) << 16) |
    ((bytes[at + 14] as number) << 8) |
    (bytes[at + 15] as number)
  );
}
