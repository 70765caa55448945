/**
 * Finds a server of a token's fabric among the addresses of a join line. The line may be years old, so an address may be
 * silent or belong to somebody else by now. No secret is sent.
 */
import { systemClock } from "../../base/clock/index.ts";
import { firstReached } from "../agent/first-reached.ts";
import { controlClientLimits } from "../limits.ts";
import { greet } from "./enrollment.ts";
import type { JoinToken } from "./join-token.ts";

export interface TrustedServer {
  readonly server: string;
  /** As `authorityOfToken` returns it. */
  readonly authority: string;
  /** The fabric has no unencrypted paths between public addresses. */
  readonly requiresEncryption?: boolean;
}

/** Tries the addresses in their order, each next one after a hedging delay. Returns undefined if all have failed. */
export async function firstTrustedServer(
  servers: readonly string[],
  token: JoinToken,
  failed: (server: string, error: unknown) => void,
): Promise<TrustedServer | undefined> {
  const begin = async (server: string) => {
    const ending = new AbortController();
    const greeting = greet(server, token, ending.signal);
    return {
      server,
      greeting,
      reach: async () => {
        await greeting;
      },
      close: async () => ending.abort(),
    };
  };
  const first = await firstReached(servers, {
    begin,
    failed,
    clock: systemClock,
    random: Math.random,
    limits: controlClientLimits,
    signal: new AbortController().signal,
  });
  return first && { server: first.candidate.server, ...(await first.candidate.greeting) };
}
