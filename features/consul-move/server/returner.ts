/**
 * Copies Heddle's data back to Consul.
 *
 * Consul cannot create a session with a given ID. A holder keeps its lock only if Consul still has its session. Any other held key
 * goes to a guard: a session like the holder's that nobody renews. The key thus becomes free as if the holder had vanished,
 * unless the holder releases it while the hosts are still redirected.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import * as z from "zod";
import { FabricError } from "../../../base/errors/index.ts";
import { count, someOf } from "../../../base/text/index.ts";
import {
  type KvRecord,
  parseGoDuration,
  registryLimits,
  type SessionEntry,
} from "../../../registry/index.ts";
import { assertWhole, read, write } from "../consul-api.ts";
import { addingTo, guardName } from "../messages.ts";
import { compareKeys, type KeyChanges } from "./compare-keys.ts";
import { type ConsulKey, delayedKeys, readAllKeys, readSessions, txnOperationsMax } from "./consul-keys.ts";
import { isOddKey, whyExpiryRefused } from "./consul-refusals.ts";
import {
  type Copy,
  type CopyOptions,
  copyEntries,
  deletesAll,
  emptyCopy,
  inParallel,
} from "./copy-entries.ts";
import { kindsAfterSessions, kindsBeforeSessions, Side } from "./entry-kinds.ts";
import { heddleApi } from "./heddle-api.ts";
import { assertManages, kindsFor, type Sides } from "./importer.ts";
import type { MoveRecord } from "./move-record.ts";
import { withSuccessors } from "./semaphore.ts";
import { isFederated } from "./site-losses.ts";

/** Below Consul's default for the body of a transaction, with the growth of base64. */
const txnBytesMax = 300 * 1024;
/** Consul's default limit of a value. */
const valueBytesMax = 512 * 1024;

const selfShape = z.object({ Config: z.object({ Version: z.string() }) });

/** `bulk` copies all but the locked keys while clients still write. `final` needs the hold. */
export type ReturnStep = "dry run" | "bulk" | "final";

export class Returner {
  readonly #sides: Sides;
  readonly #from: Side;
  readonly #to: Side;
  /** The release of Consul. */
  #version = "";
  /** True once a guard holds a key. */
  hasGuards = false;

  constructor(sides: Sides) {
    this.#sides = sides;
    this.#from = new Side(heddleApi(sides.store, sides.registry, sides.acl));
    this.#to = new Side(sides.consul);
  }

