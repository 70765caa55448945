/**
 * A copy of selected objects of one kind, kept current by a list and the events after it.
 *
 * Always holds: the copy changes by a whole list or by one event, so a failed list removes nothing.
 *
 * A version is trusted only while the requests follow each other without a gap. After a restore of etcd, the API server
 * accepts versions from before the restore and then omits events. A restore interrupts the watch, so every interruption
 * leads to a new list. If the API server kept running, its cache is frozen ahead of etcd. Requests without any progress
 * are therefore followed by a look at etcd's version; while that is behind, lists take the place of events.
 *
 * An idle watch and one that hangs on a live connection look the same, until the server fails to end the response on time.
 * Requests are therefore short.
 */
import { isDeepStrictEqual } from "node:util";
import { Backoff, type Clock, pause, type Timer } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import {
  describeFault,
  type Fault,
  faultOf,
  isFabricError,
  messageOf,
  prefixed,
} from "../../../base/errors/index.ts";
import { printable } from "../../../base/files/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import { formatDuration, someOf } from "../../../base/text/index.ts";
import { type Collection, resourceOf, type Selection, tooMany, type WatchEvent } from "./collection.ts";
import type { KubernetesLimits } from "./limits.ts";
import type { KubernetesObject } from "./objects/object.ts";

/** `before` is absent for a new object, and `after` for one that was deleted or has become unreadable. */
export interface Change<T> {
  readonly key: string;
  readonly before: T | undefined;
  readonly after: T | undefined;
}

export interface WatchOptions<T> extends Selection {
  /** Returns the plain data to keep of an object, or undefined for none. If it throws, the object is listed in `unreadable`. */
  read(object: KubernetesObject): T | undefined;
  readonly onChange?: (changes: readonly Change<T>[]) => void;
}

export interface Watch<T> {
  /** By `NAMESPACE/NAME`, or by `NAME` for objects without a namespace. */
  readonly items: ReadonlyMap<string, T>;
  /** The objects that exist but are missing from `items`, each with the error of `read`. */
  readonly unreadable: ReadonlyMap<string, string>;
  /** False until the first whole list. An object that is missing before then may exist. */
  readonly synced: boolean;
  /** True from a whole list until the next interruption. */
  readonly current: boolean;
  /**
   * Calls the listener after each whole list, even without changes, and after each event that changes the result of `read`.
   * Returns a function that unsubscribes.
   */
  onChange(listener: (changes: readonly Change<T>[]) => void): () => void;
  stop(): void;
}

export interface WatchState {
  readonly resource: string;
  readonly objects: number;
  readonly synced: boolean;
  /** Reads `<cause>; <what to do>`. Absent during a short interruption. */
  readonly problem?: string;
  readonly fix?: string | undefined;
}

export interface WatchContext {
  readonly collection: Collection;
  readonly clock: Clock;
  readonly limits: KubernetesLimits;
  /** Called for the first failure of an interruption, and for errors of listeners. */
  onFailure(error: unknown): void;
  onStop(): void;
}

const retryMinMs = 200;
/** A response that ends earlier than planned by more than this was ended by a server that stops. */
const earlyEndMs = 500;
/** An outage ends when a response has lasted this long, because errors also arrive as its first event. */
const settleMs = 500;
/** The look at etcd's version costs a read of etcd, so it follows only this many requests without progress in a row. */
const idleRequestsMax = 3;

export class ListWatch<T> implements Watch<T> {
  readonly items = new Map<string, T>();
  readonly unreadable = new Map<string, string>();
  synced = false;
  current = false;
  readonly #options: WatchOptions<T>;
  readonly #context: WatchContext;
  readonly #listeners = new Listeners<[readonly Change<T>[]]>();
  readonly #stopping = new AbortController();
  readonly #backoff: Backoff;
  /** Present from the start or a failure until events can arrive again. */
  #outage: { readonly sinceMs: number; error?: unknown } | undefined;
  /** Present between lists: the last contact with the server, and the time at which the next one is due. */
  #contact: { readonly lastMs: number; readonly dueMs: number } | undefined;
  /** The version at which the cache of the API server has stopped, while etcd is behind it. */
  #frozenAt: string | undefined;

