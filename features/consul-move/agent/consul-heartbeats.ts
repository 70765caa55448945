/**
 * Keeps the TTL checks of the outdated Consul at the status that they have in Heddle. They would otherwise turn critical, which ends the
 * sessions that depend on them, so that their holders would lose their locks on the way back.
 */
import type { Clock } from "../../../base/clock/index.ts";
import type { ConsulApi } from "../consul-api.ts";
import type { OwnRegistrations } from "./import-registrations.ts";

export class ConsulHeartbeats {
  readonly #own: OwnRegistrations;
  readonly #clock: Clock;
  readonly #sent = new Map<string, { readonly status: string; readonly atMs: number }>();

  constructor(own: OwnRegistrations, clock: Clock) {
    this.#own = own;
    this.#clock = clock;
  }

  /** @param copied the entries that Consul had at the switch. @throws MOVE_CONSUL_UNREACHABLE */
  async send(consul: ConsulApi, copied: readonly string[]): Promise<void> {
    const shared = new Set(copied);
    for (const { record, definition } of this.#own.state.checks()) {
      const { id, status: Status, output: Output } = record;
      const { probe } = definition;
      if (probe.kind !== "ttl" || !shared.has(`check ${id}`)) continue;
      const last = this.#sent.get(id);
      const atMs = this.#clock.monotonicMs();
      if (last?.status === Status && atMs - last.atMs < probe.ttlMs / 3) continue;
      await consul.request(
        "PUT",
        `/v1/agent/check/update/${encodeURIComponent(id)}`,
        JSON.stringify({ Status, Output }),
      );
      this.#sent.set(id, { status: Status, atMs });
    }
  }
}
