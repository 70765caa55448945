/**
 * Runs the requests of each tenant for one operation one at a time. A tenant then holds one place of each limit behind the
 * operation, such as the lock of the sets or the look-ups at nodes, and its count for a quota is current.
 */
import { FabricError } from "../../base/errors/index.ts";
import { KeyedQueue, Shares } from "../../base/queue/index.ts";

export const tenantTurnLimits = {
  /** Requests of all tenants that wait for one operation of Heddle's API. At the limit, the tenant with the most is refused. */
  tenantRequestsMax: 128,
} as const;

export class TenantTurns {
  readonly #queue = new KeyedQueue();
  readonly #places = new Shares({ max: tenantTurnLimits.tenantRequestsMax });

  /** @throws API_LIMIT, and what the task throws */
  async run<T>(tenant: string, task: () => Promise<T>): Promise<T> {
    if (!this.#places.enter(tenant))
      throw new FabricError("API_LIMIT", `serve tenant ${tenant}: too many requests are waiting; try again`, {
        details: { limit: "tenantRequestsMax", max: tenantTurnLimits.tenantRequestsMax },
      });
    try {
      return await this.#queue.run(tenant, task);
    } finally {
      this.#places.leave(tenant);
    }
  }
}
