/** Join tokens in the store. A token's text is shown once and never stored: the store has only a hash of its secret. */
import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { KeyedQueue } from "../../base/queue/index.ts";
import { formatDuration, formatNumber } from "../../base/text/index.ts";
import {
  type Ages,
  parseRecord,
  putRecord,
  type Store,
  type StoreItem,
  type Write,
} from "../../store/index.ts";
import { createToken, hashSecret, printToken } from "./join-token.ts";
import { ephemeralTokensPrefix, revokedMachinesPrefix, serverTokensPrefix, tokensPrefix } from "./keys.ts";
import type { TrustLimits } from "./limits.ts";

export interface TokenRecord {
  readonly id: string;
  /** See `hashSecret`. */
  readonly hash: string;
  /** The only node that may use the token. */
  readonly node?: string;
  /** Admits nodes in the catalog without the key of their last certificate, unless they were revoked. */
  readonly readmits?: boolean;
  /** Admits nodes that are expected to vanish (ephemeral-nodes.ts). */
  readonly ephemeral?: boolean;
  /** The tenant to which its nodes belong. */
  readonly tenant?: string;
  /**
   * The addresses of servers in the line of an ephemeral token. Empty if the operator has named others, and absent if they
   * are unknown.
   */
  readonly servers?: readonly string[];
  /** Absent in the token of a node. */
  readonly role?: "server";
  /** Hashes of the claims of the servers that have used the token (server-tokens.ts). */
  readonly claims?: readonly string[];
  /** The uses of an ephemeral token at its creation. */
  readonly uses?: number;
  readonly usesLeft: number;
  readonly createdAtMs: number;
  readonly expiresAtMs: number;
}

export interface TokenSpec {
  readonly role?: "server";
  readonly node?: string;
  /** For a store that was restored from an older copy, which has outdated node keys. */
  readonly readmits?: boolean;
  readonly ephemeral?: boolean;
  readonly tenant?: string;
  readonly servers?: readonly string[];
  /** Default 1; for an ephemeral token, the maximum. */
  readonly uses?: number;
  /** Default 1 h; for an ephemeral token, a year. */
  readonly ttlMs?: number;
}

const ttlDefaultMs = 3600_000;
const ephemeralTtlDefaultMs = 365 * 24 * 3600_000;
/** Each kind has its own, so that none is taken for the token of an ordinary node. */
const prefixes = [tokensPrefix, serverTokensPrefix, ephemeralTokensPrefix];

