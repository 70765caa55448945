/**
 * Blocking by content: `?hash=H` returns when the hash of the requested content differs from H, or when the wait is
 * over. The agent's own state has no index, so each of its changes is checked.
 */

import { createHash } from "node:crypto";
import type { Clock } from "../../base/clock/index.ts";
import type { Rights } from "../../registry/index.ts";
import type { AgentView } from "../access/guarded-agent.ts";
import { waitDefaultMs, waitMaxMs } from "../blocking/long-polls.ts";
import type { Warnings } from "../consul/warnings.ts";
import type { Call } from "../http/route.ts";

export interface AgentWaitContext {
  /** Returns the agent's view for the request's token. */
  agentOf(call: Call): AgentView;
  /** Asks a server for the token's rights if those in the cache have expired. @throws REGISTRY_TOKEN_UNKNOWN */
  renewRights(call: Call): Rights | Promise<Rights>;
  readonly clock: Clock;
  readonly warnings: Warnings;
  readonly random: () => number;
}

export function contentHash(content: object): string {
  return createHash("sha256").update(JSON.stringify(content)).digest("hex").slice(0, 16);
}

/** `hashNow` returns undefined if there is no content, which ends the wait. */
export async function waitForOtherHash(
  { agentOf, renewRights, clock, random }: Omit<AgentWaitContext, "warnings">,
  call: Call,
  hashNow: () => string | undefined,
): Promise<void> {
  const { query, request } = call;
  const waitMs = query.duration("wait", "Invalid wait time") || waitDefaultMs;
  const hash = query.get("hash");
  if (hash === "" || hashNow() !== hash) return;
  const { signal } = request;
  const boundedMs = Math.min(waitMs, waitMaxMs);
  const { promise, resolve } = Promise.withResolvers<void>();
  const unsubscribe = agentOf(call).onChange(() => {
    try {
      if (hashNow() !== hash) resolve();
    } catch {
      // The token lost its right. This request gets the refusal, not the client whose change is being announced.
      resolve();
    }
  });
  const timer = clock.setTimer(boundedMs + (random() * boundedMs) / 16, resolve);
  signal?.addEventListener("abort", () => resolve(), { once: true });
  await promise;
  timer.cancel();
  unsubscribe();
  signal?.throwIfAborted();
  await renewRights(call);
}
