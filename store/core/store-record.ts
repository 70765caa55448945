/** The record that marks the prefix of a shared engine as a Heddle store and identifies the store. */
import { FabricError } from "../../base/errors/index.ts";
import { assertKnownFormat, formatAt, levels } from "../level.ts";

/** The formats of a store without a level. */
const formats = { plain: 1, moved: 2 } as const;

export interface StoreRecord {
  readonly id: string;
  /** The engine's id for its history, if it has one. A different value means another store. */
  readonly history: string;
  /** The latest term of the engine's leaders, if it counts them. An engine with an earlier term was rolled back. */
  readonly term?: number;
  /** Ids of the engine's voting members, as a server saw them last. */
  readonly members?: readonly string[];
  /** Id of the move that brought the data from an embedded store. */
  readonly move?: string;
  /** Set while the embedded store may still be the fabric's store. */
  readonly isCopy?: boolean;
  /** The level at which the store is sealed. It is stored as the format. */
  readonly level?: number | undefined;
}

export function encodeStoreRecord({ id, history, term, members, move, isCopy, level }: StoreRecord): Buffer {
  const format = formatAt(level, move === undefined ? formats.plain : formats.moved);
  return Buffer.from(JSON.stringify({ format, id, history, term, members, move, isCopy }));
}

/** @throws STORE_CORRUPT, STORE_SCHEMA_NEWER */
export function decodeStoreRecord(value: Uint8Array, prefix: string): StoreRecord {
  let record: Readonly<Record<string, unknown>>;
  try {
    record = Object(JSON.parse(Buffer.from(value).toString())) as typeof record;
  } catch {
    record = {};
  }
  const { format: version, id, history, term, members, move, isCopy } = record;
  if (typeof version === "number") assertKnownFormat(`"${prefix}"`, version);
  const level = typeof version === "number" && version > levels.previous ? version : undefined;
  const format = formatAt(level, typeof move === "string" ? formats.moved : formats.plain);
  if (version === format && typeof id === "string" && typeof history === "string")
    return {
      id,
      history,
      ...(typeof term === "number" && { term }),
      ...(Array.isArray(members) && { members: members.map(String) }),
      ...(typeof move === "string" && { move }),
      ...(isCopy === true && { isCopy }),
      ...(level && { level }),
    };
  throw new FabricError("STORE_CORRUPT", `open store "${prefix}": its record ${prefix}store is damaged`, {
    fix: "restore it, or use another --store-prefix",
    details: { prefix },
  });
}

/** Returns undefined for a record that is damaged or too new. */
export function storeRecordOf(value: Uint8Array): StoreRecord | undefined {
  try {
    return decodeStoreRecord(value, "");
  } catch {
    return undefined;
  }
}

export function isSealedAt(record: StoreRecord, level: number): boolean {
  return (record.level ?? levels.previous) === level;
}

export function foreignKeys(prefix: string): FabricError {
  return new FabricError(
    "STORE_CORRUPT",
    `open store "${prefix}": the keys under this prefix are not a Heddle store`,
    { fix: "use another --store-prefix, or delete unused keys", details: { prefix } },
  );
}

/** @throws STORE_INVALID_PREFIX */
export function checkPrefix(prefix: string): void {
  if (/^[^\s/][^\s]*\/$/.test(prefix) && prefix.isWellFormed()) return;
  throw new FabricError(
    "STORE_INVALID_PREFIX",
    `open store: prefix ${JSON.stringify(prefix)} does not end with "/"; use a prefix such as "heddle/"`,
  );
}
