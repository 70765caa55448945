/**
 * Chooses the gateway of one route from the answers to its probes. Pure; the caller runs the rounds.
 *
 * - A node never leaves a gateway that works, because every change ends its connections.
 * - A node without a gateway joins the one that other nodes use, or else takes the first that answers. So the nodes agree without
 *   a server, and a connection keeps its gateway when its path moves to a relay.
 * - An impaired gateway is used only while no other answers soundly, because the diagnosis may be wrong for the packets that matter.
 *
 * Rounds are counted instead of time, so a stall of this node fails no gateway.
 */
import { routeLimits } from "../limits.ts";

const {
  steadyRounds,
  gatewaySuspectProbes,
  gatewayMissesMax,
  newGatewayMissesMax,
  recoveryRounds,
  impairedAnswersMax,
  farewellRounds,
} = routeLimits;

/** `in use`: sound, and other nodes use it. `impaired`: the gateway answers, but is known to lose some of the route's packets. */
export type Answer = "in use" | "sound" | "impaired" | "none";

export interface Round {
  /** The gateways to probe, once per probe. */
  readonly probes: readonly string[];
  /** The gateways to tell that this node uses another. */
  readonly farewells: readonly string[];
}

interface Health {
  /** Rounds since its last answer. */
  silentRounds: number;
  hasAnswered: boolean;
  /** Impaired answers since its last sound one. */
  impairedAnswers: number;
  /** Its last answer was `in use`. */
  isInUse: boolean;
  /** Rounds for which it has been a working spare. */
  spareRounds: number;
}

export class GatewayChoice {
  /** In the order in which they are tried. */
  #gateways = new Map<string, Health>();
  #chosen: string | undefined;
  #preferred: string | undefined;
  /** Rounds without a choice, and those since the first answer. */
  readonly #waited = { rounds: 0, answeredRounds: 0 };
  #graceRounds = 0;
  #breaks = 0;

  /** `chosen` is a gateway through which connections may be open. `preferred` was that before a reboot; the other nodes may have moved on. */
  constructor(chosen?: string, preferred?: string) {
    this.#chosen = chosen;
    this.#preferred = preferred;
  }

  /** Stays the same while no gateway answers, because packets may still pass where probes do not. Undefined before the choice. */
  get chosen(): string | undefined {
    return this.#chosen;
  }

  /** The gateway to send to. */
  get current(): string | undefined {
    return this.#chosen ?? this.#preferred ?? this.#gateways.keys().next().value;
  }

  /** True while the answers for the first choice are worth waiting for. */
  get isDue(): boolean {
    return !this.#chosen && this.#gateways.size > 0 && this.#waited.rounds <= gatewayMissesMax;
  }

  /** Counts the events that may have cost connections: changes of the gateway, its returns from silence, and its reports of a loss. */
  get breaks(): number {
    return this.#breaks;
  }

