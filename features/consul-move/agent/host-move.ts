/**
 * Keeps this host in the stage that the servers have recorded. Each pass reads the order, and then carries it out.
 *
 * Always holds: the hold is on the disk before the host confirms it, and only an order of a later round ends it. A host that
 * reaches no server therefore stays where it is, and never guesses.
 */
import { existsSync, rmSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import type { ComponentStatus } from "../../../api/index.ts";
import { type Clock, Runner } from "../../../base/clock/index.ts";
import { FabricError, faultOf, messageOf } from "../../../base/errors/index.ts";
import type { Log } from "../../../daemon/process/index.ts";
import { type ConsulSettings, readSettings } from "../host/consul-settings.ts";
import { consulProcess, findUnit, replaceUnit } from "../host/consul-unit.ts";
import { readLosses } from "../host/examine-consul.ts";
import type { LocalConsul } from "../host/local-consul.ts";
import type { MoveFiles, Progress } from "../host/move-files.ts";
import { consulMoveLimits } from "../limits.ts";
import { type HostReport, isAhead, isHeld, type Loss, loss, type Order, type Question } from "../messages.ts";
import { askNextHost, compareSides, listenersOf } from "./compare-sides.ts";
import { ConsulHeartbeats } from "./consul-heartbeats.ts";
import { readRegistrations, unpublished } from "./consul-registrations.ts";
import type { Gate } from "./gate.ts";
import { failingOnlyHere, type OwnRegistrations, planImport } from "./import-registrations.ts";
import { moveRow } from "./move-row.ts";
import type { Redirect } from "./redirect.ts";
import { filesDigest, planReturn } from "./return-registrations.ts";

/** The round in which the first import copies. */
const firstRound = 1;
const { followEveryMs, heldFollowEveryMs, holdMaxMs, holdGraceMs, orderWaitMs, findingsMax } =
  consulMoveLimits;

export interface HostMoveOptions {
  readonly clock: Clock;
  readonly log: Log;
  readonly files: MoveFiles;
  readonly settings: ConsulSettings;
  readonly servicesDir: string;
  readonly consul: () => LocalConsul;
  readonly gate: Gate;
  readonly redirect: Redirect;
  readonly registrations: OwnRegistrations;
  /** Resolves when the servers have this node's registrations, and DNS has the rights of its token. */
  readonly flush: () => Promise<unknown>;
  /** Returns undefined if no server answers in time. */
  readonly readOrder: () => Promise<Order | undefined>;
  /** Gives this agent the token that Consul's agent now has for requests without one. */
  readonly copyDefaultToken: () => Promise<void>;
  readonly hasConsulsDefaultToken: () => Promise<boolean>;
  /** Returns true if DNS may read every service and node. */
  readonly resolvesAll: () => boolean;
  /** Listens on Consul's addresses. It can be repeated after a failure. */
  readonly takePorts: () => Promise<void>;
}

export class HostMove {
  readonly #options: HostMoveOptions;
  readonly #runner: Runner;
  readonly #heartbeats: Runner;
  #progress: Progress;
  #order: Order | undefined;
  #orderedAtMs: number;
  /** The round whose order is carried out. */
  #doneRound: number | undefined;
  #failure: unknown;
  #heldUntilMs = 0;
  #copiedAtMs = Number.NEGATIVE_INFINITY;
  /** The obstacles of the last copy, and those that the one before had too. A change in Consul can cause a single one. */
  #obstacles = { last: [] as readonly string[], lasting: [] as readonly string[] };

  constructor(options: HostMoveOptions) {
    this.#options = options;
    this.#progress = options.files.progress();
    this.#orderedAtMs = options.clock.monotonicMs();
    this.#setGate(holdMaxMs);
    const { consul, registrations, clock } = options;
    const heartbeats = new ConsulHeartbeats(registrations, clock);
    this.#heartbeats = new Runner({
      action: "pass heartbeats on to Consul",
      clock,
      // The operator stops Consul at some time.
      pass: () => heartbeats.send(consul(), this.#progress.copied).catch(() => undefined),
    });
    this.#runner = new Runner({
      action: "follow the move from Consul",
      clock,
      intervalMs: followEveryMs,
      hasOwnStatus: true,
      pass: () => this.#pass(),
      onFailure: (error) => {
        if (messageOf(error) !== messageOf(this.#failure))
          options.log.warn({ error }, "follow the move from Consul");
        this.#failure = error;
      },
    });
  }

  /** True once this host has seen the first import. */
  get isImported(): boolean {
    return this.#progress.round > firstRound;
  }

  catchUp(): void {
    this.#runner.request();
  }

  close(): Promise<void> {
    this.#heartbeats.stop();
    return this.#runner.close();
  }

  async report(question: Question): Promise<HostReport> {
    const { wants } = question;
    const { consul, settings, clock } = this.#options;
    this.#runner.request();
    await this.#runner.caughtUp();
    const { stage, round } = this.#progress;
    const why = this.#failure === undefined ? "it has not finished yet" : messageOf(this.#failure);
    const pending = this.#doneRound === round ? undefined : why;
    return {
      stage,
      round,
      pending,
      comparison:
        wants === "comparison" ? await compareSides(consul(), settings, question, clock) : undefined,
      ofNext: wants === "next" ? await askNextHost(consul(), settings, question) : undefined,
      survey: wants === "survey" && stage !== "finished" ? await this.#survey() : undefined,
    };
  }

  row(): ComponentStatus {
    const { clock } = this.#options;
    return moveRow({
      ...this.#progress,
      wasAborted: this.#order?.wasAborted ?? false,
      isOverdue: clock.monotonicMs() > this.#heldUntilMs,
      isAhead: this.#order !== undefined && isAhead(this.#progress, this.#order),
      failure: this.#failure === undefined ? undefined : faultOf(this.#failure),
      obstacles: this.#progress.stage === "beside" ? this.#obstacles.lasting : [],
    });
  }

  async #pass(): Promise<void> {
    const { redirect, readOrder, clock } = this.#options;
    try {
      await redirect.restore();
      if (this.#progress.stage === "finished" && this.#doneRound === this.#progress.round) return;
      const order = await readOrder();
      this.#order = order ?? this.#order;
      if (order && !isAhead(this.#progress, order)) await this.#follow(order);
      if (order) this.#orderedAtMs = clock.monotonicMs();
      // No switch succeeds without this host's hold, so the host needs no order to end the redirect before it.
      else if (this.#progress.stage === "beside" && clock.monotonicMs() - this.#orderedAtMs > orderWaitMs)
        await this.#setRedirect(false);
      this.#failure = undefined;
    } finally {
      if (isHeld(this.#progress.stage)) this.#runner.requestIn(heldFollowEveryMs);
    }
  }

  async #follow(order: Order): Promise<void> {
    const { stage, round, holdMs } = order;
    const { gate, redirect, clock, flush } = this.#options;
    if (this.#progress.stage === "beside" && stage !== "beside" && stage !== "switching")
      await this.#joinLate(stage);
    if (round !== this.#progress.round) {
      this.#options.log.info({ stage, round }, "the move from Consul has a new order");
      this.#save({ stage, round });
      this.#setGate(holdMs);
      await redirect.restore();
    }
    const isNew = this.#doneRound !== round;
    if (stage === "beside") {
      const isDue = round > 0 && (isNew || clock.monotonicMs() - this.#copiedAtMs >= followEveryMs / 2);
      if (!order.isRedirected) {
        await this.#setRedirect(false);
        // The way out must not depend on Consul.
        this.#doneRound = round;
      }
      if (isDue) await this.#copy("import");
      if (isDue && isNew) await flush();
      if (order.isRedirected) await this.#setRedirect(true);
    } else if (isHeld(stage) && isNew) {
      await redirect.turnOn();
      while (!gate.isDrained) {
        if (clock.monotonicMs() > this.#heldUntilMs - holdGraceMs)
          throw stuck("a write is still in progress");
        await clock.sleep(1);
      }
      const [obstacle] = await this.#copy(stage === "switching" ? "import" : "return");
      if (obstacle) throw stuck(obstacle);
      await flush();
    } else if (stage === "switched") {
      await redirect.turnOn();
      this.#heartbeats.request();
    } else if (stage === "finished" && isNew) await this.#finish();
    this.#doneRound = round;
  }

  /** A host that was away during the switch brings its registrations, as far as its Consul still has them. */
  async #joinLate(stage: Order["stage"]): Promise<void> {
    if (stage !== "finished") await this.#setRedirect(true, () => this.#options.gate.hold(holdGraceMs));
    await this.#copy("import").catch(() => undefined);
  }

  #setGate(holdMs = 0): void {
    const { gate, redirect, clock } = this.#options;
    const { stage } = this.#progress;
    redirect.leadDns(stage !== "beside" && stage !== "switching");
    if (isHeld(stage)) {
      this.#heldUntilMs = clock.monotonicMs() + holdMs + holdGraceMs;
      gate.hold(holdMs + holdGraceMs);
    } else if (stage !== "beside") gate.open("heddle");
    else gate.open(redirect.isOn ? "consul" : "preview");
  }

  async #setRedirect(isOn: boolean, prepare = () => this.#options.gate.open("consul")): Promise<void> {
    const { gate, redirect } = this.#options;
    if (isOn) {
      prepare();
      return redirect.turnOn();
    }
    try {
      await redirect.turnOff(() => gate.drain());
    } finally {
      this.#setGate();
    }
  }

  /** Returns the obstacles. */
  async #copy(direction: "import" | "return"): Promise<readonly string[]> {
    const { clock } = this.#options;
    if (direction === "import") await this.#options.copyDefaultToken();
    // If this fails, the copy registers what Consul lacks.
    else if (this.#haveFilesChanged) await this.#options.consul().request("PUT", "/v1/agent/reload");
    const { plan } = await this.#plan(direction);
    const save = (subjects: readonly string[]) => {
      const digest = direction === "import" && { filesDigest: filesDigest(this.#options.registrations) };
      this.#save({ ...digest, copied: [...new Set(subjects)].sort() });
    };
    // Recorded first, so that a kill leaves no copy that is never removed.
    save([...this.#progress.copied, ...plan.copied]);
    const failures = await plan.carryOut();
    if (failures.length === 0) save(plan.copied);
    const last = [...plan.obstacles, ...failures];
    this.#obstacles = { last, lasting: last.filter((each) => this.#obstacles.last.includes(each)) };
    this.#copiedAtMs = clock.monotonicMs();
    return last;
  }

  /** A `consul reload` since the switch has reached Heddle. Consul needs one only then, because it also resets tokens. */
  get #haveFilesChanged(): boolean {
    return filesDigest(this.#options.registrations) !== this.#progress.filesDigest;
  }

  async #plan(direction: "import" | "return") {
    const { consul, settings, registrations } = this.#options;
    const found = await readRegistrations(consul(), settings.dataDir);
    const { copied } = this.#progress;
    if (direction === "import") return { found, plan: planImport(found, registrations, copied) };
    return { found, plan: await planReturn(consul(), settings.node, found, registrations, copied) };
  }

  async #survey(): Promise<NonNullable<HostReport["survey"]>> {
    const { consul, settings, servicesDir, registrations, resolvesAll } = this.#options;
    const isImport = this.#progress.stage === "beside";
    const [isConsulUp, hasLeader] = await Promise.all([consul().isListening(), consul().hasLeader()]);
    const ports = listenersOf(settings).map(({ protocol, port }) => ({ protocol, port }));
    const unit = await this.#findUnit(isConsulUp);
    const state = { isConsulUp, hasLeader, ports, unit, resolvesAll: resolvesAll() };
    try {
      const { plan, found } = await this.#plan(isImport ? "import" : "return");
      const now = await readSettings(consul());
      const obstacles = [...(isImport ? changedSettings(settings, now) : []), ...plan.obstacles];
      if (isImport) obstacles.push(...this.#obstacles.lasting.filter((each) => !obstacles.includes(each)));
      if (isImport && !consulProcess(now)) obstacles.push(notListening);
      const losses = isImport
        ? [
            ...(await readLosses(consul(), now, servicesDir)),
            ...plan.losses,
            ...failingOnlyHere(found, registrations),
            ...(await unpublished(consul(), now.node, found)),
          ]
        : [...plan.losses, ...(await this.#lostTokens())];
      const some = <T>(items: readonly T[]) => items.slice(0, findingsMax);
      // No name may be cut off, because each needs consent.
      const named = [...Map.groupBy(losses, ({ name }) => name).values()].flatMap(some);
      return {
        ...state,
        differences: [plan.services, plan.checks],
        obstacles: some(obstacles),
        losses: named,
      };
    } catch (error) {
      return { ...state, differences: [], obstacles: [messageOf(error)], losses: [] };
    }
  }

  /** Remembers the name, which a stopped Consul no longer shows. */
  async #findUnit(isConsulUp: boolean) {
    const unit = await findUnit(this.#options.settings, isConsulUp, this.#progress.unit);
    if (unit) this.#save({ unit: unit.name });
    return unit;
  }

  #save(change: Partial<Progress>): void {
    const progress = { ...this.#progress, ...change };
    if (!isDeepStrictEqual(progress, this.#progress)) this.#options.files.write("progress", progress);
    this.#progress = progress;
  }

  async #lostTokens(): Promise<Loss[]> {
    const { settings, hasConsulsDefaultToken } = this.#options;
    if (settings.acl === "off") return [];
    return [
      ...((await hasConsulsDefaultToken()) ? [] : [loss("default-token", changedToken)]),
      ...(this.#haveFilesChanged ? [loss("definition-files", changedFiles)] : []),
    ];
  }

  /** The mark comes last, because a start that finds it expects no redirect. */
  async #finish(): Promise<void> {
    const { files, settings, consul, clock, takePorts } = this.#options;
    if (existsSync(files.paths.finished)) return;
    const unit = await this.#findUnit(await consul().isListening());
    if (unit) {
      files.write("unit", unit.name);
      await replaceUnit(unit.name, settings);
      for (let tries = 0; tries < 20 && (await consul().isListening()); tries++) await clock.sleep(100);
    }
    await takePorts().catch((cause: unknown) => {
      throw new FabricError("MOVE_REFUSED", `take Consul's ports: ${faultOf(cause).summary}`, {
        fix: "stop the program that has them",
        cause,
      });
    });
    await this.#setRedirect(false);
    files.write("finished", "");
    rmSync(files.paths.access, { force: true });
  }
}

function changedSettings(before: ConsulSettings, now: ConsulSettings): string[] {
  const fields = Object.keys(before) as (keyof ConsulSettings)[];
  const changed = fields.filter((field) => !isDeepStrictEqual(before[field], now[field]));
  if (changed.length === 0) return [];
  return [
    `Consul's settings have changed since Heddle read them (${changed.join(", ")}); repeat the set-up of this host`,
  ];
}

const notListening =
  "Consul's process does not itself listen on this host, so clients could pass the redirect; run its container with --network host";

const changedToken =
  "the default token has changed since the switch, and Consul has the earlier one; set it again after the way back";

const changedFiles =
  "definition files have changed: Consul publishes their services only with a token, and its reload resets the agent's tokens that are not persisted";

function stuck(why: string): FabricError {
  return new FabricError("MOVE_ABORTED", `prepare the switch: ${why}`);
}
