/**
 * A catalog that marks flapping instances as `damped` while they are suppressed. It observes every service that its
 * reader holds. It announces the service again when the first suppressed instance may return, so that cached answers
 * are replaced.
 *
 * Bounded: a service is dropped when the reader releases it and no instance is suppressed or has a penalty. Above
 * `servicesMax`, the service unchanged for longest is dropped.
 */

import type { Ip } from "../../base/addr/index.ts";
import type { Clock, Timer } from "../../base/clock/index.ts";
import { Listeners } from "../../base/listeners/index.ts";
import { NetworkReach } from "../../registry/index.ts";
import {
  type CatalogChange,
  type CatalogReader,
  instanceKey,
  type KeyTree,
  type MaybePromise,
  type NodeAnswer,
  type QueryAnswer,
  type ReverseTarget,
  type ServiceInstance,
} from "./catalog-reader.ts";
import { isHealthy } from "./choose-instances.ts";
import { decidersOf, networksOf } from "./client-instances.ts";
import {
  type DampingPolicy,
  type FlapRecord,
  firstSeen,
  isSettled,
  observe,
  suppressedForMs,
} from "./flap-damping.ts";
import { serviceSetting } from "./service-settings.ts";

interface Watched {
  readonly name: string;
  records: Map<string, FlapRecord>;
  timer: Timer | undefined;
}

export class DampedCatalog implements CatalogReader {
  readonly #inner: CatalogReader;
  readonly #clock: Clock;
  readonly #policy: DampingPolicy;
  readonly #servicesMax: number;
  readonly #reach: () => NetworkReach;
  /** By name in lower case, the service unchanged for longest first. */
  readonly #services = new Map<string, Watched>();
  readonly #listeners = new Listeners<[CatalogChange]>();
  readonly #unsubscribe: () => void;

