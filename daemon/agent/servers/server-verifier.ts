/**
 * Verifies each learned server by one handshake, and repeats a failed one with a growing delay. An open port would not be
 * enough, because behind NAT the same private address may belong to another machine.
 *
 * Cost: one handshake per agent and new server. All agents learn of a server at the same moment, so each waits for a random
 * time that grows with the fabric.
 */
import { backoffMs, type Clock, type Timer } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { messageOf } from "../../../base/errors/index.ts";
import { learningLimits, reportLimits } from "../../process/limits.ts";
import type { UnreachableServer } from "../../process/status/shares.ts";
import type { KnownServers } from "../connection/known-servers.ts";

export interface VerifierOptions {
  readonly known: Pick<KnownServers, "unverified" | "toVerify" | "verified" | "isSuspect">;
  /** Returns the address at which the server with this key has answered. */
  readonly find: (key: string) => Promise<string>;
  readonly nodeCount: () => number;
  readonly clock: Clock;
  readonly random: () => number;
}

interface Candidate {
  /** Undefined during an attempt. */
  timer: Timer | undefined;
  misses: number;
  firstMiss: UnreachableServer | undefined;
  wasMissing: boolean;
}

export class ServerVerifier {
  readonly #options: VerifierOptions;
  readonly #candidates = new Map<string, Candidate>();
  #isClosed = false;

  constructor(options: VerifierOptions) {
    this.#options = options;
  }

  /** The running servers that the agent has never reached, after several attempts. */
  get unreached(): UnreachableServer[] {
    const candidates = this.#options.known.unverified().flatMap((key) => this.#candidates.get(key) ?? []);
    return candidates.flatMap(({ misses, firstMiss, wasMissing }) =>
      firstMiss && !wasMissing && misses >= reportLimits.standbyMissesMax ? [firstMiss] : [],
    );
  }

  /** Follows the list of unverified addresses. A server that returns starts afresh. */
  update(): void {
    const { known, nodeCount, random } = this.#options;
    const unverified = this.#isClosed ? [] : known.toVerify();
    for (const [address, { timer, wasMissing }] of this.#candidates) {
      if (unverified.includes(address) && wasMissing === known.isSuspect(address)) continue;
      timer?.cancel();
      this.#candidates.delete(address);
    }
    const spreadMs = Math.min(learningLimits.verifyMaxMs, nodeCount() * learningLimits.verifyPerNodeMs);
    for (const address of unverified.filter((each) => !this.#candidates.has(each))) {
      const candidate = {
        timer: undefined,
        misses: 0,
        firstMiss: undefined,
        wasMissing: known.isSuspect(address),
      };
      this.#candidates.set(address, candidate);
      this.#schedule(address, candidate, random() * spreadMs);
    }
  }

  /** Tries all addresses now, because the agent has lost its server. */
  hurry(): void {
    for (const [address, candidate] of this.#candidates)
      if (candidate.timer) this.#schedule(address, candidate, 0);
  }

  close(): void {
    this.#isClosed = true;
    this.update();
  }

  #schedule(address: string, candidate: Candidate, delayMs: number): void {
    candidate.timer?.cancel();
    candidate.timer = this.#options.clock.setTimer(delayMs, () =>
      detach("verify a learned server", this.#attempt(address, candidate)),
    );
  }

  async #attempt(address: string, candidate: Candidate): Promise<void> {
    const { known, find, clock, random } = this.#options;
    candidate.timer = undefined;
    let found: string;
    try {
      found = await find(address);
    } catch (error) {
      if (this.#candidates.get(address) !== candidate) return;
      // The first reason stays, because each change of a report is stored.
      candidate.firstMiss ??= { address, reason: reasonOf(error), sinceMs: clock.wallMs() };
      const fullMs = backoffMs(learningLimits.verifyRetryMs, learningLimits.verifyMaxMs, candidate.misses++);
      this.#schedule(address, candidate, fullMs * (0.5 + random() / 2));
      return;
    }
    if (this.#candidates.get(address) !== candidate) return;
    this.#candidates.delete(address);
    known.verified(address, found);
  }
}

/** Returns the cause of an error that reads `operation: cause; fix`. */
function reasonOf(error: unknown): string {
  const message = messageOf(error);
  return /: ([^;]+)/.exec(message)?.[1] ?? message;
}
