/**
 * One command of a move, on the server that holds the lock for it.
 *
 * A switch copies nearly everything first. It then records the hold, waits until every host has confirmed it, copies the rest,
 * and records the new authority. Any failure before that last write ends the hold on the previous side.
 * No command ends with a host redirected while Consul is the authority.
 */
import { waitAtMost } from "../../../base/clock/index.ts";
import { FabricError, faultOf, isFabricError } from "../../../base/errors/index.ts";
import { formatDuration, shellWord, someOf } from "../../../base/text/index.ts";
import { isGathering } from "../../../ipam/index.ts";
import { type DnsRights, dnsRightsKey, parseGoDuration, type SessionSpec } from "../../../registry/index.ts";
import { consulMoveLimits } from "../limits.ts";
import { type Findings, isAhead, isHeld, loss, type Outcome, plainKey, type Stage } from "../messages.ts";
import { refusal } from "../refusals.ts";
import { type ConsulKeys, markOf, readAllKeys, readKeysIndex } from "./consul-keys.ts";
import { type Copy, emptyCopy } from "./copy-entries.ts";
import { Importer, type Sides } from "./importer.ts";
import { endOf, isUnderWay, type MoveRecord, readMove, type StoredMove, writeMove } from "./move-record.ts";
import { summaryOf } from "./outcome.ts";
import { Returner } from "./returner.ts";
import {
  bypasses,
  compareSite,
  planFinish,
  siteFindings,
  tenantObstacles,
  tooLong,
  uncoveredMembers,
} from "./site-findings.ts";
import type { Survey } from "./site-hosts.ts";

const { holdMaxMs, holdGraceMs, orderWaitMs, switchAttemptsMax } = consulMoveLimits;
/** Time that a hold needs besides the copy: for the agents, and for two writes. */
const holdOverheadMs = 500;
const attemptPauseMs = 1000;
const writtenPast = "Consul's keys have changed since the switch; `heddle status` names them";
const unasked =
  "this server cannot ask Consul for the hosts and writes that would end with it; use a server whose Consul runs under systemd, or set this one up again with a valid CONSUL_HTTP_TOKEN";
const lostCopy =
  "Heddle's store was lost or restored, and may be older than Consul's data; finish the move, or run `heddle down --purge --force` on every host to return to Consul's data of the switch";

export interface Choices {
  readonly dryRun: boolean;
  /** The names of losses. */
  readonly accept: readonly string[];
}

export class MoveCommand {
  readonly #sides: Sides;
  readonly #survey: Survey;
  #stored: StoredMove;

  /** First repairs a record that a killed server or a restore has left. */
  static async begin(sides: Sides): Promise<MoveCommand> {
    const { store, hosts } = sides;
    // Only the nodes know the stage then, and they are not back yet.
    if (await isGathering(store))
      throw refused("move from Consul", ["the fabric is being recovered; first run `heddle recover finish`"]);
    let stored = await readMove(store);
    const change = async (to: Partial<MoveRecord>) => (await writeMove(store, stored, to)) ?? stored;
    if (isUnderWay(stored.record)) stored = await change(endOf(stored.record));
    let survey = await hosts.survey();
    const ahead = [...survey.reports.values()].filter((report) => isAhead(report, stored.record));
    const [latest] = ahead.sort((a, b) => b.round - a.round);
    if (latest) {
      stored = await change({
        stage: endOf(latest).stage ?? latest.stage,
        round: latest.round + 1,
        redirected: [],
        left: undefined,
        // The store may be older than Consul's data.
        importedIndex: undefined,
      });
      survey = await hosts.survey();
    }
    return new MoveCommand(sides, survey, stored);
  }

  private constructor(sides: Sides, survey: Survey, stored: StoredMove) {
    this.#sides = sides;
    this.#survey = survey;
    this.#stored = stored;
  }

