/** Schedules the work on a node's flows: the reviews, the ends of departed and broken connections, and the prompts. */
import { type Cidr, isWithin } from "../../../base/addr/index.ts";
import type { Runner } from "../../../base/clock/index.ts";
import type { SynSegment } from "../../../kernel/index.ts";
import { routeLimits } from "../limits.ts";
import type { Sources } from "./followed-routes.ts";
import type { FlowOwners } from "./judge-flow.ts";
import type { RoundResult } from "./node-gateways.ts";
import { type LostClient, Prompts } from "./prompts.ts";
import { type Departure, RouteFlows } from "./route-flows.ts";
import type { Routing } from "./routing.ts";

export interface FlowTaskOptions {
  runner(action: string, pass: () => unknown): Runner;
  owners(): FlowOwners;
  /** Returns the routing that the kernel has. */
  routing(): Routing | undefined;
  /** Resolves to true when the kernel and WireGuard have the desired routing. */
  settled(): Promise<boolean>;
  send(segment: SynSegment): void;
  report(losses: readonly LostClient[]): void;
  onReview(busy: ReadonlySet<Cidr>): void;
}

/** Reviews take about 2% of the time at most, but a stall of the process does not put the next one off for long. */
const pausePerReview = 50;
const pauseMaxMs = 60_000;
/** The interval of prompts, and that of reviews while a firewall sends clients away. */
const shortPauseMs = 1000;

export class FlowTasks {
  readonly flows: RouteFlows;
  readonly reviewer: Runner;
  readonly #sources: Sources;
  readonly #options: FlowTaskOptions;
  readonly #prompts: Prompts;
  readonly #notifier: Runner;
  readonly #broken = new Set<Cidr>();
  #departures: readonly Departure[] = [];

  constructor(sources: Sources, options: FlowTaskOptions) {
    const { runner, owners } = options;
    this.#sources = sources;
    this.#options = options;
    this.reviewer = runner("read the flows to routed ranges", () => this.#review());
    this.#notifier = runner("reset the connections that have lost their gateway", () => this.#notify());
    const prompts = new Prompts({
      ...sources,
      ...options,
      isLocal: (ip) => owners().hostAddresses.has(ip) || isWithin(owners().blocks, ip),
    });
    this.#prompts = prompts;
    this.flows = new RouteFlows({
      ...sources,
      prompts,
      owners,
      prompt: (...owed) => {
        prompts.add(...owed);
        this.#notifier.requestIn(1);
      },
    });
  }

  /** Takes the result of a round of probes. A farewell that a busy node drops is repeated. */
  follow({ departures, broken }: RoundResult): void {
    const left = this.flows.withConnections(departures);
    if (left.length > 0) this.#departures = left;
    for (const range of broken) this.#broken.add(range);
    if (left.length + broken.length > 0) this.#notifier.requestIn(1);
  }

  /** A last review lets the next process reset every server after an orderly reboot. */
  async close(): Promise<void> {
    await this.#notifier.close();
    this.reviewer.request();
    await this.reviewer.caughtUp();
    await this.reviewer.close();
  }

  async #review(): Promise<void> {
    const { clock } = this.#sources;
    const routing = this.#options.routing();
    const beganMs = clock.monotonicMs();
    const busy = await this.flows.review(routing);
    if (routing) this.#options.onReview(busy);
    const pauseMs = this.flows.blocked.length > 0 ? shortPauseMs : routeLimits.flowReadMs;
    const sparingMs = Math.min((clock.monotonicMs() - beganMs) * pausePerReview, pauseMaxMs);
    if (routing || !this.#prompts.isEmpty) this.reviewer.requestIn(Math.max(pauseMs, sparingMs));
  }

  async #notify(): Promise<void> {
    const departures = this.#departures;
    this.#departures = [];
    if (departures.length > 0) await this.flows.endDeparted(departures);
    if (!(await this.#options.settled())) return this.#notifier.requestIn(routeLimits.gatewayRoundMs);
    const routing = this.#options.routing();
    const broken = [...this.#broken];
    this.#broken.clear();
    if (routing && broken.length > 0) await this.flows.promptClients(routing, broken);
    await this.#prompts.send(routing);
    if (!this.#prompts.isEmpty) this.#notifier.requestIn(shortPauseMs);
  }
}
