/**
 * Blocking queries (long polls): `?index=N&wait=D` returns when the requested content has changed after index N, or
 * when the wait is over. The wait is extended by up to a sixteenth, so that clients do not all return at once;
 * clients allow for exactly that.
 *
 * Always holds: the returned index is at least 1. It is read before the content, so that a change in between causes a
 * second response instead of being lost. The store has confirmed memory before a read gets here (confirmation.ts).
 *
 * Cost: readers of the same question share one answer, and are served in turns (docs/internals/invariants.md#the-http-api).
 */
import { isFabricError } from "../../base/errors/index.ts";
import { type Topic, topicKey } from "../../registry/index.ts";
import { type ContentReads, GuardedReads, type RegistryProgress } from "../access/guarded-reads.ts";
import type { ApiWrites } from "../access/guarded-writes.ts";
import type { Viewer } from "../access/sight.ts";
import { compileFilter } from "../consul/filter/evaluate.ts";
import { select } from "../consul/filter/select.ts";
import type { Warnings } from "../consul/warnings.ts";
import { originOf } from "../http/origin.ts";
import type { Query } from "../http/query.ts";
import { type ApiResponse, empty, pathOf } from "../http/request.ts";
import type { Call } from "../http/route.ts";
import { jsonList } from "./json-list.ts";
import { fanoutLimits } from "./limits.ts";
import type { LockQueues } from "./lock-queues.ts";
import { boundedWaitMs, type LongPolls, waitDefaultMs } from "./long-polls.ts";
import { isTooStale, type ReadMode, readMode } from "./read-mode.ts";
import type { Answer, SharedAnswers } from "./shared-answers.ts";
import { maySkipQueue, turn } from "./turns.ts";

export interface ReadContext {
  readonly registry: RegistryProgress;
  /** Returns the registry's content that the request may read. @throws REGISTRY_TOKEN_UNKNOWN */
  reads(call: Call, viewer?: Viewer): ContentReads;
  /** @throws REGISTRY_TOKEN_UNKNOWN */
  writes(call: Call): ApiWrites;
  /** Policy for requests to which no rule applies. */
  readonly defaultPolicy: "allow" | "deny";
  readonly longPolls: LongPolls;
  readonly answers: SharedAnswers<ReadAnswer>;
  readonly isRestoredLately?: (() => boolean) | undefined;
  readonly locks: LockQueues;
  readonly random: () => number;
  readonly warnings: Warnings;
  /** Node of the agent that received the request, unless another agent forwarded it. */
  readonly node: string;
}

export interface ReadAnswer extends ApiResponse, Answer {
  readonly finished?: Promise<ReadAnswer>;
}

/**
 * Builds a response that other clients may receive too. It may depend on `reads`, on the path and the query, and with
 * `near` on the client's location, but on nothing else of the request. It must not use `reads` after it has returned.
 */
type Build = (headers: Record<string, string>, reads: ContentReads) => ApiResponse | Promise<ApiResponse>;

interface Read {
  readonly context: ReadContext;
  readonly call: Call;
  readonly topic: Topic;
  readonly build: Build;
  readonly mode: ReadMode;
}

/** Not `async`, because each waiting request would keep its stack frame. */
export function blockingRead(
  context: ReadContext,
  call: Call,
  topic: Topic,
  build: Build,
  taken: readonly string[] = [],
): ApiResponse | Promise<ApiResponse> {
  const { registry } = context;
  const { query, request } = call;
  // Reject unknown tokens before waiting.
  call.rights();
  if (query.text === "") return answerPlain({ context, call, topic, build, mode: "leader" });
  const read = { context, call, topic, build, mode: readMode(query, registry.datacenter, taken) };
  const waitMs = query.duration("wait", "Invalid wait time") ?? waitDefaultMs;
  const index = Number(query.uint("index", "Invalid index") ?? 0n);
  if (index === 0) return answerPlain(read);
  if (registry.indexOf(topic) > index) return answerWatcher(read);
  query.release();
  const boundMs = waitForIndexMs(context, index, registry.indexOf(topic), waitMs);
  return context.longPolls.wait(topic, index, boundMs, request, read.mode).then(() => answerAfterWait(read));
}

