/**
 * Judges the agents' answers about the beacon: none understates its age, and all are fresh in a fault-free
 * period.
 */
import { allowanceMs, roundTripLimits } from "../../../../base/clock/index.ts";
import { controlClientLimits } from "../../../../control/index.ts";
import type { Inflicted, InjectedFault } from "../faults/inflict.ts";
import { seconds } from "../faults/plan.ts";
import { groupOf } from "../faults/target-list.ts";
import type { Verdict } from "../verdicts.ts";
import { type AgeBounds, falseClaims, History, isFresh, type Observation } from "./ages.ts";
import type { Writing } from "./beacon.ts";

/** Allowance for other work on the machine. It grows with the load. */
export const slackMs = 2000;
/**
 * Time for an agent to mark its data as stale when its server is silent (docs/guides/dns.md, "Stale
 * answers") or has lost its store. A server reports the latter with a heartbeat, after failing to renew the node
 * lease for half of its TTL.
 */
const agentTellsMs = 8000;

function bounds(moreMs: number): Readonly<Record<Observation["by"], AgeBounds>> {
  return {
    HTTP: { currentMaxMs: moreMs, sinceSlackMs: moreMs },
    DNS: { currentMaxMs: agentTellsMs + moreMs, sinceSlackMs: moreMs },
  };
}

/** Grace period for an agent that has just resumed and has not yet noticed that it was frozen. */
const awakeMs = 1500;

const { backoffMaxMs, connectTimeoutMs } = controlClientLimits;
/**
 * Time after the last fault until every agent returns recent writes and reports them as current. After a long
 * disconnection, an agent backs off this long between rounds of its servers.
 */
export const freshAgainMs = backoffMaxMs + 2 * connectTimeoutMs;
/** A node that lost its disk can rejoin under its name only after its previous identity is declared dead. */
export const aliveMs = 10_000;

export function ageVerdicts(
  observed: readonly Observation[],
  writings: readonly Writing[],
  { injected, calms }: Inflicted,
  hosts: readonly string[],
  /** Returns the allowance for machine load at the given time. */
  slackAtMs: (atMs: number) => number,
): readonly Verdict[] {
  const frozen = injected.filter(({ fault }) => fault.kind === "pause");
  const judged = observed.filter((each) => !frozen.some((fault) => isUnder(each, fault)));
  const history = new History(writings);
  const late = calms.flatMap(({ fromMs, untilMs }, index) => {
    const moreMs = slackAtMs(untilMs);
    return hosts
      .filter((host) => !isNameReserved(host, injected, fromMs))
      .flatMap((host) =>
        (["DNS", "HTTP"] as const).flatMap((by) => {
          const some = observed.filter(
            (each) =>
              each.host === host &&
              each.by === by &&
              each.askedMs >= fromMs + freshAgainMs + moreMs &&
              each.askedMs < untilMs - 1000,
          );
          const old = some.filter((each) => !isFresh(each, history, moreMs));
          const where = `${host}: ${by} in calm ${index + 1}`;
          // The machine was so slow that the fault-free period ended before the deadline.
          if (fromMs + freshAgainMs + moreMs + slackMs > untilMs) return [];
          if (some.length === 0) return [`${where} answered nothing`];
          return old.length > 0
            ? [`${where} was not fresh ${old.length} times: ${JSON.stringify(old[0])}`]
            : [];
        }),
      );
  });
  return [
    {
      holds: `${judged.length} answers over ${writings.length} writes never understate their age`,
      against: falseClaims(judged, writings, (askedMs) => bounds(slackAtMs(askedMs))),
    },
    {
      holds: `in ${calms.length} fault-free periods every answer is fresh after ${seconds(freshAgainMs + slackMs)}, later on a slow machine`,
      against: late,
    },
  ];
}

export function isNameReserved(host: string, injected: readonly InjectedFault[], atMs: number): boolean {
  return reservingLeaseMs(host, injected, atMs) > 0;
}

/**
 * Returns the length of the lease for which the previous identity of a host without its disk may still be alive, or else 0.
 * A new etcd leader restarts all leases, so each fault of etcd within that time may extend it. A degraded link makes its
 * agent a distant one, and a server that dies then leaves a longer lease for all of its nodes.
 */
export function reservingLeaseMs(host: string, injected: readonly InjectedFault[], atMs: number): number {
  const begun = injected.filter(({ beginMs }) => beginMs <= atMs);
  const wipe = begun.findLast(({ fault }) => fault.kind === "wipe" && fault.target === host);
  if (!wipe) return 0;
  const isDistant = begun.some(
    ({ fault, beginMs, overMs }) =>
      fault.kind === "weather" && beginMs < wipe.overMs + aliveMs && overMs > wipe.beginMs - aliveMs,
  );
  const leaseMs = aliveMs + (isDistant ? allowanceMs(roundTripLimits.roundTripMaxMs) : 0);
  let untilMs = wipe.overMs + leaseMs;
  for (const { fault, beginMs, overMs } of begun)
    if (groupOf(fault.target) === "etcd" && beginMs < untilMs) untilMs = Math.max(untilMs, overMs + leaseMs);
  return atMs < untilMs ? leaseMs : 0;
}

function isUnder({ host, askedMs }: Observation, { fault, beginMs, overMs }: InjectedFault): boolean {
  return fault.target === host && askedMs >= beginMs && askedMs <= overMs + awakeMs;
}
