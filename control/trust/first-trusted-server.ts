/**
 * Finds a server of a token's fabric among the addresses of a join line. The line may be years old, so an address may be
 * silent or belong to somebody else by now. No secret is sent.
 */
import { systemClock } from "../../base/clock/index.ts";
import { firstReached } from "../agent/first-reached.ts";
import { controlClientLimits } from "../limits.ts";
import { authorityOfToken } from "./enrollment.ts";
import type { JoinToken } from "./join-token.ts";

export interface TrustedServer {
  readonly server: string;
  /** As `authorityOfToken` returns it. */
  readonly authority: string;
}

/** Tries the addresses in their order, each next one after a hedging delay. Returns undefined if all have failed. */
export async function firstTrustedServer(
  servers: readonly string[],
  token: JoinToken,
  failed: (server: string, error: unknown) => void,
): Promise<TrustedServer | undefined> {
  const begin = async (server: string) => {
    const ending = new AbortController();
    const authority = authorityOfToken(server, token, ending.signal);
    return {
      server,
      authority,
      reach: async () => {
        await authority;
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
  return first && { server: first.candidate.server, authority: await first.candidate.authority };
}
