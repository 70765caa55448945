/**
 * While two of three etcd members are down, no write may be acknowledged and no default or consistent read
 * answered. Responses from a server's memory must be marked as stale in time.
 */
import { etcdLimits } from "../../../store/index.ts";
import type { Observation } from "./age/ages.ts";
import type { InjectedFault } from "./faults/inflict.ts";
import type { Attempt } from "./keys.ts";
import type { Verdict } from "./verdicts.ts";

/**
 * Operations that always need the store. Others may be answered from memory, for example when a lock does not
 * exist.
 */
const storeKinds: readonly string[] = ["get", "put", "cas", "delete", "log", "session", "fenced write"];
/** Time for a server to detect the loss. */
const knownMs = etcdLimits.silenceMaxMs + etcdLimits.connectTimeoutMs + etcdLimits.retryMaxMs;

export function quorumVerdicts(
  injected: readonly InjectedFault[],
  attempts: readonly Attempt[],
  observed: readonly Observation[],
  slackAtMs: (atMs: number) => number,
): readonly Verdict[] {
  const losses = injected.filter(({ fault }) => fault.kind === "quorum");
  const within = (fromMs: number, untilMs: number, { begunMs, endMs }: InjectedFault) =>
    fromMs >= begunMs && untilMs <= endMs;
  const tried = losses.map((loss) =>
    attempts.filter(
      ({ kind, invokedMs, returnedMs }) => storeKinds.includes(kind) && within(invokedMs, returnedMs, loss),
    ),
  );
  const done = tried.flatMap((some, index) =>
    some
      .filter(({ outcome }) => outcome === "ok")
      .map(({ kind, invokedMs }) => `${kind} at ${new Date(invokedMs).toISOString()} in loss ${index + 1}`),
  );
  const leaders = losses.flatMap((loss) =>
    observed
      .filter(
        ({ by, askedMs }) =>
          by === "HTTP" &&
          askedMs >= loss.begunMs + knownMs + slackAtMs(askedMs) &&
          askedMs < loss.endMs - 1000,
      )
      .filter(({ claim }) => claim.kind === "current" && claim.isLeaderKnown)
      .map(
        ({ host, askedMs }) =>
          `${host} reported a leader ${Math.round(askedMs - loss.begunMs)} ms after the loss of quorum`,
      ),
  );
  const count = tried.reduce((sum, some) => sum + some.length, 0);
  return [
    { holds: `without quorum none of ${count} calls to the store was answered`, against: done },
    { holds: "without quorum, responses soon stop reporting a leader", against: leaders },
  ];
}
