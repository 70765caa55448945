/** Ends certificates before their expiry, by raising the generation of their node. `CertificateIssuer` loads this at its first use. */
import { canonicalNodeName } from "../../registry/index.ts";
import { parseRecord, putRecord, readKeys, type Store, update } from "../../store/index.ts";
import { contention } from "./contention.ts";
import type { EphemeralNodes } from "./ephemeral-nodes.ts";
import type { IssuedRecord } from "./issued.ts";
import type { JoinTokens } from "./join-tokens.ts";
import { forgottenPrefix, generationsPrefix, issuedPrefix, membersPrefix } from "./keys.ts";

export async function revoke(
  { tokens, ephemeral }: { readonly tokens: JoinTokens; readonly ephemeral: EphemeralNodes },
  store: Store,
  node: string,
): Promise<void> {
  const canonical = canonicalNodeName(node);
  // First, because such a token would get a certificate of the next generation.
  for (const token of await tokens.list())
    if (token.node !== undefined && canonicalNodeName(token.node) === canonical)
      await tokens.remove(token.id);
  await ephemeral.markRevoked(canonical);
  const { items } = await store.range(issuedPrefix);
  const spellings = items
    .map(({ key }) => key.slice(issuedPrefix.length))
    .filter((name) => canonicalNodeName(name) === canonical);
  for (const name of new Set([canonical, ...spellings])) {
    const key = generationsPrefix + name;
    await update(store, key, contention(`revoke node "${name}"`), (item) => ({
      writes: [putRecord(key, (item ? parseRecord<number>(item) : 0) + 1)],
    }));
  }
}

export async function nodesOfTenants(
  store: Store,
): Promise<readonly { readonly node: string; readonly tenant: string }[]> {
  const read = async <T>(prefix: string) =>
    (await store.range(prefix)).items.map(
      (item) => [item.key.slice(prefix.length), parseRecord<T>(item)] as const,
    );
  const [forgotten, issued] = await Promise.all([
    read<IssuedRecord>(forgottenPrefix),
    read<IssuedRecord>(issuedPrefix),
  ]);
  const generations = new Map(await read<number>(generationsPrefix));
  return [...new Map([...forgotten, ...issued])].flatMap(([node, { tenant, generation }]) =>
    tenant !== undefined && generation === (generations.get(node) ?? 0) ? { node, tenant } : [],
  );
}

export async function endForgotten(store: Store, node: string): Promise<void> {
  const [item] = await readKeys(store, [forgottenPrefix + node]);
  if (!item) return;
  const { generation } = parseRecord<IssuedRecord>(item);
  const key = generationsPrefix + node;
  const [current] = await readKeys(store, [key]);
  if (generation !== (current ? parseRecord<number>(current) : 0)) return;
  await store.txn({
    compare: [
      { key, modRevision: current?.modRevision ?? 0 },
      ...[issuedPrefix, membersPrefix].map((prefix) => ({ key: prefix + node, exists: false })),
    ],
    success: [putRecord(key, generation + 1)],
  });
}
