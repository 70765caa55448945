/**
 * A link's certificate, issued by the other datacenter's authority. The key stays the same for the life of the link, so
 * several servers can renew at the same time without locking each other out.
 */

import { X509Certificate } from "node:crypto";
import { create } from "@bufbuild/protobuf";
import { FabricError, isFabricError, messageOf } from "../../../base/errors/index.ts";
import { EnrollRequestSchema, RenewRequestSchema } from "../../proto/gen/fabric_pb.ts";
import { createKeyPair, createRequest } from "../../trust/authority.ts";
import { ask, askForAuthorities } from "../../trust/certificate-calls.ts";
import { isValidAt, type Life, lifeOfChain } from "../../trust/certificate-keeper.ts";
import { fingerprintOf, parseToken } from "../../trust/join-token.ts";
import { linkOfHolder } from "../../trust/link-holder.ts";
import { identityOf } from "../../trust/peer-identity.ts";
import { serverTls } from "../../trust/server-tls.ts";
import type { TrustSummary } from "../../trust/trust-summary.ts";
import type { FederationContext } from "../federation-context.ts";
import type { LinkRecord } from "../federation-records.ts";
import { linkService } from "../link-protocol.ts";

/** Captures the reason among the codes and source locations. */
const openSslError = /\w+:error:\w+:SSL routines:\w*:([^:]+):.*$/s;

/**
 * Uses the token at the first server that responds. The secret is sent only to the authority that the token names.
 * @throws CONTROL_TOKEN_INVALID, CONTROL_LINK_REFUSED, CONTROL_LINK_UNREACHABLE
 */
export async function enrollLink(servers: readonly string[], token: string): Promise<LinkRecord> {
  const { id: tokenId, secret, fingerprint } = parseToken(token);
  const { key, request } = await createKeyPair();
  try {
    const [server, offered] = await Promise.any(
      servers.map(async (each) => [each, await askForAuthorities(each)] as const),
    );
    const trusted = offered.certificates.find((each) => fingerprintOf(each) === fingerprint);
    if (trusted === undefined) {
      throw new FabricError(
        "CONTROL_LINK_REFUSED",
        `add a link: the authority of ${server} does not match the token; create the token in that datacenter`,
      );
    }
    const message = create(EnrollRequestSchema, { tokenId, secret, request });
    const { chain, authority } = await ask(
      server,
      serverTls(trusted),
      linkService.enroll,
      message,
      "add a link",
    );
    return usable({ servers, key, chain, authority });
  } catch (error) {
    if (isFabricError(error, "CONTROL_LINK_REFUSED")) throw error;
    const cause: unknown = error instanceof AggregateError ? error.errors[0] : error;
    throw new FabricError(
      "CONTROL_LINK_UNREACHABLE",
      `add a link: ${causeOf(cause)}; give the --grpc address of a server that runs without --insecure`,
      { cause },
    );
  }
}

/** Returns the message of an error; that of a failed connection loses its advice, which is written for agents. */
export function causeOf(error: unknown): string {
  const message = messageOf(error);
  const hasAgentAdvice =
    isFabricError(error, "CONTROL_UNAVAILABLE") || isFabricError(error, "CONTROL_IDENTITY_REFUSED");
  return hasAgentAdvice ? message.replace(/;.*$/s, "").replace(openSslError, "TLS failed ($1)") : message;
}

export class LinkCertificate {
  readonly #name: string;
  readonly #context: FederationContext;
  #record: LinkRecord;
  #facts: ReturnType<typeof factsOf>;
  #notBeforeMs = Number.NEGATIVE_INFINITY;

  constructor(name: string, record: LinkRecord, context: FederationContext) {
    this.#name = name;
    this.#context = context;
    this.#record = record;
    this.#facts = factsOf(record);
  }

  get record(): LinkRecord {
    return this.#record;
  }

  get life(): Life {
    return this.#facts.life;
  }

  /** Takes over a certificate that another server has renewed. A valid one is better than a later one from a wrong clock. */
  adopt(record: LinkRecord): void {
    if (record.chain === this.#record.chain) return;
    const nowMs = this.#context.clock.wallMs();
    const { life } = factsOf(record);
    const isValid = isValidAt(life, nowMs);
    if (isValid === isValidAt(this.life, nowMs) ? life.toMs > this.life.toMs : isValid) this.#set(record);
  }

  /** Whether the other datacenter is rotating its authority. */
  isOutdatedBy(authorities: TrustSummary | undefined): boolean {
    // The signing authority comes first in both lists, so the lists also differ when only the signer has changed.
    return authorities !== undefined && authorities.believed.join() !== this.#facts.believed;
  }

  /** Renews at most once per `linkRenewRetryMs`, also after expiry. @throws CONTROL_LINK_REFUSED, CONTROL_UNAVAILABLE */
  async renew(server: string): Promise<void> {
    const { clock, limits, records, log } = this.#context;
    if (clock.monotonicMs() < this.#notBeforeMs) return;
    this.#notBeforeMs = clock.monotonicMs() + limits.linkRenewRetryMs;
    const { key, authority: trusted } = this.#record;
    const message = create(RenewRequestSchema, { node: this.#facts.name, request: createRequest(key) });
    const { chain, authority } = await ask(
      server,
      serverTls(trusted),
      linkService.renew,
      message,
      "renew a link",
    );
    this.#set(usable({ ...this.#record, chain, authority }));
    log({ kind: "linkRenewed", link: this.#name });
    // The link may have been removed or replaced meanwhile.
    await records.update(records.links, this.#name, (stored) =>
      stored?.key === key ? { ...stored, chain, authority } : stored,
    );
  }

  #set(record: LinkRecord): void {
    this.#facts = factsOf(record);
    this.#record = record;
  }
}

/** @throws if a certificate is damaged or is not for the key; such a record must not reach the store */
function usable(record: LinkRecord): LinkRecord {
  factsOf(record);
  serverTls(record.authority, record);
  return record;
}

function factsOf({ chain, authority }: LinkRecord) {
  const certificate = new X509Certificate(chain);
  return {
    name: linkOfHolder(identityOf(certificate)?.name ?? "") ?? "",
    life: lifeOfChain(chain),
    believed: authority
      .split(/(?=-----BEGIN)/)
      .map(fingerprintOf)
      .join(),
  };
}