  /** @throws MOVE_ABORTED, MOVE_CONSUL_UNREACHABLE, MOVE_REQUEST_REFUSED */
  async copy({ own, skipped, wasRestored }: MoveRecord, step: ReturnStep): Promise<Copy> {
    const { consul, registry } = this.#sides;
    const ownToken = await assertManages(this.#sides);
    this.#version ||= (await read(consul, "/v1/agent/self", selfShape)).Config.Version;
    const copy = emptyCopy();
    const lose = addingTo(copy.losses);
    if (wasRestored)
      lose(
        "restored-snapshot",
        "a snapshot was restored in Heddle, so Consul would lose what that snapshot lacks",
      );
    const sessions = await readSessions(consul);
    const options: CopyOptions = {
      from: this.#from,
      to: this.#to,
      stays: (subject, { content }) =>
        skipped.includes(subject) ||
        subject === `token ${ownToken}` ||
        (step !== "final" && Boolean(content["Session"])),
      isLeftOut: (subject, { content }) =>
        own.includes(subject) ||
        (Boolean(content["Session"]) && (step !== "final" || !sessions.has(String(content["Session"])))),
      isTaken: () => false,
      isDryRun: step === "dry run",
      whyNotCreated: ({ content }) => whyExpiryRefused(content, this.#version, Date.now()),
    };
    await registry.barrier();
    const kinds = kindsFor(this.#sides, kindsBeforeSessions);
    const keepsAcls = ownToken !== undefined && (await isFederated(consul, registry.datacenter));
    if (keepsAcls)
      lose(
        "shared-acls",
        "Consul's ACLs stay as they are, because other datacenters share them; repeat your changes since the switch there",
      );
    const [{ keys }] = await Promise.all([
      readAllKeys(consul),
      copyEntries(keepsAcls ? kinds.filter(({ isAcl }) => !isAcl) : kinds, options, copy),
    ]);
    if (ownToken && !registry.acl.tokens.get(ownToken))
      lose(
        "move-token",
        `token ${ownToken} is deleted in Heddle, but valid in Consul, where the move needs it; delete it there afterwards`,
      );
    const created = copy.differences.find(({ kind }) => kind === "token")?.create ?? [];
    const ofLogins = created.filter((id) => registry.acl.tokens.get(id)?.authMethod);
    if (ofLogins.length > 0)
      copy.notes.push(
        `Consul cannot log out the tokens of these logins, so delete them when their jobs end: ${ofLogins.join(", ")}.`,
      );
    const known = new Set(keys.map(({ key }) => key));
    const { desired = [], odd = [] } = Object.groupBy(registry.kvList(""), ({ key }) =>
      isOddKey(key, this.#version) && !known.has(key) ? "odd" : "desired",
    );
    const oddNames = someOf(odd.map(({ key }) => JSON.stringify(key)));
    if (odd.length > 0)
      lose("key-names", `Consul's API cannot address ${oddNames}, so rename or lose these keys`);
    await nextTurn();
    const { puts, deletes, difference } = compareKeys(desired, keys);
    await nextTurn();
    for (const [{ key, value }] of puts)
      if (value.length > valueBytesMax)
        lose("large-keys", `key ${key} needs a higher kv_max_value_size in Consul`);
    const timed = desired.flatMap(({ key, lease }) => (lease ? key : []));
    if (timed.length > 0)
      lose("key-ttls", `${count(timed.length, "key")} with a TTL would not expire: ${someOf(timed)}`);
    const guarded = desired.flatMap(({ key, session }) => (session && !sessions.has(session) ? key : []));
    if (guarded.length > 0)
      copy.notes.push(
        `The holders of ${someOf(guarded)} lose their locks, because Consul lacks their sessions.`,
      );
    const unaware = guarded.filter(
      (key) => !parseGoDuration(registry.session(registry.kv(key)?.session ?? "")?.ttl ?? ""),
    );
    if (unaware.length > 0)
      lose(
        "locks-without-ttl",
        `the holders of ${someOf(unaware)} renew no session, and may not notice their loss; stop them first`,
      );
    const isFree = (entry: KvRecord | undefined) => entry?.session === undefined;
    if (step === "bulk")
      await this.#write(
        puts.filter((pair) => pair.every(isFree)),
        deletes.filter(isFree),
      );
    if (step === "final") await this.#writeWithLocks(desired, keys, sessions);
    await copyEntries(kindsAfterSessions, options, copy);
    copy.differences.push(difference);
    for (const { kind } of copy.differences.filter(deletesAll))
      lose(`every ${kind}`, `Heddle has no ${kind}, so Consul would lose every ${kind}`);
    return copy;
  }

  async #writeWithLocks(
    entries: readonly KvRecord[],
    existing: readonly ConsulKey[],
    sessions: ReadonlyMap<string, unknown>,
  ): Promise<void> {
    const { consul, registry } = this.#sides;
    const holders = new Map<string, string>();
    await inParallel([...new Set(entries.flatMap(({ session }) => session ?? []))], async (id) => {
      this.hasGuards ||= !sessions.has(id);
      holders.set(id, sessions.has(id) ? id : await this.#createGuard(registry.session(id)));
    });
    const desired = entries.map((entry) => {
      const session = entry.session && holders.get(entry.session);
      return session ? { ...entry, session } : withSuccessors(entry, holders);
    });
    const { puts, deletes } = compareKeys(desired, existing);
    await this.#write(puts, deletes);
    await this.#continueDelays();
    // They hold no key any more, so their end starts no lock delay.
    const ended = [...sessions.keys()].filter((id) => !registry.session(id));
    await inParallel(ended, (id) => write(consul, "PUT", `/v1/session/destroy/${id}`));
  }

  /** A session takes each delayed key and ends at once, which starts the rest of the delay in Consul. */
  async #continueDelays(): Promise<void> {
    const { consul, registry } = this.#sides;
    const delays = new Map([...registry.lockDelays()].filter(([key]) => !isOddKey(key, this.#version)));
    for (const key of await delayedKeys(consul, [...delays.keys()])) delays.delete(key);
    await inParallel([...delays], async ([key, lockDelayMs]) => {
      const entry = registry.kv(key);
      const session = await this.#createGuard({ behavior: entry ? "release" : "delete", lockDelayMs });
      await this.#writeOne(
        { key, value: new Uint8Array(0), flags: 0n, lockIndex: 0, ...entry, session },
        undefined,
      );
      await write(consul, "PUT", `/v1/session/destroy/${session}`);
    });
  }

  async #createGuard({
    id = "a lock delay",
    behavior,
    lockDelayMs = 0,
    ttl,
  }: Partial<SessionEntry> = {}): Promise<string> {
    const { text } = await write(this.#sides.consul, "PUT", "/v1/session/create", {
      Name: guardName(id),
      Behavior: behavior,
      LockDelay: `${Math.max(1, Math.ceil(lockDelayMs))}ms`,
      TTL: ttl && parseGoDuration(ttl) ? ttl : `${registryLimits.sessionTtlMinMs}ms`,
      NodeChecks: [],
    });
    return JSON.parse(text).ID;
  }

  /** Each write compares the key's index, so a server that was suspended during its command overwrites nothing. */
  async #write(puts: KeyChanges<ConsulKey>["puts"], deletes: readonly ConsulKey[]): Promise<void> {
    const isSimple = ([desired, current]: (typeof puts)[number]) =>
      desired.session === current?.session && desired.value.length < txnBytesMax / 2;
    const operation = (verb: string, { key, value, flags }: KvRecord, index = 0) =>
      `{"KV":{"Verb":"${verb}","Key":${JSON.stringify(key)},"Index":${index},"Flags":${flags},"Value":"${Buffer.from(value).toString("base64")}"}}`;
    const operations = [
      ...deletes.map((current) =>
        operation("delete-cas", { ...current, value: new Uint8Array(0) }, current.modifyIndex),
      ),
      ...puts.filter(isSimple).map(([desired, current]) => operation("cas", desired, current?.modifyIndex)),
    ];
    await inParallel(inBatches(operations), async (batch) => {
      const answer = await this.#sides.consul.request("PUT", "/v1/txn", `[${batch.join(",")}]`);
      if (answer.status === 409) throw refused(JSON.parse(answer.text).Errors?.[0]?.What);
      assertWhole(this.#sides.consul, "/v1/txn", answer);
    });
    await inParallel(
      puts.filter((pair) => !isSimple(pair)),
      ([desired, current]) => this.#writeOne(desired, current),
    );
  }

  async #writeOne({ key, value, flags, session }: KvRecord, current: ConsulKey | undefined): Promise<void> {
    const { consul } = this.#sides;
    const put = async (condition: string) => {
      const path = `/v1/kv/${encodeURIComponent(key)}?flags=${flags}&${condition}`;
      const { text } = assertWhole(consul, path, await consul.request("PUT", path, value));
      if (text.trim() !== "true") throw refused(`key ${key} has changed, or is in its lock delay`);
    };
    if (session === current?.session) return put(`cas=${current?.modifyIndex ?? 0}`);
    if (current?.session) await put(`release=${current.session}`);
    if (session) await put(`acquire=${session}`);
  }
}

function inBatches(operations: readonly string[]): string[][] {
  const batches: string[][] = [];
  let bytes = 0;
  for (const operation of operations) {
    const last = batches.at(-1);
    const fits = last && last.length < txnOperationsMax && bytes + operation.length <= txnBytesMax;
    bytes = (fits ? bytes : 0) + operation.length;
    if (fits) last.push(operation);
    else batches.push([operation]);
  }
  return batches;
}

function refused(why: string): FabricError {
  return new FabricError("MOVE_ABORTED", `Consul refuses a write: ${why}`, {
    details: { mayPass: true },
  });
}
