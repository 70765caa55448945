/**
 * The latest report of every node, on every server. The server with the
 * node's session keeps the report in memory, and copies it to `reports/nodes/<node>` if the store is shared. Neither the
 * registry nor a view reads that prefix, so no watcher wakes.
 *
 * Always holds: a report carries the liveness lease of its session, and is current only while that lease keeps the node
 * alive. A server whose session was replaced stops writing.
 *
 * Cost: one comparison per node every `reportWriteMs`, and at most `reportTxnsMax` transactions in that time.
 */
import * as z from "zod";
import { type Clock, Runner } from "../../../base/clock/index.ts";
import type { ReceivedReport } from "../../../control/index.ts";
import type { RegistryReads } from "../../../registry/index.ts";
import { PrefixMirror, type Store } from "../../../store/index.ts";
import { reportLimits } from "../../process/limits.ts";

const prefix = "reports/nodes/";

/** An empty share that the server adds to a report when its session has ended. */
export const endedShare = "sessionEnded";
export const endedShape = z.object({});

export interface NodeReportsOptions {
  /** Undefined if no other server uses the store. Agents report again after a restart of the server. */
  readonly store: Store | undefined;
  readonly registry: Pick<RegistryReads, "node" | "liveness" | "contact">;
  readonly clock: Clock;
}

export interface Share<T> {
  readonly value: T;
  /** False if it comes from an earlier session, for example because the node is down. */
  readonly isCurrent: boolean;
}

interface Received extends ReceivedReport {
  /** The stored form, for the lease that it was built with. */
  record?: { readonly lease: string; readonly text: string };
  readonly isMarked?: true;
}

export class NodeReports {
  readonly #registry: NodeReportsOptions["registry"];
  #stored: PrefixMirror | undefined;
  /** By node name in lower case, the longest unwritten first. */
  readonly #received = new Map<string, Received>();
  /** The parsed shares of each node, by schema. */
  readonly #parsed = new Map<
    string,
    { readonly json: string; readonly shares: Map<string, Map<z.ZodType, unknown>> }
  >();
  readonly #writes: Runner;
  readonly #clock: Clock;

  /** @throws STORE_UNAVAILABLE */
  static async open(options: NodeReportsOptions): Promise<NodeReports> {
    const { store, clock } = options;
    return new NodeReports(options, store && (await PrefixMirror.open(store, prefix, clock)));
  }

  private constructor({ registry, clock }: NodeReportsOptions, stored: PrefixMirror | undefined) {
    this.#registry = registry;
    this.#clock = clock;
    this.#stored = stored;
    const intervalMs = reportLimits.reportWriteMs;
    this.#writes = new Runner({
      action: "store the reports of nodes",
      clock,
      pass: () => this.#write(),
      intervalMs,
    });
    this.#writes.start();
  }

  /** Begins to use a store that has become shared. @throws STORE_UNAVAILABLE */
  async storeIn(store: Store): Promise<void> {
    this.#stored = await PrefixMirror.open(store, prefix, this.#clock);
  }

  receive(report: ReceivedReport): void {
    this.#received.set(report.node.toLowerCase(), { ...report });
  }

  /**
   * Returns one share of the node's latest report; undefined if there is none, or it does not fit the schema. The result
   * is cached per schema, which must be a constant and accept unknown fields.
   */
  share<T>(node: string, name: string, schema: z.ZodType<T>): Share<T> | undefined {
    const key = node.toLowerCase();
    const report = this.#latest(key);
    if (!report) return undefined;
    const { json, isCurrent } = report;
    const known = this.#parsed.get(key);
    const shares = known?.json === json ? known.shares : new Map<string, Map<z.ZodType, unknown>>();
    const bySchema = shares.getOrInsert(name, new Map());
    if (!bySchema.has(schema)) {
      bySchema.set(schema, schema.safeParse(fieldOf(json, name)).data);
      this.#parsed.set(key, { json, shares });
    }
    const value = bySchema.get(schema) as T | undefined;
    return value === undefined ? undefined : { value, isCurrent };
  }

  close(): void {
    this.#writes.stop();
    this.#stored?.close();
  }

  #latest(node: string): { readonly json: string; readonly isCurrent: boolean } | undefined {
    const lease = this.#registry.liveness(node)?.lease;
    const received = this.#received.get(node);
    if (received && lease !== undefined && received.liveness.lease === lease)
      return { json: received.json, isCurrent: true };
    const text = this.#stored?.records.get(node);
    if (text === undefined) return received && { json: received.json, isCurrent: false };
    const space = text.indexOf(" ");
    return { json: text.slice(space + 1), isCurrent: text.slice(0, space) === lease };
  }

  async #write(): Promise<void> {
    const isGone = (node: string) => this.#registry.node(node) === undefined;
    for (const known of [this.#received, this.#parsed])
      for (const node of known.keys()) if (isGone(node)) known.delete(node);
    this.#markEnded();
    const stored = this.#stored;
    if (!stored || !this.#registry.contact().following) return;
    const changes: [node: string, text: string | undefined][] = [];
    for (const node of stored.records.keys()) if (isGone(node)) changes.push([node, undefined]);
    for (const [node, report] of this.#received) {
      const text = this.#recordOf(report);
      if (text !== undefined && text !== stored.records.get(node)) changes.push([node, text]);
    }
    for (const batch of batchesOf(changes).take(reportLimits.reportTxnsMax)) {
      await stored.write(batch);
      for (const node of batch.keys()) this.#moveToEnd(node);
    }
  }

  #markEnded(): void {
    for (const [key, { node, json, liveness, isMarked }] of this.#received) {
      if (isMarked || !liveness.isEnded || !json.startsWith('{"')) continue;
      this.#received.set(key, {
        node,
        liveness,
        json: `{"${endedShare}":{},${json.slice(1)}`,
        isMarked: true,
      });
    }
  }

  /** Returns `<lease> <json>`, or undefined if the report's session no longer keeps the node alive. */
  #recordOf(report: Received): string | undefined {
    const { lease } = report.liveness;
    if (lease === undefined || lease !== this.#registry.liveness(report.node)?.lease) return undefined;
    if (report.record?.lease !== lease) report.record = { lease, text: `${lease} ${report.json}` };
    return report.record.text;
  }

  /** Nodes that change all the time must not keep the others from being written. */
  #moveToEnd(node: string): void {
    const report = this.#received.get(node);
    if (report && this.#received.delete(node)) this.#received.set(node, report);
  }
}

function* batchesOf(changes: readonly (readonly [node: string, text: string | undefined])[]) {
  let batch = new Map<string, string | undefined>();
  let bytes = 0;
  for (const [node, text] of changes) {
    batch.set(node, text);
    bytes += Buffer.byteLength(text ?? "");
    if (batch.size < reportLimits.reportsPerTxnMax && bytes < reportLimits.reportTxnBytes) continue;
    yield batch;
    batch = new Map();
    bytes = 0;
  }
  if (batch.size > 0) yield batch;
}

function fieldOf(json: string, name: string): unknown {
  try {
    return (JSON.parse(json) as Record<string, unknown>)[name];
  } catch {
    return undefined;
  }
}
