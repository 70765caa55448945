/**
 * One node's part in the election for one public address on one LAN.
 * Pure: time and messages are parameters, and every method returns the actions to take.
 *
 * - A `standby` node waits while the holder's heartbeats arrive. It never takes the address from a holder that answers.
 * - A `claiming` node asks the LAN for the address. The holder's kernel answers even while its agent is away. Of several
 *   claimants, the one with the highest score continues, which spreads addresses over the nodes.
 * - The `holding` node has the address on its link. While a standby node exists, the address expires unless it is renewed,
 *   so a node whose agent has died gives it up.
 * - Of two holders after a partition, the higher term stays. A claim raises the term only if other hosts answered at that
 *   time. So the node that was cut off yields, whether it had the address before or not.
 * - A `resigned` node cannot serve the address. If it was the holder, it tells claimants so for a while.
 * - A switch may answer from its cache with the MAC of a former holder. So an answer does not count if the node with that
 *   MAC has resigned, or if the lifetime in its last heartbeat has passed.
 */
import { createHash } from "node:crypto";
import type { Ip, Mac } from "../../../../base/addr/index.ts";

/** Limits and intervals of the election for a public address. */
export const electionLimits = {
  /** Interval of the holder's heartbeats, each of which renews its address. */
  heartbeatMs: 1000,
  /** Silence of the holder after which a standby node claims the address. */
  holderSilenceMs: 2200,
  /** Number of unanswered queries after which a node takes the address. */
  claimQueries: 3,
  /** Time to wait for an answer to each of them. */
  claimQueryMs: 90,
  /** Interval at which a standby node reminds the holder that it exists. */
  standbyEveryMs: 10_000,
  /** Time for which the address outlasts a killed agent, if another node can take it. */
  addressLifetimeSeconds: 5,
  /** The same after a regular stop, as for an upgrade. */
  stoppedLifetimeSeconds: 15,
  /** Announcements after a takeover repeat at doubling intervals, up to this one. */
  announceEveryMaxMs: 32_000,
  /** Time by which Linux may remove an address later than its lifetime says. */
  expiryMarginMs: 2000,
  /** Time for which a former holder tells claimants that it has resigned. Most switches forget an address sooner. */
  resignedNoticeMs: 1_800_000,
  /** Former holders of one address that a node remembers. */
  formerHoldersMax: 16,
} as const;
const limits = electionLimits;

export const signalKinds = ["claim", "standby", "heartbeat", "resign"] as const;

/** A message between agents. */
export interface Signal {
  readonly kind: (typeof signalKinds)[number];
  readonly term: number;
  /** In a heartbeat, the lifetime of the holder's address. Absent if the address stays. */
  readonly lifetimeSeconds?: number | undefined;
}

export type Action =
  /** Asks the LAN who has the address, which changes no host's cache. */
  | { readonly kind: "query"; readonly signal: Signal }
  /** Points the caches of all hosts to this node. */
  | { readonly kind: "announce"; readonly signal: Signal }
  | { readonly kind: "ask witnesses" }
  /** Without a lifetime, the address stays. */
  | { readonly kind: "put"; readonly lifetimeSeconds: number | undefined }
  | { readonly kind: "delete" };

type State =
  | { readonly kind: "resigned"; noticeUntilMs: number }
  | { readonly kind: "standby"; untilMs: number }
  | { readonly kind: "claiming"; readonly sinceMs: number; queries: number; nextMs: number }
  | { readonly kind: "holding"; heartbeatAtMs: number; announceAtMs: number; announceEveryMs: number };

const never = Number.NEGATIVE_INFINITY;
/** Leaves room for terms that fall. */
const firstTerm = 1000;
const termMax = 2 ** 32 - 1;

export class Election {
  readonly #address: Ip;
  readonly #mac: Mac;
  #state: State;
  #term = firstTerm;
  /** The holder that knows of this node, and since when. */
  #notified: { readonly mac: Mac; readonly atMs: number } | undefined;
  #standbyAtMs = never;
  #answer: { readonly mac: Mac; readonly atMs: number } | undefined;
  /** The times from which other nodes no longer have the address, by MAC. */
  readonly #goneAtMs = new Map<Mac, number>();
  #lifetimeSeconds: number | undefined;

