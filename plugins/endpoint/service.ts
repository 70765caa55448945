/**
 * Container interfaces for all plugins: one lease per family, one veth pair, one journal entry.
 *
 * `attacher.ts` and `detacher.ts` change one endpoint in opposite orders. So an address is never free while it has a
 * kernel entry, and a crash at any point leaves a journal entry that says what to complete. Here, the operations of a
 * container run one after another.
 */

import type { Ip } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { Listeners } from "../../base/listeners/index.ts";
import type { AttachedEndpoint, PublishedPort } from "../../overlay/index.ts";
import { Attacher } from "./attacher.ts";
import { CutOffEndpoints } from "./cut-off.ts";
import { Detacher } from "./detacher.ts";
import {
  type AttachRequest,
  type CompleteEndpoint,
  type Endpoint,
  type EndpointRef,
  showEndpoint,
} from "./endpoint.ts";
import { EndpointJournal } from "./journal.ts";
import { hasLeases, lostLeases } from "./leases.ts";
import { OperationQueue } from "./operation-queue.ts";
import {
  type EndpointChange,
  type EndpointLimits,
  type EndpointServiceOptions,
  endpointLimits,
} from "./options.ts";
import {
  assertPortQuota,
  type PortClaim,
  type PortClaimant,
  publishedPorts,
  type ReservedPorts,
} from "./published-ports.ts";

/** Number of concurrent detachments of one `detachAll`. */
const detachConcurrency = 8;

export class EndpointService {
  readonly cutOff: CutOffEndpoints;
  readonly #options: EndpointServiceOptions;
  readonly #journal: EndpointJournal;
  readonly #operations: OperationQueue;
  readonly #limits: EndpointLimits;
  readonly #listeners = new Listeners<[EndpointChange]>();
  readonly #published = new WeakMap<readonly Endpoint[], readonly PublishedPort[]>();
  readonly #attacher: Attacher;
  readonly #detacher: Detacher;

  private constructor(
    options: EndpointServiceOptions,
    limits: EndpointLimits,
    journal: EndpointJournal,
    cutOff: CutOffEndpoints,
  ) {
    this.#options = options;
    this.#journal = journal;
    this.#limits = limits;
    this.cutOff = cutOff;
    this.#operations = new OperationQueue(options.clock, limits);
    const notify = (change: EndpointChange) => this.#listeners.notify(change);
    this.#detacher = new Detacher(options, journal, notify, (ref, task) => this.#inTurn("detach", ref, task));
    this.#attacher = new Attacher(options, journal, this.#detacher, notify);
  }

  /** Reads the journal. @throws ENDPOINT_JOURNAL_INVALID */
  static async open(options: EndpointServiceOptions): Promise<EndpointService> {
    const limits = { ...endpointLimits, ...options.limits };
    const journal = await EndpointJournal.open(options.store, limits.endpointsMax);
    await addBootIds(journal, options);
    const cutOff = await CutOffEndpoints.open(options);
    for (const endpoint of journal.list()) {
      if (endpoint.phase !== "attached" || hasLeases(endpoint, options.addresses)) continue;
      journal.hold({ ...endpoint, phase: "detaching" });
    }
    return new EndpointService(options, limits, journal, cutOff);
  }

