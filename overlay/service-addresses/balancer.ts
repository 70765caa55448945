/**
 * Keeps the kernel's balancing table in the desired state (script.ts). A change of instances is one transaction with the
 * changed elements. The whole table is written at the start, when the rules change, and after another program changed it.
 *
 * `onLoaded` follows each change, so that stale flows are deleted afterwards: a packet in between would create them again.
 *
 * Runs one change at a time; changes meanwhile are merged. The table outlives the agent, so connections are balanced
 * while it restarts. A failure remains in `status` until a retry succeeds.
 */

import type { Cidr } from "../../base/addr/index.ts";
import { Backoff, type Clock, Runner, type Timer } from "../../base/clock/index.ts";
import { forEachEvent } from "../../base/defects/index.ts";
import { withFix } from "../../base/errors/index.ts";
import type { Kernel, NftTopic } from "../../kernel/index.ts";
import { nftFamily } from "../entry/ownership.ts";
import { type KernelFailure, problemOf } from "../problem.ts";
import { noElements, type ServiceElements, serviceElements } from "./elements.ts";
import {
  type BalancingPlace,
  changeScripts,
  type ElementChange,
  refillScripts,
  removalScript,
  replaceScript,
  servicesTableName,
} from "./script.ts";
import type { ServiceAddress } from "./service-address.ts";

/** A service whose object is the same as before has not changed. */
export interface BalancerDesired extends BalancingPlace {
  readonly services: ReadonlyMap<string, ServiceAddress>;
}

export interface BalancerStatus {
  readonly services: number;
  readonly problem: KernelFailure | undefined;
}

export interface ServiceBalancerOptions {
  readonly kernel: Pick<Kernel, "nftApply" | "nftTable" | "events">;
  readonly clock: Clock;
  readonly onLoaded?: (change: BalancerChange) => void;
}

/** A change that the kernel's table has now. */
export interface BalancerChange {
  readonly ranges: readonly Cidr[];
  /** The whole table was written, so `services` has all services. */
  readonly isWhole: boolean;
  /** The previous form of the services that changed or disappeared. */
  readonly removed: readonly ServiceAddress[];
  readonly services: readonly ServiceAddress[];
}

/** State of the kernel's table after a successful change. */
interface Loaded {
  readonly place: string;
  readonly services: Map<string, { readonly service: ServiceAddress; readonly elements: ServiceElements }>;
  readonly chains: Set<string>;
}

/** Minimum time between two whole tables because of other programs' changes. */
const restoreMs = 1000;
const retryMinMs = 1000;
const retryMaxMs = 32_000;
const topic: NftTopic = `nft ${nftFamily} ${servicesTableName}`;

export class ServiceBalancer {
  readonly #kernel: ServiceBalancerOptions["kernel"];
  readonly #clock: Clock;
  readonly #onLoaded: ServiceBalancerOptions["onLoaded"];
  readonly #ending = new AbortController();
  readonly #runner: Runner;
  #desired: BalancerDesired | undefined;
  #isStarted = false;
  #isDirty = false;
  /** Undefined while the contents of the kernel's table are unknown. */
  #loaded: Loaded | undefined;
  /** Not the runner's, because a change in between must neither cancel nor postpone the whole table. */
  #timer: Timer | undefined;
  #problem: KernelFailure | undefined;
  readonly #backoff = new Backoff(retryMinMs, retryMaxMs);
  #writtenAtMs = Number.NEGATIVE_INFINITY;

  constructor({ kernel, clock, onLoaded }: ServiceBalancerOptions) {
    this.#kernel = kernel;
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
    forEachEvent(
      "repair the rules of service addresses",
      this.#kernel.events([topic], this.#ending.signal),
      () => this.#workIn(Math.max(0, this.#writtenAtMs + restoreMs - this.#clock.monotonicMs())),
    );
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
    this.#ending.abort();
    this.#timer?.cancel();
    await this.#runner.close();
  }

  /** Writes the whole table after the delay. */
  #workIn(delayMs: number): void {
    if (this.#ending.signal.aborted || this.#timer) return;
    this.#timer = this.#clock.setTimer(delayMs, () => {
      this.#timer = undefined;
      this.#loaded = undefined;
      this.#isDirty = true;
      this.#runner.request();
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
      this.#loaded = undefined;
      // The retry also applies a state that was set meanwhile.
      this.#isDirty = false;
      this.#problem = explained(problemOf("service addresses", error));
      this.#workIn(this.#backoff.nextMs());
    }
  }

  async #apply({ services, ...place }: BalancerDesired): Promise<void> {
    const text = JSON.stringify(place);
    if (this.#loaded?.place !== text) await this.#replace(place, text, services);
    else await this.#change(this.#loaded, place, services);
  }

  /** Without ranges and public addresses there is no table. */
  async #replace(place: BalancingPlace, text: string, services: BalancerDesired["services"]): Promise<void> {
    this.#loaded = undefined;
    const loaded = new Map(
      [...services].map(
        ([name, service]) => [name, { service, elements: serviceElements(service, place.clients) }] as const,
      ),
    );
    const after = [...loaded.values()].map(({ elements }) => elements);
    if (place.ranges.length > 0 || place.hasPublic) {
      if (!(await this.#refill(place, after))) await this.#kernel.nftApply(replaceScript(place, after));
    } else if (await this.#kernel.nftTable(nftFamily, servicesTableName))
      await this.#kernel.nftApply(removalScript);
    this.#writtenAtMs = this.#clock.monotonicMs();
    const chains = new Set(after.flatMap((elements) => [...elements.chains]));
    this.#loaded = { place: text, services: loaded, chains };
    const all = [...loaded.values()].map(({ service }) => service);
    this.#onLoaded?.({ ranges: place.ranges, isWhole: true, removed: [], services: all });
  }

  /** Returns false if the table has to be created. */
  async #refill(place: BalancingPlace, services: readonly ServiceElements[]): Promise<boolean> {
    try {
      const listed = await this.#kernel.nftTable(nftFamily, servicesTableName);
      const scripts = listed && refillScripts(listed, place, services);
      for (const script of scripts ?? []) await this.#kernel.nftApply(script);
      return scripts !== undefined;
    } catch {
      // Another program changed the table. Any other cause fails again, and is reported then.
      return false;
    }
  }

  async #change(
    loaded: Loaded,
    { ranges, clients }: BalancingPlace,
    services: BalancerDesired["services"],
  ): Promise<void> {
    const changes: ElementChange[] = [];
    const gone = [...loaded.services].filter(([name]) => !services.has(name));
    for (const [, { elements }] of gone) changes.push({ before: elements, after: noElements });
    const made = [...services].flatMap(([name, service]) => {
      const known = loaded.services.get(name);
      if (known?.service === service) return [];
      const elements = serviceElements(service, clients);
      changes.push({ before: known?.elements ?? noElements, after: elements });
      return [[name, { service, elements }] as const];
    });
    for (const script of changeScripts(changes, loaded.chains))
      await this.#kernel.nftApply(script, { isFrequent: true });
    const removed = [...gone, ...made].flatMap(([name]) => loaded.services.get(name)?.service ?? []);
    for (const [name] of gone) loaded.services.delete(name);
    for (const [name, entry] of made) {
      loaded.services.set(name, entry);
      for (const chain of entry.elements.chains) loaded.chains.add(chain);
    }
    this.#onLoaded?.({ ranges, isWhole: false, removed, services: made.map(([, { service }]) => service) });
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
