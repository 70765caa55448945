/**
 * The server's cached responses. It stores what the general path has resolved, drops what a change of the catalog
 * affects, and sends each step in order to followers (the threads that send the responses). A follower that applies all
 * steps has the same responses as this table.
 *
 * Only answers for existing items are cached, never NXDOMAIN or `addr` names, so a client cannot fill the table with
 * invented names. An answer is not cached if the catalog changed during its lookup.
 *
 * When the space is full, a new response replaces others (answer-ring.ts), but only one answer in eight is cached.
 * Caching an answer costs more than a lookup, and if more names are requested than fit, most would be evicted before
 * their next use. A frequently requested name is soon among those cached.
 */
import type { Cidr, Ip } from "../../base/addr/index.ts";
import { Listeners } from "../../base/listeners/index.ts";
import { type CatalogChange, changeKey } from "../catalog/catalog-reader.ts";
import type { Resolution } from "../naming/resolution.ts";
import type { ClientView, CookieJar } from "../serve/cookie.ts";
import { clientView } from "../serve/edns-options.ts";
import type { RateAdmission } from "../serve/rate-admission.ts";
import { type ExtendedError, extendedError, plainUdpBytesMax } from "../serve/reply.ts";
import { shuffled } from "../shuffled.ts";
import type { EdnsOption, Message } from "../wire/message.ts";
import { classIn, rcodes, typeNumbers } from "../wire/numbers.ts";
import { AnswerRing, usesBuffer } from "./answer-ring.ts";
import { AnswerTable, type TableBounds } from "./answer-table.ts";
import { scopeOf, scopeRanges, writeScope } from "./cache-scopes.ts";
import { CachedReplies } from "./cached-replies.ts";
import { cachedResponse, questionKey } from "./cached-response.ts";
import { Dependents } from "./dependents.ts";
import { queryBytesMax } from "./query-view.ts";
import type { TableStep } from "./table-step.ts";

export interface CacheRules {
  readonly cookies: CookieJar;
  readonly admission: RateAdmission;
}

/** Fraction of the answers that are cached while there is no free space. */
const admittedPart = 1 / 8;

const cachedTypes: ReadonlySet<number> = new Set([
  typeNumbers.A,
  typeNumbers.AAAA,
  typeNumbers.SRV,
  typeNumbers.PTR,
]);

export class ResponseCache {
  /** Shared array in which the threads mark requested responses. */
  readonly uses: SharedArrayBuffer;
  readonly #table: AnswerTable;
  readonly #ring: AnswerRing;
  readonly #dependents = new Dependents();
  readonly #replies: CachedReplies;
  readonly #random: () => number;
  readonly #followers = new Listeners<[TableStep]>();
  #changes = 0;
  readonly #admission: RateAdmission | undefined;
  #notice: Uint8Array = new Uint8Array(0);
  readonly #out: Uint8Array;

  constructor(bounds: TableBounds, random: () => number, rules?: CacheRules) {
    this.uses = usesBuffer(bounds);
    this.#table = new AnswerTable(bounds, this.uses);
    this.#ring = new AnswerRing(bounds, this.uses);
    this.#replies = new CachedReplies(this.#table, rules?.cookies);
    this.#admission = rules?.admission;
    this.#random = random;
    this.#out = new Uint8Array(Math.max(queryBytesMax, bounds.udpBytesMax));
  }

  get size(): number {
    return this.#table.size;
  }

