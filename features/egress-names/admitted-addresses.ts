/**
 * The lookups that a rule by name admits. This table is the truth, and the packet filter's sets are its projection: the filter
 * reads it again at a restart, at a repair, and when a container's rules change.
 *
 * A lookup stays until it expires, also when its rule goes: the filter then ignores it. When a rule arrives, the container's
 * history is admitted, since the container does not ask again for a name that it has cached.
 */
import type { Ip } from "../../base/addr/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { matchesDomainName } from "../../policy/index.ts";
import type { PolicyFilter } from "../policy/kernel/policy-filter.ts";
import { egressNameLimits } from "./limits.ts";
import type { LookupFile } from "./lookup-file.ts";
import type { LookupHistory } from "./lookup-history.ts";
import { type Displaced, type Lookup, LookupTable } from "./lookup-table.ts";
import { isMatchable } from "./query-limit.ts";

export interface AdmittedAddressesOptions {
  readonly clock: Clock;
  readonly filter: Pick<PolicyFilter, "learn" | "forget">;
  readonly file: LookupFile;
  readonly history: LookupHistory;
  readonly patternsOf: (source: Ip) => readonly string[];
  readonly isInside: (ip: Ip) => boolean;
  /** Called for an address of an allowed name that is not admitted, or no longer. */
  readonly onLoss: (lookup: Lookup, reason: LossReason) => void;
}

export type LossReason = Displaced["limit"] | "inside";

export class AdmittedAddresses {
  readonly #options: AdmittedAddressesOptions;
  readonly #table = new LookupTable({
    containerMax: egressNameLimits.admittedPerContainerMax,
    nodeMax: egressNameLimits.admittedPerNodeMax,
    reserved: egressNameLimits.reservedPerContainer,
  });
  /** The patterns for which each container's history was last admitted. */
  readonly #reviewed = new Map<Ip, string>();
  /** The container of each lookup that the kernel has and the table has not. */
  #outdated: Ip[] = [];

  /** `restored` are the lookups of the previous process. */
  constructor(options: AdmittedAddressesOptions, restored: readonly Lookup[]) {
    this.#options = options;
    for (const lookup of restored) if (this.#isCurrent(lookup)) this.#table.put(lookup);
    options.file.rewrite(this.#table);
  }

  get size(): number {
    return this.#table.size;
  }

  /** Resolves when the kernel has those of the lookups that a rule allows. Returns undefined if there are none. */
  admit(lookups: readonly Lookup[]): Promise<void> | undefined {
    const admitted = this.#add(lookups);
    if (admitted.length === 0) return undefined;
    const learned = this.#options.filter.learn(admitted);
    if (this.#outdated.length >= egressNameLimits.displacedBatchMax) this.#deleteOutdated();
    return learned;
  }

  /** Returns the lookups of a container, for the packet filter. */
  of(source: Ip): readonly Lookup[] {
    const { history, patternsOf } = this.#options;
    const patterns = patternsOf(source).join();
    if (patterns !== this.#reviewed.get(source)) {
      this.#reviewed.set(source, patterns);
      this.#add(history.of(source).filter((lookup) => this.#isCurrent(lookup) && !this.#table.get(lookup)));
    }
    return this.#table.of(source).filter((lookup) => this.#isCurrent(lookup));
  }

  /** Returns the names under which a container may reach an address now. */
  namesOf(source: Ip, destination: Ip): readonly string[] {
    return this.#table
      .between(source, destination)
      .flatMap((lookup) => (this.#isCurrent(lookup) ? [lookup.name] : []));
  }

  /** Resolves when the kernel has nothing of these containers. */
  async forget(sources: readonly Ip[]): Promise<void> {
    for (const source of sources) this.#reviewed.delete(source);
    const known = sources.filter((source) => this.#table.forget(source).length > 0);
    if (known.length > 0) await this.#options.filter.forget(known);
  }

  /** Deletes expired lookups, which the kernel does by itself, and with `hasFabricChanged` those that now lead inside. */
  sweep(hasFabricChanged: boolean): void {
    for (const lookup of this.#table) {
      if (!this.#isCurrent(lookup)) this.#table.delete(lookup);
      else if (hasFabricChanged && this.#options.isInside(lookup.destination)) {
        this.#table.delete(lookup);
        this.#outdated.push(lookup.source);
      }
    }
    const { file } = this.#options;
    if (file.problem !== undefined || this.#table.size === 0) file.rewrite(this.#table);
    this.#deleteOutdated();
  }

  #add(lookups: readonly Lookup[]): readonly Lookup[] {
    const { file, isInside, onLoss } = this.#options;
    const admitted: Lookup[] = [];
    const renewed: Lookup[] = [];
    for (const lookup of lookups) {
      if (!this.isAllowed(lookup)) continue;
      if (isInside(lookup.destination)) {
        onLoss(lookup, "inside");
        continue;
      }
      const known = this.#table.get(lookup);
      const entry =
        known && known.expiresAtMs >= lookup.expiresAtMs
          ? known
          : { ...lookup, expiresAtMs: lookup.expiresAtMs + 1000 * egressNameLimits.renewalSeconds };
      const displaced = this.#table.put(entry);
      if (displaced && this.#isCurrent(displaced.lookup)) {
        this.#outdated.push(lookup.source);
        onLoss(displaced.lookup, displaced.limit);
      }
      admitted.push(entry);
      if (entry !== known) renewed.push(entry);
    }
    if (renewed.length > 0) file.append(renewed, this.#table);
    return admitted;
  }

  /** Whether a rule of the container has the name. */
  isAllowed({ source, name }: Pick<Lookup, "source" | "name">): boolean {
    return (
      isMatchable(name) &&
      this.#options.patternsOf(source).some((pattern) => matchesDomainName(pattern, name))
    );
  }

  #isCurrent({ expiresAtMs }: Lookup): boolean {
    return expiresAtMs > this.#options.clock.wallMs();
  }

  #deleteOutdated(): void {
    if (this.#outdated.length > 0)
      detach("forget addresses of DNS names", this.#options.filter.forget([...new Set(this.#outdated)]));
    this.#outdated = [];
  }
}
