/**
 * Whether the fabric encrypts between public addresses. A fabric that an earlier release created has no record, and keeps
 * its paths until the operator decides.
 */
import { putRecord, type Write } from "../../store/index.ts";

/** Below `trust/`, so that complete backups contain it. */
export const encryptionKey = "trust/encryption";

export type EncryptionSetting = "on" | "off" | "unset";

/** Only an explicit `off` allows plain text, so a damaged record or a value of a later release counts as `on`. */
export function encryptionOf(record: unknown): EncryptionSetting {
  if (record === undefined) return "unset";
  return (record as { readonly setting?: unknown } | null)?.setting === "off" ? "off" : "on";
}

export function writeEncryption(setting: "on" | "off"): Write {
  return putRecord(encryptionKey, { setting });
}
