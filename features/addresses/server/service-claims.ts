/**
 * Claims public addresses for the services of the catalog that ask for them. Every server does so: they make the same
 * choices, and the first write counts.
 *
 * Cost: one pass over the instances of a changed service, if it has a service address.
 */
import { type Clock, Runner } from "../../../base/clock/index.ts";
import { isFabricError } from "../../../base/errors/index.ts";
import {
  type PublicAddressBook,
  type RegistryReads,
  serviceOfOwner,
  serviceOwner,
  wishOf,
} from "../../../registry/index.ts";

export interface ServiceClaimsOptions {
  readonly book: PublicAddressBook;
  readonly registry: RegistryReads;
  readonly clock: Clock;
  /** Called when a write failed; it is retried. */
  readonly onFailure: (error: unknown) => void;
}

const topicPrefix = "service:";
const retryMs = 1000;
/** The end of a holding time changes no record, so refused services ask again at this interval. */
const refusedRetryMs = 600_000;

export class ServiceClaims {
  readonly #options: ServiceClaimsOptions;
  readonly #dirty = new Set<string>();
  readonly #subscriptions: readonly (() => void)[];
  /** The latest wish of each service that was granted, as text. A change of health leaves it the same. */
  readonly #granted = new Map<string, string>();
  readonly #runner: Runner;

  constructor(options: ServiceClaimsOptions) {
    this.#options = options;
    const { book, registry, clock, onFailure } = options;
    this.#runner = new Runner({
      action: "give a service its public address",
      clock,
      pass: (isScheduled) => this.#settle(isScheduled),
      intervalMs: refusedRetryMs,
      retryMs,
      waitsForRetry: true,
      isPromised: true,
      onFailure,
    });
    let { ranges } = registry.publicAddresses;
    this.#subscriptions = [
      registry.onChange(({ topics }) => {
        for (const topic of topics)
          if (topic.startsWith(topicPrefix)) this.#add(topic.slice(topicPrefix.length));
      }),
      book.onChange(() => {
        const isSame = ranges === registry.publicAddresses.ranges;
        ranges = registry.publicAddresses.ranges;
        if (!isSame) this.#granted.clear();
        this.#addOwners(isSame ? book.refusals.keys() : book.owners(serviceOwner("")));
      }),
    ];
    for (const name of registry.addressedServices()) this.#add(name);
    this.#addOwners(book.owners(serviceOwner("")));
  }

  /** Resolves when no write is running. */
  close(): Promise<void> {
    for (const unsubscribe of this.#subscriptions) unsubscribe();
    return this.#runner.close();
  }

  #addOwners(owners: Iterable<string>): void {
    for (const name of [...owners].flatMap((owner) => serviceOfOwner(owner) ?? [])) this.#add(name);
  }

  #add(name: string): void {
    if (this.#options.registry.serviceAddresses(name).length === 0 && !this.#isKnown(name)) return;
    this.#dirty.add(name);
    this.#runner.request();
  }

  #isKnown(name: string): boolean {
    const { book, registry } = this.#options;
    return registry.publicAddresses.ofService(name).length > 0 || book.refusals.has(serviceOwner(name));
  }

  async #settle(isScheduled: boolean): Promise<void> {
    if (isScheduled) this.#addOwners(this.#options.book.refusals.keys());
    for (const name of this.#dirty) {
      if (this.#runner.isClosed) return;
      this.#dirty.delete(name);
      try {
        await this.#claim(name);
      } catch (error) {
        // The status names a refusal.
        if (isFabricError(error, "REGISTRY_PUBLIC_ADDRESS")) continue;
        this.#dirty.add(name);
        throw error;
      }
    }
  }

  async #claim(name: string): Promise<void> {
    const { book, registry } = this.#options;
    const owner = serviceOwner(name);
    const wish = wishOf(registry.service(name), registry.publicAddresses.ranges);
    const textOf = (addresses: readonly string[]) => JSON.stringify([wish, addresses]);
    if (this.#granted.get(name) === textOf(registry.publicAddresses.ofService(name))) return;
    this.#granted.delete(name);
    if (wish && "summary" in wish) throw book.refuse(owner, wish);
    if (wish) this.#granted.set(name, textOf(await book.claim(owner, wish)));
    else if (this.#isKnown(name)) await book.release(owner);
  }
}
