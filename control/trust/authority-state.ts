/**
 * The fabric's authorities, and the rotation from one to the next, as one record and pure steps:
 *
 *   steady → distributing: nodes learn to trust the next authority, the current one signs
 *          → moving: the next one signs, the former is still trusted
 *          → steady: the former is removed
 *
 * Always holds: no authority signs before every node can know it, and none is removed while a certificate that it
 * signed is valid. A step is taken when all nodes with a valid certificate are ready for it, or `rotationStepMs` after
 * the previous one: by then each node has renewed, or its certificate has expired. Bridge certificates lead nodes that
 * return later to the current authority.
 */
import type { AuthorityRecord } from "./authority.ts";
import type { IssuedRecord } from "./issued.ts";
import { fingerprintOf } from "./join-token.ts";
import type { Succession } from "./succession.ts";

/** Stored at `trust/authority`, and in backups. */
export interface AuthorityState extends AuthorityRecord {
  readonly next?: Pick<AuthorityRecord, "certificate" | "key">;
  /** PEM. */
  readonly former?: string;
  /** Start of the current step; present while there is a next or a former authority. */
  readonly stepSinceMs?: number;
  /** Newest first. */
  readonly bridges?: readonly Bridge[];
  /** The past rotations, oldest first. */
  readonly successions?: readonly Succession[];
  /** Incremented by each reset, which invalidates every earlier certificate. */
  readonly resets?: number;
}

export interface Bridge {
  /** PEM. */
  readonly certificate: string;
  readonly untilMs: number;
}

export type RotationStep = "steady" | "distributing" | "moving";

export function stepOf({ next, former }: AuthorityState): RotationStep {
  if (next) return "distributing";
  return former === undefined ? "steady" : "moving";
}

/** Returns all trusted authorities in PEM; the one that signs comes first. */
export function trustedAuthorities({ certificate, next, former }: AuthorityState): readonly string[] {
  return [certificate, ...(next ? [next.certificate] : []), ...(former === undefined ? [] : [former])];
}

/** Returns the bridge certificates (PEM) to send with a certificate of this authority. */
export function bridgesOf({ bridges = [] }: AuthorityState, nowMs: number): readonly string[] {
  return bridges.filter(({ untilMs }) => untilMs > nowMs).map(({ certificate }) => certificate);
}

/** Returns the nodes with valid certificates for which the current step still waits. */
export function waitedFor(
  state: AuthorityState,
  issued: readonly IssuedRecord[],
  nowMs: number,
): readonly IssuedRecord[] {
  const good = issued.filter(({ untilMs }) => untilMs > nowMs);
  if (state.next) {
    const next = fingerprintOf(state.next.certificate);
    return good.filter(({ believes }) => !believes.includes(next));
  }
  if (state.former === undefined) return [];
  const former = fingerprintOf(state.former);
  return good.filter(
    ({ by, believes }) => by === former || !believes.includes(fingerprintOf(state.certificate)),
  );
}

/**
 * Returns the state after the current step if that is complete, or "move" where the next authority starts to sign and
 * needs a bridge certificate.
 */
export function nextStep(
  state: AuthorityState,
  issued: readonly IssuedRecord[],
  nowMs: number,
  stepMs: number,
): AuthorityState | "move" | undefined {
  const { stepSinceMs = nowMs, former: _, stepSinceMs: __, ...rest } = state;
  if (stepOf(state) === "steady") return undefined;
  const isOver = nowMs - stepSinceMs >= stepMs || waitedFor(state, issued, nowMs).length === 0;
  if (!isOver) return undefined;
  return state.next ? "move" : rest;
}

/** The newest bridges stay although they look expired, because the clock may be wrong. */
const bridgesKeptMin = 4;

/** Returns the state in which the next authority signs. */
export function withNextSigner(state: AuthorityState, bridge: Bridge, nowMs: number): AuthorityState {
  const { next, bridges = [], ...rest } = state;
  if (!next) return state;
  return {
    ...rest,
    ...next,
    former: state.certificate,
    stepSinceMs: nowMs,
    bridges: [bridge, ...bridges.filter(({ untilMs }, at) => at < bridgesKeptMin || untilMs > nowMs)],
  };
}
