/** The state of links, as operators see it. */

/** `stale`: broken, but the copy still answers. `refused`: the other datacenter has revoked the link. */
export type LinkState = "connected" | "stale" | "unreachable" | "refused";

/** The part that rarely changes; servers send it to their agents. */
export interface LinkSummary {
  readonly name: string;
  readonly state: LinkState;
  readonly leftOutCount: number;
  /** The first `leftOutShownMax` instances that are left out, each with its reason. */
  readonly leftOut: readonly string[];
}

export interface LinkStatus extends LinkSummary {
  readonly servers: readonly string[];
  /** Further addresses at which this server reaches servers of the other datacenter. */
  readonly learnedServers?: readonly string[];
  /** The servers that do not answer, each with its reason, if the link depends on only one of several. */
  readonly unreachedServers?: readonly string[];
  readonly roundTripMs?: number;
  readonly ageMs?: number;
  readonly services: number;
  /** Pools of the other datacenter that overlap a range of this one. */
  readonly overlaps: readonly string[];
  readonly certificateUntilMs: number;
  readonly error?: string;
}

/** A datacenter that got a certificate from this one. */
export interface AdmittedDatacenter {
  readonly name: string;
  readonly revoked: boolean;
  readonly certificateUntilMs: number;
}
