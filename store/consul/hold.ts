/**
 * A replacement in the log: first a hold, then the writes in as many entries as they need, then an entry that applies
 * them all as one revision.
 *
 * Always holds: no transaction is applied while a hold exists, so a plan made at its start stays valid. Only the owner
 * of the hold can add to it or complete it. Any server can drop a hold without progress.
 */

import type { Clock, Timer } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { inParts, type ReplacementWrite, restoring } from "../core/replacement.ts";

export interface Hold {
  /** Unique per attempt. */
  readonly id: string;
  readonly staged: readonly ReplacementWrite[];
}

export type HoldCommand =
  | { readonly kind: "hold"; readonly id: string }
  | { readonly kind: "stage"; readonly id: string; readonly writes: readonly ReplacementWrite[] }
  /** Applies the staged writes. */
  | { readonly kind: "replace"; readonly id: string }
  | { readonly kind: "drop"; readonly id: string };

/** Returns the hold after `hold`, `stage` or `drop`. @throws STORE_UNAVAILABLE */
export function applyHold(
  current: Hold | undefined,
  command: Exclude<HoldCommand, { readonly kind: "replace" }>,
): Hold | undefined {
  switch (command.kind) {
    case "hold":
      if (current) throw restoring("restore a snapshot");
      return { id: command.id, staged: [] };
    case "stage": {
      const mine = holdOf(current, command.id);
      return { ...mine, staged: [...mine.staged, ...command.writes] };
    }
    case "drop":
      return current?.id === command.id ? undefined : current;
    default:
      return command satisfies never;
  }
}

/** Returns the hold with this id. @throws STORE_UNAVAILABLE when it was dropped */
export function holdOf(current: Hold | undefined, id: string): Hold {
  if (current?.id === id) return current;
  throw new FabricError(
    "STORE_UNAVAILABLE",
    "restore a snapshot: the restore stalled and was rolled back; try again",
  );
}

/** Splits writes into parts whose text fits an entry: base64 turns three bytes into four. */
export function stages(
  writes: readonly ReplacementWrite[],
  entryBytesMax: number,
): readonly (readonly ReplacementWrite[])[] {
  return inParts(writes, {
    bytesMax: entryBytesMax - 256,
    sizeOf: (write) =>
      JSON.stringify(write.key).length + 64 + (write.op === "put" ? write.value.length * (4 / 3) : 0),
  });
}

/** Drops a hold without progress, whose server has failed or is disconnected; otherwise it would block all writes. */
export class HoldWatch {
  readonly #clock: Clock;
  readonly #stallMs: number;
  readonly #drop: (id: string) => Promise<void>;
  #seen: Hold | undefined;
  #timer: Timer | undefined;
  #closed = false;

  constructor(clock: Clock, stallMs: number, drop: (id: string) => Promise<void>) {
    this.#clock = clock;
    this.#stallMs = stallMs;
    this.#drop = drop;
  }

  /** Takes the current hold; a different object means progress. */
  observe(hold: Hold | undefined): void {
    if (this.#seen === hold) return;
    this.#seen = hold;
    this.#arm();
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
  }

  #arm(): void {
    this.#timer?.cancel();
    const hold = this.#seen;
    if (!hold || this.#closed) return;
    this.#timer = this.#clock.setTimer(this.#stallMs, () => {
      this.#drop(hold.id).catch(() => this.#arm());
    });
  }
}
