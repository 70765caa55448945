/**
 * ACL rights on an agent. Without a server in its process, it asks its servers once per token, and caches the result for
 * a while. The rights of its own token (or of the anonymous one), used for DNS and for requests without a token, are
 * kept up to date.
 *
 * Always holds: while no server responds, the last known rights apply, even after a restart (Consul's down policy
 * `extend-cache`); an unknown or expired token is refused then. An agent that never reached a server does not know
 * whether ACLs are enabled, and returns no data.
 */

import { hash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import type { ApiHandler, ApiResponse, RightsAnswer } from "../../../api/index.ts";
import { Backoff, type Clock, pause, type Timer, waitAtMost } from "../../../base/clock/index.ts";
import { isDefect, reportDefect } from "../../../base/defects/index.ts";
import { FabricError, isFabricError } from "../../../base/errors/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import { allRights, hasExpired, noRights, Rights, unknownSecret } from "../../../registry/index.ts";
import type { Store } from "../../../store/index.ts";
import type { LiveSetting } from "../../process/live-setting.ts";
import { readJson, writeJson } from "../node/agent-journal.ts";
import type { RightsBeside } from "./access.ts";

/**
 * TTL of these cache entries.
 *
 * Same default as Consul's `acl_token_ttl`.
 */
export const tokenTtlMs = 30_000;
/** ACL tokens cached by an agent; the oldest entry is dropped. */
export const agentTokensMax = 1024;

const journalKey = "acl-rights";
const retryMinMs = 250;
const retryMaxMs = 5000;
const firstAnswerMs = 2000;
/** Stale, so that rights outlast the store. A server still asks the store before it refuses an unknown token. */
const path = "/v1/heddle/acl/rights?stale";

export interface NodeRightsOptions {
  readonly ask: ApiHandler;
  /** Like `ask`, but waits while the agent changes servers. Used for a token that has no cached rights to fall back on. */
  readonly askAcrossFailover?: ApiHandler;
  /** Used while the agent knows no rights at all and `ask` fails, because a server may respond but admit no node. */
  readonly askWithoutSession?: ApiHandler;
  /**
   * Notifies the listener when a server is reached, because its rights may have changed. Returns a function that
   * unsubscribes.
   */
  onConnected(listener: () => void): () => void;
  /** Returns the additional time for the answer of a distant server. */
  readonly allowanceMs?: () => number;
  readonly clock: Clock;
  readonly journal: Store;
  /** Empty for the anonymous token. */
  readonly ownToken: LiveSetting<string>;
  readonly log: (error: unknown) => void;
}

interface CachedRights {
  readonly rights: Rights;
  readonly atMs: number;
}

export class NodeRights {
  readonly #options: NodeRightsOptions;
  readonly #cache = new Map<string, CachedRights>();
  /** Pending requests by secret. A change of any right discards them, because their answers may predate it. */
  readonly #pending = new Map<string, Promise<Rights>>();
  #changes = 0;
  readonly #ending = new AbortController();
  readonly #listeners = new Listeners();
  readonly #known = Promise.withResolvers<void>();
  #own: Rights | undefined;
  /** The token to which `#own` belongs. It differs from the current one until a server has responded. */
  #ownSecret: string | undefined;
  #expiry: Timer | undefined;
  #beside: RightsBeside | undefined;

  static async open(options: NodeRightsOptions): Promise<NodeRights> {
    const rights = new NodeRights(options);
    const stored = await readJson<RightsAnswer & { digest?: string }>(options.journal, journalKey);
    if (!stored) return rights;
    const { digest, ...answer } = stored;
    const secret = options.ownToken.current;
    rights.#set(answer, digest === undefined || digest === hash("sha256", secret) ? secret : undefined);
    return rights;
  }

  private constructor(options: NodeRightsOptions) {
    this.#options = options;
  }

  /** Rights of DNS. While they are unknown, a promise that may reject with API_NO_SERVER. */
  get own(): Rights | Promise<Rights> {
    const { ownToken } = this.#options;
    const ofNode = (rights: Rights) => (ownToken.current === "" ? rights.ofNode : rights);
    const known = this.known;
    return known ? ofNode(known) : this.#first(ownToken.current).then(ofNode);
  }

  /** The rights of the token alone, without waiting. */
  get known(): Rights | undefined {
    return this.#beside?.own ?? this.#own;
  }

  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener);
  }

  /** @throws REGISTRY_TOKEN_UNKNOWN, API_NO_SERVER when no server can be asked */
  of(given: string): Rights | Promise<Rights> {
    if (this.#own === allRights) return allRights;
    const { ownToken, clock } = this.#options;
    const secret = given || ownToken.current;
    if (secret === ownToken.current) {
      if (!this.#own) return this.#first(secret);
      if (secret === this.#ownSecret) return hasExpired(this.#own.spec, clock) ? noRights : this.#own;
    }
    const cached = this.#cache.get(secret);
    if (cached && hasExpired(cached.rights.spec, clock)) {
      // The servers refuse it too, unless the secret now belongs to a new token.
      this.#cache.delete(secret);
      throw unknownSecret();
    }
    if (cached && clock.monotonicMs() - cached.atMs < tokenTtlMs) return cached.rights;
    const pending =
      this.#pending.get(secret) ?? this.#ask(secret, cached).finally(() => this.#pending.delete(secret));
    this.#pending.set(secret, pending);
    return pending;
  }

  /** Asks for the own rights now, because `follow` learns only after a pause that an unknown token has appeared. */
  async refresh(): Promise<void> {
    const secret = this.#options.ownToken.current;
    const response = this.#beside
      ? undefined
      : await this.#request(secret, "", AbortSignal.timeout(this.#answerMs()));
    if (response?.status === 200) await this.#store(parse(response), secret);
  }

  /** Keeps the rights up to date until `close`; never rejects. */
  async follow(): Promise<void> {
    const { signal } = this.#ending;
    const { ownToken, log, askWithoutSession } = this.#options;
    let index = 0;
    const backoff = new Backoff(retryMinMs, retryMaxMs);
    while (!signal.aborted) {
      const renewal = new AbortController();
      const stop = ownToken.onChange(() => renewal.abort());
      const until = AbortSignal.any([signal, renewal.signal]);
      try {
        const query = index === 0 ? "" : `&index=${index}&wait=5m`;
        const secret = ownToken.current;
        const response = await this.#request(secret, query, until).catch((error: unknown) => {
          if (this.#own || !askWithoutSession) throw error;
          return this.#request(secret, "", until, askWithoutSession);
        });
        if (response.status !== 200 && response.status !== 403) throw unexpected(response);
        const answer = response.status === 200 ? parse(response) : refusing;
        index = response.status === 200 ? Number(response.headers["X-Consul-Index"] ?? 0) : 0;
        await this.#store(answer, secret);
        if (index > 0) backoff.reset();
      } catch (error) {
        index = 0;
        if (isDefect(error)) reportDefect("follow the node's rights", error);
        else if (!isFabricError(error, "CONTROL_UNAVAILABLE") && !until.aborted) log(error);
      } finally {
        stop();
      }
      if (renewal.signal.aborted) {
        index = 0;
        continue;
      }
      if (index > 0) continue;
      await this.#pause(backoff.nextMs());
    }
  }

  /**
   * Takes the own rights from a server in this process, instead of `follow`. They are stored all the same, because DNS
   * answers before that server at the next start. Returns a function that ends it.
   */
  mirror(beside: RightsBeside): () => void {
    const { ownToken, log } = this.#options;
    this.#beside = beside;
    let stored: unknown;
    const store = () => {
      const { own } = beside;
      const answer = { enabled: own !== allRights, ...own.spec, rules: [...own.spec.rules] };
      if (isDeepStrictEqual(stored, [answer, ownToken.current])) return;
      stored = [answer, ownToken.current];
      this.#store(answer, ownToken.current).catch(log);
    };
    store();
    return beside.onChange(store);
  }

  #store(answer: RightsAnswer, secret: string): Promise<unknown> {
    this.#set(answer, secret);
    return writeJson(this.#options.journal, journalKey, { ...answer, digest: hash("sha256", secret) });
  }

  /** Waits for the given time, or until a server is reached or the token changes. */
  async #pause(ms: number): Promise<void> {
    const over = new AbortController();
    const { onConnected, ownToken, clock } = this.#options;
    const stops = [onConnected(() => over.abort()), ownToken.onChange(() => over.abort())];
    const until = AbortSignal.any([over.signal, this.#ending.signal]);
    await pause(clock, ms, until);
    for (const stop of stops) stop();
  }

  close(): void {
    this.#ending.abort();
    this.#expiry?.cancel();
  }

  /** The wait of a client that has no cached rights to fall back on. */
  #answerMs(): number {
    return firstAnswerMs + (this.#options.allowanceMs?.() ?? 0);
  }

  async #first(secret: string): Promise<Rights> {
    await waitAtMost(this.#options.clock, this.#answerMs(), this.#known.promise);
    if (this.#own) return this.of(secret);
    throw unknownYet();
  }

  async #ask(secret: string, cached: CachedRights | undefined): Promise<Rights> {
    const changes = this.#changes;
    const ask = cached ? undefined : this.#options.askAcrossFailover;
    let response: ApiResponse;
    try {
      response = await this.#request(
        secret,
        "",
        AbortSignal.timeout(cached ? firstAnswerMs : this.#answerMs()),
        ask,
      );
      if (response.status !== 200 && response.status !== 403) throw unexpected(response);
    } catch {
      if (cached && !hasExpired(cached.rights.spec, this.#options.clock)) return cached.rights;
      throw unknownYet();
    }
    this.#cache.delete(secret);
    if (response.status === 403) throw unknownSecret();
    const rights = rightsOf(parse(response));
    if (this.#cache.size >= agentTokensMax) {
      const [oldest = ""] = this.#cache.keys();
      this.#cache.delete(oldest);
    }
    const atMs = changes === this.#changes ? this.#options.clock.monotonicMs() : Number.NEGATIVE_INFINITY;
    this.#cache.set(secret, { rights, atMs });
    return rights;
  }

  #request(
    secret: string,
    query: string,
    signal: AbortSignal,
    ask = this.#options.ask,
  ): Promise<ApiResponse> {
    const headers = secret === "" ? {} : { "x-consul-token": secret };
    return ask({
      method: "GET",
      target: path + query,
      headers,
      body: new Uint8Array(0),
      signal,
    });
  }

  /** Stores the own rights and expires the cached ones, because the change may affect other tokens. */
  #set(answer: RightsAnswer, secret: string | undefined): void {
    this.#own = rightsOf(answer);
    this.#ownSecret = secret;
    this.#expireOwn(answer);
    this.#known.resolve();
    this.#changes += 1;
    this.#pending.clear();
    for (const [secret, cached] of this.#cache)
      this.#cache.set(secret, { ...cached, atMs: Number.NEGATIVE_INFINITY });
    this.#listeners.notify();
  }

  /** Ends the own rights without a server. Reads the time at least every `tokenTtlMs`, because it may jump. */
  #expireOwn(answer: RightsAnswer): void {
    const { clock } = this.#options;
    this.#expiry?.cancel();
    if (answer.expiresAtMs === undefined) return;
    const leftMs = answer.expiresAtMs - clock.wallMs();
    if (leftMs > 0)
      this.#expiry = clock.setTimer(Math.min(leftMs, tokenTtlMs), () => this.#expireOwn(answer));
    else {
      this.#set(refusing, this.#ownSecret);
      this.#reviveOwn(answer);
    }
  }

  /** Restores the own rights if the clock that ended them is corrected before a server answers. */
  #reviveOwn(answer: RightsAnswer): void {
    const { clock } = this.#options;
    this.#expiry = clock.setTimer(tokenTtlMs, () =>
      hasExpired(answer, clock) ? this.#reviveOwn(answer) : this.#set(answer, this.#ownSecret),
    );
  }
}

/** Rights of an own token that does not exist. */
const refusing: RightsAnswer = { enabled: true, accessor: "", defaultAccess: "deny", rules: [] };

function rightsOf({ enabled, ...spec }: RightsAnswer): Rights {
  return enabled ? new Rights(spec) : allRights;
}

function parse({ body }: ApiResponse): RightsAnswer {
  return JSON.parse(Buffer.from(body as string | Uint8Array).toString()) as RightsAnswer;
}

function unexpected({ status }: ApiResponse): FabricError {
  return new FabricError(
    "CONTROL_PROTOCOL",
    `ask a server for rights: the server responded with status ${status}; check its log`,
    {
      details: { status },
    },
  );
}

function unknownYet(): FabricError {
  return new FabricError("API_NO_SERVER", "no server responds; check `heddle status` and try again");
}
