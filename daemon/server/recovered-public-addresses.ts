/**
 * Takes the records of public addresses from the nodes at the end of a recovery, so that an address which was given out after the
 * backup does not count as unused. The servers release it until its service has registered again, which starts its holding time.
 *
 * Every node of the operator has a copy of all records, so the latest copy counts alone. A tenant's machine could claim any address.
 */
import * as z from "zod";
import { isIp } from "../../base/addr/index.ts";
import { parseJson } from "../../base/text/index.ts";
import type { ReportedInventory } from "../../ipam/index.ts";
import { publicAddressPrefix, publicRecordSchema } from "../../registry/index.ts";
import { inParts, putRecord, type Store } from "../../store/index.ts";

const writesMax = 64;
const copySchema = z.object({ revision: z.number(), records: z.array(z.tuple([z.string(), z.unknown()])) });

/** Can be repeated. @throws errors of the store */
export async function recoverPublicAddresses(
  store: Pick<Store, "range" | "txn">,
  inventories: readonly Pick<ReportedInventory, "tenant" | "hasLeft" | "publicAddresses">[],
  nowMs: number,
): Promise<void> {
  // The revision of a node whose lease has expired may be that of a still earlier store.
  const [latest] = inventories
    .flatMap(({ tenant, hasLeft, publicAddresses }) => {
      const copy = tenant === undefined && copySchema.safeParse(publicAddresses).data;
      return copy ? { ...copy, hasLeft } : [];
    })
    .sort((a, b) => Number(a.hasLeft) - Number(b.hasLeft) || b.revision - a.revision);
  if (!latest) return;
  const { items } = await store.range(publicAddressPrefix);
  // A service must not keep an address of the backup beside the one that its clients use.
  const released = recordsOf(items.map(({ key, value }) => [key, parseJson(value)])).flatMap(
    ([key, record]) =>
      record.releasedAtMs === undefined ? [[key, { ...record, releasedAtMs: nowMs }] as const] : [],
  );
  const writes = [...new Map([...released, ...recordsOf(latest.records)])].map(([key, record]) =>
    putRecord(key, record),
  );
  for (const success of inParts(writes, { writesMax, bytesMax: Number.POSITIVE_INFINITY, sizeOf: () => 0 }))
    await store.txn({ success });
}

/** Leaves out the ranges, which the servers' settings decide, and every other key. */
function recordsOf(entries: readonly (readonly [key: string, value: unknown])[]) {
  return entries.flatMap(([key, value]) => {
    const isAddress = key.startsWith(publicAddressPrefix) && isIp(key.slice(publicAddressPrefix.length));
    const record = isAddress && publicRecordSchema.safeParse(value).data;
    return record ? [[key, record] as const] : [];
  });
}