  /** @param isHeld the link has the address from an earlier run of the agent */
  constructor(address: Ip, mac: Mac, isHeld: boolean) {
    this.#address = address;
    this.#mac = mac;
    this.#state = isHeld ? holding() : { kind: "standby", untilMs: never };
  }

  get isHolding(): boolean {
    return this.#state.kind === "holding";
  }

  /** Returns true if the node has resigned, and has nothing more to tell. */
  isOver(nowMs: number): boolean {
    return this.#state.kind === "resigned" && nowMs >= this.#state.noticeUntilMs;
  }

  /** Returns the MAC of a host that answers for the address, and has no agent that sends heartbeats for it. */
  rival(nowMs: number): Mac | undefined {
    return this.#answer && nowMs - this.#answer.atMs < 2 * limits.holderSilenceMs
      ? this.#answer.mac
      : undefined;
  }

  /** @param contactAtMs time of the last frame of any other host on the LAN */
  tick(nowMs: number, contactAtMs: number): readonly Action[] {
    const state = this.#state;
    switch (state.kind) {
      case "resigned":
        return [];
      case "standby":
        if (nowMs < state.untilMs) return [];
        this.#state = { kind: "claiming", sinceMs: nowMs, queries: 0, nextMs: nowMs };
        this.#notified = undefined;
        return [{ kind: "ask witnesses" }, ...this.tick(nowMs, contactAtMs)];
      case "claiming":
        if (nowMs < state.nextMs) return [];
        state.nextMs = nowMs + limits.claimQueryMs;
        if (state.queries++ < limits.claimQueries) return [this.#query("claim")];
        this.#term = Math.min(termMax, Math.max(0, this.#term + (contactAtMs >= state.sinceMs ? 1 : -1)));
        this.#state = holding();
        this.#answer = undefined;
        return this.tick(nowMs, contactAtMs);
      case "holding":
        return this.#hold(state, nowMs);
      default:
        return state satisfies never;
    }
  }

  /** Handles an ordinary frame in which another host uses the address. */
  answered(mac: Mac, nowMs: number): void {
    if (this.#state.kind === "resigned" || nowMs >= (this.#goneAtMs.get(mac) ?? Number.POSITIVE_INFINITY))
      return;
    // A holder's kernel also answers the queries of nodes that have just become eligible.
    if (this.#notified?.mac === mac && !this.isHolding) return;
    this.#answer = { mac, atMs: nowMs };
    if (!this.isHolding) this.#wait(nowMs);
  }

  receive(mac: Mac, signal: Signal, nowMs: number): readonly Action[] {
    const state = this.#state;
    const { kind, term } = signal;
    if (kind === "heartbeat" || kind === "resign") this.#noteHolder(mac, signal, nowMs);
    if (state.kind === "resigned") {
      // The new holder has corrected the caches.
      if (kind === "heartbeat") state.noticeUntilMs = never;
      return kind === "claim" && nowMs < state.noticeUntilMs ? [this.#query("resign")] : [];
    }
    if (state.kind === "holding") {
      if (kind === "heartbeat" && this.#outranks(mac, term))
        return [...this.resign(nowMs), ...this.#follow(mac, term, nowMs)];
      // Clients may have learned the other node's MAC during a partition, so the next heartbeat is an announcement.
      state.announceAtMs = never;
      if (kind === "claim" || kind === "standby") this.#standbyAtMs = nowMs;
      else this.#state = holding();
      return kind === "claim" ? [this.#query("heartbeat")] : [];
    }
    if (kind === "heartbeat") return this.#follow(mac, term, nowMs);
    if (kind === "resign" && state.kind === "standby") state.untilMs = nowMs;
    if (kind === "claim" && state.kind === "claiming" && this.#outranks(mac, this.#term)) this.#wait(nowMs);
    return [];
  }

  /** Gives up the address, so that a standby node takes it at once. */
  resign(nowMs: number): readonly Action[] {
    if (this.#state.kind === "resigned") return [];
    const wasHolding = this.isHolding;
    this.#state = { kind: "resigned", noticeUntilMs: wasHolding ? nowMs + limits.resignedNoticeMs : never };
    this.#answer = undefined;
    return wasHolding ? [{ kind: "delete" }, this.#query("resign")] : [];
  }

  /** Makes a node that has resigned a candidate again. It keeps its term, so it yields to a node that took over. */
  resume(): void {
    if (this.#state.kind === "resigned") this.#state = { kind: "standby", untilMs: never };
  }

  /** Keeps the address for an agent that stops and may return. */
  suspend(nowMs: number): readonly Action[] {
    return this.isHolding ? [this.#put(limits.stoppedLifetimeSeconds, nowMs), this.#query("heartbeat")] : [];
  }

  #noteHolder(mac: Mac, { kind, lifetimeSeconds }: Signal, nowMs: number): void {
    if (this.#answer?.mac === mac) this.#answer = undefined;
    this.#goneAtMs.delete(mac);
    if (kind === "resign") this.#goneAtMs.set(mac, nowMs);
    else if (lifetimeSeconds) this.#goneAtMs.set(mac, nowMs + 1000 * lifetimeSeconds + limits.expiryMarginMs);
    const [oldest] = this.#goneAtMs.keys();
    if (oldest && this.#goneAtMs.size > limits.formerHoldersMax) this.#goneAtMs.delete(oldest);
  }

  #hold(state: Extract<State, { readonly kind: "holding" }>, nowMs: number): readonly Action[] {
    if (nowMs < state.heartbeatAtMs) return [];
    state.heartbeatAtMs = nowMs + limits.heartbeatMs;
    const put = this.#put(limits.addressLifetimeSeconds, nowMs);
    if (nowMs < state.announceAtMs) return [put, this.#query("heartbeat")];
    // Two announcements have corrected the caches, so a further answer comes from a host that has the address.
    if (state.announceEveryMs > 2 * limits.heartbeatMs) this.#goneAtMs.clear();
    state.announceAtMs = nowMs + state.announceEveryMs;
    state.announceEveryMs = Math.min(2 * state.announceEveryMs, limits.announceEveryMaxMs);
    return [put, { kind: "announce", signal: this.#signal("heartbeat") }];
  }

  #follow(mac: Mac, term: number, nowMs: number): readonly Action[] {
    this.#term = term;
    this.#wait(nowMs);
    if (this.#notified?.mac === mac && nowMs - this.#notified.atMs < limits.standbyEveryMs) return [];
    this.#notified = { mac, atMs: nowMs };
    return [this.#query("standby")];
  }

  #wait(nowMs: number): void {
    this.#state = { kind: "standby", untilMs: nowMs + limits.holderSilenceMs };
  }

  #put(lifetimeSeconds: number, nowMs: number): Action {
    const hasStandby = nowMs - this.#standbyAtMs < 3 * limits.standbyEveryMs;
    this.#lifetimeSeconds = hasStandby ? lifetimeSeconds : undefined;
    return { kind: "put", lifetimeSeconds: this.#lifetimeSeconds };
  }

  #query(kind: Signal["kind"]): Action {
    return { kind: "query", signal: this.#signal(kind) };
  }

  #signal(kind: Signal["kind"]): Signal {
    return {
      kind,
      term: this.#term,
      ...(kind === "heartbeat" && { lifetimeSeconds: this.#lifetimeSeconds }),
    };
  }

  /** Returns true if the other node has the better right to the address. */
  #outranks(mac: Mac, term: number): boolean {
    const score = (of: Mac) => createHash("sha256").update(`${this.#address} ${of}`).digest("hex");
    return term === this.#term ? score(mac) > score(this.#mac) : term > this.#term;
  }
}

function holding(): State {
  return { kind: "holding", heartbeatAtMs: never, announceAtMs: never, announceEveryMs: limits.heartbeatMs };
}