export function isUsable({ usesLeft, expiresAtMs }: TokenRecord, nowMs: number): boolean {
  return usesLeft > 0 && nowMs < expiresAtMs;
}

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
    const { role, node, tenant, servers, readmits = false, ephemeral = false } = spec;
    const { tokensMax, tokenUsesMax, tokenTtlMaxMs, ephemeralUsesMax, ephemeralTtlMaxMs } = this.#limits;
    if (ephemeral && (role || node !== undefined || readmits))
      throw new FabricError(
        "CONTROL_TOKEN_INVALID",
        "create an ephemeral token: it admits only new nodes of any name",
        { fix: "omit --role, --node, --readmit and --datacenter" },
      );
    const [usesMax, ttlMaxMs] = ephemeral
      ? [ephemeralUsesMax, ephemeralTtlMaxMs]
      : [tokenUsesMax, tokenTtlMaxMs];
    const { uses = ephemeral ? usesMax : 1, ttlMs = ephemeral ? ephemeralTtlDefaultMs : ttlDefaultMs } = spec;
    if (!isIntegerUpTo(uses, usesMax))
      throw invalidSpec(`it can have 1 to ${formatNumber(usesMax)} uses`, "change --uses");
    if (!isIntegerUpTo(ttlMs, ttlMaxMs))
      throw invalidSpec(
        `it can last at most ${formatDuration(ttlMaxMs)}`,
        ephemeral || role ? "shorten --ttl" : "shorten --ttl, or add --ephemeral for a machine template",
      );
    if ((await this.list()).length >= tokensMax) {
      throw new FabricError(
        "CONTROL_LIMIT",
        `create join token: the maximum of ${tokensMax} tokens is reached; remove some with \`heddle token rm\``,
        { details: { limit: "tokensMax", max: tokensMax } },
      );
    }
    const token = { ...createToken(fingerprint), ...(ephemeral && { isEphemeral: true as const }) };
    const createdAtMs = this.#clock.wallMs();
    const record: TokenRecord = {
      id: token.id,
      hash: hashSecret(token.secret, tenant),
      ...(tenant !== undefined && { tenant }),
      ...(node !== undefined && { node }),
      ...(readmits && { readmits }),
      ...(ephemeral && { ephemeral, uses }),
      ...(ephemeral && servers && { servers }),
      ...(role && { role }),
      usesLeft: uses,
      createdAtMs,
      expiresAtMs: createdAtMs + ttlMs,
    };
    const prefix = ephemeral ? ephemeralTokensPrefix : tokensPrefix;
    await this.#store.txn({ success: [putRecord((role ? serverTokensPrefix : prefix) + token.id, record)] });
    return { text: printToken(token, role), record };
  }

  /** Returns the valid tokens. */
  async list(): Promise<readonly TokenRecord[]> {
    const items = await this.#items();
    return items
      .map((item) => parseRecord<TokenRecord>(item))
      .filter((record) => isUsable(record, this.#clock.wallMs()));
  }

  /** Returns true if the token existed. */
  async remove(id: string): Promise<boolean> {
    for (const key of prefixes.map((prefix) => prefix + id)) {
      const { succeeded } = await this.#store.txn({
        compare: [{ key, exists: true }],
        success: [{ op: "delete", key }, forgetRevokedMachines(id)],
      });
      if (succeeded) return true;
    }
    return false;
  }

  /** Also removes the used tokens of servers, with which these could repeat their request. */
  async revokeAll(): Promise<void> {
    await this.#store.txn({
      success: [...prefixes, revokedMachinesPrefix].map((prefix) => ({ op: "deletePrefix", prefix })),
    });
  }

  async #items(): Promise<readonly StoreItem[]> {
    const ranges = await Promise.all(prefixes.map((each) => this.#store.range(each)));
    return ranges.flatMap(({ items }) => items);
  }

  /**
   * Deletes the tokens that have expired by the wall clock and by `ages`. The last use deletes the token of a node at once;
   * that of a server stays for its claims.
   */
  async dropEnded(ages: Ages): Promise<void> {
    for (const item of await this.#items()) {
      const { key, createRevision, modRevision } = item;
      const { createdAtMs, expiresAtMs } = parseRecord<TokenRecord>(item);
      if (ages.hasLasted(createRevision, expiresAtMs - createdAtMs) && this.#clock.wallMs() >= expiresAtMs)
        await this.#store.txn({ compare: [{ key, modRevision }], success: [{ op: "delete", key }] });
    }
    await this.#dropRevokedMachines();
  }

  /** Deletes the records of revoked machines whose token was deleted after its last use or its expiry. */
  async #dropRevokedMachines(): Promise<void> {
    const { items } = await this.#store.range(revokedMachinesPrefix, { keysOnly: true });
    for (const id of new Set(
      items.map(({ key }) => key.slice(revokedMachinesPrefix.length).replace(/\/.*/, "")),
    ))
      await this.#store.txn({
        compare: [{ key: ephemeralTokensPrefix + id, exists: false }],
        success: [forgetRevokedMachines(id)],
      });
  }
}

function forgetRevokedMachines(tokenId: string): Write {
  return { op: "deletePrefix", prefix: `${revokedMachinesPrefix}${tokenId}/` };
}

function invalidSpec(why: string, fix: string): FabricError {
  return new FabricError("CONTROL_TOKEN_INVALID", `create join token: ${why}`, { fix });
}

function isIntegerUpTo(value: number, max: number): boolean {
  return Number.isSafeInteger(value) && value >= 1 && value <= max;
}
