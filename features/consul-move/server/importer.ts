/**
 * Copies Consul's data to Heddle.
 *
 * Always holds: nothing is written before a rehearsal has found no obstacle, and nothing is deleted after an answer that is
 * filtered, older than the last import, or empty. Only the final copy of a switch has sessions, so Heddle has no lock before it.
 */
import * as z from "zod";
import type { Clock } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import {
  anonymousTokenId,
  assertKey,
  assertRoom,
  assertValue,
  ImportWriter,
  type KvRecord,
  type Registry,
  registryLimits,
} from "../../../registry/index.ts";
import type { Store } from "../../../store/index.ts";
import { type ConsulApi, read, tokenFix } from "../consul-api.ts";
import { consulMoveLimits } from "../limits.ts";
import type { Loss } from "../messages.ts";
import { orReason, refusal } from "../refusals.ts";
import { compareKeys } from "./compare-keys.ts";
import {
  type ConsulKeys,
  type ConsulSession,
  delayedKeys,
  readAllKeys,
  readSessions,
} from "./consul-keys.ts";
import { type Copy, type CopyOptions, copyEntries, emptyCopy, subjectOf } from "./copy-entries.ts";
import { allKinds, type EntryKind, kindsAfterSessions, kindsBeforeSessions, Side } from "./entry-kinds.ts";
import { type AclMode, heddleApi, inRehearsal } from "./heddle-api.ts";
import type { HiddenDelays } from "./hidden-delays.ts";
import { doubtsAbout } from "./import-doubts.ts";
import type { LeftConsul } from "./left-consul.ts";
import type { MoveRecord } from "./move-record.ts";
import type { SiteHosts } from "./site-hosts.ts";

export interface Sides {
  readonly consul: ConsulApi;
  /** Fenced by the lock of the command. */
  readonly store: Store;
  readonly registry: Registry;
  readonly acl: AclMode;
  readonly valueBytesMax: number | undefined;
  readonly delays: HiddenDelays;
  readonly left: LeftConsul;
  readonly hosts: SiteHosts;
  readonly clock: Clock;
}

export interface Imported {
  readonly copy: Copy;
  readonly keys: ConsulKeys;
  readonly sessions: ReadonlyMap<string, ConsulSession>;
}

const defaultLockDelayMs = 15_000;
const managementPolicyId = "00000000-0000-0000-0000-000000000001";
const selfShape = z.object({
  AccessorID: z.string(),
  Policies: z.array(z.object({ ID: z.string() })).nullish(),
});

/** Returns the accessor of the move's token. Before release 1.11, Consul does not mark the answers that it has filtered. */
export async function assertManages({ consul, acl }: Sides): Promise<string | undefined> {
  if (acl === "off") return undefined;
  const { AccessorID, Policies } = await read(consul, "/v1/acl/token/self", selfShape);
  if (Policies?.length === 1 && Policies[0]?.ID === managementPolicyId) return AccessorID;
  throw refusal(
    "read Consul's data: this server's token must have the policy global-management, and no other",
    tokenFix,
  );
}

export function kindsFor({ acl }: Sides, kinds = allKinds): readonly EntryKind[] {
  return kinds.filter(({ isAcl }) => acl !== "off" || !isAcl);
}

/** All methods throw MOVE_CONSUL_UNREACHABLE, MOVE_REQUEST_REFUSED and the errors of the store. */
export class Importer {
  readonly #sides: Sides;
  readonly #from: Side;
  readonly #to: Side;
  readonly #writer: ImportWriter;
  /** The keys that had a holder at some read of this command. */
  readonly #locked = new Set<string>();
  #own: ReadonlySet<string> = new Set();
  #index = 0;

  constructor(sides: Sides) {
    this.#sides = sides;
    this.#from = new Side(sides.consul);
    this.#to = new Side(heddleApi(sides.store, sides.registry, sides.acl));
    this.#writer = new ImportWriter(sides.store, sides.registry);
  }

