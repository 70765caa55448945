/** Decides whether the policy of a workload can limit DNS queries without refusing one that its containers have sent. Pure. */
import type { LabelledContainer } from "../../../api/index.ts";
import type { Contact } from "./contacts.ts";
import { isUsableName, usableNames } from "./peers.ts";
import { listed, type Workload } from "./workloads.ts";

export interface QueryLimit {
  /** Why queries are not limited; absent if they are. */
  readonly obstacle?: string;
  /** Names that need a rule only for their lookup, sorted. */
  readonly names: readonly string[];
}

/** `twins` are all containers with the workload's labels, also those that have ended without a flow. */
export function queryLimitOf(
  { members }: Workload,
  twins: readonly LabelledContainer[],
  contacts: readonly Contact[],
): QueryLimit {
  const outward = contacts.filter(({ direction }) => direction === "egress");
  const answered = [
    ...twins.flatMap(({ lookups }) => lookups?.answered ?? []),
    ...outward.flatMap(({ end }) => end.names ?? []),
  ];
  const having = (has: (lookups: LabelledContainer["lookups"]) => boolean | undefined) =>
    listed(members.filter(({ lookups }) => has(lookups)).map(({ name }) => name));
  const unreported = having((lookups) => !lookups);
  const full = having((lookups) => lookups?.isFull);
  const older = outward.some(isUnnamed) && having((lookups) => lookups?.isOlderThanAgent);
  const unwritable = listed(answered.filter((name) => !isUsableName(name)));
  const obstacle =
    (unwritable && `no policy can have ${unwritable}`) ||
    (unreported && `no node reports the lookups of ${unreported}`) ||
    (full && `the lookups of ${full} were too many to keep`) ||
    (older && `${older} may have looked up an address before the agent started`);
  if (obstacle) return { obstacle, names: [] };
  // A lookup that failed may succeed later. If no policy can have its name, it merely keeps failing.
  const failed = twins.flatMap(({ lookups }) => lookups?.failed ?? []).filter(isUsableName);
  const connected = new Set(outward.flatMap(usableNames));
  return { names: [...new Set([...answered, ...failed])].filter((name) => !connected.has(name)).sort() };
}

/** Whether the contact is an outside destination for which no lookup is known. */
export function isUnnamed({ direction, end, flow }: Contact): boolean {
  return direction === "egress" && end.kind === "outside" && !end.names && !flow.via;
}
