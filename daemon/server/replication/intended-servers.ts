/**
 * The number of servers that the fabric is meant to have: the most that it has had, until the operator lowers it. A repair
 * therefore cannot hide the redundancy that was lost. The record is below `trust/`, so that a complete backup has it.
 */
import type { Clock } from "../../../base/clock/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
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
    const intended = this.count;
    return servers < intended
      ? [{ code: "servers-too-few", facts: { kind: "count", servers, intended } }]
      : [];
  }

  close(): void {
    this.#stored.close();
  }
}
