/**
 * The facts that a server must collect all the time, because they have a beginning: its own rows, the other servers, the
 * members of the store, and the nodes that do not serve. It also tells its agents about the redundancy and its time.
 *
 * Cost: one pass over the nodes every `reportEveryMs`, which parses the reports that have changed.
 */
import * as z from "zod";
import { type ComponentStatus, statusRow } from "../../../api/index.ts";
import { type Clock, every, type Timer } from "../../../base/clock/index.ts";
import { type Problem, wordsOf } from "../../../base/problems/index.ts";
import { previousCapabilities } from "../../../control/index.ts";
import type { RegistryReads, ServerRecord } from "../../../registry/index.ts";
import { reportLimits } from "../../process/limits.ts";
import { type ClockReading, clockReader } from "../../process/status/clocks.ts";
import { RowWatch } from "../../process/status/row-watch.ts";
import { publicAddressesRow, statusShare } from "../../process/status/shares.ts";
import type { SettingValues } from "../shared-settings.ts";
import type { MemberWatch } from "./member-watch.ts";
import { NodeAbsences, type NodePresence } from "./node-absences.ts";
import { endedShape, endedShare, type NodeReports } from "./node-reports.ts";
import { directoryOf } from "./server-directory.ts";
import type { ServerRoster } from "./server-roster.ts";
import { isLost, isPair, type WatchedStore } from "./watched-store.ts";

const anyContent = z.object({});

/** `engine`, `isReplicated` and `members` are read at each use, because the store can move. */
export interface ServerWatchOptions {
  readonly engine: string;
  /** True if the servers run the etcd themselves. */
  readonly isReplicated?: boolean;
  /** Returns a recommended change of the store that is no problem. */
  readonly storeAdvice?: () => string | undefined;
  readonly registry: Pick<RegistryReads, "nodes" | "liveness" | "servers" | "contact">;
  readonly roster: ServerRoster;
  readonly reports: Pick<NodeReports, "share">;
  /** Undefined for an embedded store. */
  readonly members: MemberWatch | undefined;
  readonly rows: () => Promise<readonly ComponentStatus[]>;
  readonly reportToAgents: (json: string) => void;
  readonly clock: Clock;
}

export class ServerWatch {
  readonly roster: ServerRoster;
  readonly absences: NodeAbsences;
  readonly #options: ServerWatchOptions;
  readonly #rows = new RowWatch();
  readonly #readClock: () => ClockReading;
  #publicAddresses: ComponentStatus | undefined;
  #timer: Timer | undefined;
  #writing: Promise<void> | undefined;

  constructor(options: ServerWatchOptions) {
    this.#options = options;
    this.roster = options.roster;
    this.#readClock = clockReader(options.clock);
    this.absences = new NodeAbsences(options.members === undefined);
  }

  start(): void {
    this.#noteAbsences();
    this.#timer = every(reportLimits.reportEveryMs, this.#options.clock, () => this.#update());
  }

  /** Adds this server to the expected ones. Never rejects. */
  async join(self: ServerRecord, settings?: SettingValues): Promise<void> {
    await this.roster.join(self, settings);
    this.#reportToAgents();
  }

  /** Returns the live nodes whose first report is overdue. */
  overdueNodes(): ReadonlySet<string> {
    const nowMs = this.#options.clock.wallMs();
    const overdue = this.#presences().filter((node) => this.absences.isOverdue(node, nowMs));
    return new Set(overdue.map(({ name }) => name));
  }

  store(): WatchedStore {
    const { engine, isReplicated, registry, members: watch } = this.#options;
    const members = watch?.members ?? [];
    // The etcd of the servers has two voters only during a change.
    const isDegraded = members.some(isLost) || (!isReplicated && isPair(members));
    const whileFollowing = isDegraded ? "degraded" : "ok";
    const state = registry.contact().following ? whileFollowing : "lost";
    const advice = this.#options.storeAdvice?.();
    return { engine, state, members, ...(isReplicated && { isReplicated }), ...(advice && { advice }) };
  }

  /** The row `redundancy`; undefined with an embedded store, which has none to lose. */
  redundancy(): ComponentStatus | undefined {
    if (!this.#options.members) return undefined;
    const { engine, state, members } = this.store();
    const servers = this.roster.list();
    const present = servers.filter((server) => server.state === "present").length;
    const having = (wanted: string) => members.filter((member) => member.state === wanted).length;
    const known = state === "lost" ? undefined : servers.length;
    const ofStore = {
      engine,
      members: members.length,
      answering: having("answering"),
      unasked: having("unobserved"),
    };
    const reduced: Problem = { code: "redundancy-reduced", facts: { present, servers: known, ...ofStore } };
    const isWhole = state === "ok" && present === servers.length;
    return statusRow("redundancy", isWhole ? [] : [reduced], { ok: wordsOf(reduced).summary });
  }

  close(): void {
    this.#timer?.cancel();
  }

  async #update(): Promise<void> {
    const { rows, clock } = this.#options;
    this.#noteAbsences();
    const own = (await rows()).filter(({ name }) => name !== "redundancy");
    this.#publicAddresses = own.find(({ name }) => name === publicAddressesRow);
    const failing = this.#rows.update(own, clock.wallMs());
    // A write can wait for seconds just when the other facts matter.
    this.#writing ??= this.roster.update(failing).finally(() => {
      this.#writing = undefined;
    });
    this.#reportToAgents();
  }

  #noteAbsences(): void {
    const { registry, clock } = this.#options;
    if (!registry.contact().following) this.absences.missStore(clock.wallMs());
    this.absences.update(this.#presences(), clock.wallMs());
  }

  #presences(): NodePresence[] {
    const { registry, reports } = this.#options;
    // Otherwise a node may have sent a report that this server cannot know.
    const getsReports = registry.contact().following;
    return registry.nodes().flatMap(({ name, fabric }) => {
      if (!fabric) return [];
      const hasReported = reports.share(name, statusShare, anyContent)?.isCurrent;
      const owesReport = !hasReported && getsReports;
      const hasLeft = hasReported === true && reports.share(name, endedShare, endedShape) !== undefined;
      return { name, liveSince: registry.liveness(name)?.revision, owesReport, hasLeft };
    });
  }

  #reportToAgents(): void {
    const { registry, reportToAgents } = this.#options;
    const servers = registry
      .servers()
      .map(({ name, version }) => ({ name, version, capabilities: previousCapabilities }));
    reportToAgents(
      JSON.stringify({
        servers,
        directory: directoryOf(this.roster.advertised()),
        redundancy: forAgents(this.redundancy()),
        publicAddresses: forAgents(this.#publicAddresses),
        clock: this.#readClock(),
      }),
    );
  }
}

function forAgents(row: ComponentStatus | undefined) {
  return row && { state: row.state, summary: row.summary, problems: row.problems?.slice(0, 1) };
}
