/** Options common to all engines: clock, limits and ids. */
import type { Clock } from "../../base/clock/index.ts";
import type { StoreLimits } from "./limits.ts";
import type { RollbackOptions } from "./rollback.ts";

export interface StoreOptions {
  /**
   * SQLite starts a commit without waiting for other requests of this turn of the event loop. The disk then works while
   * the caller continues with system calls that block the loop.
   */
  readonly commitsEagerly?: boolean;
  /** Clock for leases. Default: the system clock. */
  readonly clock?: Clock;
  readonly limits?: Partial<StoreLimits>;
  /** Generates the ids of stores and leases; unique, without spaces. Default: random UUIDs. */
  readonly newId?: () => string;
  /** For engines that can be restored from a backup without Heddle's knowledge. */
  readonly rollback?: RollbackOptions;
}
