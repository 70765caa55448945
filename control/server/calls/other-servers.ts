/**
 * Passes a question to the other servers, one of which may have the session of the target.
 *
 * A server calls as the node `server:NAME`, with a certificate that it issues to itself. No real node has such a name,
 * because a host name contains no colon. The question of such a caller is never passed on again.
 *
 * Cost: one call per server and question. Questions that overlap share their connections.
 */
import { create } from "@bufbuild/protobuf";
import type { Clock } from "../../../base/clock/index.ts";
import { isFabricError } from "../../../base/errors/index.ts";
import type { OpenLink } from "../../../registry/index.ts";
import { SharedChannels } from "../../agent/own-channel.ts";
import { controlClientLimits } from "../../limits.ts";
import { AskNodeRequestSchema } from "../../proto/gen/fabric_pb.ts";
import type { CertificateIssuer } from "../../trust/certificate-issuer.ts";
import type { ServerTls } from "../../trust/server-tls.ts";
import { nodeUnreachable, serverCallerPrefix } from "../session/node-questions.ts";
import { type LinkOptions, openRevisionLink } from "./revision-link.ts";

/** Time for a connection. It is short, because the caller has another way and a deadline of its own. */
const reachMs = 1000;
/** A certificate is replaced this soon, so that it follows a change of the authority. */
const credentialsReuseMs = 10_000;

export class OtherServers {
  readonly #caller: string;
  readonly #clock: Clock;
  readonly #trust: { credentials(): Promise<ServerTls> } | undefined;
  readonly #channels = new SharedChannels(reachMs);
  /** The addresses of a server that has several → the one that has answered last. */
  readonly #lastReached = new Map<string, string>();
  #credentials: { readonly tls: Promise<ServerTls>; readonly untilMs: number } | undefined;

  /** @param issuer undefined if the servers use plain text */
  constructor(name: string, issuer: CertificateIssuer | undefined, clock: Clock) {
    this.#caller = serverCallerPrefix + name;
    this.#clock = clock;
    this.#trust = issuer && { credentials: () => this.#currentCredentials(issuer) };
  }

  /**
   * Asks all servers at once, so that a dead one delays no answer. Returns undefined if no server that was reached has the
   * session, but another one may.
   * @param servers the addresses of each server, which are tried in turn
   * @throws CONTROL_NODE_UNREACHED, CONTROL_LIMIT, CONTROL_TIMEOUT, the agent's error
   */
  async ask(
    servers: readonly (readonly string[])[],
    target: string,
    json: string,
  ): Promise<string | undefined> {
    const request = create(AskNodeRequestSchema, { node: this.#caller, target, json });
    const options = { action: `ask node "${target}"`, timeoutMs: controlClientLimits.answerTimeoutMs };
    const refusals: unknown[] = [];
    const askAt = async (addresses: readonly string[]) => {
      const isLast = (address: string) => address === this.#lastReached.get(addresses.join());
      for (const address of addresses.toSorted((a, b) => Number(isLast(b)) - Number(isLast(a)))) {
        let isReached = false;
        try {
          return await this.#channels.use(address, this.#trust, (channel) => {
            isReached = true;
            if (addresses.length > 1) this.#lastReached.set(addresses.join(), address);
            return channel.call("askNode", request, options);
          });
        } catch (error) {
          if (!isReached) continue;
          if (!isFabricError(error, "CONTROL_UNAVAILABLE")) refusals.push(error);
          break;
        }
      }
      throw nodeUnreachable(target, "disconnected");
    };
    try {
      return (await Promise.any(servers.map(askAt))).json;
    } catch {
      const failure = refusals.find((error) => !isAbsent(error));
      if (failure) throw failure;
      if (refusals.length === servers.length) throw nodeUnreachable(target, "disconnected");
      return undefined;
    }
  }

  /** Returns undefined if the process answers at none of the addresses. */
  async link(
    addresses: readonly string[],
    ends: Pick<LinkOptions, "own" | "other" | "silenceMs">,
  ): Promise<OpenLink | undefined> {
    for (const address of addresses) {
      const tls = await this.#trust?.credentials().catch(() => undefined);
      const link = tls && (await openRevisionLink(address, { ...ends, tls, clock: this.#clock }));
      if (link) return link;
    }
    return undefined;
  }

  #currentCredentials(issuer: CertificateIssuer): Promise<ServerTls> {
    const nowMs = this.#clock.monotonicMs();
    if (!this.#credentials || nowMs >= this.#credentials.untilMs)
      this.#credentials = {
        tls: issuer.credentialsOfServer(this.#caller),
        untilMs: nowMs + credentialsReuseMs,
      };
    return this.#credentials.tls;
  }
}

/** True if the server that was asked has no session of the node. */
function isAbsent(error: unknown): boolean {
  return isFabricError(error, "CONTROL_NODE_UNREACHED") && error.details["reason"] === "absent";
}