  /** The entries that are Heddle's own, after `check`. */
  get own(): string[] {
    return [...this.#own];
  }

  /** Changes nothing. The doubts are those of the losses that already an import causes. */
  async check(record: MoveRecord): Promise<Imported & { readonly doubts: readonly Loss[] }> {
    const { registry, acl, valueBytesMax = registryLimits.kvValueBytesMax } = this.#sides;
    await assertManages(this.#sides);
    await registry.barrier();
    const all = kindsFor(this.#sides);
    this.#own = new Set(record.round > 0 ? record.own : await this.#existing(all));
    const rehearsed = emptyCopy();
    await inRehearsal(registry, acl, (api) =>
      copyEntries(all, { ...this.#options(false), to: new Side(api), isTaken: () => false }, rehearsed),
    );
    const copy = emptyCopy();
    const isLeftOut: CopyOptions["isLeftOut"] = (subject, entry) =>
      rehearsed.skipped.includes(subject) || this.#options(false).isLeftOut(subject, entry);
    await copyEntries(all, { ...this.#options(false), isLeftOut, isDryRun: true }, copy);
    const { keys, sessions, changes } = await this.#readKeys(false);
    copy.differences.push(changes.difference);
    copy.obstacles.push(...rehearsed.obstacles);
    const doubts = doubtsAbout(keys, record, changes.difference, copy);
    const known = new Set(copy.losses.map(({ text }) => text));
    copy.losses.push(...doubts, ...rehearsed.losses.filter(({ text }) => !known.has(text)));
    const written = changes.puts.map(([desired]) => desired);
    const flaws = written.flatMap(({ key, value }) => [
      orReason(() => assertKey(key)),
      orReason(() => assertValue(key, value, valueBytesMax)),
    ]);
    for (const flaw of [...flaws, orReason(() => assertRoom(registry, written))])
      if (typeof flaw === "string") copy.obstacles.push(flaw);
    for (const key of new Set(keys.garbled))
      copy.obstacles.push(`the name of key ${key} is not UTF-8; rename or delete it in Consul`);
    for (const [id, spec] of sessions) {
      const flaw = ImportWriter.flawOf(spec);
      if (flaw) copy.obstacles.push(`session ${id} cannot be copied: ${flaw}`);
    }
    if (this.#own.size + rehearsed.skipped.length > consulMoveLimits.unsharedMax)
      copy.obstacles.push(
        `more than ${consulMoveLimits.unsharedMax} entries would exist on only one side; delete unused ones`,
      );
    return { copy, keys, sessions, doubts };
  }

  /** Makes the reads of the final copy, so that its time can be measured. */
  async rehearse(): Promise<void> {
    await Promise.all([
      this.#readKeys(true),
      copyEntries(kindsFor(this.#sides), { ...this.#options(true), isDryRun: true }, emptyCopy()),
    ]);
  }

  /** @param isFinal also copies sessions and locks, so no client may write to Consul meanwhile. @throws MOVE_ABORTED */
  async copy(isFinal: boolean): Promise<Imported> {
    const { registry } = this.#sides;
    const copy = emptyCopy();
    const options = this.#options(isFinal);
    const [{ keys, sessions, changes }] = await Promise.all([
      this.#readKeys(isFinal),
      copyEntries(kindsFor(this.#sides, kindsBeforeSessions), options, copy),
    ]);
    const earlier = registry.sessions().map(({ id }) => id);
    if (isFinal) await this.#copySessions(keys, sessions);
    await this.#writer.writeKeys(
      changes.puts.map(([desired]) => desired),
      changes.difference.delete,
    );
    await copyEntries(kindsAfterSessions, options, copy);
    if (!isFinal) await this.#writer.deleteSessions(earlier);
    copy.differences.push(changes.difference);
    return { copy, keys, sessions };
  }

  /** Leaves the keys as they are, without holders. */
  async endSessions(): Promise<void> {
    const { registry } = this.#sides;
    const released = registry.kvList("").flatMap(({ session, ...entry }) => (session ? entry : []));
    await this.#writer.writeKeys(released, []);
    await this.#writer.deleteSessions(registry.sessions().map(({ id }) => id));
  }

  async #existing(kinds: readonly EntryKind[]): Promise<string[]> {
    const subjects: string[] = [];
    for (const kind of kinds)
      for (const entry of await kind.list(this.#to)) subjects.push(subjectOf(kind, entry));
    return subjects.filter((subject) => subject !== `token ${anonymousTokenId}`);
  }

  #options(hasSessions: boolean): CopyOptions {
    const isOwn = (subject: string) => this.#own.has(subject);
    const isLeftOut: CopyOptions["isLeftOut"] = (_, { content }) =>
      !hasSessions && Boolean(content["Session"]);
    return { from: this.#from, to: this.#to, stays: isOwn, isTaken: isOwn, isLeftOut, isDryRun: false };
  }

  /** Without sessions, the keys are as they would be after the end of every session. */
  async #readKeys(hasSessions: boolean) {
    const { consul, registry } = this.#sides;
    const keys = await readAllKeys(consul);
    if (keys.index < this.#index)
      throw new FabricError(
        "MOVE_ABORTED",
        "Consul's keys have become older during the command, as after a restore",
      );
    this.#index = keys.index;
    const sessions = await readSessions(consul);
    const desired = keys.keys.flatMap((entry): KvRecord | [] => {
      if (entry.session === undefined) return entry;
      this.#locked.add(entry.key);
      const { session, ...released } = entry;
      if (hasSessions) return entry;
      return sessions.get(session)?.behavior === "release" ? released : [];
    });
    const isEqual = (one: KvRecord, other: KvRecord) =>
      one.lockIndex === other.lockIndex && other.lease === undefined;
    return { keys, sessions, changes: compareKeys(desired, registry.kvList(""), isEqual) };
  }

  async #copySessions({ keys }: ConsulKeys, sessions: ReadonlyMap<string, ConsulSession>): Promise<void> {
    for (const [id, spec] of sessions) {
      const why = ImportWriter.flawOf(spec) ?? this.#writer.whyInvalid(spec);
      if (why)
        throw new FabricError(
          "MOVE_ABORTED",
          `session ${id} of node ${spec.node} would end in Heddle: ${why}`,
        );
    }
    await this.#writer.writeSessions(sessions);
    const held = new Set(keys.flatMap(({ key, session }) => (session ? key : [])));
    const released = keys
      .filter(({ lockIndex }) => lockIndex > 0)
      .sort((a, b) => b.modifyIndex - a.modifyIndex);
    const free = [...new Set([...this.#locked, ...released.map(({ key }) => key)])].filter(
      (key) => !held.has(key),
    );
    const delayMs = sessions
      .values()
      .reduce((max, each) => Math.max(max, each.lockDelayMs), defaultLockDelayMs);
    await this.#writer.delayLocks(await delayedKeys(this.#sides.consul, free), delayMs);
  }
}
