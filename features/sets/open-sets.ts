/** Connects the planner, the lock and the restorer. Loaded with the first request, or when the store has a set. */

import type { ServerAcl } from "../../api/index.ts";
import { assertNoServiceRange } from "../../daemon/server/index.ts";
import type { DeclarationHost } from "./declaration/kind.ts";
import { Planner } from "./declaration/planner.ts";
import { type LockOptions, SetLock } from "./lock.ts";
import { Restorer } from "./restorer.ts";
import type { SetRecords } from "./set-records.ts";
import { Sets } from "./sets.ts";

export type SetBackends = Omit<DeclarationHost, "assertNoServiceRange"> & {
  readonly acl?: ServerAcl;
};

export function openSets(backends: SetBackends, context: LockOptions & { readonly records: SetRecords }) {
  const { registry, writer, policies, acl } = backends;
  const planner = new Planner({
    ...backends,
    assertNoServiceRange: (network) =>
      assertNoServiceRange(network, registry.serviceRanges, "create", registry.publicAddresses.ranges),
  });
  const lock = new SetLock(context);
  const options = { ...context, registry, writer, planner, policies, lock, acl };
  return { sets: new Sets(options), restorer: new Restorer(options), lock };
}
