/**
 * Keeps the `heddle-failover` of each service in the store. Stopped containers are deregistered with their metadata,
 * exactly when the policy is needed. A record ends when the service has instances without a policy, or
 * `failoverRememberMs` after its last instance, by the wall clock and by the servers' running time. Every server does
 * this work; equal records are not written again.
 */

import { detach } from "../../../base/defects/index.ts";
import { failoverPolicyOf } from "../../../registry/index.ts";
import { RunningTime, SharedRound } from "../../../store/index.ts";
import { RefreshPace } from "../../server/views/refresh-pace.ts";
import { servicesIn } from "../../server/views/service-items.ts";
import type { FederationContext } from "../federation-context.ts";
import type { FailoverRecord } from "../federation-records.ts";

/** Matches every name that fits into one DNS label, also with characters that most resolvers refuse. */
const oneLabel = /^[!-\-/-~]{1,63}$/;

export class FailoverMemory {
  readonly close: () => void;
  readonly #context: FederationContext;
  readonly #dirty = new Set<string>();
  readonly #pace: RefreshPace;

  constructor(context: FederationContext) {
    const { registry, records, clock } = context;
    const rounds = new SharedRound(() => this.#save());
    this.#context = context;
    this.#pace = new RefreshPace(clock, () => {
      for (const name of this.#dirty) if (this.#isSaved(name)) this.#dirty.delete(name);
      if (this.#dirty.size > 0) detach("save the state of failovers", rounds.join());
    });
    this.close = registry.onChange(({ topics }) => this.#mark(servicesIn(topics)));
    this.#mark([...registry.serviceNames().keys(), ...records.failovers.keys()]);
  }

  /** Deletes expired records and retries failed writes. Never rejects. */
  async sweep(): Promise<void> {
    const { store, records, clock, limits, log } = this.#context;
    const isOld = (record: FailoverRecord | undefined) =>
      record?.goneAtMs !== undefined && clock.wallMs() - record.goneAtMs >= limits.failoverRememberMs;
    this.#mark([...records.failovers].flatMap(([name, { goneAtMs }]) => (goneAtMs ? name : [])));
    if (![...records.failovers.values()].some(isOld)) return;
    try {
      const ages = await new RunningTime(store, clock).load();
      for (const item of (await store.range(records.failovers.prefix)).items) {
        const { key, modRevision } = item;
        if (isOld(records.failovers.parse(item)) && ages.hasLasted(modRevision, limits.failoverRememberMs))
          await store.txn({ compare: [{ key, modRevision }], success: [{ op: "delete", key }] });
      }
    } catch (error) {
      log({ kind: "failoverSaveFailed", error });
    }
  }

  #mark(names: readonly string[]): void {
    for (const name of names) if (oneLabel.test(name)) this.#dirty.add(name.toLowerCase());
    if (this.#dirty.size > 0) this.#pace.schedule();
  }

  #isSaved(name: string): boolean {
    const stored = this.#context.records.failovers.get(name);
    return JSON.stringify(this.#desired(name, stored)) === JSON.stringify(stored);
  }

  #desired(name: string, stored: FailoverRecord | undefined): FailoverRecord | undefined {
    const { registry, records, clock, limits } = this.#context;
    if (!stored && records.failovers.size >= limits.failoverPoliciesMax) return undefined;
    const instances = registry.service(name).map(({ service }) => service);
    const policy = failoverPolicyOf(instances);
    if (policy !== undefined) return { policy };
    if (instances.length > 0 || !stored) return undefined;
    return { ...stored, goneAtMs: stored.goneAtMs ?? clock.wallMs() };
  }

  async #save(): Promise<void> {
    const { registry, records, log } = this.#context;
    try {
      for (const name of [...this.#dirty]) {
        // This server catches up first. With an outdated catalog, it would undo what another server has recorded.
        await registry.barrier();
        await records.update(records.failovers, name, (stored) => this.#desired(name, stored));
        if (this.#isSaved(name)) this.#dirty.delete(name);
        else this.#mark([name]);
      }
    } catch (error) {
      log({ kind: "failoverSaveFailed", error });
    }
  }
}
