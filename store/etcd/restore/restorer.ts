/**
 * A replacement of any size in an engine with bounded transactions. In this order:
 *
 *   1. The marker is created (`staging`). From now on no other write succeeds, as every write checks for the marker.
 *   2. The writes are computed from the current items and stored in parts beside the data.
 *   3. The marker changes to `applying`. From now on readers wait (see torn-history.ts).
 *   4. The parts are written in their order. Each transaction updates the marker and checks that no other server did.
 *   5. The marker and the parts are deleted. That revision is the revision of the replacement.
 *
 * Always holds: at most one attempt writes, as each of its transactions compares the marker that the previous one
 * wrote. If a server fails, any other server undoes its attempt (before step 3) or completes it (after),
 * `restoreStallMs` after its last progress. An attempt that was taken over writes nothing more.
 *
 * Cost: other writers wait for the whole replacement, so each transaction carries as many parts as etcd accepts.
 */

import { randomUUID } from "node:crypto";
import { create } from "@bufbuild/protobuf";
import { type Clock, type Timer, waitInBackground } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { inParts, type ReplacementWrite, restoring } from "../../core/replacement.ts";
import { storeClosed } from "../../core/state-store.ts";
import { calls } from "../calls.ts";
import type { Cluster } from "../cluster.ts";
import type { Keyspace } from "../keyspace.ts";
import { RangeRequestSchema, type RequestOp, TxnRequestSchema } from "../proto/gen/etcd_pb.ts";
import { deleteRequest, nestedRequest, putRequest, wireCompare } from "../txn-plan.ts";
import {
  decodeMarker,
  decodePart,
  encodeMarker,
  encodePart,
  partsOf,
  type RestoreMarker,
} from "./restore-record.ts";

const action = "restore";
/**
 * By default, etcd accepts 1.5 MiB and 128 operations. A nested transaction may have as many as the outer one leaves
 * (`checkTxnRequest`), which are the 100 of a part beside 27 parts and the marker.
 */
const stepPartsMax = 27;
const stepBytesMax = 1024 * 1024;
/** Bytes of a write in a request, beside its key and value. */
const writeOverheadBytes = 16;

export interface StoredMarker {
  readonly marker: RestoreMarker;
  readonly modRevision: bigint;
}

export interface RestorerOptions {
  readonly cluster: Pick<Cluster, "call">;
  readonly space: Keyspace;
  readonly clock: Clock;
  /** Time without progress after which this server takes over a replacement. */
  readonly stallMs: number;
  /** Parts per transaction. Default: as many as etcd accepts. */
  readonly stepPartsMax?: number;
}

export class Restorer {
  readonly #options: RestorerOptions;
  #timer: Timer | undefined;
  /** The marker's revision for which the timer runs. */
  #timed: bigint | undefined;
  #closed = false;

  constructor(options: RestorerOptions) {
    this.#options = options;
  }

