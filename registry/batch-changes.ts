/** The changes that a batch of store events made in the registry. */
import type { CatalogTopic } from "./catalog/catalog-state.ts";
import type { Change } from "./change/change.ts";
import type { CoordinateTopic } from "./coordinate/coordinate-state.ts";
import type { SessionTopic, Topic } from "./wait/topic.ts";

/** Topics that changes mark. Keys are reported individually. */
export type MarkedTopic =
  | CatalogTopic
  | SessionTopic
  | CoordinateTopic
  | Extract<Topic, { kind: "events" | "queries" | "networkPolicies" | "acl" | "seats" }>;

/** Everything that one batch changed. */
export interface BatchChanges {
  readonly topics: ReadonlyMap<string, MarkedTopic>;
  readonly kvKeys: readonly string[];
  /** Keys released by the end of a session, with the delay during which nobody can lock them. */
  readonly delayed: readonly { readonly key: string; readonly lockDelayMs: number }[];
  /** Leases that have lost their key, or whose TTL mark was deleted. */
  readonly releasedLeases: readonly string[];
  /** Individual changes, sorted by path. */
  readonly changes: readonly Change[];
}