  constructor(
    inner: CatalogReader,
    clock: Clock,
    policy: DampingPolicy,
    servicesMax: number,
    reach = () => new NetworkReach(),
  ) {
    this.#reach = reach;
    this.#inner = inner;
    this.#clock = clock;
    this.#policy = policy;
    this.#servicesMax = servicesMax;
    this.#unsubscribe = inner.onChange((change) => {
      if (change.kind === "service") this.#changed(change.name, change.instances);
      this.#announce(change);
    });
  }

  get federation(): CatalogReader["federation"] {
    return this.#inner.federation;
  }

  close(): void {
    this.#unsubscribe();
    for (const { timer } of this.#services.values()) timer?.cancel();
    this.#services.clear();
    this.#listeners.clear();
  }

  service(name: string, datacenter: string): MaybePromise<readonly ServiceInstance[] | undefined> {
    const instances = this.#inner.service(name, datacenter);
    return instances instanceof Promise
      ? instances.then((each) => this.#marked(name, each))
      : this.#marked(name, instances);
  }

  node(name: string, datacenter: string): MaybePromise<NodeAnswer | undefined> {
    return this.#inner.node(name, datacenter);
  }

  query(name: string, datacenter: string): MaybePromise<QueryAnswer | undefined> {
    return this.#inner.query(name, datacenter);
  }

  serviceAddresses(name: string, datacenter: string): MaybePromise<readonly Ip[]> {
    return this.#inner.serviceAddresses(name, datacenter);
  }

  nodes(datacenter: string): MaybePromise<readonly NodeAnswer[]> {
    return this.#inner.nodes(datacenter);
  }

  container(
    name: string,
    network: string,
    datacenter: string,
    project?: string,
  ): MaybePromise<readonly Ip[]> {
    return this.#inner.container(name, network, datacenter, project);
  }

  reverse(ip: Ip): MaybePromise<readonly ReverseTarget[]> {
    return this.#inner.reverse(ip);
  }

  keys(path: string): MaybePromise<KeyTree> {
    return this.#inner.keys(path);
  }

  datacenters(): readonly string[] {
    return this.#inner.datacenters();
  }

  staleSinceMs(): number | undefined {
    return this.#inner.staleSinceMs?.();
  }

  ageMs(source: string): number | undefined {
    return this.#inner.ageMs?.(source);
  }

  whyHidden(source: string): MaybePromise<string | undefined> {
    return this.#inner.whyHidden?.(source);
  }

  onChange(listener: (change: CatalogChange) => void): () => void {
    return this.#listeners.add(listener);
  }

  #marked(
    name: string,
    instances: readonly ServiceInstance[] | undefined,
  ): readonly ServiceInstance[] | undefined {
    const watched = this.#services.get(name.toLowerCase());
    if (!watched || !instances) return instances;
    const nowMs = this.#clock.monotonicMs();
    return instances.map((instance) => {
      const record = watched.records.get(instanceKey(instance));
      const isSuppressed = record !== undefined && suppressedForMs(record, nowMs, this.#policy) > 0;
      return isSuppressed && this.#damps(instances, instance) ? { ...instance, damped: true } : instance;
    });
  }

  #changed(name: string, read: (() => readonly ServiceInstance[]) | undefined): void {
    const key = name.toLowerCase();
    const known = this.#services.get(key);
    const instances = read?.() ?? [];
    const enabled = this.#isEnabled(instances, known !== undefined);
    const nowMs = this.#clock.monotonicMs();
    known?.timer?.cancel();
    this.#services.delete(key);
    if (!enabled) return;
    const records = this.#observed(known?.records ?? new Map(), instances, read !== undefined, nowMs);
    if (records.size === 0) return;
    const watched: Watched = { name, records, timer: undefined };
    this.#services.set(key, watched);
    this.#armReuse(watched, nowMs);
    const [oldest] = this.#services.values();
    if (this.#services.size > this.#servicesMax && oldest) {
      oldest.timer?.cancel();
      this.#services.delete(oldest.name.toLowerCase());
    }
  }

  /** A service without a setting keeps its previous one, for example while it is temporarily missing. */
  #isEnabled(instances: readonly ServiceInstance[], wasEnabled: boolean): boolean {
    if (instances.length === 0) return this.#policy.enabled || wasEnabled;
    const setting = serviceSetting(instances, "flapDamping");
    if (setting !== 0) return setting !== undefined || this.#policy.enabled;
    const reach = this.#reach();
    const onePerNetwork = new Map(instances.map((instance) => [networksOf(reach, instance)[0], instance]));
    return onePerNetwork.values().some((instance) => this.#damps(instances, instance));
  }

  /** The metadata of other networks neither turns damping on nor off for an instance. */
  #damps(all: readonly ServiceInstance[], instance: ServiceInstance): boolean {
    const setting = serviceSetting(decidersOf(this.#reach(), all, instance), "flapDamping");
    return setting === undefined ? this.#policy.enabled : setting > 0;
  }

  /** @param isComplete true when the instances are complete; otherwise nothing is known about missing ones */
  #observed(
    before: ReadonlyMap<string, FlapRecord>,
    instances: readonly ServiceInstance[],
    isComplete: boolean,
    nowMs: number,
  ): Map<string, FlapRecord> {
    const records = new Map<string, FlapRecord>();
    for (const instance of instances) {
      const key = instanceKey(instance);
      const up = isHealthy(instance);
      const record = before.get(key);
      records.set(key, record ? observe(record, up, nowMs, this.#policy) : firstSeen(up, nowMs));
    }
    for (const [key, record] of before) {
      if (records.has(key)) continue;
      const gone = isComplete ? observe(record, false, nowMs, this.#policy) : record;
      if (!isSettled(gone, nowMs, this.#policy)) records.set(key, gone);
    }
    return records;
  }

  #armReuse(watched: Watched, nowMs: number): void {
    const remainingMs = [...watched.records.values()]
      .map((record) => suppressedForMs(record, nowMs, this.#policy))
      .filter((leftMs) => leftMs > 0);
    if (remainingMs.length === 0) return;
    watched.timer = this.#clock.setTimer(Math.ceil(Math.min(...remainingMs)) + 1, () => {
      this.#announce({ kind: "service", name: watched.name });
      this.#armReuse(watched, this.#clock.monotonicMs());
    });
  }

  #announce(change: CatalogChange): void {
    this.#listeners.notify(change);
  }
}
