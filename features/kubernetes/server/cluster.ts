/**
 * One cluster on one server. Every server reviews the tokens of joining nodes; one performs the duties. They are elected per
 * cluster, so that a server without this cluster cannot win and leave them undone.
 */
import type { ComponentStatus } from "../../../api/index.ts";
import { Election, type Store, type Work } from "../../../store/index.ts";
import { clusterRow } from "../cluster-access.ts";
import { clusterDuties } from "./duties.ts";
import type { Duty, DutyContext } from "./duty.ts";
import { NodeReview } from "./node-review.ts";

export class ServedCluster {
  readonly review: NodeReview;
  readonly #context: DutyContext;
  #duties: readonly Duty[] = [];

  /** The duties get the store of the context behind the fence of the election. */
  constructor(context: DutyContext) {
    this.#context = context;
    this.review = new NodeReview(context.client, context.account, context.clock);
  }

  /** @param shared true if other servers may use the same store */
  start(server: string, shared: boolean): Work {
    const { cluster, store, clock, log } = this.#context;
    if (!shared) return this.#perform(store);
    return new Election({
      store,
      key: `lock/kubernetes/${cluster}`,
      name: server,
      clock,
      work: (fenced) => {
        log.info({ cluster }, "elected: this server watches the cluster for all servers");
        return this.#perform(fenced);
      },
      onFailure: (error) => log.warn({ error, cluster }, "elect the server that watches the cluster"),
    });
  }

  status(): ComponentStatus {
    const { cluster, client } = this.#context;
    const problems = [this.review, ...this.#duties].flatMap((each) => each.problems?.() ?? []);
    return clusterRow(`kubernetes ${cluster}`, client, problems);
  }

  #perform(store: Store): Work {
    const duties = clusterDuties.map((start) => start({ ...this.#context, store }));
    this.#duties = duties;
    return {
      close: async () => {
        this.#duties = [];
        await Promise.all(duties.map(async (duty) => duty.close()));
      },
    };
  }
}
