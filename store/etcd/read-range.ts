/**
 * Reads a range of any size from etcd, in pages of one revision.
 *
 * etcd limits a reply by the number of its keys, not by its size. The first page is therefore short enough for the largest
 * values, and each further one is sized by the page before it. If much larger values follow, their reply is dropped at its
 * first bytes, and a shorter page is read instead.
 *
 * Always holds: no reply above `pageBytesMax` is kept in memory.
 */
import { create } from "@bufbuild/protobuf";
import { isFabricError } from "../../base/errors/index.ts";
import type { RangeOptions, RangeResult, StoreItem } from "../store.ts";
import { calls } from "./calls.ts";
import type { Cluster } from "./cluster.ts";
import type { Keyspace } from "./keyspace.ts";
import type { EtcdLimits } from "./limits.ts";
import { type KeyValue, RangeRequestSchema } from "./proto/gen/etcd_pb.ts";

export interface RangeSource {
  readonly cluster: Pick<Cluster, "call">;
  readonly space: Keyspace;
  readonly etcdLimits: EtcdLimits;
}

/** The result has etcd's revision. @throws errors of `Cluster.call` */
export async function readRange(
  { cluster, space, etcdLimits: limits }: RangeSource,
  prefix: string,
  options: RangeOptions,
  action: string,
): Promise<RangeResult> {
  const { limit = Number.POSITIVE_INFINITY, from, keysOnly = false, stale = false } = options;
  const call = { ...calls.range, replyBytesMax: limits.pageBytesMax };
  const items: StoreItem[] = [];
  let span = space.range(prefix, from);
  let pageItems = keysOnly ? limits.pageItemsMax : limits.firstPageItems;
  let pinned = 0;
  for (;;) {
    // For etcd, zero means no limit.
    const count = Math.max(1, Math.min(limit - items.length, pageItems));
    const request = {
      ...span,
      limit: BigInt(count),
      revision: BigInt(pinned),
      keysOnly,
      serializable: stale,
    };
    const page = await cluster
      .call(call, create(RangeRequestSchema, request), { action, repeatable: true, isLong: count > 1 })
      .catch((error: unknown) => {
        if (count === 1 || !isFabricError(error) || error.details["limit"] !== "replyBytesMax") throw error;
      });
    if (!page) {
      pageItems = Math.min(limits.firstPageItems, Math.ceil(count / 2));
      continue;
    }
    const { kvs, more, header } = page;
    pinned ||= Number(header?.revision);
    const last = kvs.at(-1);
    if (limit === 0) return { revision: pinned, items, more: kvs.length > 0 };
    for (const kv of kvs) items.push(space.item(kv));
    if (!more || !last || items.length >= limit) return { revision: pinned, items, more };
    span = { ...span, key: Buffer.concat([last.key, Buffer.of(0)]) };
    pageItems = Math.min(limits.pageItemsMax, Math.ceil(limits.pageBytes / meanBytes(kvs)));
  }
}

function meanBytes(kvs: readonly KeyValue[]): number {
  return kvs.reduce((sum, { key, value }) => sum + key.length + value.length, 0) / kvs.length;
}
