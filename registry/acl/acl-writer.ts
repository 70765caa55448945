/** Writes ACL records. Tokens have methods of their own, because several of their fields are fixed at creation. */

import { randomUUID } from "node:crypto";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { isUuid } from "../uuid.ts";
import { invalid } from "./acl-checks.ts";
import { bootstrapKey } from "./acl-codec.ts";
import { managementPolicyId, noGrants, type TokenEntry, type TokenRecord } from "./acl-model.ts";
import { type AclWriterOptions, TableWriter } from "./table-writer.ts";

export interface TokenSpec extends Omit<TokenRecord, "id" | "secret" | "createdAtMs"> {
  readonly id?: string;
  readonly secret?: string;
  /** Sets `expiresAtMs` relative to the creation. */
  readonly ttlMs?: number;
}

export class AclWriter {
  readonly policies: TableWriter<"policies">;
  readonly roles: TableWriter<"roles">;
  readonly authMethods: TableWriter<"authMethods">;
  readonly bindingRules: TableWriter<"bindingRules">;
  readonly #tokens: TableWriter<"tokens">;
  readonly #options: AclWriterOptions;

  constructor(options: AclWriterOptions) {
    this.#options = options;
    this.#tokens = new TableWriter("tokens", options);
    this.policies = new TableWriter("policies", options);
    this.roles = new TableWriter("roles", options);
    this.authMethods = new TableWriter("authMethods", options);
    this.bindingRules = new TableWriter("bindingRules", options);
  }

  /** Creates the first token, which has all rights. Works once per store. @throws REGISTRY_PERMISSION_DENIED */
  async bootstrap(secret: string = randomUUID()): Promise<TokenEntry> {
    assertUuid("BootstrapSecret", secret);
    const token = await this.#createFirst("Bootstrap Token (Global Management)", secret);
    if (token) return token;
    throw new FabricError(
      "REGISTRY_PERMISSION_DENIED",
      "Permission denied: ACL bootstrap no longer allowed: it was done once for this store",
    );
  }

  /** Bootstraps with a secret from the server's configuration, unless the store is bootstrapped. @throws REGISTRY_INVALID */
  async initialize(secret: string): Promise<void> {
    if (!/^[\x21-\x7e]{1,128}$/.test(secret))
      throw invalid(
        "create the initial token: the secret must be 1 to 128 ASCII characters without spaces; use `uuidgen`",
      );
    await this.#createFirst("Initial Management Token", secret);
  }

  /** For a store whose tokens come from elsewhere. @throws the errors of the store */
  async forbidBootstrap(): Promise<void> {
    const { store, registry } = this.#options;
    await store.txn({
      compare: [{ key: bootstrapKey, exists: false }],
      success: [{ op: "put", key: bootstrapKey, value: new Uint8Array(0) }],
    });
    await registry.barrier();
  }

  /** @throws REGISTRY_INVALID, REGISTRY_LIMIT */
  async createToken(spec: TokenSpec): Promise<TokenEntry> {
    if (spec.id !== undefined) assertUuid("AccessorID", spec.id);
    if (spec.secret !== undefined) assertUuid("SecretID", spec.secret);
    if (spec.authMethod !== undefined)
      (await import("./tenant-logins.ts")).assertLoginShare(spec, this.#options.registry.acl);
    return this.#tokens.create(this.#newToken(spec));
  }

  /** Keeps the secret, the expiry and the auth method. @throws REGISTRY_INVALID, REGISTRY_CONTENDED */
  async updateToken(current: TokenEntry, { ttlMs, ...spec }: TokenSpec): Promise<TokenEntry> {
    if (spec.secret !== undefined && spec.secret !== current.secret)
      throw invalid("update a token: the SecretID cannot change; omit it");
    if (ttlMs !== undefined || (spec.expiresAtMs ?? current.expiresAtMs) !== current.expiresAtMs)
      throw invalid("update a token: the expiration cannot change; create another token");
    const { createIndex: _created, modifyIndex: _modified, displayName: _name, ...record } = current;
    return this.#tokens.update(current, { ...record, ...spec, id: current.id });
  }

  /** Succeeds also if the sweeper was faster. @throws REGISTRY_INVALID, REGISTRY_CONTENDED */
  deleteToken(current: TokenEntry): Promise<void> {
    return this.#tokens.delete(current).catch((error: unknown) => {
      if (!isFabricError(error, "REGISTRY_CONTENDED") || this.#options.registry.acl.tokens.get(current.id))
        throw error;
    });
  }

  /** Returns undefined if the store is bootstrapped, or another request or server is faster. */
  async #createFirst(description: string, secret: string): Promise<TokenEntry | undefined> {
    const { acl } = this.#options.registry;
    if (acl.isBootstrapped) return undefined;
    const spec = {
      ...noGrants,
      policies: [managementPolicyId],
      roles: [],
      local: false,
      description,
      secret,
    };
    return this.#tokens.create(this.#newToken(spec), bootstrapKey).catch((error: unknown) => {
      if (acl.isBootstrapped) return undefined;
      throw error;
    });
  }

  #newToken({ id = randomUUID(), secret = randomUUID(), ttlMs, ...spec }: TokenSpec): TokenRecord {
    const { registry, clock } = this.#options;
    const { tokens } = registry.acl;
    // Accessors are not confidential, so none may equal a secret.
    if (
      id.toLowerCase() === secret.toLowerCase() ||
      [id, secret].some((each) => tokens.get(each) ?? tokens.find(each))
    )
      throw invalid("create a token: its AccessorID or SecretID is already in use; omit them");
    const createdAtMs = clock.wallMs();
    return {
      ...spec,
      id,
      secret,
      createdAtMs,
      ...(ttlMs !== undefined && { expiresAtMs: Math.ceil(createdAtMs + ttlMs) }),
    };
  }
}

function assertUuid(field: string, text: string): void {
  if (!isUuid(text)) throw invalid(`create a token: the ${field} is not a UUID; omit it or use \`uuidgen\``);
}
