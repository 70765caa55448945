/**
 * The fabric's level as a server follows it, and the agents that the server refuses for it. Code that exists only for the
 * previous release stands behind `isRaised`, so that the next release finds it and deletes it.
 */
import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { someOf } from "../../base/text/index.ts";
import { describeRelease, levelOf, refusalBelow, releaseAt } from "../../control/index.ts";
import { pulseKey, pulseLimits, type ServerRecord } from "../../registry/index.ts";
import {
  levelIn,
  levelKey,
  levels,
  PrefixMirror,
  readKeys,
  type Store,
  upgradePrefix,
} from "../../store/index.ts";
import type { Migration } from "./migration.ts";

/** Exists from the moment at which the level is raised until the last migration has ended. */
const migratingKey = `${upgradePrefix}migrating`;
/** A refused agent tries each of its servers within this time. */
const refusalKeptMs = 60_000;
const refusalsMax = 1000;

/** `migrating` lasts if the server that ran the finish has died. */
export type UpgradeState = "unfinished" | "migrating" | "finished";

export interface Peer {
  readonly name: string;
  readonly version: string;
}

export class FabricLevel {
  readonly #store: Store;
  readonly #mirror: PrefixMirror;
  readonly #clock: Clock;
  readonly #refused = new Map<string, Peer & { readonly atMs: number }>();

  /** @throws STORE_UNAVAILABLE */
  static async open(store: Store, clock: Clock): Promise<FabricLevel> {
    return new FabricLevel(store, await PrefixMirror.open(store, upgradePrefix, clock), clock);
  }

  private constructor(store: Store, mirror: PrefixMirror, clock: Clock) {
    this.#store = store;
    this.#mirror = mirror;
    this.#clock = clock;
  }

  get current(): number {
    return levelOfRecords(this.#mirror.records);
  }

  /** While this is false, write only what the previous release reads, and refuse what it lacks. */
  get isRaised(): boolean {
    return this.current >= levels.own;
  }

  get state(): UpgradeState {
    return stateOf(this.#mirror.records);
  }

  /** Like `state`, with every write that has ended before the call. @throws STORE_UNAVAILABLE */
  async latestState(): Promise<UpgradeState> {
    return stateOf(await this.#mirror.readLatest());
  }

  /**
   * Shuts the previous release out before the first migration, so that it never reads a migrated record. After a failure at
   * any step, the next call completes the work. @throws errors of the store and of the migrations
   */
  async raise(migrations: readonly Migration[]): Promise<void> {
    await this.#store.seal?.(levels.own);
    await this.#mirror.write(
      new Map([
        [nameOf(levelKey), String(levels.own)],
        [nameOf(migratingKey), ""],
      ]),
    );
    for (const migration of migrations) await migration.apply();
    await this.#mirror.write(new Map([[nameOf(migratingKey), undefined]]));
  }

  /** Returns the error for an agent whose release is below the level, and remembers that agent for the status. */
  refusalOf({ name, version }: Peer): FabricError | undefined {
    const refusal = refusalBelow(this.current, `join node "${name}"`, version);
    if (!refusal) this.#refused.delete(name);
    else if (this.#refused.has(name) || this.refused().length < refusalsMax)
      this.#refused.set(name, { name, version, atMs: this.#clock.monotonicMs() });
    return refusal;
  }

  /** Returns the agents that this server has refused lately. */
  refused(): readonly Peer[] {
    const oldestMs = this.#clock.monotonicMs() - refusalKeptMs;
    for (const [name, { atMs }] of this.#refused) if (atMs < oldestMs) this.#refused.delete(name);
    return [...this.#refused.values()];
  }

  close(): void {
    this.#mirror.close();
  }
}

/**
 * Servers meet only in the store, so the one that starts must refuse. It first lets the pulses of stopped servers end, because
 * etcd renews all leases at its own start. @throws CONTROL_PROTOCOL
 */
export async function assertMayServeBeside(
  store: Store,
  clock: Clock,
  others: () => readonly ServerRecord[],
): Promise<void> {
  if ((await runningOldServers(store, others())).length === 0) return;
  await clock.sleep(2 * pulseLimits.pulseTtlMs);
  const old = await runningOldServers(store, others());
  if (old.length === 0) return;
  const previous = releaseAt(levels.previous);
  throw new FabricError(
    "CONTROL_PROTOCOL",
    `start the server: this release works only beside ${previous}, and the store is in use by ${describePeers(old)}`,
    {
      fix: `stop Heddle on all hosts before you start this release, or upgrade all hosts to ${previous} first`,
    },
  );
}

/** The record of a killed server outlasts its pulse by minutes. */
async function runningOldServers(store: Store, servers: readonly ServerRecord[]): Promise<ServerRecord[]> {
  const old: ServerRecord[] = [];
  for (const server of servers.filter(({ version }) => levelOf(version) < levels.previous))
    if (server.pulse === undefined || (await readKeys(store, [pulseKey(server.pulse)]))[0]) old.push(server);
  return old;
}

/** For example "h1 (0.10.0), h2 (0.9.0)". */
export function describePeers(peers: readonly Peer[]): string {
  return someOf(peers.map(({ name, version }) => `${name} (${describeRelease(version)})`).toSorted());
}

function nameOf(key: string): string {
  return key.slice(upgradePrefix.length);
}

function levelOfRecords(records: ReadonlyMap<string, string>): number {
  return levelIn(records.get(nameOf(levelKey)));
}

function stateOf(records: ReadonlyMap<string, string>): UpgradeState {
  if (levelOfRecords(records) < levels.own) return "unfinished";
  return records.has(nameOf(migratingKey)) ? "migrating" : "finished";
}