  /**
   * Applies the writes that `plan` returns; `plan` runs while all other writes are refused. Returns the revision of the
   * replacement, or undefined when another server completed it.
   * @throws STORE_UNAVAILABLE (nothing was changed), STORE_AMBIGUOUS (any server that can will complete it)
   */
  async replace(plan: () => Promise<readonly ReplacementWrite[]>): Promise<number | undefined> {
    const { space, clock, stallMs } = this.#options;
    const owner = randomUUID();
    const begun: RestoreMarker = { phase: "staging", owner, done: 0, parts: 0 };
    let current = await this.#step({ marker: undefined, modRevision: 0n }, begun, []);
    if (!current) throw restoring("restore a snapshot");
    try {
      const planned = plan();
      // The attempt may end before its plan does.
      planned.catch(() => undefined);
      let writes = await waitInBackground(clock, stallMs / 3, planned);
      while (!writes) {
        // The read of a large store must not look like a stall, or no attempt could ever succeed.
        current = await this.#step(current, begun, []);
        if (!current) throw restoring("restore a snapshot");
        writes = await waitInBackground(clock, stallMs / 3, planned);
      }
      const parts = partsOf(writes).map(encodePart);
      for (const step of this.#inSteps(parts, (part) => part.length)) {
        const { done }: RestoreMarker = current.marker;
        const puts = step.map((part, at) => putRequest(space.restoreChunk(done + at), part));
        current = await this.#step(
          current,
          { ...begun, done: done + step.length, parts: parts.length },
          puts,
        );
        if (!current) throw restoring("restore a snapshot");
      }
      const applying: RestoreMarker = { phase: "applying", owner, done: 0, parts: parts.length };
      const stored: StoredMarker | undefined = await this.#step(current, applying, []);
      if (!stored) throw restoring("restore a snapshot");
      current = stored;
    } catch (error) {
      if (current) await this.#end(current).catch(() => undefined);
      throw error;
    }
    try {
      return await this.#apply(current);
    } catch (error) {
      throw ambiguous(error);
    }
  }

  /** Returns the marker at a revision of etcd; 0 is the current one. */
  async readMarker(revision = 0): Promise<StoredMarker | undefined> {
    const { cluster, space } = this.#options;
    const { kvs } = await cluster.call(
      calls.range,
      create(RangeRequestSchema, { key: space.restoreKey, revision: BigInt(revision) }),
      { action, repeatable: true },
    );
    const [kv] = kvs;
    return kv && { marker: decodeMarker(kv.value), modRevision: kv.modRevision };
  }

  /** Called when any server wrote the marker; undefined: it was deleted. */
  saw(modRevision: bigint | undefined): void {
    if (modRevision === this.#timed) return;
    this.#timed = modRevision;
    this.#timer?.cancel();
    if (modRevision === undefined || this.#closed) return;
    const { clock, stallMs } = this.#options;
    this.#timer = clock.setTimer(stallMs, () => {
      this.#timed = undefined;
      // A failure counts as another period without progress.
      this.takeOver(modRevision).catch(() => this.saw(this.#timed ?? modRevision));
    });
  }

  /** Undoes or completes an abandoned replacement, unless it has made progress since. */
  async takeOver(modRevision: bigint): Promise<void> {
    const stored = await this.readMarker();
    if (stored?.modRevision !== modRevision) return;
    const current = await this.#step(stored, { ...stored.marker, owner: randomUUID() }, []);
    if (!current) return;
    if (current.marker.phase === "staging") await this.#end(current);
    else await this.#apply(current);
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
  }

  async #apply(from: StoredMarker): Promise<number | undefined> {
    const { cluster, space } = this.#options;
    const overhead = space.key("").length + writeOverheadBytes;
    const request = (write: ReplacementWrite) =>
      write.op === "put"
        ? putRequest(space.key(write.key), write.value)
        : deleteRequest({ key: space.key(write.key) });
    let current = from;
    while (current.marker.done < current.marker.parts) {
      const rest = { ...space.restoreChunks(), key: space.restoreChunk(current.marker.done) };
      const { kvs } = await cluster.call(
        calls.range,
        create(RangeRequestSchema, { ...rest, limit: BigInt(stepPartsMax) }),
        { action, repeatable: true, isLong: true },
      );
      // Parts are only deleted at the end.
      if (kvs.length === 0) return undefined;
      const parts = kvs.map(({ value }) => ({ bytes: value.length, writes: decodePart(value) }));
      for (const step of this.#inSteps(parts, ({ bytes, writes }) => bytes + writes.length * overhead)) {
        const done = current.marker.done + step.length;
        const nested = step.map(({ writes }) => nestedRequest(writes.map(request)));
        const next = await this.#step(current, { ...current.marker, done }, nested);
        if (!next) return undefined;
        current = next;
      }
    }
    return this.#end(current);
  }

  #inSteps<Part>(parts: readonly Part[], sizeOf: (part: Part) => number): readonly (readonly Part[])[] {
    const { stepPartsMax: writesMax = stepPartsMax } = this.#options;
    return inParts(parts, { writesMax, bytesMax: stepBytesMax, sizeOf });
  }

  /** Returns undefined when another server took over. */
  async #end({ modRevision }: StoredMarker): Promise<number | undefined> {
    const { space } = this.#options;
    const { succeeded, revision } = await this.#txn(modRevision, [
      deleteRequest(space.restoreChunks()),
      deleteRequest({ key: space.restoreKey }),
    ]);
    return succeeded ? revision : undefined;
  }

  /** Runs one transaction if the marker is unchanged; otherwise returns undefined. */
  async #step(
    current: { readonly marker: RestoreMarker | undefined; readonly modRevision: bigint },
    next: RestoreMarker,
    writes: readonly RequestOp[],
  ): Promise<StoredMarker | undefined> {
    const put = putRequest(this.#options.space.restoreKey, encodeMarker(next));
    const { succeeded, revision } = await this.#txn(current.modRevision, [...writes, put]);
    if (succeeded) return { marker: next, modRevision: BigInt(revision) };
    // The first attempt may have succeeded although its reply was lost.
    const now = await this.readMarker();
    const isOurs =
      now?.marker.owner === next.owner && now.marker.phase === next.phase && now.marker.done === next.done;
    return isOurs ? now : undefined;
  }

  /** Can safely be sent twice: the second transaction finds a different marker. */
  async #txn(
    modRevision: bigint,
    success: RequestOp[],
  ): Promise<{ readonly succeeded: boolean; readonly revision: number }> {
    const { cluster, space } = this.#options;
    if (this.#closed) throw storeClosed(action);
    const compare = wireCompare(space.restoreKey, { modRevision: Number(modRevision) });
    const request = create(TxnRequestSchema, { compare: [compare], success });
    const { succeeded, header } = await cluster.call(calls.txn, request, { action, repeatable: true });
    return { succeeded, revision: Number(header?.revision) };
  }
}

function ambiguous(cause: unknown): FabricError {
  return new FabricError(
    "STORE_AMBIGUOUS",
    "restore a snapshot: the connection to the store was lost; the next connected server finishes the restore, so check again later",
    { cause },
  );
}
