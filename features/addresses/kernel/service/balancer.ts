/**
 * Hands the balancing table (table.ts) to its keeper. Only the elements of changed services are computed again, so a change
 * of instances is one small transaction.
 *
 * `onLoaded` follows each change, so that stale flows are deleted afterwards: a packet in between would create them again.
 *
 * Runs one change at a time; changes meanwhile are merged. The table outlives the agent, so connections are balanced
 * while it restarts. A failure remains in `status` until a retry succeeds.
 */

import { Backoff, type Clock, Runner, type Timer } from "../../../../base/clock/index.ts";
import { withFix } from "../../../../base/errors/index.ts";
import type { BalancerChange, ServiceAddress } from "../../../../overlay/index.ts";
import { type KernelFailure, problemOf, TableKeeper, type TableKernel } from "../../../../overlay/index.ts";
import { declared } from "../../declared.ts";
import { type ServiceElements, serviceElements } from "./elements.ts";
import { type BalancingPlace, balancingTables } from "./table.ts";

/** A service whose object is the same as before has not changed. */
export interface BalancerDesired extends BalancingPlace {
  readonly services: ReadonlyMap<string, ServiceAddress>;
}

export interface BalancerStatus {
  readonly services: number;
  readonly problem: KernelFailure | undefined;
}

export interface ServiceBalancerOptions {
  readonly kernel: TableKernel;
  readonly clock: Clock;
  readonly onLoaded?: (change: BalancerChange) => void;
}

/** State of the kernel's table after a successful change. */
interface Loaded {
  readonly place: string;
  readonly services: ReadonlyMap<
    string,
    { readonly service: ServiceAddress; readonly elements: ServiceElements }
  >;
  /** They stay when no service needs them any more, so that instances which come and go cost one transaction. */
  readonly chains: ReadonlySet<string>;
}

/** Minimum time between two whole tables because of other programs' changes. */
const restoreMs = 1000;
const retryMinMs = 1000;
const retryMaxMs = 32_000;

export class ServiceBalancer {
  readonly #keeper: TableKeeper;
  readonly #clock: Clock;
  readonly #onLoaded: ServiceBalancerOptions["onLoaded"];
  readonly #runner: Runner;
  #desired: BalancerDesired | undefined;
  #isStarted = false;
  #isDirty = false;
  #loaded: Loaded | undefined;
  /** Not the runner's, because a change in between must neither cancel nor postpone a retry. */
  #timer: Timer | undefined;
  #problem: KernelFailure | undefined;
  readonly #backoff = new Backoff(retryMinMs, retryMaxMs);

  constructor({ kernel, clock, onLoaded }: ServiceBalancerOptions) {
    this.#keeper = new TableKeeper({ kernel, tables: [declared.tables.services], isFrequent: true });
    this.#clock = clock;
    this.#onLoaded = onLoaded;
    this.#runner = new Runner({ action: "balance service addresses", clock, pass: () => this.#pass() });
  }

  get status(): BalancerStatus {
    return { services: this.#desired?.services.size ?? 0, problem: this.#problem };
  }

  /** Starts to change the kernel, and to restore the table after changes by other programs. */
  start(): void {
    this.#isStarted = true;
    this.#keeper.follow(this.#clock, () => this.#request(), restoreMs);
    this.#runner.request();
  }

  /** Replaces the desired state. The caller may change `services` in place, and then calls this again. */
  set(desired: BalancerDesired): void {
    this.#desired = desired;
    this.#isDirty = true;
    if (this.#isStarted) this.#runner.request();
  }

  /** Resolves when the kernel has the desired state, or a change has failed. */
  settled(): Promise<void> {
    return this.#runner.settled();
  }

  /** Like `settled`, but does not wait for later changes. Returns the failure, if there is one. */
  async caughtUp(): Promise<KernelFailure | undefined> {
    await this.#runner.caughtUp();
    return this.#problem;
  }

  /** Stops after the current change. The table stays. */
  async stop(): Promise<void> {
    this.#timer?.cancel();
    await Promise.all([this.#keeper.close(), this.#runner.close()]);
  }

  #request(): void {
    this.#isDirty = true;
    this.#runner.request();
  }

  #retryIn(delayMs: number): void {
    if (this.#runner.isClosed || this.#timer) return;
    this.#timer = this.#clock.setTimer(delayMs, () => {
      this.#timer = undefined;
      this.#request();
    });
  }

  async #pass(): Promise<void> {
    if (!this.#isDirty || !this.#desired) return;
    this.#isDirty = false;
    try {
      await this.#apply(this.#desired);
      this.#problem = undefined;
      this.#backoff.reset();
    } catch (error) {
      // The retry also applies a state that was set meanwhile.
      this.#isDirty = false;
      this.#problem = explained(problemOf("service addresses", error));
      this.#retryIn(this.#backoff.nextMs());
    }
  }

  async #apply({ services, ...place }: BalancerDesired): Promise<void> {
    const text = JSON.stringify(place);
    const before = this.#loaded?.place === text ? this.#loaded : undefined;
    const after = { place: text, services: new Map(before?.services), chains: new Set(before?.chains) };
    const changed = [...services].filter(([name, service]) => after.services.get(name)?.service !== service);
    const gone = [...after.services].filter(([name]) => !services.has(name));
    const removed = [...gone, ...changed].flatMap(([name]) => after.services.get(name)?.service ?? []);
    for (const [name] of gone) after.services.delete(name);
    for (const [name, service] of changed) {
      const elements = serviceElements(service, place.clients);
      after.services.set(name, { service, elements });
      for (const chain of elements.chains) after.chains.add(chain);
    }
    let isWhole = !before;
    await this.#keeper.apply((found) => {
      isWhole ||= found !== undefined;
      return balancingTables(place, after.services, after.chains);
    });
    this.#loaded = after;
    const loaded = isWhole
      ? { removed: [], services: [...after.services.values()].map(({ service }) => service) }
      : { removed, services: changed.map(([, service]) => service) };
    this.#onLoaded?.({ ranges: place.ranges, isWhole, ...loaded });
  }
}

/** nft 0.9.8 refuses a map whose keys and values are different concatenations. */
function explained(problem: KernelFailure): KernelFailure {
  if (!problem.message.includes("datatype mismatch, expected concatenation")) return problem;
  return {
    ...problem,
    ...withFix(
      "balance service addresses: this host's nft is too old for them",
      "install nftables 1.0.6 or later",
    ),
  };
}
