/**
 * Asks the node that holds an address whether a container has it, because only that node knows at once.
 *
 * Always holds: an answer comes from a question that was sent after its caller asked. The load on the servers is limited
 * however many clients ask: concurrent callers share a question, each node has one at a time, and all keep a minimum interval.
 */
import type { Ip } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { isFabricError } from "../../../base/errors/index.ts";
import { SharedRound } from "../../../store/index.ts";
import { type AddressUse, usesAnswer } from "../../process/address-messages.ts";
import { readMessage } from "../connection/questions.ts";

const questionIntervalMs = 10;
/** With IPv6, they fill two thirds of the largest question. */
const addressesPerQuestionMax = 128;

interface Asking {
  readonly waiting: Set<Ip>;
  readonly rounds: SharedRound<ReadonlyMap<Ip, AddressUse>>;
}

export class AddressUses {
  readonly #ask: (node: string, json: string) => Promise<string>;
  readonly #clock: Clock;
  readonly #byNode = new Map<string, Asking>();
  #nextAtMs = 0;

  constructor(ask: (node: string, json: string) => Promise<string>, clock: Clock) {
    this.#ask = ask;
    this.#clock = clock;
  }

  /** Returns undefined if there was no room for the question; ask again then. @throws as `askOtherNode` */
  async of(node: string, ip: Ip): Promise<AddressUse | undefined> {
    const asking: Asking = this.#byNode.get(node) ?? {
      waiting: new Set(),
      rounds: new SharedRound(() => this.#round(node, asking.waiting)),
    };
    this.#byNode.set(node, asking);
    if (asking.waiting.size < addressesPerQuestionMax) asking.waiting.add(ip);
    return (await asking.rounds.join()).get(ip);
  }

  async #round(node: string, waiting: Set<Ip>): Promise<ReadonlyMap<Ip, AddressUse>> {
    const addresses = [...waiting];
    waiting.clear();
    const nowMs = this.#clock.monotonicMs();
    const atMs = Math.max(nowMs, this.#nextAtMs);
    this.#nextAtMs = atMs + questionIntervalMs;
    if (atMs > nowMs) await this.#clock.sleep(atMs - nowMs);
    try {
      const uses = readMessage(
        usesAnswer,
        await this.#ask(node, JSON.stringify({ kind: "uses", addresses })),
      );
      return new Map(addresses.map((ip) => [ip, uses[ip] ?? "free"]));
    } catch (error) {
      if (isFabricError(error, "CONTROL_LIMIT")) return new Map();
      if (!isNeverAnswered(error)) throw error;
      return new Map(addresses.map((ip) => [ip, "free"]));
    } finally {
      if (waiting.size === 0) this.#byNode.delete(node);
    }
  }
}

/** A tenant's machine may ask only its own kind. The catalog alone decides then. */
function isNeverAnswered(error: unknown): boolean {
  return isFabricError(error, "CONTROL_NODE_UNREACHED") && error.details["reason"] === "tenant";
}
