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
 * doubles the number of replies that prove the path again, so an unstable path stays unused.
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
  readonly received?: { readonly atMs: number; readonly nonce: string; readonly everyMs: number };
}

export interface ProbePacket {
  /** Specific to the sender's process and this path; only a node that receives the packets knows it. */
  readonly nonce: string;
  /** The last nonce received, while packets arrive. */
  readonly heard?: string;
  /** Interval between the sender's packets. */
  readonly everyMs: number;
}

export const pathStateDefaults = {
  /** Consecutive replies that prove a path. */
  answersNeeded: 3,
  /** Maximum of the replies that prove a path, whose number doubles after each loss of the path. */
  answersNeededMax: 300,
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
  const received = { atMs: nowMs, nonce: packet.nonce, everyMs: packet.everyMs };
  if (packet.heard === ownNonce) {
    const next = { ...state, received, answers: state.answers + 1, answeredAtMs: nowMs };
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
  { missingMax, ...limits }: PathStateLimits,
  nowMs: number,
): PathState {
  const { received, answeredAtMs = nowMs } = state;
  if (received === undefined) return state;
  const timeoutMs = missingMax * received.everyMs;
  if (nowMs - received.atMs > timeoutMs) {
    const { received: _silent, ...rest } = lost(state, limits, nowMs);
    return rest;
  }
  return state.isProven && nowMs - answeredAtMs > timeoutMs ? lost(state, limits, nowMs) : state;
}

function lost(
  state: PathState,
  { answersNeededMax }: Pick<PathStateLimits, "answersNeededMax">,
  nowMs: number,
): PathState {
  if (!state.isProven) return { ...state, answers: 0 };
  const answersNeeded = Math.min(answersNeededMax, state.answersNeeded * 2);
  return { ...state, isProven: false, answers: 0, answersNeeded, sinceMs: nowMs };
}
