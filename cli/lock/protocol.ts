/** The contract of the two ways in which Consul's clients use `PREFIX/.lock`: as a mutex and as a semaphore. */
import type { ApiClient } from "../../api/index.ts";

/** The flags of a key mark its protocol. Consul's clients refuse other flags, so every write has to repeat them. */
export const protocolFlags = {
  mutex: 0x2d_dc_cb_c0_58_a5_0c_18n,
  semaphore: 0xe0_f6_9a_2b_aa_41_4d_e0n,
} as const;

export interface LockProtocol {
  /** Path and query of the keys that decide who holds the lock. */
  readonly watched: string;
  /** Tries once. After `busy` the keys have to change first; after `delayed` time has to pass. @throws CLI_CONFLICT */
  attempt(entries: readonly LockEntry[]): Promise<"held" | "busy" | "delayed">;
  isHeld(entries: readonly LockEntry[]): boolean;
  /** Gives up the lock or the wait for it, and deletes the keys that no other session needs. */
  release(): Promise<void>;
}

export interface Contender {
  readonly client: ApiClient;
  readonly prefix: string;
  readonly session: string;
}

export interface LockEntry {
  readonly Key: string;
  /** Rounded to 53 bits. */
  readonly Flags: number;
  /** Base64. */
  readonly Value: string | null;
  readonly Session?: string;
  readonly ModifyIndex: number;
}

export function lockKey(prefix: string): string {
  return `${prefix}/.lock`;
}

export function keyPath(key: string): string {
  return `/v1/kv/${encodeURIComponent(key)}`;
}

export function isSemaphore({ Flags }: LockEntry): boolean {
  return Flags === Number(protocolFlags.semaphore);
}

export function parseEntries(text = "[]"): readonly LockEntry[] {
  return JSON.parse(text) as readonly LockEntry[];
}

export async function readEntries(client: ApiClient, path: string): Promise<readonly LockEntry[]> {
  return parseEntries((await client.find("GET", path))?.body.toString());
}
