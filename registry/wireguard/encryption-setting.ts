/**
 * Whether the fabric encrypts between public addresses. A fabric that an earlier release created has no record, and keeps
 * its paths until the operator decides or finishes the upgrade.
 */
import { parseJson } from "../../base/text/index.ts";
import { levelIn, levelKey, levels, putRecord, readKeys, type Store, type Write } from "../../store/index.ts";

/** Below `trust/`, so that complete backups contain it. */
export const encryptionKey = "trust/encryption";

export type EncryptionSetting = "on" | "off" | "unset";

/** Only an explicit `off` allows plain text, so a damaged record or a value of a later release counts as `on`. */
export function encryptionOf(record: unknown, isRaised = false): EncryptionSetting {
  if (record === undefined) return isRaised ? "on" : "unset";
  return (record as { readonly setting?: unknown } | null)?.setting === "off" ? "off" : "on";
}

/** True if a tenant has had a machine since encryption was last turned on. That machine may still be on the LAN. */
export function hasGuard(record: unknown): boolean {
  return (record as { readonly isGuarded?: unknown } | null | undefined)?.isGuarded === true;
}

/** `isStrict`: no path between public addresses falls back to plain text. @throws STORE_UNAVAILABLE */
export async function readEncryption(
  store: Store,
): Promise<{ readonly setting: EncryptionSetting; readonly isStrict: boolean }> {
  const [item, level] = await readKeys(store, [encryptionKey, levelKey]);
  const isRaised = levelIn(level?.value) >= levels.own;
  const setting = encryptionOf(item && (parseJson(item.value) ?? null), isRaised);
  return { setting, isStrict: isRaised && setting === "on" };
}

export function writeEncryption(setting: "on" | "off"): Write {
  return putRecord(encryptionKey, { setting });
}
