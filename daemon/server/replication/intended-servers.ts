/**
 * The number of servers that the fabric is meant to have: the most that it has had, until the operator lowers it. A repair
 * therefore cannot hide the redundancy that was lost. The record is below `trust/`, so that a complete backup has it.
 */
import type { Clock } from "../../../base/clock/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { count } from "../../../base/text/index.ts";
import { PrefixMirror, type Store } from "../../../store/index.ts";

const key = "trust/intended-servers";

export class IntendedServers {
  readonly #stored: PrefixMirror;

  /** @throws STORE_UNAVAILABLE */
  static async open(store: Store, clock: Clock): Promise<IntendedServers> {
    return new IntendedServers(await PrefixMirror.open(store, key, clock));
  }

  private constructor(stored: PrefixMirror) {
    this.#stored = stored;
  }

  get count(): number {
    return Number(this.#stored.records.get("")) || 1;
  }

  /** @throws errors of the store */
  async set(servers: number): Promise<void> {
    if (servers !== this.count) await this.#stored.write(new Map([["", String(servers)]]));
  }

  /** `servers` includes those that are down, because each of them is a problem of its own. */
  problems(servers: number): Problem[] {
    const lacking = this.count - servers;
    if (lacking <= 0) return [];
    const effect = servers < 3 ? ", so the loss of one can stop all writes" : "";
    return [
      {
        code: "servers-too-few",
        summary: `the fabric has only ${servers} of its ${this.count} servers${effect}`,
        fix: `add ${count(lacking, "server")} with \`heddle token create --role server${lacking > 1 ? ` --uses ${lacking}` : ""}\`; if fewer are intended, run \`heddle server expect ${servers}\``,
      },
    ];
  }

  close(): void {
    this.#stored.close();
  }
}
