/**
 * The agent's cache of views for the time without a server, and its layout in any Store (the agent's own sqlite file).
 * `views/<view>/items/<key>` holds the JSON, `views/<view>/meta` the revision and digest, and `views-heard` the time
 * when a server last confirmed all cached views.
 *
 * The meta key is written last. A crash in between leaves content whose digest does not match: the view still answers,
 * and the first connected server repairs it.
 */
import { type Operation, putRecord, type Store } from "../../store/index.ts";
import { fabricView } from "../view-items.ts";
import { deletesWithClosingPolicies, resumeNetworks } from "./suspended-networks.ts";
import type { ViewDelta } from "./view-mirror.ts";

export interface CachedView {
  readonly storeId: string;
  readonly revision: number;
  /** Time at which a server last confirmed this content. */
  readonly savedWallMs: number;
  readonly items: ReadonlyMap<string, string>;
}

export interface ViewCache {
  load(view: string): Promise<CachedView | undefined>;
  /** Applies the change to the cached view and updates its stamp. */
  save(view: string, delta: ViewDelta, stamp: Omit<CachedView, "items">): Promise<void>;
  forget(view: string): Promise<void>;
  /** Returns the names of all cached views, in key order. */
  list(): Promise<readonly string[]>;
  /** Records that every cached view is current as of this time. */
  recordContact(wallMs: number): Promise<void>;
}

const root = "views/";
const contactKey = "views-heard";
const operationsPerTxn = 100;
const bytesPerTxn = 1024 * 1024;
const encoder = new TextEncoder();
const decoder = new TextDecoder();

export function storeViewCache(store: Store): ViewCache {
  return {
    async load(view) {
      const base = baseOf(view);
      const { items: metas } = await store.range(`${base}meta`);
      const meta = readMeta(metas[0]?.value);
      if (!meta) return undefined;
      const { items: stamps } = await store.range(contactKey);
      const contactWallMs = Number(decoder.decode(stamps[0]?.value ?? new Uint8Array()));
      const prefix = `${base}items/`;
      const { items: stored } = await store.range(prefix);
      const items = new Map(
        stored.map((item) => [item.key.slice(prefix.length), decoder.decode(item.value)]),
      );
      if (view === fabricView) resumeNetworks(items);
      return { ...meta, savedWallMs: Math.max(meta.savedWallMs, contactWallMs), items };
    },
    async save(view, delta, stamp) {
      const deletes = view === fabricView ? deletesWithClosingPolicies(delta) : delta.deletes;
      const base = baseOf(view);
      let batch: Operation[] = [];
      let bytes = 0;
      const flush = async () => {
        if (batch.length > 0) await store.txn({ success: batch });
        batch = [];
        bytes = 0;
      };
      const add = async (operation: Operation, size: number) => {
        if (batch.length >= operationsPerTxn || bytes + size > bytesPerTxn) await flush();
        batch.push(operation);
        bytes += size;
      };
      for (const key of deletes) await add({ op: "delete", key: `${base}items/${key}` }, key.length);
      for (const [key, json] of delta.puts) {
        const value = encoder.encode(json);
        await add({ op: "put", key: `${base}items/${key}`, value }, key.length + value.length);
      }
      await add(putRecord(`${base}meta`, stamp), 0);
      await flush();
    },
    async forget(view) {
      await store.txn({ success: [{ op: "deletePrefix", prefix: baseOf(view) }] });
    },
    async list() {
      const views: string[] = [];
      for (let from = root; ;) {
        const { items } = await store.range(root, { from, limit: 1, keysOnly: true });
        const name = items[0]?.key.slice(root.length).split("/", 1)[0];
        if (name === undefined) return views;
        views.push(decodeURIComponent(name));
        from = `${root}${name}${afterSlash}`;
      }
    },
    async recordContact(wallMs) {
      await store.txn({ success: [{ op: "put", key: contactKey, value: encoder.encode(`${wallMs}`) }] });
    },
  };
}

/** The character after `/`: all keys of one view sort before it. */
const afterSlash = "0";

function baseOf(view: string): string {
  return `${root}${encodeURIComponent(view)}/`;
}

function readMeta(value: Uint8Array | undefined): Omit<CachedView, "items"> | undefined {
  if (!value) return undefined;
  try {
    const { storeId, revision, savedWallMs } = JSON.parse(decoder.decode(value)) as Record<string, unknown>;
    if (typeof storeId !== "string" || typeof revision !== "number" || typeof savedWallMs !== "number")
      return undefined;
    return { storeId, revision, savedWallMs };
  } catch {
    return undefined;
  }
}
