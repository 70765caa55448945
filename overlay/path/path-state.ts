/**
 * Decides from received packets whether fabric addresses can reach each other directly over a link. Pure.
 *
 * Many networks drop a packet whose source is not the address of the sending port: EC2's source/destination
 * check, port security of OpenStack, Azure. A host gets no notice of that, so two nodes continuously send each
 * other packets with their fabric addresses. Each packet carries a nonce of its sender and repeats the last
 * nonce received from the other node. Such a reply shows that packets cross in both directions, and several
 * replies in a row prove the path.
 *
 * A path is lost when replies stop, or at once when the other node reports that it receives nothing. Each loss
 * doubles the number of replies that prove the path again, so an unstable path stays unused. A node that answers requests
 * may pause for long between its packets, so only unanswered requests count as its silence.
 */

export interface PathState {
  readonly isProven: boolean;
  /** Time of the last change between proven and not proven. */
  readonly sinceMs: number;
  /** Consecutive replies. */
  readonly answers: number;
  readonly answersNeeded: number;
  readonly answeredAtMs?: number;
  /** The other node's last packet; absent while it is silent. */
  readonly received?: Pick<ProbePacket, "nonce" | "everyMs"> & {
    readonly atMs: number;
  };
}

/** An unbroken series of this node's requests for a packet. */
export interface Requests {
  readonly sinceMs: number;
  readonly everyMs: number;
}

export interface ProbePacket {
  /** Specific to the sender's process and this path; only a node that receives the packets knows it. */
  readonly nonce: string;
  /** The last nonce received, while packets arrive. */
  readonly heard?: string;
  /** The packet with that nonce is too old to be one of the receiver's current requests. */
  readonly isStale?: true;
  /** Time until the sender's next packet. */
  readonly everyMs: number;
}

export const pathStateDefaults = {
  /** Consecutive replies that prove a path. */
  answersNeeded: 3,
  /** Maximum of the replies that prove a path, whose number doubles after each loss of the path. */
  answersNeededMax: 300,
  /** Time for which a path must work until its earlier losses no longer count. */
  stableMs: 3600_000,
  /** Consecutive missing probes after which a path counts as lost. */
  missingMax: 4,
};

export type PathStateLimits = Readonly<typeof pathStateDefaults>;

export function newPathState({ answersNeeded }: PathStateLimits, nowMs: number): PathState {
  return { isProven: false, answers: 0, answersNeeded, sinceMs: nowMs };
}

/** The state after a packet from the other node; `ownNonce` is the nonce that this node sends. */
export function afterPacket(
  state: PathState,
  packet: ProbePacket,
  ownNonce: string,
  limits: PathStateLimits,
  nowMs: number,
): PathState {
  const { nonce, everyMs } = packet;
  const received = { atMs: nowMs, nonce, everyMs };
  if (packet.heard === ownNonce) {
    const answeredAtMs = packet.isStale ? (state.answeredAtMs ?? nowMs) : nowMs;
    const next = { ...state, received, answers: state.answers + 1, answeredAtMs };
    const hasChanged = !state.isProven && next.answers >= state.answersNeeded;
    return hasChanged ? { ...next, isProven: true, sinceMs: nowMs } : next;
  }
  // A process that has just started has not received any packet yet.
  const isStarting = state.received?.nonce !== packet.nonce;
  return { ...(isStarting ? state : lost(state, limits, nowMs)), received };
}

/** The state after time without a packet. */
export function afterSilence(
  state: PathState,
  limits: PathStateLimits,
  nowMs: number,
  requests: Requests | undefined,
): PathState {
  const { received, answeredAtMs = nowMs } = state;
  if (received === undefined || !requests) return state;
  const timeoutMs = limits.missingMax * requests.everyMs;
  // The packet that was missing before the first request counts too.
  const isTimedOut = (lastMs: number) =>
    nowMs - Math.max(lastMs, requests.sinceMs - requests.everyMs) >= timeoutMs;
  const isLost = isTimedOut(received.atMs) || (state.isProven && isTimedOut(answeredAtMs));
  return isLost ? afterLoss(state, limits, nowMs) : state;
}

/** The state after packets have stopped in one of the two directions. */
export function afterLoss(state: PathState, limits: PathStateLimits, nowMs: number): PathState {
  const { received: _silent, ...rest } = lost(state, limits, nowMs);
  return rest;
}

/** Returns true if the packet that the other node has announced is late. Its intervals last a little longer than it says. */
export function isOverdue({ received }: PathState, nowMs: number): boolean {
  return received !== undefined && nowMs - received.atMs > 1.05 * received.everyMs + overdueAfterMs;
}

const overdueAfterMs = 500;

function lost(state: PathState, limits: PathStateLimits, nowMs: number): PathState {
  if (!state.isProven) return { ...state, answers: 0 };
  const before = nowMs - state.sinceMs >= limits.stableMs ? limits.answersNeeded : state.answersNeeded;
  const answersNeeded = Math.min(limits.answersNeededMax, before * 2);
  return { ...state, isProven: false, answers: 0, answersNeeded, sinceMs: nowMs };
}
