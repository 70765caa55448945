/**
 * Admission control: limits how many agents connect at the same time. A handshake, a join and an agent's first requests
 * take some milliseconds. If a restarted server started them for all agents at once, none would finish before its agent
 * times out and retries, and the work would be wasted. Pending connections therefore wait here unread, in order of
 * arrival, at almost no cost. Connections queued for longer than the agents' timeout are closed; their agents retry
 * after a delay.
 *
 * A connection frees its slot when its agent is welcomed, when it closes, or after `passMaxMs`.
 */
import type { Socket } from "node:net";
import type { Clock, Timer } from "../../../base/clock/index.ts";

export interface AdmissionOptions {
  readonly clock: Clock;
  /** Maximum number of connections between accept and welcome. */
  readonly enteringMax: number;
  /** Maximum number of pending connections. */
  readonly waitingMax: number;
  /** Must be below the agents' `handshakeTimeoutMs`. */
  readonly waitMaxMs: number;
  readonly passMaxMs: number;
}

interface Waiting {
  readonly socket: Socket;
  readonly sinceMs: number;
  readonly enter: (socket: Socket) => void;
}

export class AdmissionControl {
  readonly #options: AdmissionOptions;
  /** By peer, as `ADDRESS:PORT`. */
  readonly #entering = new Map<string, Timer>();
  #waiting: Waiting[] = [];
  #turnedAway = 0;

  constructor(options: AdmissionOptions) {
    this.#options = options;
  }

  status(): { readonly entering: number; readonly waiting: number; readonly turnedAway: number } {
    return { entering: this.#entering.size, waiting: this.#waiting.length, turnedAway: this.#turnedAway };
  }

  /** `socket` was accepted with `pauseOnConnect`; `enter` is called when its turn comes. */
  arrive(socket: Socket, enter: (socket: Socket) => void): void {
    const { enteringMax, waitingMax, clock } = this.#options;
    socket.on("error", () => socket.destroy());
    if (this.#entering.size < enteringMax) this.#enter(socket, enter);
    else if (this.#waiting.length < waitingMax)
      this.#waiting.push({ socket, sinceMs: clock.monotonicMs(), enter });
    else this.#turnAway(socket);
  }

  /** Frees the slot of the connection from `ADDRESS:PORT`. */
  passed(peer: string): void {
    const timer = this.#entering.get(peer);
    if (!timer) return;
    timer.cancel();
    this.#entering.delete(peer);
    this.#next();
  }

  close(): void {
    for (const { socket } of this.#waiting.splice(0)) socket.destroy();
    for (const timer of this.#entering.values()) timer.cancel();
    this.#entering.clear();
  }

  #enter(socket: Socket, enter: (socket: Socket) => void): void {
    const peer = `${socket.remoteAddress}:${socket.remotePort}`;
    const { clock, passMaxMs } = this.#options;
    this.#entering.set(
      peer,
      clock.setTimer(passMaxMs, () => this.passed(peer)),
    );
    socket.on("close", () => this.passed(peer));
    socket.resume();
    enter(socket);
  }

  #next(): void {
    const { clock, waitMaxMs, enteringMax } = this.#options;
    while (this.#entering.size < enteringMax) {
      const next = this.#waiting.shift();
      if (!next) return;
      const { socket, sinceMs, enter } = next;
      if (clock.monotonicMs() - sinceMs > waitMaxMs) this.#turnAway(socket);
      else if (!socket.destroyed) this.#enter(socket, enter);
    }
  }

  #turnAway(socket: Socket): void {
    this.#turnedAway += 1;
    socket.destroy();
  }
}
