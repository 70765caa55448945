/**
 * Keeps a link for batches (../batch-link.ts) beside the connection of a busy agent. The link is a shortcut: without it, the
 * same requests take the gRPC call. It has no heartbeat, so it carries no request that may wait.
 *
 * Always holds: a link takes no request while a probe is unanswered. The first probe shows that the link has reached the
 * server of the session, which a load balancer may prevent. Later ones are sent while requests get no answer.
 */
import { randomUUID } from "node:crypto";
import type { Socket } from "node:net";
import type { Clock } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { BatchLink, linkUnusedMs } from "../batch-link.ts";
import type { HttpBatches } from "./http-batches.ts";

/** A handshake costs about as much as a link saves on this many requests. */
export const requestsBeforeLink = 32;

export interface LinkedBatchesOptions {
  readonly clock: Clock;
  /** From the server's welcome. */
  readonly prefix: string;
  readonly messageMaxBytes: number;
  readonly timeoutMs: () => number;
  /** Returns undefined if no link can be made now. */
  readonly connect: () => Promise<Socket | undefined>;
}

type BatchesOn = (link: BatchLink, name: string) => HttpBatches;

export class LinkedBatches {
  readonly #options: LinkedBatchesOptions;
  #open: { readonly link: BatchLink; readonly name: string; readonly batches: HttpBatches } | undefined;
  #requests = 0;
  #openedAtMs = Number.NEGATIVE_INFINITY;
  #usedAtMs = 0;
  #probedAtMs: number | undefined;
  #hasReceived = false;
  #isClosed = false;

  constructor(options: LinkedBatchesOptions) {
    this.#options = options;
  }

  /** Returns the batches of the link if it can take a request. */
  take(batchesOn: BatchesOn): HttpBatches | undefined {
    const batches = this.#open?.batches;
    if (batches?.isOver === false) return this.#probedAtMs === undefined ? batches : undefined;
    const nowMs = this.#options.clock.monotonicMs();
    if (++this.#requests < requestsBeforeLink || nowMs - this.#openedAtMs < linkUnusedMs) return undefined;
    this.#requests = 0;
    this.#openedAtMs = nowMs;
    detach("open a link for forwarded requests", this.#connect(batchesOn));
    return undefined;
  }

  /**
   * Runs with each heartbeat. A link is given up only if its server has answered the session for `timeoutMs` since the probe,
   * so neither a slow server nor a pause of this process ends it.
   */
  check(contactAtMs: number): void {
    if (!this.#open) return;
    const { batches } = this.#open;
    const nowMs = this.#options.clock.monotonicMs();
    if (this.#probedAtMs !== undefined) {
      if (contactAtMs - this.#probedAtMs > this.#options.timeoutMs()) this.#end();
    } else if (this.#hasReceived) this.#usedAtMs = nowMs;
    else if (!batches.isDrained) this.#probe();
    else if (nowMs - this.#usedAtMs > linkUnusedMs) this.#end();
    this.#hasReceived = false;
  }

  close(): void {
    this.#isClosed = true;
    this.#end();
  }

  async #connect(batchesOn: BatchesOn): Promise<void> {
    const { connect, prefix, messageMaxBytes } = this.#options;
    const socket = await connect();
    if (!socket || this.#isClosed || this.#open?.batches.isOver === false) {
      socket?.destroy();
      return;
    }
    const onData = () => {
      this.#hasReceived = true;
      this.#probedAtMs = undefined;
    };
    const link = new BatchLink(socket, messageMaxBytes, { onData });
    const name = prefix + randomUUID();
    this.#open = { link, name, batches: batchesOn(link, name) };
    this.#probe();
  }

  #probe(): void {
    this.#probedAtMs = this.#options.clock.monotonicMs();
    this.#open?.link.probe(this.#open.name);
  }

  #end(): void {
    this.#open?.link.end();
    this.#open = undefined;
  }
}