  /**
   * Returns the reply, valid until the next call; "none" if the client is above the rate limit; undefined for the
   * general path.
   */
  reply(query: Uint8Array, client: ClientView): Uint8Array | "none" | undefined {
    const out = this.#out;
    const replies = this.#replies;
    if (query.length > out.length) return undefined;
    out.set(query);
    if (!replies.find(out, 0, query.length, out.length, client)) return undefined;
    const verdict = this.#admission?.judge(client, replies.foundHash, replies.foundCookieValid) ?? "send";
    if (verdict === "drop") return "none";
    if (verdict === "slip") return out.subarray(0, replies.writeTruncated(out, 0, client));
    return out.subarray(0, replies.write(out, 0, Math.floor(this.#random() * 0x100000000), client));
  }

  /** Returns true when the query's question has a cached response. */
  has(query: Message, client?: Ip): boolean {
    return this.#table.has(this.#keyOf(query, client));
  }

  /** Returns a mark that must be taken before a lookup and passed to `offer` after it. */
  mark(): number {
    return this.#changes;
  }

  offer(reply: Message, resolution: Resolution, mark: number, client?: Ip): void {
    const [question] = reply.questions;
    if (mark !== this.#changes || resolution.rcode !== rcodes.NOERROR || resolution.dependsOn.length === 0)
      return;
    if (question?.class !== classIn || !cachedTypes.has(question.type)) return;
    const key = this.#keyOf(reply, client);
    if (this.#table.has(key)) return;
    if (this.#ring.isFull && this.#random() >= admittedPart) return;
    const answers = shuffled(reply.answers, this.#random);
    const bytesMax = Math.max(plainUdpBytesMax, this.#table.bounds.udpBytesMax);
    const answer = cachedResponse({ ...reply, answers }, bytesMax);
    if (!answer) return;
    const evicted: Uint8Array[] = [];
    const bytes = key.length + answer.body.length + answer.turn.length;
    const at = this.#ring.take(bytes, (place) => evicted.push(this.#drop(place)));
    if (at < 0) return;
    this.#table.learn(key, answer, at);
    this.#dependents.add(at, resolution.dependsOn);
    this.#followers.notify({ kind: "learn", key, answer, at, ...(evicted.length > 0 && { evicted }) });
  }

  change(change: CatalogChange): void {
    this.#changes++;
    if (change.kind === "all") {
      this.#clear();
      return;
    }
    const places = this.#dependents.of(changeKey(change));
    if (places.length === 0) return;
    const keys = [...places].map((place) => {
      this.#ring.free(place);
      return this.#drop(place);
    });
    this.#followers.notify({ kind: "forget", keys });
  }

  /** Empties the cache, and from now on keeps apart the responses for the clients of each list of pools. */
  setScopes(poolsByScope: readonly (readonly Cidr[])[]): void {
    this.change({ kind: "all" });
    this.#replies.scopes = scopeRanges(poolsByScope);
    this.#followers.notify({ kind: "scopes", ranges: this.#replies.scopes });
  }

  /** Adds this extended error to every reply to a client with EDNS; undefined removes it. */
  setNotice(error: ExtendedError | undefined): void {
    const option = error ? optionBytes(extendedError(error)) : new Uint8Array(0);
    if (Buffer.compare(option, this.#notice) === 0) return;
    this.#notice = option;
    this.#replies.setNotice(option);
    this.#followers.notify({ kind: "notice", option });
  }

  /** Calls the follower with the current contents, then with each step. Returns a function that unsubscribes. */
  follow(follower: (step: TableStep) => void): () => void {
    follower({ kind: "notice", option: this.#notice });
    if (this.#replies.scopes.length > 0) follower({ kind: "scopes", ranges: this.#replies.scopes });
    for (const entry of this.#table.entries()) follower({ kind: "learn", ...entry });
    return this.#followers.add(follower);
  }

  #keyOf(message: Message, client: Ip | undefined): Uint8Array {
    const key = questionKey(message);
    const { scopes } = this.#replies;
    const scope = client && scopes.length > 0 ? scopeOf(clientView({ ip: client }, 0), scopes) : 0;
    if (scope !== 0) writeScope(key, key.length, scope);
    return key;
  }

  /** Removes the response at that position and returns its key. */
  #drop(place: number): Uint8Array {
    const key = this.#table.keyAt(place);
    this.#table.forget(key);
    this.#dependents.delete(place);
    return key;
  }

  #clear(): void {
    this.#table.clear();
    this.#ring.clear();
    this.#dependents.clear();
    this.#followers.notify({ kind: "clear" });
  }
}

function optionBytes({ code, data }: EdnsOption): Uint8Array {
  const bytes = Buffer.alloc(4 + data.length);
  bytes.writeUInt16BE(code, 0);
  bytes.writeUInt16BE(data.length, 2);
  bytes.set(data, 4);
  return new Uint8Array(bytes);
}
