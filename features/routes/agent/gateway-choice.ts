/**
 * Chooses the gateway of one route from the answers to its probes. Pure; the caller runs the rounds.
 *
 * The first gateway that answers is used. One that has failed gets its place back only after `returnRounds` of answers, because
 * every change ends the open connections. Rounds are counted instead of time, so a stall of this node fails no gateway.
 *
 * An impaired gateway is used only while no other answers soundly, because the diagnosis may be wrong for the packets that matter.
 */
import { routeLimits } from "../limits.ts";

const {
  steadyRounds,
  gatewaySuspectProbes,
  gatewayMissesMax,
  newGatewayMissesMax,
  returnRounds,
  impairedAnswersMax,
} = routeLimits;

/** `impaired`: the gateway answers, but is known to lose some of the route's packets. */
export type Answer = "sound" | "impaired" | "none";

interface Health {
  /** Rounds since its last answer. */
  silentRounds: number;
  hasAnswered: boolean;
  /** Impaired answers since its last sound one. */
  impairedAnswers: number;
  /** Rounds of answers that it still owes after a failure. */
  owedRounds: number;
}

export class GatewayChoice {
  /** In the order of preference. */
  #gateways = new Map<string, Health>();
  #chosen: string | undefined;

  /** `chosen` is the gateway of the previous process, whose connections go on. */
  constructor(chosen?: string) {
    this.#chosen = chosen;
  }

  /** Stays the same while no gateway answers, because packets may still pass where probes do not. */
  get chosen(): string | undefined {
    return this.#chosen;
  }

  /** The gateways that are known not to answer. */
  get failed(): string[] {
    return [...this.#gateways].filter(([, health]) => hasFailed(health)).map(([name]) => name);
  }

  /** True if the chosen gateway has answered lately. */
  get isConfirmed(): boolean {
    const health = this.#gateways.get(this.#chosen ?? "");
    return health !== undefined && works(health);
  }

  /** True if its last answer was also sound. */
  get isSound(): boolean {
    return this.isConfirmed && this.#gateways.get(this.#chosen ?? "")?.impairedAnswers === 0;
  }

  /** Replaces the gateways. Those that remain keep their state. */
  follow(names: readonly string[]): void {
    const fresh = (): Health => ({
      silentRounds: steadyRounds - 1,
      hasAnswered: false,
      impairedAnswers: 0,
      owedRounds: 0,
    });
    this.#gateways = new Map(names.map((name) => [name, this.#gateways.get(name) ?? fresh()]));
    this.#choose();
  }

  /** Ends a round, and returns the gateways to probe in the next one, once per probe. */
  round(answerOf: (gateway: string) => Answer): string[] {
    for (const [name, health] of this.#gateways) {
      const answer = answerOf(name);
      const isAnswered = answer !== "none";
      if (isAnswered) health.impairedAnswers = answer === "sound" ? 0 : health.impairedAnswers + 1;
      health.silentRounds = isAnswered ? 0 : health.silentRounds + 1;
      health.hasAnswered ||= isAnswered;
      health.owedRounds =
        hasFailed(health) || isImpaired(health) ? returnRounds : Math.max(0, health.owedRounds - 1);
    }
    this.#choose();
    return [...this.#gateways].flatMap(([name, health]) => Array<string>(probesFor(health)).fill(name));
  }

  #choose(): void {
    const current = this.#gateways.get(this.#chosen ?? "");
    const hasSound = this.#gateways.values().some((each) => works(each) && each.impairedAnswers === 0);
    const isPassedOver = (health: Health) => hasSound && isImpaired(health);
    const isKept = current !== undefined && !isSilent(current) && !isPassedOver(current);
    for (const [name, health] of this.#gateways) {
      if (isKept && health === current) return;
      const isWorthChange = !isKept || (health.owedRounds === 0 && health.impairedAnswers === 0);
      if (!works(health) || isPassedOver(health) || !isWorthChange) continue;
      this.#chosen = name;
      return;
    }
    if (!current) [this.#chosen] = this.#gateways.keys();
  }
}

function isSilent({ silentRounds }: Health): boolean {
  return silentRounds > gatewayMissesMax;
}

function isImpaired({ impairedAnswers }: Health): boolean {
  return impairedAnswers > impairedAnswersMax;
}

function works(health: Health): boolean {
  return health.hasAnswered && !isSilent(health);
}

function hasFailed(health: Health): boolean {
  return health.hasAnswered ? isSilent(health) : health.silentRounds > newGatewayMissesMax;
}

function probesFor(health: Health): number {
  if (health.silentRounds >= steadyRounds && !isSilent(health)) return gatewaySuspectProbes;
  return health.silentRounds % steadyRounds === steadyRounds - 1 ? 1 : 0;
}