  /** The gateways that are known not to answer. */
  get failed(): string[] {
    return [...this.#gateways].filter(([, health]) => hasFailed(health)).map(([name]) => name);
  }

  /** True if the current gateway has not answered lately. */
  get isSilent(): boolean {
    const health = this.#gateways.get(this.current ?? "");
    return health === undefined || isSilent(health);
  }

  /** Replaces the gateways. Those that remain keep their state. */
  follow(names: readonly string[]): void {
    const fresh = (): Health => ({
      silentRounds: steadyRounds - 1,
      hasAnswered: false,
      impairedAnswers: 0,
      isInUse: false,
      spareRounds: 0,
    });
    this.#gateways = new Map(names.map((name) => [name, this.#gateways.get(name) ?? fresh()]));
    if (!this.#gateways.has(this.#preferred ?? "")) this.#preferred = undefined;
    if (this.#chosen ? !names.includes(this.#chosen) : names.length === 1)
      this.#take(this.#best() ?? names[0]);
  }

  /** The chosen gateway has reported a loss of connections. */
  noteLoss(): void {
    this.#breaks++;
  }

  /** Moves to another gateway if that is in use. Call it only while no connection depends on the choice. */
  rejoin(): void {
    const next = this.#first((health) => health.isInUse && isFresh(health));
    if (next) this.#take(next);
  }

  /** Ends a round, and returns what to send in the next one. */
  round(answerOf: (gateway: string) => Answer): Round {
    for (const [name, health] of this.#gateways) {
      const answer = answerOf(name);
      if (answer === "none") {
        health.silentRounds++;
        continue;
      }
      health.isInUse = answer === "in use";
      if (name === this.#chosen && hasFailed(health)) this.#breaks++;
      health.impairedAnswers = answer === "impaired" ? health.impairedAnswers + 1 : 0;
      health.silentRounds = 0;
      health.hasAnswered = true;
    }
    const current = this.#gateways.get(this.#chosen ?? "");
    if (current) this.#failOver(current);
    else this.#join();
    return {
      probes: [...this.#gateways].flatMap(([name, health]) => Array<string>(probesFor(health)).fill(name)),
      farewells: this.#farewells(),
    };
  }

  #join(): void {
    const all = [...this.#gateways.values()];
    this.#waited.rounds++;
    if (all.some(({ hasAnswered }) => hasAnswered)) this.#waited.answeredRounds++;
    const preferred = this.#gateways.get(this.#preferred ?? "");
    const isComplete =
      all.every(works) || this.#waited.answeredRounds > (preferred ? recoveryRounds : gatewayMissesMax);
    const inUse = preferred?.isInUse ? this.#preferred : this.#first((each) => each.isInUse && works(each));
    const best = preferred && works(preferred) ? this.#preferred : this.#best();
    const next = inUse ?? (isComplete ? best : undefined);
    if (next) this.#take(next);
  }

  /** When this node's own link fails or returns, its gateways do not all fall silent or answer in the same round. */
  #failOver(current: Health): void {
    if (this.#gateways.values().every(isSilent)) this.#graceRounds = recoveryRounds;
    else this.#graceRounds = isSilent(current) ? this.#graceRounds - 1 : 0;
    const next = this.#first(isSilent(current) ? isFresh : (each) => isFresh(each) && isSound(each));
    const isLost = isSilent(current) ? this.#graceRounds <= 0 : current.impairedAnswers > impairedAnswersMax;
    if (next && isLost) this.#take(next);
  }

  #best(): string | undefined {
    return this.#first(works);
  }

  /** Prefers a sound gateway. */
  #first(isFit: (health: Health) => boolean): string | undefined {
    const fit = [...this.#gateways].filter(([, health]) => isFit(health));
    return (fit.find(([, health]) => isSound(health)) ?? fit[0])?.[0];
  }

  #take(next: string | undefined): void {
    const previous = this.current;
    this.#chosen = next;
    this.#preferred = undefined;
    if (next !== previous) this.#breaks++;
  }

  /**
   * Every spare gets farewells for ever, so neither a restart nor a lost packet leaves a debt. While the chosen gateway is impaired,
   * a relay may be sending this node's packets to a spare.
   */
  #farewells(): string[] {
    const current = this.#gateways.get(this.#chosen ?? "");
    const isSettled = current && works(current) && isSound(current);
    for (const health of this.#gateways.values())
      health.spareRounds = isSettled && health !== current && works(health) ? health.spareRounds + 1 : 0;
    return [...this.#gateways].flatMap(([name, each]) =>
      each.spareRounds % farewellRounds === 1 ? name : [],
    );
  }
}

function isSilent({ silentRounds }: Health): boolean {
  return silentRounds > gatewayMissesMax;
}

function isSound({ impairedAnswers }: Health): boolean {
  return impairedAnswers === 0;
}

function works(health: Health): boolean {
  return health.hasAnswered && !isSilent(health);
}

/** True if it has answered its last probe. */
function isFresh({ hasAnswered, silentRounds }: Health): boolean {
  return hasAnswered && silentRounds < steadyRounds;
}

function hasFailed(health: Health): boolean {
  return health.hasAnswered ? isSilent(health) : health.silentRounds > newGatewayMissesMax;
}

function probesFor(health: Health): number {
  if (health.silentRounds >= steadyRounds && !isSilent(health)) return gatewaySuspectProbes;
  return health.silentRounds % steadyRounds === steadyRounds - 1 ? 1 : 0;
}
