/**
 * The queries of one UDP socket on the general path. Clients share their number, and also the time of the main thread:
 * only a few queries start per turn of the event loop, and the clients of the others take turns. On a busy host, one
 * client's backlog would otherwise delay all queries by seconds.
 *
 * The kernel's queue knows no clients, so a backlog must not stay there. Reading a query costs a tenth of forwarding it, and
 * therefore goes first: after a turn that may have left queries in the socket, hardly any start.
 */
import type { Ip } from "../../base/addr/index.ts";
import { detach } from "../../base/defects/index.ts";
import { ClientShares, type OwnerOf } from "../client-shares.ts";

export interface QueryHandlers {
  /** Never rejects. */
  readonly handle: (query: Uint8Array, client: Ip) => Promise<Uint8Array | undefined>;
  readonly onDropped: () => void;
  /** Called for a client whose query was dropped because it has its share. */
  readonly onLimited: (client: string) => void;
  readonly ownerOf?: OwnerOf;
}

/** As many as libuv reads from a socket per turn. */
const startsPerTurn = 32;
const startsWhileBehind = 2;

export class UdpQueries {
  readonly #handlers: QueryHandlers;
  readonly #shares: ClientShares;
  /** Queries that have not started, by client, in the order of the clients' turns. */
  readonly #waiting = new Map<Ip, (() => void)[]>();
  #arrived = 0;
  #started = 0;
  #startsMax = startsPerTurn;

  constructor(handlers: QueryHandlers, max: number) {
    this.#handlers = handlers;
    this.#shares = new ClientShares(max, handlers.onLimited, handlers.ownerOf);
  }

  /** Number of queries that wait or are in progress. */
  get size(): number {
    return this.#shares.size;
  }

  /** The query may be read later, so its bytes must not change. */
  answer(query: Uint8Array, client: Ip, send: (reply: Uint8Array) => void): void {
    this.#arrived++;
    const leave = this.#shares.enter(client);
    if (!leave) {
      this.#handlers.onDropped();
      return;
    }
    const start = () => {
      if (this.#started++ === 0) setImmediate(this.#nextTurn);
      const answering = this.#handlers.handle(query, client).then((reply) => {
        leave();
        if (reply) send(reply);
      });
      detach("answer a DNS query", answering, this.#handlers.onDropped);
    };
    if (this.#started < this.#startsMax) start();
    else if (!this.#waiting.get(client)?.push(start)) this.#waiting.set(client, [start]);
  }

  readonly #nextTurn = (): void => {
    this.#startsMax = this.#arrived >= startsPerTurn ? startsWhileBehind : startsPerTurn;
    this.#arrived = 0;
    this.#started = 0;
    // A client that is set again comes last in this same loop.
    for (const [client, starts] of this.#waiting) {
      if (this.#started >= this.#startsMax) return;
      this.#waiting.delete(client);
      starts.shift()?.();
      if (starts.length > 0) this.#waiting.set(client, starts);
    }
  };
}
