/** Join tokens in the store. A token's text is shown once and never stored: the store has only a hash of its secret. */
import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { KeyedQueue } from "../../base/queue/index.ts";
import { parseRecord, putRecord, type Store, type StoreItem } from "../../store/index.ts";
import { createToken, hashSecret, printToken } from "./join-token.ts";
import { serverTokensPrefix, tokensPrefix } from "./keys.ts";
import type { TrustLimits } from "./limits.ts";

export interface TokenRecord {
  readonly id: string;
  /** SHA-256 of the secret, base64url. */
  readonly hash: string;
  /** The only node that may use the token. */
  readonly node?: string;
  /** Admits nodes in the catalog without the key of their last certificate, unless they were revoked. */
  readonly readmits?: boolean;
  /** Absent in the token of a node. */
  readonly role?: "server";
  /** Hashes of the claims of the servers that have used the token (server-tokens.ts). */
  readonly claims?: readonly string[];
  readonly usesLeft: number;
  readonly createdAtMs: number;
  readonly expiresAtMs: number;
}

export interface TokenSpec {
  readonly role?: "server";
  readonly node?: string;
  /** For a store that was restored from an older copy, which has outdated node keys. */
  readonly readmits?: boolean;
  /** Default 1. */
  readonly uses?: number;
  /** Default 1 h. */
  readonly ttlMs?: number;
}

const usesDefault = 1;
const ttlDefaultMs = 3600_000;

export class JoinTokens {
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #limits: TrustLimits;
  /** One at a time, so that each counts the previous one. */
  readonly #creations = new KeyedQueue();

  constructor(store: Store, clock: Clock, limits: TrustLimits) {
    this.#store = store;
    this.#clock = clock;
    this.#limits = limits;
  }

  /** `fingerprint` is that of the authority that the node must trust. @throws CONTROL_TOKEN_INVALID, CONTROL_LIMIT */
  create(spec: TokenSpec, fingerprint: string) {
    return this.#creations.run("", () => this.#create(spec, fingerprint));
  }

  async #create(
    spec: TokenSpec,
    fingerprint: string,
  ): Promise<{ readonly text: string; readonly record: TokenRecord }> {
    const { role, node, readmits = false, uses = usesDefault, ttlMs = ttlDefaultMs } = spec;
    const { tokensMax, tokenUsesMax, tokenTtlMaxMs } = this.#limits;
    if (!isIntegerUpTo(uses, tokenUsesMax)) throw invalidSpec(`uses must be 1 to ${tokenUsesMax}`);
    if (!isIntegerUpTo(ttlMs, tokenTtlMaxMs))
      throw invalidSpec(`its lifetime must be 1 to ${tokenTtlMaxMs} ms`);
    await this.#dropExpired();
    if ((await this.list()).length >= tokensMax) {
      throw new FabricError(
        "CONTROL_LIMIT",
        `create join token: the maximum of ${tokensMax} tokens is reached; remove some with \`heddle token rm\``,
        { details: { limit: "tokensMax", max: tokensMax } },
      );
    }
    const token = createToken(fingerprint);
    const createdAtMs = this.#clock.wallMs();
    const record: TokenRecord = {
      id: token.id,
      hash: hashSecret(token.secret),
      ...(node !== undefined && { node }),
      ...(readmits && { readmits }),
      ...(role && { role }),
      usesLeft: uses,
      createdAtMs,
      expiresAtMs: createdAtMs + ttlMs,
    };
    await this.#store.txn({
      success: [putRecord((role ? serverTokensPrefix : tokensPrefix) + token.id, record)],
    });
    return { text: printToken(token, role), record };
  }

  /** Returns the valid tokens. */
  async list(): Promise<readonly TokenRecord[]> {
    const items = await this.#items();
    return items.map((item) => parseRecord<TokenRecord>(item)).filter((record) => !this.isOver(record));
  }

  /** Returns true if the token existed. */
  async remove(id: string): Promise<boolean> {
    for (const key of [tokensPrefix + id, serverTokensPrefix + id]) {
      const { succeeded } = await this.#store.txn({
        compare: [{ key, exists: true }],
        success: [{ op: "delete", key }],
      });
      if (succeeded) return true;
    }
    return false;
  }

  isOver({ usesLeft, expiresAtMs }: TokenRecord): boolean {
    return usesLeft < 1 || this.#clock.wallMs() >= expiresAtMs;
  }

  /** Also removes the used tokens of servers, with which these could repeat their request. */
  async revokeAll(): Promise<void> {
    const prefixes = [tokensPrefix, serverTokensPrefix];
    await this.#store.txn({ success: prefixes.map((prefix) => ({ op: "deletePrefix", prefix })) });
  }

  async #items(): Promise<readonly StoreItem[]> {
    const ranges = await Promise.all(
      [tokensPrefix, serverTokensPrefix].map((each) => this.#store.range(each)),
    );
    return ranges.flatMap(({ items }) => items);
  }

  /** The last use deletes the token of a node. That of a server stays for its claims. */
  async #dropExpired(): Promise<void> {
    for (const item of await this.#items()) {
      const { key, modRevision } = item;
      if (this.#clock.wallMs() < parseRecord<TokenRecord>(item).expiresAtMs) continue;
      await this.#store.txn({ compare: [{ key, modRevision }], success: [{ op: "delete", key }] });
    }
  }
}

function invalidSpec(why: string): FabricError {
  return new FabricError("CONTROL_TOKEN_INVALID", `create join token: ${why}; change the value`);
}

function isIntegerUpTo(value: number, max: number): boolean {
  return Number.isSafeInteger(value) && value >= 1 && value <= max;
}
