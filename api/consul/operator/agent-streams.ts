/**
 * Endless responses about this process, such as its log. The right `agent:read` is checked again before each part, so
 * that a revoked token ends its streams.
 */

import type { Clock } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { noteLimited, Shares } from "../../../base/queue/index.ts";
import type { Rights } from "../../../registry/index.ts";
import type { ApiResponse, ByteStream } from "../../http/request.ts";
import { clientOf } from "../../http/request-client.ts";
import type { Call } from "../../http/route.ts";

/**
 * Streams of the log and the metrics; further ones return 429.
 *
 * Maximum number of open streams. The Unix socket has a count of its own.
 */
export const agentStreamsMax = 32;

/** Produces text until the signal aborts. */
type Source = (signal: AbortSignal) => AsyncIterable<string>;

export class AgentStreams {
  readonly #renewRights: (call: Call) => Rights | Promise<Rights>;
  readonly #shares: Shares;

  constructor(renewRights: (call: Call) => Rights | Promise<Rights>, clock: Clock) {
    const onLimited = noteLimited(clock, "streams of the log and the metrics");
    this.#shares = new Shares({ max: agentStreamsMax, onLimited });
    this.#renewRights = renewRights;
  }

  /** @throws REGISTRY_PERMISSION_DENIED, API_LIMIT, and errors of starting the source */
  open(call: Call, contentType: string, source: Source): ApiResponse {
    call.rights().assert("agent", call.node, "read");
    const client = clientOf(call.request);
    if (!this.#shares.enter(client)) {
      throw new FabricError(
        "API_LIMIT",
        `open stream: ${agentStreamsMax} streams of the log and the metrics are open; close one`,
        { details: { limit: "agentStreamsMax", max: agentStreamsMax } },
      );
    }
    const ending = new AbortController();
    const { signal = ending.signal } = call.request;
    ending.signal.addEventListener("abort", () => this.#shares.leave(client));
    try {
      const texts = source(AbortSignal.any([signal, ending.signal]));
      return {
        status: 200,
        headers: { "Content-Type": contentType },
        body: this.#parts(call, texts, ending),
      };
    } catch (error) {
      ending.abort();
      throw error;
    }
  }

  async *#parts(call: Call, texts: AsyncIterable<string>, ending: AbortController): ByteStream {
    try {
      // Sends the headers, for which clients wait.
      yield new Uint8Array(0);
      for await (const text of texts) {
        (await this.#renewRights(call)).assert("agent", call.node, "read");
        yield Buffer.from(text);
      }
    } finally {
      ending.abort();
    }
  }
}
