/**
 * Attaches and detaches endpoints while a reconciliation may be running.
 *
 * Invariants:
 * - No plan changes an endpoint that is being attached.
 * - An endpoint attached here counts as desired until the desired state names it or it is detached.
 * - An endpoint detached here does not count until the desired state has dropped it.
 *
 * So the caller may update its desired state later. A stale one can neither delete a new container's link nor
 * restore a withdrawn route. Calls for one host interface name run one after the other.
 */
import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { type Kernel, refusedErrno } from "../../kernel/index.ts";
import { attachEndpoint } from "../endpoint/attach.ts";
import { withdrawEndpoint } from "../endpoint/detach.ts";
import { LinkReaper, type LinkReaperLimits } from "../endpoint/link-reaper.ts";
import type { AttachedEndpoint, DetachTarget, EndpointSpec } from "../endpoint/spec.ts";

export interface AttachmentLimits extends LinkReaperLimits {
  /** Maximum number of concurrent attachments and detachments, queued ones included. */
  readonly attachmentsMax: number;
}

/** Concurrent attachments and detachments. */
export const attachmentsMaxDefault = 1024;

export class Attachments {
  readonly #kernel: Kernel;
  readonly #reaper: LinkReaper;
  readonly #max: number;
  /** The last unfinished call per host interface name. */
  readonly #tails = new Map<string, Promise<unknown>>();
  #pending = 0;
  #calls = 0;
  readonly #added = new Map<string, AttachedEndpoint>();
  readonly #removed = new Set<string>();
  #applying: Promise<unknown> = Promise.resolve();

  constructor(kernel: Kernel, clock: Clock, limits: Partial<AttachmentLimits> = {}) {
    this.#kernel = kernel;
    this.#reaper = new LinkReaper(kernel, clock, limits);
    this.#max = limits.attachmentsMax ?? attachmentsMaxDefault;
  }

  /** Number of calls so far; undefined while one is in progress or a link is still to be deleted. */
  get calls(): number | undefined {
    return this.#pending > 0 || this.#reaper.waiting.size > 0 ? undefined : this.#calls;
  }

  /** @throws what attachEndpoint throws, and OVERLAY_QUEUE_FULL */
  attach(spec: EndpointSpec): Promise<AttachedEndpoint> {
    return this.#enqueue(spec.hostIfname, async () => {
      await this.#reaper.settled(spec.hostIfname);
      const attached = await this.#attachOrMakeRoom(spec);
      this.#removed.delete(spec.hostIfname);
      this.#added.set(spec.hostIfname, attached);
      return attached;
    });
  }

  /**
   * Resolves when the interface's name is free in the container; the link is deleted later. `onWithdrawn` is
   * called when the addresses are unreachable.
   */
  detach(target: DetachTarget, onWithdrawn?: () => void): Promise<void> {
    return this.#enqueue(target.hostIfname, async () => {
      this.#added.delete(target.hostIfname);
      this.#removed.add(target.hostIfname);
      await this.#applying;
      const index = await withdrawEndpoint(this.#kernel, target, onWithdrawn);
      if (index !== undefined) await this.#reaper.add(target.hostIfname, index);
    });
  }

  /** The endpoints of the desired state, updated by the attachments and detachments since. */
  endpoints(desired: readonly AttachedEndpoint[]): AttachedEndpoint[] {
    const known = desired.filter(({ hostIfname }) => !this.#added.has(hostIfname));
    return [...known.filter(({ hostIfname }) => !this.#removed.has(hostIfname)), ...this.#added.values()];
  }

  /** Drops the records that a new desired state already reflects. */
  confirm(desired: readonly AttachedEndpoint[]): void {
    const named = new Set(desired.map((endpoint) => endpoint.hostIfname));
    for (const name of named) this.#added.delete(name);
    for (const name of this.#removed) if (!named.has(name)) this.#removed.delete(name);
  }

  /** Host interfaces that a plan must not change. */
  spared(): Set<string> {
    return new Set([...this.#tails.keys(), ...this.#reaper.waiting]);
  }

  /** Applies a plan. Detachments wait for it, so that it cannot undo a withdrawal. */
  async whileApplying<T>(apply: () => Promise<T>): Promise<T> {
    const applying = apply();
    this.#applying = applying.then(noop, noop);
    return await applying;
  }

  /** Deletes all queued links. */
  flush(): Promise<void> {
    return this.#reaper.flush();
  }

  /** Attaches the endpoint. If the container still has a detached interface of that name, deletes that link first. */
  async #attachOrMakeRoom(spec: EndpointSpec): Promise<AttachedEndpoint> {
    try {
      return await attachEndpoint(this.#kernel, spec);
    } catch (error) {
      const isTaken = error instanceof FabricError && refusedErrno(error.cause) === "EEXIST";
      if (!isTaken || this.#reaper.waiting.size === 0) throw error;
      await this.#reaper.flush();
      return await attachEndpoint(this.#kernel, spec);
    }
  }

  async #enqueue<T>(name: string, work: () => Promise<T>): Promise<T> {
    if (this.#pending >= this.#max) {
      throw new FabricError(
        "OVERLAY_QUEUE_FULL",
        `change endpoint ${name}: ${this.#max} attachments are in progress; try again`,
        { details: { limit: this.#max } },
      );
    }
    this.#pending++;
    this.#calls++;
    const turn = (this.#tails.get(name) ?? Promise.resolve()).then(work);
    const tail = turn.then(noop, noop);
    this.#tails.set(name, tail);
    try {
      return await turn;
    } finally {
      this.#pending--;
      if (this.#tails.get(name) === tail) this.#tails.delete(name);
    }
  }
}

function noop(): void {}
