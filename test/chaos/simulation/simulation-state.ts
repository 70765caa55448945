/**
 * State shared by the whole simulation: the seed, scheduler, network, store and machines, and the reports of
 * all components.
 */
import type { ControlServerLimits } from "../../../control/index.ts";
import { MemoryStore } from "../../../store/index.ts";
import { Machine } from "./life.ts";
import { Network } from "./network.ts";
import { Owners } from "./owners.ts";
import { Random } from "./random.ts";
import { Scheduler } from "./scheduler.ts";
import { storeName } from "./store-link.ts";
import { Trace } from "./trace.ts";
import { Truth } from "./truth.ts";
import { Violation } from "./violation.ts";

/** Bugs that tests plant to prove that the simulation finds them. None is a switch in the product. */
export const plantedBugs = [
  "no fence",
  "early reclaim",
  "blind return",
  "unconfirmed journal",
  "no witness",
  "false owner",
  "no concession",
  "endless rules",
  "renewal needs the disk",
  "no quarantine",
  "no fsync",
  "late resume",
  "no lease",
  "forgotten entry",
] as const;
export type PlantedBug = (typeof plantedBugs)[number];

/** The time scale: minutes with shortened leases, or days with the lease durations of a real fabric. */
export interface Pace {
  readonly name: "minutes" | "days";
  /** The lease while the fabric has no setting. */
  readonly reclaimAfterMs: number;
  /** The lengths that the operator may set. */
  readonly ordinaryMs: readonly number[];
  readonly ephemeralMs: readonly number[];
  /** Overrides of the server defaults. */
  readonly server: Partial<ControlServerLimits>;
  /** Time steps: frequent, occasional and rare. */
  readonly waitsMs: readonly (readonly [number, number])[];
  /** During a long wait: the size of each time step, and the amount of work per step. */
  readonly strideMs: number;
  readonly pointsPerStride: number;
  /** Time that passes per slice of work, chosen so that some requests finish before their timeout. */
  readonly sliceMs: number;
}

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;

const paces: Readonly<Record<Pace["name"], Pace>> = {
  minutes: {
    name: "minutes",
    reclaimAfterMs: 240_000,
    ordinaryMs: [60_000, 180_000, 300_000],
    ephemeralMs: [20_000, 90_000],
    // As on a server with many agents, where heartbeats are slowest and silence takes longest to detect.
    server: { heartbeatMinMs: 2000 },
    waitsMs: [
      [10, 500],
      [500, 5000],
      [5000, 40_000],
      [200_000, 330_000],
    ],
    strideMs: 5000,
    pointsPerStride: 40,
    sliceMs: 0,
  },
  days: {
    name: "days",
    reclaimAfterMs: 24 * hourMs,
    ordinaryMs: [12 * hourMs, 23 * hourMs, 14 * 24 * hourMs],
    ephemeralMs: [4 * hourMs],
    server: { heartbeatIntervalMs: 10 * minuteMs, deadAfterMs: 30 * minuteMs, liveTtlMs: 50 * minuteMs },
    waitsMs: [
      [10, 500],
      [500, 10_000],
      [minuteMs, 4 * hourMs],
      [20 * hourMs, 27 * hourMs],
    ],
    strideMs: 15 * minuteMs,
    pointsPerStride: 60,
    sliceMs: 20,
  },
};
/** Share of seeds that use the time scale of days. */
const daysChance = 0.05;

/** Something that may happen next. */
export interface Action {
  /**
   * The weights of workload actions and faults vary by seed. Repairs are always enabled; a time action ends
   * within its step.
   */
  readonly kind: "addresses" | "services" | "keys" | "fault" | "repair" | "time";
  readonly weight: number;
  /** Returns the work that it starts, which continues at scheduling points. */
  readonly run: () => Promise<void> | void;
}

const pointsPerSlice = 8;
/** Size of the store's history: deliberately too small for a watch after a long partition. */
const historyEventsMax = 60;

export class Simulation {
  readonly random: Random;
  readonly trace = new Trace();
  readonly scheduler: Scheduler;
  readonly network: Network;
  readonly bug: PlantedBug | undefined;
  readonly pace: Pace;
  readonly storeMachine = new Machine(storeName, 1);
  readonly store: MemoryStore;
  readonly truth: Truth;
  readonly owners: Owners;
  readonly servers: readonly Machine[];
  readonly nodes: readonly Machine[];
  /** Names of the nodes with the lease of ephemeral nodes. */
  readonly ephemeral: readonly string[];
  /** The last release of each address. */
  readonly releases = new Map<
    string,
    { readonly node: string; readonly epoch: number; readonly atMs: number }
  >();
  #violation: Violation | undefined;

  constructor(seed: number, bug?: PlantedBug, pace?: Pace["name"]) {
    this.bug = bug;
    this.random = new Random(seed);
    const isDays = this.random.chance(daysChance);
    this.pace = paces[pace ?? (isDays ? "days" : "minutes")];
    this.scheduler = new Scheduler(this.random, this.trace);
    this.network = new Network(this.scheduler, this.random);
    let ids = 0;
    this.store = new MemoryStore({
      clock: this.storeMachine.clock,
      newId: () => `id${ids++}`,
      limits: { historyEventsMax },
    });
    this.truth = Truth.follow(this.store);
    this.owners = new Owners(this.truth);
    const rate = () => 0.97 + this.random.next() * 0.06;
    this.servers = ["s0", "s1"].map((name) => new Machine(name, rate()));
    this.nodes = ["n0", "n1", "n2"].map((name) => new Machine(name, rate()));
    this.ephemeral = this.random.pick([[], ["n2"], ["n1", "n2"]]);
  }

  get machines(): readonly Machine[] {
    return [...this.servers, ...this.nodes];
  }

  /** The first violation found. */
  get violation(): Violation | undefined {
    return this.#violation;
  }

  broken(message: string): void {
    this.#violation ??= new Violation(message);
  }

  /** Starts background work. It may fail, but must not violate an invariant. */
  start(work: Promise<unknown>): void {
    work.catch((error: unknown) => {
      if (error instanceof Violation) this.#violation ??= error;
      else if (isProgramError(error)) this.broken(`a program error: ${error.stack}`);
    });
  }

  /** Releases up to the given number of points, checking after each. */
  async work(points: number, look?: () => Promise<void>): Promise<void> {
    for (let i = 0; i < points && !this.#violation; i++) {
      if (this.pace.sliceMs > 0 && i % pointsPerSlice === 0) await this.advance(this.pace.sliceMs);
      if (!(await this.scheduler.passOne())) return;
      await look?.();
    }
  }

  /** Advances every machine's clock at its own rate. */
  async advance(ms: number): Promise<void> {
    for (const machine of [this.storeMachine, ...this.machines]) await machine.advance(ms);
  }
}

export function isProgramError(error: unknown): error is Error {
  return error instanceof TypeError || error instanceof RangeError || error instanceof ReferenceError;
}
