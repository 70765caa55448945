/**
 * Decides which server to try next, and after what delay. It does no I/O. The first attempt after a loss is immediate and
 * goes to another server, if there is one. There is no delay within a round. After a round in which all servers failed
 * the delay doubles, with jitter, so that ten thousand agents do not reconnect at the same moment.
 *
 * Each round reads the list of servers again, because the list may change while the agent runs.
 */
import { backoffMs } from "../../base/clock/index.ts";
import type { FabricError } from "../../base/errors/index.ts";
import type { ControlClientLimits } from "../limits.ts";

/** The addresses that a client may connect to, each `HOST:PORT` or `unix:PATH`. */
export interface ServerList {
  /** Returns all addresses in order of preference; at least one. */
  all(): readonly string[];
  /** Returns the addresses that lead to other servers than this address does. A server may have several addresses. */
  others(address: string): readonly string[];
  /** Returns true if the server is probably down. It is then tried after the others. */
  isSuspect(address: string): boolean;
}

/** Returns a list that never changes, and in which every address is a server of its own. */
export function fixedServers(addresses: readonly string[]): ServerList {
  return {
    all: () => addresses,
    others: (address) => addresses.filter((each) => each !== address),
    isSuspect: () => false,
  };
}

/** The end of a session with the chosen server. */
export interface SessionEnd {
  /** Duration of the session after the welcome; 0 if there was no welcome. */
  readonly lastedMs: number;
  /** Code of the error that ended the session. */
  readonly code: string;
}

export class ServerChoice {
  readonly #servers: ServerList;
  /** The server that begins or ends each round. */
  #anchor: { readonly address: string; readonly place: "first" | "last" } | undefined;
  /** The rest of the current round; empty between two rounds. */
  #untried: readonly string[] = [];
  #failedRounds = 0;

  constructor(servers: ServerList) {
    this.#servers = servers;
  }

  /** Returns the delay before `next`. */
  waitMs(limits: Pick<ControlClientLimits, "backoffMinMs" | "backoffMaxMs">, random: () => number): number {
    if (this.#failedRounds === 0 || this.#untried.length > 0) return 0;
    return backoffMs(limits.backoffMinMs, limits.backoffMaxMs, this.#failedRounds - 1) * (0.5 + random() / 2);
  }

  /** Returns the servers that may be tried without a delay, in order. */
  next(): readonly string[] {
    if (this.#untried.length === 0) this.#untried = this.#round();
    return this.#untried;
  }

  /** Records that no server of `next` was reached. */
  noneReached(): void {
    this.#skip(this.#untried.length);
  }

  /**
   * Records the end of a session. The lost server is tried last, except when it only ended the node lease: it is healthy
   * and may start the next one. A session that broke immediately, or was taken over by a copy of this node, counts as a
   * failed attempt.
   */
  ended(
    address: string,
    { lastedMs, code }: SessionEnd,
    limits: Pick<ControlClientLimits, "stableAfterMs">,
  ): void {
    if (lastedMs < limits.stableAfterMs || code === "CONTROL_REPLACED")
      this.#skip(this.#untried.indexOf(address) + 1);
    else this.#restart(address, code === "IPAM_STALE_EPOCH" ? "first" : "last");
  }

  /** Begins a new round with this server, without a delay. */
  prefer(address: string): void {
    this.#restart(address, "first");
  }

  #restart(address: string, place: "first" | "last"): void {
    this.#anchor = { address, place };
    this.#untried = [];
    this.#failedRounds = 0;
  }

  #skip(servers: number): void {
    this.#untried = this.#untried.slice(servers);
    if (this.#untried.length === 0) this.#failedRounds += 1;
  }

  #round(): readonly string[] {
    const all = this.#servers.all();
    const anchor = this.#anchor;
    const start = anchor ? all.indexOf(anchor.address) + 1 : 0;
    const others = anchor?.place === "last" ? this.#servers.others(anchor.address) : all;
    const rank = (address: string) => {
      if (address === anchor?.address) return anchor.place === "first" ? 0 : 4;
      if (!others.includes(address)) return 3;
      return this.#servers.isSuspect(address) ? 2 : 1;
    };
    return [...all.slice(start), ...all.slice(0, start)].sort((a, b) => rank(a) - rank(b));
  }
}

/**
 * Returns the limits of the delay after this error. Only a large fabric must spread its return to an absent server, so a
 * small one tries more often. A server that refuses the node has work with each attempt, and gets the full delay.
 * @param nodeCount returns 0 if the size of the fabric is unknown
 */
export function backoffAfter(
  error: FabricError | undefined,
  nodeCount: (() => number) | undefined,
  limits: ControlClientLimits,
): ControlClientLimits {
  const isAbsent = error?.code === "CONTROL_UNAVAILABLE" && !error.details["isAfterHandshake"];
  const nodes = isAbsent ? (nodeCount?.() ?? 0) : 0;
  if (nodes === 0) return limits;
  const spreadMs = Math.max(limits.backoffSmallMaxMs, nodes * limits.backoffPerNodeMs);
  return { ...limits, backoffMaxMs: Math.min(limits.backoffMaxMs, spreadMs) };
}