  constructor(options: WatchOptions<T>, context: WatchContext) {
    this.#options = options;
    this.#context = context;
    this.#backoff = new Backoff(retryMinMs, context.limits.watchRetryMaxMs);
    this.#outage = { sinceMs: context.clock.monotonicMs() };
    if (options.onChange) this.onChange(options.onChange);
    detach("watch objects of Kubernetes", this.#run());
  }

  onChange(listener: (changes: readonly Change<T>[]) => void): () => void {
    return this.#listeners.add((changes) => {
      try {
        listener(changes);
      } catch (error) {
        this.#context.onFailure(error);
      }
    });
  }

  stop(): void {
    this.#stopping.abort();
    this.#listeners.clear();
    this.#context.onStop();
  }

  state(): WatchState {
    const resource = resourceOf(this.#options);
    const problem = this.#problem(resource);
    return {
      resource,
      objects: this.items.size,
      synced: this.synced,
      ...(problem && { problem: describeFault(problem), fix: problem.fix }),
    };
  }

  #problem(resource: string): Fault | undefined {
    const { clock, limits } = this.#context;
    const outageMs = clock.monotonicMs() - (this.#outage?.sinceMs ?? Number.POSITIVE_INFINITY);
    const { error } = this.#outage ?? {};
    // An API server that has just started refuses requests until it has read its roles.
    const isRefused = !this.synced && isFabricError(error, "KUBERNETES_FORBIDDEN");
    if (isRefused || outageMs > limits.watchStaleAfterMs) {
      const cause = error
        ? faultOf(error)
        : { summary: `watch ${resource}: no response yet`, fix: "check the API server" };
      return this.synced ? prefixed(`not updated for ${formatDuration(outageMs)}: `, cause) : cause;
    }
    const silentMs = clock.monotonicMs() - (this.#silentSinceMs() ?? Number.POSITIVE_INFINITY);
    if (silentMs > limits.watchStaleAfterMs)
      return {
        summary: `not updated for ${formatDuration(silentMs)}: watch ${resource}: the API server did not respond in time`,
        fix: "check it, and any proxy before it",
      };
    if (this.#frozenAt !== undefined)
      return {
        summary: `changes of ${resource} arrive late, because etcd was restored under a running API server`,
        fix: "stop and start all API servers",
      };
    const [reason] = this.unreadable.values();
    if (!reason) return undefined;
    return {
      summary: `cannot read ${resource} ${someOf([...this.unreadable.keys()])} (${reason})`,
      fix: "correct or delete them",
    };
  }

  /** Returns the time of the last contact if the next one is overdue. */
  #silentSinceMs(): number | undefined {
    const { clock, limits } = this.#context;
    const contact = this.#contact;
    return contact && clock.monotonicMs() > contact.dueMs + limits.watchOverdueMs
      ? contact.lastMs
      : undefined;
  }

  async #run(): Promise<void> {
    const { clock, onFailure } = this.#context;
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      try {
        if ((await this.#follow(await this.#list())) === "due") continue;
        this.#outage ??= { sinceMs: clock.monotonicMs() };
      } catch (error) {
        if (signal.aborted) return;
        this.#outage ??= { sinceMs: this.#silentSinceMs() ?? clock.monotonicMs() };
        const isExpired = isFabricError(error) && error.details["status"] === 410;
        if (!isExpired && this.#outage.error === undefined) onFailure(error);
        if (!isExpired) this.#outage.error = error;
      }
      this.current = false;
      this.#frozenAt = undefined;
      await pause(clock, this.#backoff.nextMs() * (1 - Math.random() / 2), signal);
    }
  }

  /** Replaces the copy, and returns its version. */
  async #list(): Promise<string> {
    this.#contact = undefined;
    const listed = new Map<string, Reading<T>>();
    const keep = (object: KubernetesObject) => listed.set(keyOf(object), this.#read(object));
    const version = await this.#context.collection.list(keep, this.#stopping.signal);
    const keys = new Set([...this.items.keys(), ...this.unreadable.keys(), ...listed.keys()]);
    const changes = [...keys].flatMap((key) => this.#set(key, listed.get(key)) ?? []);
    this.synced = true;
    this.current = true;
    this.#listeners.notify(changes);
    return version;
  }

  /** Applies events until the next list is due, or until the server ends a response early. */
  async #follow(listed: string): Promise<"due" | "interrupted"> {
    const { collection, clock, limits } = this.#context;
    const { signal } = this.#stopping;
    if (this.#frozenAt !== undefined && !isBefore(listed, this.#frozenAt)) this.#frozenAt = undefined;
    // From an earlier version, a frozen cache would replay the changes that the restore has undone.
    let version = this.#frozenAt ?? listed;
    const dueMs = clock.monotonicMs() + limits.relistEveryMs;
    let settling: Timer | undefined;
    let idleRequests = 0;
    let seconds = 0;
    const expectContact = (inMs: number) => {
      this.#contact = { lastMs: clock.monotonicMs(), dueMs: clock.monotonicMs() + inMs };
    };
    const onOpen = () => {
      expectContact(seconds * 1000);
      settling = clock.setTimer(settleMs, () => {
        this.#outage = undefined;
      });
    };
    const onEvent = (event: WatchEvent) => {
      this.#contact &&= { ...this.#contact, lastMs: clock.monotonicMs() };
      version = event.object.metadata.resourceVersion;
      if (event.type !== "BOOKMARK") this.#apply(event);
    };
    while (clock.monotonicMs() < dueMs) {
      const after = version;
      seconds = Math.ceil((limits.watchRequestMs * (1 + Math.random() / 2)) / 1000);
      const endMs = clock.monotonicMs() + seconds * 1000;
      expectContact(0);
      await collection.events({ after, seconds, onOpen, onEvent }, signal).finally(() => settling?.cancel());
      if (clock.monotonicMs() < endMs - earlyEndMs) return "interrupted";
      this.#backoff.reset();
      if (this.#frozenAt !== undefined) break;
      idleRequests = version === after ? idleRequests + 1 : 0;
      if (idleRequests < idleRequestsMax) continue;
      idleRequests = 0;
      expectContact(0);
      if (isBefore(await collection.version(signal), version)) {
        this.#frozenAt = version;
        break;
      }
    }
    return "due";
  }

  #apply({ type, object }: WatchEvent): void {
    const { limits } = this.#context;
    if (type === "ADDED" && this.items.size + this.unreadable.size >= limits.watchedObjectsMax)
      throw tooMany(`watch ${resourceOf(this.#options)}`, limits);
    const change = this.#set(keyOf(object), type === "DELETED" ? undefined : this.#read(object));
    if (change) this.#listeners.notify([change]);
  }

  #read(object: KubernetesObject): Reading<T> {
    try {
      return { value: this.#options.read(object) };
    } catch (error) {
      return { reason: printable(messageOf(error)) };
    }
  }

  #set(key: string, { value: after, reason }: Reading<T> = {}): Change<T> | undefined {
    const before = this.items.get(key);
    if (isDeepStrictEqual(before, after) && this.unreadable.get(key) === reason) return undefined;
    if (after === undefined) this.items.delete(key);
    else this.items.set(key, after);
    if (reason === undefined) this.unreadable.delete(key);
    else this.unreadable.set(key, reason);
    return { key, before, after };
  }
}

/** The result of `read`, or the reason of its failure. */
interface Reading<T> {
  readonly value?: T | undefined;
  readonly reason?: string;
}

function keyOf({ metadata: { namespace, name } }: KubernetesObject): string {
  return namespace ? `${namespace}/${name}` : name;
}

/** Versions of built-in objects are revisions of etcd. Any others have no order. */
function isBefore(a: string, b: string): boolean {
  return /^\d+$/.test(a) && /^\d+$/.test(b) && BigInt(a) < BigInt(b);
}
