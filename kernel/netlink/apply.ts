/**
 * Applies operations in order through one socket. Requests are collected into batches (one send(2) for up to
 * `batchMax`); an operation that needs a reply first flushes the batch before it. Consecutive deletions of
 * links are grouped (see link-group.ts).
 */
import { setImmediate } from "node:timers/promises";
import { type FabricError, isFabricError } from "../../base/errors/index.ts";
import { describeOperation } from "../describe-operation.ts";
import type { KernelOperation, LinkRef } from "../operation.ts";
import { refusal, refusedErrno } from "../refusal.ts";
import { flag } from "./constants.ts";
import { changeLink, createLink, type LinkContext, seekIndex } from "./link-changes.ts";
import { deleteTogether } from "./link-group.ts";
import { batchMax, batchMaxBytes } from "./netlink-socket.ts";
import { requestOf } from "./request.ts";

export interface ApplyContext extends LinkContext {
  putSysctl(path: readonly string[], value: string): void;
}

type Outcome = FabricError | undefined;
interface Pending {
  readonly at: number;
  readonly settled: readonly string[];
}

/** Minimum number of links to group. Grouping costs a dump of the links, which is less than one single deletion. */
const togetherMin = 2;

/** @returns one element per operation, undefined for success */
export async function applyOperations(
  context: ApplyContext,
  operations: readonly KernelOperation[],
): Promise<readonly Outcome[]> {
  const run = new Run(context, operations);
  for (let at = 0; at < operations.length;) {
    at = run.step(at);
    if (run.isFull) {
      run.flush();
      await setImmediate();
    }
  }
  run.flush();
  return run.outcomes;
}

class Run {
  readonly outcomes: Outcome[];
  readonly #context: ApplyContext;
  readonly #operations: readonly KernelOperation[];
  #pending = new Map<number, Pending>();
  readonly #indexes = new Map<string, number>();
  #lastSequence = 0;

  constructor(context: ApplyContext, operations: readonly KernelOperation[]) {
    this.#context = context;
    this.#operations = operations;
    this.outcomes = new Array<Outcome>(operations.length).fill(undefined);
  }

  get isFull(): boolean {
    return this.#pending.size >= batchMax || this.#context.socket.writer.length >= batchMaxBytes;
  }

  /** Applies the operation at `at` or adds it to the batch; returns the position of the next one. */
  step(at: number): number {
    const end = this.#endOfDeletes(at);
    if (end - at >= togetherMin && this.#deleteTogether(at, end)) return end;
    try {
      this.#one(at);
    } catch (error) {
      this.outcomes[at] = asOutcome(error);
    }
    return at + 1;
  }

  #one(at: number): void {
    const operation = this.#operations[at];
    switch (operation?.op) {
      case undefined:
        return;
      case "link.create":
        this.#settleLinks();
        createLink(this.#context, operation);
        return;
      case "link.change":
        this.#settleLinks();
        changeLink(this.#context, operation);
        return;
      case "sysctl.put":
        this.flush();
        this.#context.putSysctl(operation.path, operation.value);
        return;
      case "link.delete":
        this.#settleLinks();
        this.#addEntry(at, operation);
        return;
      case "address.put":
      case "address.delete":
      case "route.put":
      case "route.delete":
      case "rule.put":
      case "rule.delete":
      case "neighbour.put":
      case "neighbour.delete":
      case "fdb.put":
      case "fdb.delete":
        this.#addEntry(at, operation);
        return;
      default:
        operation satisfies never;
    }
  }

  /** Completes pending work, because names may refer to other links afterwards. */
  #settleLinks(): void {
    this.flush();
    this.#indexes.clear();
  }

  #addEntry(at: number, operation: Parameters<typeof requestOf>[0]): void {
    let request: ReturnType<typeof requestOf>;
    try {
      request = requestOf(operation, (ref) => this.#indexOf(ref, operation));
    } catch (error) {
      if (operation.op.endsWith(".delete") && refusedErrno(error) === "ENODEV") return;
      throw error;
    }
    const { socket } = this.#context;
    const start = this.#pending.size === 0;
    if (start) socket.writer.reset();
    const sequence = socket.nextSequence();
    socket.writer.begin(request.type, flag.request | request.flags, sequence);
    try {
      request.write(socket.writer);
    } catch (error) {
      socket.writer.drop();
      throw error;
    }
    socket.writer.end();
    this.#pending.set(sequence, { at, settled: request.settled });
    this.#lastSequence = sequence;
  }

  #indexOf(ref: LinkRef, operation: KernelOperation): number {
    if (typeof ref === "number") return ref;
    const known = this.#indexes.get(ref);
    if (known !== undefined) return known;
    this.flush();
    const index = seekIndex(this.#context.socket, ref);
    if (index === undefined) throw refusal(describeOperation(operation), "ENODEV");
    this.#indexes.set(ref, index);
    return index;
  }

  /** Sends the batch and records its failures. */
  flush(): void {
    if (this.#pending.size === 0) return;
    const pending = this.#pending;
    this.#pending = new Map();
    try {
      const failures = this.#context.socket.sendBatch("apply operations", this.#lastSequence);
      for (const [sequence, { errno, sentence }] of failures) {
        const request = pending.get(sequence);
        const operation = request && this.#operations[request.at];
        if (!request || !operation) continue;
        const error = refusal(describeOperation(operation), errno, sentence);
        if (!request.settled.includes(refusedErrno(error) ?? "")) this.outcomes[request.at] = error;
      }
    } catch (error) {
      for (const { at } of pending.values()) this.outcomes[at] = asOutcome(error);
    }
  }

  #endOfDeletes(at: number): number {
    let end = at;
    while (this.#operations[end]?.op === "link.delete" && end - at < batchMax) end++;
    return end;
  }

  /** Returns false when Linux refused. Each link is then deleted separately, so that each error belongs to its link. */
  #deleteTogether(at: number, end: number): boolean {
    this.#settleLinks();
    const { socket } = this.#context;
    const indexes = new Set<number>();
    try {
      for (const operation of this.#operations.slice(at, end)) {
        if (operation.op !== "link.delete") continue;
        const index = typeof operation.link === "number" ? operation.link : seekIndex(socket, operation.link);
        if (index !== undefined) indexes.add(index);
      }
      return deleteTogether(socket, indexes);
    } catch (error) {
      if (!isFabricError(error)) throw error;
      return false;
    }
  }
}

/** Converts a FabricError to a result; rethrows anything else, which is a defect. */
function asOutcome(error: unknown): FabricError {
  if (isFabricError(error)) return error;
  throw error;
}