/**
 * Returns how long a query may wait with this index. An index of another store, such as Consul's or that before a restore, would
 * hide every change until this store reaches it. The wait is short and not zero, because some clients never lower their index.
 * @param current the index of the requested data
 */
export function waitForIndexMs(
  { registry, isRestoredLately }: Pick<ReadContext, "registry" | "isRestoredLately">,
  index: number,
  current: number,
  waitMs: number | undefined,
): number {
  const mayBeForeign = index > current && (index > Math.max(1, registry.index) || isRestoredLately?.());
  return Math.min(boundedWaitMs(waitMs), mayBeForeign ? fanoutLimits.foreignIndexWaitMs : Infinity);
}

/** The data may have aged beyond `max_stale` during the wait. */
function answerAfterWait(read: Read): ApiResponse | Promise<ApiResponse> {
  const { registry } = read.context;
  if (read.mode !== "stale" || registry.isAlwaysCurrent || !isTooStale(registry, read.call.query))
    return answerWatcher(read);
  return registry.barrier().then(() => answerWatcher(read));
}

/** A read without an index sees every write before it. */
function answerPlain(read: Read): ApiResponse | Promise<ApiResponse> {
  const { context, call, topic } = read;
  // Building the answer for one key is cheaper than finding it.
  if (topic.kind === "kv") return built(read);
  const revision = context.registry.index;
  const known = context.answers.find(call.rights(), questionOf(read), revision);
  return known ? whenFinished(read, known, false) : turn(topicKey(topic)).then(() => shared(read, revision));
}

/**
 * A watcher sees the change that woke it. It does not need later ones: a list that changes faster than it is sent
 * would be encoded for each watcher. A single key is always current, so that nobody contends for a lock that is taken.
 */
function answerWatcher(read: Read): ApiResponse | Promise<ApiResponse> {
  const { context, call, topic } = read;
  const { registry } = context;
  const revision = registry.index;
  if (topic.kind === "kv") {
    const answer = () => shared(read, Math.max(revision, registry.indexOf(topic)));
    const soon = () => (maySkipQueue() ? answer() : turn(topicKey(topic)).then(answer));
    return context.locks.enter(topic.key)?.then(soon) ?? soon();
  }
  // Coordinates change the order without changing the topic.
  const revisionMin = call.query.has("near") ? revision : registry.indexOf(topic);
  return turn(topicKey(topic)).then(() => shared(read, revisionMin));
}

function shared(read: Read, revisionMin: number): ApiResponse | Promise<ApiResponse> {
  const { context, call, topic } = read;
  const { registry, answers } = context;
  // These answers name the client's own token.
  if (topic.kind === "acl") return built(read);
  let isOwn = false;
  const build = (viewer: Viewer): ReadAnswer => {
    isOwn = true;
    const revision = registry.index;
    const response = built(read, viewer);
    if (!(response instanceof Promise)) return { revision, ...response };
    return { revision, ...empty(), finished: response.then((done) => ({ revision, ...done })) };
  };
  const answer = answers.findOrBuild(call.rights(), questionOf(read), revisionMin, build);
  return whenFinished(read, answer, isOwn);
}

/** A filter stops when the client that started it leaves. One of the other clients then starts it again. */
function whenFinished(read: Read, answer: ReadAnswer, isOwn: boolean): ApiResponse | Promise<ApiResponse> {
  if (!answer.finished) return responseOf(read, answer);
  return answer.finished.then(
    (done) => responseOf(read, done),
    (error: unknown) => {
      if (isOwn || isFabricError(error, "API_BAD_REQUEST") || read.call.request.signal?.aborted) throw error;
      return shared(read, answer.revision);
    },
  );
}

function built(
  { context, call, topic, build, mode }: Read,
  viewer?: Viewer,
): ApiResponse | Promise<ApiResponse> {
  const reads = context.reads(call, viewer);
  const response = build(readHeaders(context, context.registry.indexOf(topic), mode), reads);
  return response instanceof Promise ? response.then((done) => marked(done, reads)) : marked(response, reads);
}

