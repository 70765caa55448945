/**
 * The fabric's certificate authorities in the store. The first server that needs them creates them; they are read again
 * for each certificate. A rotation takes one transaction per step, so another server can continue it after a crash.
 *
 * Always holds: a fabric that has nodes never gets a new authority silently. If its authority is lost, an operator must
 * reset it.
 */

import { randomUUID } from "node:crypto";
import type { Clock } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { Listeners } from "../../base/listeners/index.ts";
import {
  type Ages,
  eachPut,
  follow,
  parseRecord,
  putRecord,
  readKeys,
  type Store,
  type StoreItem,
  update,
} from "../../store/index.ts";
import { Authority, createAuthority, createBridge } from "./authority.ts";
import {
  type AuthorityState,
  nextStep,
  stepOf,
  trustedAuthorities,
  withNextSigner,
} from "./authority-state.ts";
import { contention } from "./contention.ts";
import type { IssuedRecord } from "./issued.ts";
import { fingerprintOf } from "./join-token.ts";
import { authorityKey, issuedPrefix } from "./keys.ts";
import type { TrustLimits } from "./limits.ts";
import { signSuccession } from "./succession.ts";

/** The authority as read; writes based on it compare the revision. */
export interface StoredAuthority {
  readonly state: AuthorityState;
  readonly modRevision: number;
  readonly authority: Authority;
}

export class AuthorityStore {
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #limits: TrustLimits;
  readonly #listeners = new Listeners();
  #opened: StoredAuthority | undefined;
  #following: AbortController | undefined;

  constructor(store: Store, clock: Clock, limits: TrustLimits) {
    this.#store = store;
    this.#clock = clock;
    this.#limits = limits;
  }

  /** @throws CONTROL_AUTHORITY_LOST, STORE_UNAVAILABLE */
  async now(): Promise<StoredAuthority> {
    const item = await this.#read();
    return item ? this.#open(item) : this.#make();
  }