  async import({ dryRun, accept }: Choices): Promise<Outcome> {
    this.#assertStage("import from Consul", "beside");
    const importer = new Importer(this.#sides);
    const { copy, doubts } = await importer.check(this.#record);
    const ofSite = await this.#findings();
    if (dryRun) return this.#outcome(copy, ofSite);
    const obstacles = [...tenantObstacles(this.#sides.registry), ...copy.obstacles];
    assertAccepted("import from Consul", [{ obstacles, losses: [...doubts] }], accept);
    const imported = await this.#import(importer);
    await this.#confirm(orderWaitMs).catch(() => undefined);
    return this.#outcome(imported.copy, ofSite);
  }

  async switchToHeddle({ dryRun, accept }: Choices): Promise<Outcome> {
    if (this.#record.stage !== "beside") return this.#outcome(emptyCopy());
    const { consul, delays, hosts, clock } = this.#sides;
    const importer = new Importer(this.#sides);
    const { copy, keys, sessions } = await importer.check(this.#record);
    const startMs = clock.monotonicMs();
    await importer.rehearse();
    const estimateMs = holdOverheadMs + clock.monotonicMs() - startMs;
    const holdMs = holdMsFor(sessions.values());
    const ofSite = await this.#findings(tooLong(estimateMs, holdMs));
    if (dryRun) {
      const isImported = this.#record.importedIndex !== undefined;
      const compared = isImported ? await this.#compare(keys) : joined();
      if (!isImported || compared.obstacles.length + compared.losses.length > 0)
        copy.notes.push(
          "Only the last import can be compared with Consul; `heddle consul import` renews it.",
        );
      return this.#outcome(copy, joined(ofSite, compared), estimateMs);
    }
    assertAccepted("switch to Heddle", [copy, ofSite], accept);
    if (this.#record.importedIndex === undefined)
      throw refused("switch to Heddle", ["nothing is imported; first run `heddle consul import`"]);
    // The importer knows the keys of the sessions that end from now on.
    await delays.waitOut(consul);
    return this.#switch("switching", holdMs, ofSite, {
      prepare: async () => {
        const { keys } = await this.#import(importer);
        await this.#confirm(orderWaitMs);
        // A repeated attempt finds the hosts redirected.
        if (this.#record.redirected.length > 0) return;
        assertAccepted("compare both sides", [await this.#compare(keys)], accept);
        await this.#write({ redirected: this.#nodes });
        await this.#confirm(orderWaitMs);
        const missed = await bypasses(hosts, this.#survey);
        if (missed.length > 0) throw refused("redirect all clients", missed);
      },
      finish: async () => {
        const { copy, keys, sessions } = await importer.copy(true);
        if ((await readKeysIndex(consul)) !== keys.index) {
          const now = (await readAllKeys(consul)).keys;
          const written = now.flatMap(({ key, modifyIndex }) => (modifyIndex > keys.index ? key : []));
          throw changedMeanwhile(`Consul's ${written.length > 0 ? `key ${someOf(written)}` : "keys"}`);
        }
        const sessionIndex = sessions
          .values()
          .reduce((max, { createIndex }) => Math.max(max, createIndex), 0);
        const { skipped } = copy;
        return {
          copy,
          change: { stage: "switched", skipped, sessionIndex, left: markOf(keys), importedIndex: keys.index },
        };
      },
    });
  }

  async switchBack({ dryRun, accept }: Choices): Promise<Outcome> {
    if (this.#record.stage === "beside") return this.#outcome(emptyCopy());
    this.#assertStage("switch back to Consul", "switched");
    if (this.#record.importedIndex === undefined) throw refused("switch back to Consul", [lostCopy]);
    const { registry, clock } = this.#sides;
    const returner = new Returner(this.#sides);
    const startMs = clock.monotonicMs();
    const copy = await returner.copy(this.#record, "dry run");
    const estimateMs = holdOverheadMs + clock.monotonicMs() - startMs;
    const holdMs = holdMsFor(registry.sessions().map(({ ttl }) => ({ ttlMs: parseGoDuration(ttl) ?? 0 })));
    const ofSite = await this.#findings(tooLong(estimateMs, holdMs));
    if (dryRun) return this.#outcome(copy, ofSite, estimateMs);
    assertAccepted("switch back to Consul", [copy, ofSite], accept);
    const keysIndex = () => registry.indexOf({ kind: "kvPrefix", prefix: "" });
    const outcome = await this.#switch("returning", holdMs, ofSite, {
      prepare: async () => {
        await this.#write({ left: undefined });
        assertAccepted("copy the data", [await returner.copy(this.#record, "bulk")], accept);
      },
      finish: async () => {
        await registry.barrier();
        const index = keysIndex();
        const copy = await returner.copy(this.#record, "final");
        await registry.barrier();
        if (keysIndex() !== index) throw changedMeanwhile("Heddle's keys");
        // The next import keeps what Consul has refused, but no token, which nobody could revoke meanwhile.
        const kept = copy.skipped.filter((subject) => !subject.startsWith("token "));
        const own = [...new Set([...this.#record.own, ...kept])];
        return { copy, change: { stage: "beside", own, wasRestored: undefined, redirected: this.#nodes } };
      },
    });
    // A client of a node without Consul must not go on seeing itself as a holder. The next import repeats this.
    await new Importer(this.#sides).endSessions().catch(() => undefined);
    if (returner.hasGuards) await clock.sleep(consulMoveLimits.releaseWaitMs);
    return outcome;
  }

  async finish({ dryRun, accept }: Choices): Promise<Outcome> {
    const { stage } = this.#record;
    if (stage === "beside")
      throw refused("finish the move", ["Consul is still the authority; first run `heddle consul switch`"]);
    const { changes, obstacles: ofHosts } = planFinish(this.#survey);
    const behind = stage === "finished" ? joined() : await this.#leftBehind();
    const { obstacles, losses } = joined(behind, { obstacles: ofHosts, losses: [] });
    if (!dryRun || obstacles.length > 0) assertAccepted("finish the move", [{ obstacles, losses }], accept);
    const outcome = () => this.#outcome({ ...emptyCopy(), losses, notes: changes });
    if (dryRun) return outcome();
    // Hosts that join later lack Consul's default token. If every host resolves all names, they may do so too.
    const { acl, store } = this.#sides;
    const resolves = [...this.#survey.reports.values()].map(({ survey }) => survey?.resolvesAll);
    if (acl === "deny" && resolves.length > 0 && resolves.every(Boolean))
      await store.txn({
        compare: [{ key: dnsRightsKey, exists: true }],
        success: [{ op: "put", key: dnsRightsKey, value: Buffer.from("own" satisfies DnsRights) }],
      });
    // A host that has finished reads no further order.
    if (stage !== "finished")
      await this.#write({ stage: "finished", wasAborted: false, redirected: [], own: [], skipped: [] });
    await this.#confirm(orderWaitMs);
    return outcome();
  }

  /** Call it after every command. If it fails, the servers' watch does the same. */
  async end(): Promise<void> {
    this.#stored = await readMove(this.#sides.store);
    if (!isUnderWay(this.#record)) return;
    await this.#write(endOf(this.#record));
    await this.#confirm(holdGraceMs);
  }

  get #record(): MoveRecord {
    return this.#stored.record;
  }

  get #nodes(): string[] {
    return [...this.#survey.reports.keys()];
  }

  async #import(importer: Importer) {
    // The record fences Heddle's copy, and names the entries that are its own.
    if (this.#record.round === 0) await this.#write({ own: importer.own });
    // The record also keeps new tenants out, but another server may have added one just before.
    await this.#sides.registry.barrier();
    const obstacles = tenantObstacles(this.#sides.registry);
    if (obstacles.length > 0) throw refused("import from Consul", obstacles);
    const { copy, keys } = await importer.copy(false);
    await this.#write({ importedIndex: keys.index, skipped: copy.skipped });
    return { copy, keys };
  }

  /** Lets each host ask both sides the same questions, among them for a key that has not changed since the import. */
  async #compare({ keys }: ConsulKeys): Promise<Findings> {
    const { importedIndex = 0 } = this.#record;
    const old = keys.find(
      ({ key, lockIndex, modifyIndex }) =>
        lockIndex === 0 && modifyIndex <= importedIndex && plainKey.test(key),
    );
    const key = old && { name: old.key, index: old.modifyIndex };
    return compareSite(this.#sides.hosts, this.#survey, key);
  }

  /** Finds the clients and the data that would end with Consul. The operator may have stopped some of its agents, or all. */
  async #leftBehind(): Promise<Findings> {
    const { left: mark } = this.#record;
    const { consul, left } = this.#sides;
    const obstacles: string[] = [];
    try {
      obstacles.push(...(await uncoveredMembers(consul, this.#survey, true)).values());
      if (mark) await left.examine(consul, mark);
    } catch (error) {
      // A Consul without a leader has ended already, so only the results of the watch remain.
      if (this.#survey.reports.values().some(({ survey }) => survey?.hasLeader))
        obstacles.push(`${unasked} (${faultOf(error).summary})`);
    }
    const isWritten = left.problems(mark).some(({ code }) => code === "consul-written-after-switch");
    return { obstacles, losses: isWritten ? [loss("later-changes", writtenPast)] : [] };
  }

  async #switch(
    stage: "switching" | "returning",
    holdMs: number,
    ofSite: Findings,
    steps: { prepare(): Promise<void>; finish(): Promise<{ copy: Copy; change: Partial<MoveRecord> }> },
  ): Promise<Outcome> {
    const { clock, hosts } = this.#sides;
    const [action, side] =
      stage === "switching" ? ["switch to Heddle", "Consul"] : ["switch back to Consul", "Heddle"];
    for (let attempt = 1; ; attempt++) {
      try {
        await steps.prepare();
        const startMs = clock.monotonicMs();
        await this.#write({ stage, holdMs });
        const held = this.#stored;
        const decide = async () => {
          await hosts.confirm(this.#nodes, held.record.round, holdMs - holdOverheadMs);
          return steps.finish();
        };
        const deciding = decide();
        const result = await waitAtMost(clock, holdMs, deciding);
        if (!result) {
          await this.#abort();
          await deciding.catch(() => undefined);
          throw new FabricError("MOVE_ABORTED", `the last copy took longer than ${formatDuration(holdMs)}`);
        }
        const [obstacle] = result.copy.obstacles;
        if (obstacle) throw new FabricError("MOVE_ABORTED", obstacle);
        await this.#write({ ...result.change, wasAborted: false });
        await this.#confirm(holdOverheadMs * 4).catch((error) => {
          result.copy.notes.push(
            `The site has switched, but ${faultOf(error).summary}. Its requests wait or fail until its agent reaches a server.`,
          );
        });
        return this.#outcome(result.copy, ofSite, clock.monotonicMs() - startMs);
      } catch (error) {
        const isKnown = await this.#abort().then(
          () => true,
          () => false,
        );
        // The answer to the deciding write may have been lost.
        if (isKnown && this.#record.stage === (stage === "switching" ? "switched" : "beside"))
          return this.#outcome(emptyCopy(), ofSite);
        if (!isFabricError(error)) throw error;
        if (!isKnown || !error.details["mayPass"] || attempt === switchAttemptsMax) {
          const { summary, fix = "remove the cause" } = faultOf(error);
          const where = isKnown
            ? `${side} is still the authority`
            : "`heddle status` shows on which side the site ends";
          throw new FabricError("MOVE_ABORTED", `${action}: ${summary}; ${where}`, {
            fix: `${fix}, and repeat the command`,
            cause: error,
          });
        }
        await clock.sleep(attemptPauseMs);
      }
    }
  }

  /** Ends the hold, if the store has one. The redirect stays for the next attempt, because it resets connections. */
  async #abort(): Promise<void> {
    this.#stored = await readMove(this.#sides.store);
    if (!isHeld(this.#record.stage)) return;
    await this.#write({ ...endOf(this.#record), redirected: this.#nodes });
    await this.#confirm(holdOverheadMs).catch(() => undefined);
  }

  async #write(change: Partial<MoveRecord>): Promise<void> {
    const stored = await writeMove(this.#sides.store, this.#stored, change);
    if (!stored) throw new FabricError("MOVE_ABORTED", "another server has changed the state of the move");
    this.#stored = stored;
  }

  #confirm(waitMs: number): Promise<void> {
    return this.#sides.hosts.confirm(this.#nodes, this.#record.round, waitMs);
  }

  async #findings(further: readonly string[] = []): Promise<Findings> {
    const { obstacles, losses } = await siteFindings(this.#sides, this.#survey, this.#record.stage);
    return { obstacles: [...obstacles, ...further], losses };
  }

  #assertStage(action: string, stage: Stage): void {
    if (this.#record.stage === stage) return;
    const next =
      this.#record.stage === "finished"
        ? "the move is finished"
        : "Heddle is the authority; first run `heddle consul switch --back`";
    throw refused(action, [next]);
  }

  #outcome(copy: Copy, ofSite: Findings = emptyCopy(), heldMs?: number): Outcome {
    const isCopy = copy.differences.length > 0;
    const notes = [...copy.notes, ...(isCopy ? planFinish(this.#survey).notes : [])];
    const all = { ...copy, ...joined(copy, ofSite), notes };
    return {
      stage: this.#record.stage,
      ...summaryOf(all, isCopy ? this.#survey.reports : new Map()),
      heldMs,
    };
  }
}

/** A holder renews after half of its TTL, and gives its lock up after all of it. */
function holdMsFor(sessions: Iterable<Pick<SessionSpec, "ttlMs">>): number {
  return Iterator.from(sessions).reduce<number>(
    (min, { ttlMs }) => Math.min(min, ttlMs / 2 || min),
    holdMaxMs,
  );
}

function joined(...all: readonly Findings[]): Findings {
  return {
    obstacles: [...new Set(all.flatMap((each) => each.obstacles))],
    losses: all.flatMap((each) => each.losses),
  };
}

function assertAccepted(action: string, all: readonly Findings[], accept: readonly string[]): void {
  const obstacles = all.flatMap((each) => each.obstacles);
  const losses = all.flatMap((each) => each.losses).filter(({ name }) => !accept.includes(name));
  if (obstacles.length > 0) throw refused(action, obstacles);
  if (losses.length === 0) return;
  const names = [...new Set(losses.map(({ name }) => shellWord(name)))].join(" ");
  const texts = losses.map(({ text }) => text);
  throw refused(action, texts, `; review the losses with --dry-run, and confirm with --accept ${names}`);
}

function refused(action: string, [first, ...more]: readonly string[], advice = ""): FabricError {
  const rest = more.length > 0 ? ` (and ${more.length} more)` : "";
  return refusal(`${action}: ${first}${rest}${advice}`);
}

function changedMeanwhile(what: string): FabricError {
  return new FabricError("MOVE_ABORTED", `${what} changed while all hosts held their requests`, {
    fix: "find the client that writes past the agents, such as one of another datacenter",
    details: { mayPass: true },
  });
}