  /**
   * Idempotent: a repeated request repairs the endpoint and returns the same addresses.
   * @throws ENDPOINT_EXISTS when the interface is attached with other parameters
   * @throws ENDPOINT_BUSY, ENDPOINT_DEADLINE (the attempt may still complete: repeat it, or detach), ENDPOINT_LIMIT
   * @throws what `ipam` and `overlay` throw, after leases and kernel entries are undone
   */
  attach(request: AttachRequest): Promise<CompleteEndpoint> {
    return this.#inTurn("attach", request, async () => {
      const endpoint = await this.#attacher.attach(request);
      await this.cutOff.delete(request);
      return endpoint;
    });
  }

  /**
   * Idempotent: succeeds for a missing endpoint. When the kernel refuses, the addresses stay leased. When the
   * disk refuses, the interface is gone, and the rest is completed as soon as the disk is writable.
   * @throws ENDPOINT_BUSY, ENDPOINT_DEADLINE, and what `overlay` and `ipam` throw; then detach again
   */
  detach(ref: EndpointRef): Promise<void> {
    return this.#inTurn("detach", ref, async () => {
      await this.cutOff.delete(ref);
      await this.#detacher.detach(ref);
    });
  }

  /**
   * Detaches every endpoint that has lost its leases, including one whose attach is in progress. Returns all
   * errors.
   * @param revoked addresses that count as lost, although they are still leased
   */
  detachVoid(revoked: readonly Ip[] = []): Promise<readonly unknown[]> {
    const isVoid = (endpoint: Endpoint) =>
      !hasLeases(endpoint, this.#options.addresses) ||
      (endpoint.phase === "attached" && endpoint.addresses.some(({ ip }) => revoked.includes(ip)));
    const refs = this.#journal.list().filter(isVoid);
    return this.#forEach(refs, ({ request }) =>
      this.#inTurn("detach", request, async () => {
        const now = this.#journal.get(request);
        if (!now || !isVoid(now)) return;
        if (now.phase === "attached" && now.link && !this.isOfEarlierBoot(now))
          await this.cutOff.add(now.link.hostIfname, request, now.link.netns, {
            network: now.request.network,
            atMs: this.#options.clock.wallMs(),
          });
        await this.#detacher.detach(request);
      }),
    );
  }

  /**
   * Detaches a few endpoints at a time, so that other containers are not delayed. Continues after a failure
   * and returns all errors.
   */
  detachAll(refs: readonly EndpointRef[]): Promise<readonly unknown[]> {
    return this.#forEach(refs, (ref) => this.detach(ref));
  }

  /**
   * Compares leases and kernel entries with the journal. `expected` omits entries that other plugins have
   * legitimately removed.
   * @throws ENDPOINT_NOT_FOUND, ENDPOINT_LEASE_LOST, OVERLAY_ENDPOINT_DRIFT
   */
  async check(
    ref: EndpointRef,
    expected: (link: AttachedEndpoint) => AttachedEndpoint = (link) => link,
  ): Promise<CompleteEndpoint> {
    const endpoint = this.#journal.get(ref);
    if (endpoint?.phase !== "attached") {
      throw new FabricError(
        "ENDPOINT_NOT_FOUND",
        `check ${showEndpoint(ref)}: this node has no such endpoint; attach it first`,
      );
    }
    const lost = lostLeases(endpoint, this.#options.addresses);
    if (lost.length > 0) {
      throw new FabricError(
        "ENDPOINT_LEASE_LOST",
        `check ${showEndpoint(ref)}: ${lost.join(", ")} is no longer leased to it; recreate the container`,
        { details: { lost } },
      );
    }
    if (endpoint.link) await this.#options.links.check(expected(endpoint.link));
    return endpoint;
  }

  /** A namespace at the path of such an endpoint belongs to another container. */
  isOfEarlierBoot({ bootId }: Endpoint): boolean {
    return bootId !== (this.#options.bootId ?? "");
  }

  get(ref: EndpointRef): Endpoint | undefined {
    return this.#journal.get(ref);
  }

  list(): readonly Endpoint[] {
    return this.#journal.list();
  }

  /** The overlay's desired endpoints. */
  links(): readonly AttachedEndpoint[] {
    return this.list().flatMap((endpoint) => (endpoint.phase === "attached" ? (endpoint.link ?? []) : []));
  }

  /** Host ports published for attached containers. */
  published(): readonly PublishedPort[] {
    return this.#published.getOrInsertComputed(this.list(), publishedPorts);
  }

  /** For a plugin that publishes ports itself, and finds the open sockets by binding their ports. */
  reservedPorts(claimant: PortClaimant): Promise<ReservedPorts> | undefined {
    return this.#options.reservedPorts?.(claimant, []);
  }

  /** For a plugin that publishes ports itself. @throws TENANT_QUOTA */
  assertPortQuota(action: string, claim: PortClaim): void {
    assertPortQuota(action, claim, this.list(), this.#options.tenants);
  }

  /** Writes a test entry to the journal, like an attachment. @throws what the store throws */
  assertWritable(): Promise<void> {
    return this.#journal.tryWrite();
  }

  /** Calls the listener synchronously at each change of `links()`. Returns a function that unsubscribes. */
  onChange(listener: (change: EndpointChange) => void): () => void {
    return this.#listeners.add(listener);
  }

  /** Resolves when no operation is running, for an orderly stop. */
  async idle(): Promise<void> {
    await this.#operations.idle();
    await this.#detacher.stop();
  }

  async #forEach<T>(all: readonly T[], task: (one: T) => Promise<void>): Promise<readonly unknown[]> {
    const errors: unknown[] = [];
    const rest = all.values();
    const work = async () => {
      for (const one of rest) await task(one).catch((error: unknown) => errors.push(error));
    };
    await Promise.all(Array.from({ length: detachConcurrency }, work));
    return errors;
  }

  #inTurn<T>(verb: "attach" | "detach", ref: EndpointRef, operation: () => Promise<T>): Promise<T> {
    const deadlineMs = verb === "attach" ? this.#limits.deadlineMs : this.#limits.detachDeadlineMs;
    return this.#operations.run(ref.containerId, `${verb} ${showEndpoint(ref)}`, operation, { deadlineMs });
  }
}

/**
 * Gives the entries of 0.8.0 and earlier the current boot, because nothing proves that they are older: a clock may have been set
 * since, and a missing link is repaired. If the disk refuses the write, the next start repeats it.
 */
async function addBootIds(journal: EndpointJournal, { bootId = "" }: EndpointServiceOptions): Promise<void> {
  const writes = journal.list().map(async (endpoint) => {
    if (endpoint.bootId !== undefined) return;
    journal.hold({ ...endpoint, bootId });
    await journal.put({ ...endpoint, bootId });
  });
  await Promise.allSettled(writes);
}
