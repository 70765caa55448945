/**
 * Compares the clocks of the servers of a shared store. Each writes its time to `reports/clocks/<id>`, with the servers that
 * it has found to be ahead.
 *
 * Always holds: no delay causes an alarm. A time that arrives late only makes its writer seem behind, so a server concludes
 * nothing from that. It concludes only that another one is ahead, and that one learns it from the record.
 *
 * Cost: one write per server every `serverClockEveryMs`, and one when a server starts or a clock is moved.
 */
import * as z from "zod";
import type { Clock } from "../../../base/clock/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import type { ServerRecord } from "../../../registry/index.ts";
import type { PrefixMirror } from "../../../store/index.ts";
import { observationLimits } from "../../process/limits.ts";
import { type ClockReading, clockReader } from "../../process/status/clocks.ts";
import { reportReader } from "../../process/status/shares.ts";

export const serverClocksPrefix = "reports/clocks/";

const recordShape = z.object({
  /** Identifies the process. */
  startedAtMs: z.number(),
  atMs: z.number(),
  movedMs: z.number(),
  /** By id, the lead of other servers, in steps of `clockStepMs`. */
  leads: z.record(z.string(), z.number()),
});

const readRecord = reportReader(recordShape);

type Server = Pick<ServerRecord, "id" | "name" | "startedAtMs">;

interface Peer extends Server {
  readonly record: z.infer<typeof recordShape>;
  /** Monotonic time at which this server first saw the record's time. */
  readonly seenAtMs: number;
}

export class ServerClocks {
  readonly #stored: Pick<PrefixMirror, "records" | "write">;
  readonly #clock: Clock;
  readonly #read: () => ClockReading;
  #peers: readonly Peer[] = [];
  #written = { facts: "", offsetMs: 0, atMs: 0 };
  #isWriting = false;
  #differsSinceMs: number | undefined;
  #problems: readonly Problem[] = [];

  constructor(stored: Pick<PrefixMirror, "records" | "write">, clock: Clock) {
    this.#stored = stored;
    this.#clock = clock;
    this.#read = clockReader(clock);
  }

  /** Has an entry if this server's clock differs from those of half of the servers or more. */
  get problems(): readonly Problem[] {
    return this.#problems;
  }

  /** `running` is empty without the store. Never rejects: the next call repeats a failed write. */
  async update(self: Server, running: readonly Server[]): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    const others = running.filter(({ id }) => id !== self.id);
    this.#peers = others.flatMap((server): Peer[] => {
      const record = readRecord(this.#stored.records.get(server.id));
      if (record?.startedAtMs !== server.startedAtMs) return [];
      const known = this.#peers.find((peer) => peer.id === server.id && peer.record.atMs === record.atMs);
      return [{ ...server, record, seenAtMs: known?.seenAtMs ?? nowMs }];
    });
    const leads = Object.fromEntries(this.#peers.flatMap((peer) => this.#leadOf(peer)));
    const problems = this.#examine(self, leads);
    this.#differsSinceMs = problems.length > 0 ? (this.#differsSinceMs ?? nowMs) : undefined;
    // When all clocks are set together, the records of the others show that in a moment.
    const hasLasted = nowMs - (this.#differsSinceMs ?? nowMs) >= observationLimits.serverClockConfirmMs;
    this.#problems = hasLasted ? problems : [];
    if (others.length > 0) await this.#write(self, others, leads);
  }

  #leadOf({ id, record, seenAtMs }: Peer): [string, number][] {
    const { clockDifferenceMaxMs, clockStepMs } = observationLimits;
    const leadMs = record.atMs + (this.#clock.monotonicMs() - seenAtMs) - this.#clock.wallMs();
    return leadMs >= clockDifferenceMaxMs ? [[id, Math.ceil(leadMs / clockStepMs) * clockStepMs]] : [];
  }

  #examine(self: Server, leads: Readonly<Record<string, number>>): Problem[] {
    const differing = this.#peers.flatMap(({ id, name, record }) => {
      const aheadMs = record.leads[self.id] ?? -(leads[id] ?? 0);
      return aheadMs === 0 ? [] : [{ name, aheadMs, hasMoved: isLarge(record.movedMs) }];
    });
    const [first] = differing;
    const agreeing = 1 + this.#peers.length - differing.length;
    if (!first || differing.length < agreeing) return [];
    // Without a majority, the clock that was moved decides.
    const hasMoved = isLarge(this.#read().movedMs);
    const isKnown = differing.length > agreeing || hasMoved !== first.hasMoved;
    if (isKnown && differing.length === agreeing && !hasMoved) return [];
    const others = { role: "server", names: differing.map(({ name }) => name).toSorted() } as const;
    const clocks = { others, server: self.name, aheadMs: -first.aheadMs };
    return [
      {
        code: "clock-differs",
        facts: { kind: "measured", ...clocks, wrong: isKnown ? "server" : undefined },
      },
    ];
  }

  async #write(self: Server, others: readonly Server[], leads: Record<string, number>): Promise<void> {
    const { serverClockEveryMs, clockStepMs } = observationLimits;
    const atMs = this.#clock.wallMs();
    const nowMs = this.#clock.monotonicMs();
    // A server that starts needs fresh times of the others.
    const facts = JSON.stringify([others.map(({ id, startedAtMs }) => [id, startedAtMs]), leads]);
    const before = this.#written;
    const isCurrent =
      this.#stored.records.has(self.id) &&
      facts === before.facts &&
      Math.abs(atMs - nowMs - before.offsetMs) < clockStepMs &&
      nowMs - before.atMs < serverClockEveryMs;
    if (isCurrent || this.#isWriting) return;
    const record = { startedAtMs: self.startedAtMs, atMs, movedMs: this.#read().movedMs, leads };
    // The record of a server that has stopped means nothing, and it writes a new one when it returns.
    const stopped = [...this.#stored.records.keys()].filter((id) => !others.some((each) => each.id === id));
    const changes = new Map<string, string | undefined>(stopped.map((id) => [id, undefined]));
    this.#isWriting = true;
    try {
      await this.#stored.write(changes.set(self.id, JSON.stringify(record)));
      this.#written = { facts, offsetMs: atMs - nowMs, atMs: nowMs };
    } catch {
      this.#written = { ...before, facts: "" };
    } finally {
      this.#isWriting = false;
    }
  }
}

function isLarge(ms: number): boolean {
  return Math.abs(ms) >= observationLimits.clockDifferenceMaxMs;
}
