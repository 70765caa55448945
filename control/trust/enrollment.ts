/** A node's exchange of a join token for a certificate. The secret goes only to a server that the token verifies. */
import { X509Certificate } from "node:crypto";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import type { AuthoritiesReply } from "../proto/gen/fabric_pb.ts";
import { createKeyPair, type KeyPair } from "./authority.ts";
import { askForAuthorities, askToEnroll } from "./certificate-calls.ts";
import type { NodeCertificate } from "./identity-files.ts";
import { fingerprintOf, type JoinToken, parseToken } from "./join-token.ts";
import { currentKeyPair, generationOf, lifeOf } from "./node-certificate.ts";
import { serverTls } from "./server-tls.ts";
import { withSuccessors } from "./succession.ts";

const passingCodes = [
  "CONTROL_UNAVAILABLE",
  "CONTROL_TIMEOUT",
  "CONTROL_NODE_NAME_TAKEN",
  "STORE_UNAVAILABLE",
  "STORE_AMBIGUOUS",
] as const;

/** Returns true if a later attempt to join can succeed without an operator. */
export function isPassingRefusal(error: unknown): error is FabricError {
  return passingCodes.some((code) => isFabricError(error, code));
}

export class Enrollment {
  readonly #node: string;
  /** Kept for the next attempt, so that a server recognizes a request whose reply was lost, and counts no second use. */
  #offered: KeyPair | undefined;

  constructor(node: string) {
    this.#node = node;
  }

  /**
   * Offers a new key, and the current one where a token alone does not admit the node's name. An ephemeral node offers only
   * its current key, because with a new one it would replace itself.
   * @throws CONTROL_UNAVAILABLE, CONTROL_IDENTITY_REFUSED, the server's refusal
   */
  async enroll(server: string, text: string, current: NodeCertificate | undefined): Promise<NodeCertificate> {
    const token = parseToken(text);
    const { id: tokenId, secret, isEphemeral = false } = token;
    const tls = serverTls(await authorityOfToken(server, token));
    const earlier = current?.tokenId === tokenId && {
      earlierGeneration: generationOf(current),
      earlierUntilMs: BigInt(lifeOf(current).toMs),
    };
    const join = async ({ key, request }: KeyPair): Promise<NodeCertificate> => {
      const message = { node: this.#node, tokenId, secret, request, isEphemeral, ...earlier };
      const { chain, authority } = await askToEnroll(server, tls, message);
      this.#offered = undefined;
      return { chain, authority, key, tokenId, ...(isEphemeral && { ephemeralToken: text.trim() }) };
    };
    if (current?.ephemeralToken !== undefined) return join(currentKeyPair(current));
    this.#offered ??= await createKeyPair();
    try {
      return await join(this.#offered);
    } catch (error) {
      if (!current || !isFabricError(error, "CONTROL_TOKEN_REFUSED")) throw error;
      return join(currentKeyPair(current));
    }
  }
}

/**
 * Returns the server's authority (PEM) that the token names; for an ephemeral token, also its successors. Sends no secret.
 * @throws CONTROL_UNAVAILABLE, CONTROL_IDENTITY_REFUSED
 */
export async function authorityOfToken(
  server: string,
  token: JoinToken,
  signal?: AbortSignal,
): Promise<string> {
  return (await greet(server, token, signal)).authority;
}

/** Like `authorityOfToken`, with the server's unauthenticated advice for a new machine. */
export async function greet(
  server: string,
  token: JoinToken,
  signal?: AbortSignal,
): Promise<{ readonly authority: string; readonly requiresEncryption: boolean }> {
  const reply = await askForAuthorities(server, token.isEphemeral ? token.fingerprint : "", signal);
  return { authority: authorityIn(reply, server, token), requiresEncryption: reply.requiresEncryption };
}

/** The reply may come from anybody. */
function authorityIn(
  reply: AuthoritiesReply,
  server: string,
  { fingerprint, isEphemeral }: JoinToken,
): string {
  const accepted = withSuccessors(fingerprint, isEphemeral ? reply.successions : []);
  const authorities = reply.certificates.filter((each) => accepted.includes(fingerprintOf(each)));
  // Only the first certificate of a text was compared.
  if (authorities.length > 0) return authorities.map((each) => new X509Certificate(each).toString()).join("");
  throw new FabricError(
    "CONTROL_IDENTITY_REFUSED",
    `join through server ${server}: its authority does not match the join token`,
    { fix: "check the network for interception, or use a token of this fabric", details: { server } },
  );
}
