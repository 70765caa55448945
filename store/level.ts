/**
 * The fabric's level: the oldest release that may use the store, as an integer. A store without the key is at the level of the
 * previous release, whichever release wrote it.
 *
 * Always holds: an engine's own format is at least the level, so that a release which knows no levels refuses the store too.
 * SQLite changes its format in the transaction that changes the key. A shared engine is sealed before the key is written.
 */
import { FabricError } from "../base/errors/index.ts";

/** The level of release 0.N is N. */
export const levels = { previous: 10, own: 11 } as const;

export const upgradePrefix = "upgrade/";
export const levelKey = `${upgradePrefix}level`;

export function levelItem(level: number): { readonly key: string; readonly value: Uint8Array } {
  return { key: levelKey, value: Buffer.from(String(level)) };
}

/** Returns the level of a store with this value at `levelKey`. */
export function levelIn(value: Uint8Array | string | undefined): number {
  return value === undefined ? levels.previous : Number(Buffer.from(value).toString());
}

/** Returns the number that an engine records as its format; `before` is that of the releases without levels. */
export function formatAt(level: number | undefined, before: number): number {
  return level !== undefined && level > levels.previous ? level : before;
}

/** @throws STORE_SCHEMA_NEWER */
export function assertKnownFormat(store: string, format: number): void {
  if (format <= levels.own) return;
  throw new FabricError(
    "STORE_SCHEMA_NEWER",
    `open store ${store}: a newer release has raised its format to ${format}, and this one reads up to ${levels.own}`,
    {
      fix: "install that release again, or restore the backup that `heddle upgrade finish` has made",
      details: { store, version: format, known: levels.own },
    },
  );
}