/** The contact with the store may have changed since the answer was built. */
function responseOf(
  { context: { registry }, mode }: Read,
  { status, headers, body }: ReadAnswer,
): ApiResponse {
  const contact = contactHeaders(registry, mode);
  const isUnchanged =
    headers["X-Consul-KnownLeader"] === contact["X-Consul-KnownLeader"] &&
    headers["X-Consul-LastContact"] === contact["X-Consul-LastContact"];
  return { status, headers: isUnchanged ? headers : { ...headers, ...contact }, body };
}

/** Parameters that decide when a client is answered, but not with what. */
const ownParameters = /&(?:index|wait)=[^&]*/g;

function questionOf({ context, call, topic }: Read): string {
  const { query, request } = call;
  const parameters = `&${query.text}`.replace(ownParameters, "");
  const near = parameters === "" ? "" : query.get("near");
  const source = near === "" ? undefined : originOf(call, context.node);
  const location = near === "_ip" ? source : near === "_agent" && source?.node;
  return JSON.stringify([topicKey(topic), pathOf(request.target), parameters, location]);
}

/** A blocking read of a list that supports `filter`. `shape` is that of `jsonList`. */
export function blockingList<Item>(
  context: ReadContext,
  call: Call,
  topic: Topic,
  shape: (item: Item) => object,
  items: (reads: ContentReads) => readonly Item[],
): ApiResponse | Promise<ApiResponse> {
  const filtered = filterOf(call);
  const build: Build = (headers, reads) =>
    filtered(items(reads), shape, (found) => jsonList(call, found, shape, headers));
  return blockingRead(context, call, topic, build, ["filter"]);
}

export function hasFilter(query: Query): boolean {
  return query.get("filter").trim() !== "";
}

/** Passes the items that a request's `filter` selects to `use`, at once if there is no filter. `shape` is that of `select`. */
type Filtered = <Item, Result>(
  items: readonly Item[],
  shape: (item: Item) => object,
  use: (found: readonly Item[]) => Result,
) => Result | Promise<Result>;

const unfiltered: Filtered = (items, _, use) => use(items);

/** @throws API_BAD_REQUEST */
export function filterOf({ query, request }: Call): Filtered {
  if (!hasFilter(query)) return unfiltered;
  const filter = compileFilter(query.get("filter"));
  return (items, shape, use) => select(filter, items, shape, request).then(use);
}

/** Headers of every read; clients expect the index to be present. */
export function readHeaders(
  { registry, defaultPolicy }: Pick<ReadContext, "registry" | "defaultPolicy">,
  index: number,
  mode: ReadMode,
): Record<string, string> {
  // Spreading these would take longer than building the rest of a key's answer.
  const contact = contactHeaders(registry, mode);
  return {
    "X-Consul-Index": String(Math.max(1, index)),
    "X-Consul-KnownLeader": contact["X-Consul-KnownLeader"],
    "X-Consul-LastContact": contact["X-Consul-LastContact"],
    "X-Consul-Effective-Consistency": mode,
    "X-Consul-Default-ACL-Policy": defaultPolicy,
  };
}

/** A confirmed read has no age, like the answer of Consul's leader. */
export function contactHeaders(registry: RegistryProgress, mode: ReadMode) {
  const { following, lastContactMs } = registry.contact();
  return {
    "X-Consul-KnownLeader": following ? "true" : "false",
    "X-Consul-LastContact": following && mode !== "stale" ? "0" : String(lastContactMs),
  };
}

/** Tells the client whether a list was filtered, because an empty list may also mean that there are no entries. */
export function marked(response: ApiResponse, reads: ContentReads): ApiResponse {
  if (!(reads instanceof GuardedReads) || !reads.hasFiltered) return response;
  return { ...response, headers: { ...response.headers, "X-Consul-Results-Filtered-By-ACLs": "true" } };
}