  /** Like `now`, without reading the key, for callers that do not sign. @throws CONTROL_AUTHORITY_LOST, STORE_UNAVAILABLE */
  async state(): Promise<AuthorityState> {
    const item = await this.#read();
    return item ? stateOf(item) : (await this.#make()).state;
  }

  /** Returns true if the fabric has never had an authority. @throws STORE_UNAVAILABLE */
  async isUnused(): Promise<boolean> {
    return (await this.#read()) === undefined && (await this.issued()).length === 0;
  }

  /** Notifies the listener after each change. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void {
    const unsubscribe = this.#listeners.add(listener);
    if (!this.#following) {
      this.#following = new AbortController();
      const puts = eachPut(this.#store, authorityKey, () => this.#listeners.notify());
      detach(
        "follow the certificate authorities",
        follow(this.#store, { ...puts, clock: this.#clock, signal: this.#following.signal }),
      );
    }
    return () => {
      unsubscribe();
      if (this.#listeners.size > 0) return;
      this.#following?.abort();
      this.#following = undefined;
    };
  }

  /** @throws CONTROL_ROTATION_UNDER_WAY, CONTROL_AUTHORITY_LOST */
  async rotate(): Promise<AuthorityState> {
    const { state, modRevision } = await this.now();
    if (stepOf(state) !== "steady") throw rotationInProgress();
    const nowMs = this.#clock.wallMs();
    const { certificate, key } = await createAuthority(state.fabric, nowMs);
    const rotating: AuthorityState = { ...state, next: { certificate, key }, stepSinceMs: nowMs };
    if (!(await this.#replace(modRevision, rotating))) throw rotationInProgress();
    return rotating;
  }

  /**
   * Takes the next step of a rotation, if it is due, and returns the resulting state. A step ends by time, or without a node
   * whose certificate has expired, only if `ages` confirms the wall clock.
   */
  async advance(ages?: Ages): Promise<AuthorityState | undefined> {
    const item = await this.#read();
    if (!item) return undefined;
    const { state } = this.#open(item);
    if (stepOf(state) === "steady") return undefined;
    const nowMs = this.#clock.wallMs();
    const { rotationStepMs, nodeCertificateMs } = this.#limits;
    const never = Number.POSITIVE_INFINITY;
    const stepMs = ages?.hasLasted(item.modRevision, rotationStepMs) ? rotationStepMs : never;
    const issued = (await this.#store.range(issuedPrefix)).items.map((each) => ({
      ...parseRecord<IssuedRecord>(each),
      ...(!ages?.hasLasted(each.modRevision, nodeCertificateMs) && { untilMs: never }),
    }));
    const step = nextStep(state, issued, nowMs, stepMs);
    if (step === undefined) return undefined;
    const after = step === "move" ? await this.#move(state, nowMs) : step;
    return (await this.#replace(item.modRevision, after)) ? after : undefined;
  }

  /** Replaces the authority unconditionally, which invalidates every earlier certificate. */
  async reset(): Promise<AuthorityState> {
    const replace = async (item: StoreItem | undefined) => {
      const before = item && readable(() => this.#open(item))?.state;
      const made = await createAuthority(before?.fabric ?? randomUUID(), this.#clock.wallMs());
      const after: AuthorityState = { ...made, resets: (before?.resets ?? 0) + 1 };
      return { after, writes: [putRecord(authorityKey, after)] };
    };
    return (await update(this.#store, authorityKey, contention("reset the authority"), replace)).after;
  }

  async issued(): Promise<readonly IssuedRecord[]> {
    const { items } = await this.#store.range(issuedPrefix);
    return items.map((item) => parseRecord<IssuedRecord>(item));
  }

  async #move(state: AuthorityState, nowMs: number): Promise<AuthorityState> {
    const { bridgeMs, successionsMax } = this.#limits;
    const next = state.next?.certificate ?? "";
    const certificate = await createBridge(state, next, bridgeMs, nowMs);
    const successions = [...(state.successions ?? []), signSuccession(state, next)].slice(-successionsMax);
    return withNextSigner({ ...state, successions }, { certificate, untilMs: nowMs + bridgeMs }, nowMs);
  }

  #open(item: StoreItem): StoredAuthority {
    const opened = this.#opened;
    if (opened?.modRevision === item.modRevision) return opened;
    const state = stateOf(item);
    try {
      const authority = new Authority(state);
      this.#opened = { state, modRevision: item.modRevision, authority };
      return this.#opened;
    } catch (cause) {
      throw lost("its record in the store is damaged", cause);
    }
  }

  async #make(): Promise<StoredAuthority> {
    if ((await this.#store.range(issuedPrefix, { limit: 1 })).items.length > 0)
      throw lost("it is missing from the store, although nodes have certificates");
    await this.#replace(0, await createAuthority(randomUUID(), this.#clock.wallMs()));
    return this.now();
  }

  /** Returns false if another server was faster. */
  async #replace(modRevision: number, state: AuthorityState): Promise<boolean> {
    const { succeeded } = await this.#store.txn({
      compare: [{ key: authorityKey, modRevision }],
      success: [putRecord(authorityKey, state)],
    });
    return succeeded;
  }

  async #read(): Promise<StoreItem | undefined> {
    return (await readKeys(this.#store, [authorityKey]))[0];
  }
}

function stateOf(item: StoreItem): AuthorityState {
  try {
    const state = parseRecord<AuthorityState>(item);
    for (const certificate of trustedAuthorities(state)) fingerprintOf(certificate);
    return state;
  } catch (cause) {
    throw lost("its record in the store is damaged", cause);
  }
}

function readable<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

function rotationInProgress(): FabricError {
  return new FabricError(
    "CONTROL_ROTATION_UNDER_WAY",
    "rotate the authority: a rotation is in progress; retry when `heddle ca status` shows no rotation",
  );
}

function lost(why: string, cause?: unknown): FabricError {
  return new FabricError("CONTROL_AUTHORITY_LOST", `use the fabric's authority: ${why}`, {
    fix: "restore the store from a backup, or run `heddle ca reset` and join the nodes again",
    cause,
  });
}
