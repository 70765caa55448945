/**
 * Changes as Server-Sent Events (https://html.spec.whatwg.org/multipage/server-sent-events.html), which browsers,
 * curl and a few lines of any language can follow.
 *
 * The id of an event is the position after it: `REVISION@HISTORY`, or `REVISION.N@HISTORY` after the Nth event of a
 * revision with several. A client that reconnects with its last id (`Last-Event-ID` or `since`) continues there
 * without gaps or duplicates, on any server. HISTORY identifies the store; positions of another store are rejected. A
 * heartbeat also advances the id, so that the position of a quiet stream does not expire.
 *
 * Always holds: a stream holds one batch of changes and a cursor, however slow its client is. A client that falls
 * behind the log receives the event `compacted`, and the stream ends. A stream without `?stale` also ends when the server
 * loses its store, because its heartbeats would say that nothing has changed.
 */

import type { Clock, Timer } from "../../base/clock/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { noteLimited, Shares } from "../../base/queue/index.ts";
import { type Change, type ChangeCursor, type ChangePosition, Rights } from "../../registry/index.ts";
import { type ContentReads, type RegistryProgress, seesChange } from "../access/guarded-reads.ts";
import type { Viewer } from "../access/sight.ts";
import { listBody } from "../blocking/list-body.ts";
import { isStale, waitSignal } from "../blocking/read-mode.ts";
import type { Answer, SharedAnswers } from "../blocking/shared-answers.ts";
import { turn } from "../blocking/turns.ts";
import { type ByteStream, isByteStream, pathOf } from "../http/request.ts";
import { clientOf } from "../http/request-client.ts";
import type { Call } from "../http/route.ts";

/** Event streams per server; further ones return 429. */
export const streamsMax = 4096;
/** Interval of keep-alive messages on an event stream. */
export const heartbeatMs = 15_000;
const reconnectMs = 1000;

/** The open streams of this process, with a share per client. */
export class StreamCount {
  readonly #max: number;
  readonly #shares: Shares<() => void>;

  constructor(clock: Clock, max = streamsMax) {
    this.#max = max;
    this.#shares = new Shares({
      max,
      displace: (end) => end(),
      onLimited: noteLimited(clock, "event streams"),
    });
  }

  /** Returns a function that frees the place. @param end is called if another client takes it @throws API_LIMIT */
  enter({ request }: Call, end: () => void): () => void {
    const client = clientOf(request);
    if (this.#shares.enter(client, end)) return () => this.#shares.leave(client, end);
    throw new FabricError(
      "API_LIMIT",
      `open event stream: the maximum of ${this.#max} streams is reached; use another server, or raise limits.event-streams`,
      { details: { limit: "streamsMax", max: this.#max } },
    );
  }
}

export interface EventSource {
  readonly registry: RegistryProgress;
  /** Returns the registry's content that the request may read. */
  reads(call: Call, viewer?: Viewer): ContentReads;
  /** Resolves when no later read at any server can miss what this one has seen. */
  spread?(): Promise<void> | undefined;
  readonly clock: Clock;
  readonly streams: StreamCount;
  readonly events: SharedAnswers;
  readonly heartbeatMs: number;
}

export interface Followed {
  /** A prefix from changePath. */
  readonly prefix: string;
  /** Returns the complete state at the time of the call, for clients without a position. */
  readonly now: (reads: ContentReads) => readonly Change["subject"][];
  readonly shape: (subject: Change["subject"]) => object;
  /** The names that a token must be allowed to read; "" stands for all names. */
  readonly needs: Readonly<Partial<Record<"key" | "service" | "node", string>>>;
}

/** Lists the resources of `needs` that the token may not read. It depends only on the token, so it reveals no data. */
export function unreadable({ needs }: Followed, call: Call): string {
  const rights = call.rights();
  const lacks = (resource: keyof typeof needs, name = needs[resource]) =>
    name !== undefined &&
    // The name of a hidden tenant is judged like any other.
    !(rights.hides(resource, name) ? new Rights(rights.spec) : rights).allows(resource, name, "read");
  return (["key", "service", "node"] as const).filter((resource) => lacks(resource)).join();
}

/**
 * Resolves when the stream is certain to start. @throws API_BAD_REQUEST, API_LIMIT, REGISTRY_COMPACTED when the
 * changes that the client missed are no longer known
 */
export async function openEventStream(
  source: EventSource,
  followed: Followed,
  call: Call,
  since: string | undefined,
): Promise<ByteStream> {
  const events = generate(source, followed, readPosition(source.registry, call, since), call);
  const first = await events.next();
  return {
    [Symbol.asyncIterator]: () => {
      let isFirst = true;
      return {
        next: () => {
          if (!isFirst) return events.next();
          isFirst = false;
          return Promise.resolve(first);
        },
        return: () => events.return(),
      };
    },
  };
}

/**
 * One generator without a signal per wait. All that a stream allocates to wait outlives the young generation once there are
 * thousands of streams, and the collector then takes more time than the events.
 */
async function* generate(
  source: EventSource,
  followed: Followed,
  position: ChangePosition | "now" | undefined,
  call: Call,
): AsyncGenerator<Uint8Array, void, void> {
  const { registry, streams } = source;
  const signal = waitSignal(registry, call);
  let cursor: ChangeCursor | undefined;
  let heartbeat: Timer | undefined;
  let hasStarted = false;
  const interrupt = () => cursor?.interrupt();
  // Changes do not restart the timer, which costs more than an event.
  const startTimer = () =>
    source.clock.setTimer(source.heartbeatMs, () => {
      heartbeat = undefined;
      interrupt();
    });
  let isDisplaced = false;
  const lacking = unreadable(followed, call);
  const leave = streams.enter(call, () => {
    isDisplaced = true;
    interrupt();
  });
  try {
    signal.addEventListener("abort", interrupt);
    await turn(followed.prefix);
    // The initial state is consistent only if all changes after its revision will follow.
    if (position === undefined || position === "now")
      await registry.applied(registry.changesFrom - 1, signal);
    else await reach(registry, position.revision);
    const start = position === undefined || position === "now" ? { revision: registry.index } : position;
    const state = position === undefined ? [currentAnswer(source, followed, call)] : [];
    cursor = registry.changesAfter(followed.prefix, start);
    let batch = cursor.take();
    hasStarted = true;
    yield Buffer.from(`retry: ${reconnectMs}\n\n`);
    // Taken out of the list, so that the stream does not hold the state after sending it.
    yield* partsOf(state.pop());
    for (heartbeat = startTimer(); !signal.aborted && !isDisplaced; batch = cursor.take()) {
      if (batch) {
        const spreading = isStale(call.query) ? undefined : source.spread?.();
        if (spreading) await spreading;
        const body = eventsOf(source, followed, batch, call);
        if (isByteStream(body)) yield* body;
        else if (body.length > 0) yield body;
      } else if (heartbeat) {
        await cursor.wait();
        await turn(followed.prefix);
      } else {
        heartbeat = startTimer();
        // This throws for a revoked token. With other rights, the client must connect again to learn of them.
        if (unreadable(followed, call) !== lacking) return;
        yield Buffer.from(`: heartbeat\nid: ${idOf(registry, cursor.revision)}\n\n`);
      }
    }
    if (isFabricError(signal.reason, "STORE_UNAVAILABLE")) throw signal.reason;
  } catch (error) {
    if (hasStarted && isFabricError(error, "STORE_UNAVAILABLE")) yield Buffer.from(`: ${error.message}\n\n`);
    else if (hasStarted && isFabricError(error, "REGISTRY_COMPACTED")) yield compactedEvent(error);
    else throw error;
  } finally {
    signal.removeEventListener("abort", interrupt);
    heartbeat?.cancel();
    cursor?.close();
    leave();
  }
}

function currentAnswer(
  { registry, reads, events }: EventSource,
  { now, shape }: Followed,
  call: Call,
): Answer {
  const revision = registry.index;
  return events.findOrBuild(call.rights(), `current ${pathOf(call.request.target)}`, revision, (viewer) => ({
    revision,
    body: listBody(now(reads(call, viewer)), {
      open: "",
      item: (subject) => `event: current\ndata: ${JSON.stringify({ revision, ...shape(subject) })}\n\n`,
      separator: "",
      close: `event: synced\nid: ${idOf(registry, revision)}\ndata: ${JSON.stringify({ revision })}\n\n`,
    }),
  }));
}

function partsOf(answer: Answer | undefined): ByteStream | Uint8Array[] {
  const body = bytesOf(answer?.body ?? "");
  if (isByteStream(body)) return body;
  return body.length === 0 ? [] : [body];
}

/** Returns the events of one revision that the request may see, encoded once for all streams that see the same. */
function eventsOf(
  { registry, events }: EventSource,
  { prefix, shape }: Followed,
  { revision, changes, seen }: NonNullable<ReturnType<ChangeCursor["take"]>>,
  call: Call,
): Uint8Array | ByteStream {
  const rights = call.rights();
  // The anonymous token is no longer confined after the removal of the last tenant.
  const isOutsider = rights.isConfined || rights.isAnonymous;
  const item = ([at, { action, subject }]: [number, Change]) => {
    const isLast = at === changes.length - 1;
    const id = idOf(registry, revision, isLast ? undefined : seen + at + 1);
    return `event: ${action}\nid: ${id}\ndata: ${JSON.stringify({ revision, ...shape(subject) })}\n\n`;
  };
  const build = (viewer: Viewer) => {
    const visible = [...changes.entries()].filter(
      ([, { subject }]) =>
        seesChange(viewer, subject) &&
        !(isOutsider && registry.ownerChanges.isOfFormerOwner(subject, revision)),
    );
    return { revision, body: bytesOf(listBody(visible, { open: "", item, separator: "", close: "" })) };
  };
  // A successor has the same rights as its predecessor.
  const question = `${revision}.${seen} ${registry.ownerChanges.latest} ${prefix}`;
  return bytesOf(events.findOrBuild(rights, question, revision, build).body);
}

function bytesOf(body: Answer["body"]): Uint8Array | ByteStream {
  return typeof body === "string" ? Buffer.from(body) : body;
}

function compactedEvent({ code, details }: FabricError): Uint8Array {
  const message =
    "the client was too slow, or the server lost the store for too long; start again without an id";
  return Buffer.from(`event: compacted\ndata: ${JSON.stringify({ code, message, details })}\n\n`);
}

function idOf({ storeId }: RegistryProgress, revision: number, seen?: number): string {
  return `${revision}${seen === undefined ? "" : `.${seen}`}@${historyOf(storeId)}`;
}

function historyOf(storeId: string): string {
  return storeId.replaceAll(/[^\w]/g, "").slice(0, 8);
}

/** The header has priority: a reconnecting browser sends it together with the original `since`. */
function readPosition(
  registry: RegistryProgress,
  { request }: Call,
  since: string | undefined,
): ChangePosition | "now" | undefined {
  const header = request.headers["last-event-id"];
  const text = (typeof header === "string" && header !== "" ? header : since) ?? "";
  if (text === "") return undefined;
  if (text === "now") return "now";
  const [, digits = "", seen, history] = /^(\d{1,15})(?:\.(\d{1,9}))?(?:@(\w+))?$/.exec(text) ?? [];
  if (digits === "") {
    throw new FabricError(
      "API_BAD_REQUEST",
      `follow changes since ${JSON.stringify(text.slice(0, 64))}: expected an event id, a revision or "now"`,
    );
  }
  const revision = Number(digits);
  if (history !== undefined && history !== historyOf(registry.storeId))
    throw foreignRevision(revision, "another store");
  return { revision, ...(seen !== undefined && { seen: Number(seen) }) };
}

/** Another server may have been ahead of this one, but no server is ahead of the store. */
async function reach(registry: RegistryProgress, revision: number): Promise<void> {
  if (revision <= registry.index) return;
  await registry.barrier();
  if (revision > registry.index) throw foreignRevision(revision, "a later state of the store");
}

function foreignRevision(since: number, what: string): FabricError {
  return new FabricError(
    "REGISTRY_COMPACTED",
    `follow changes after revision ${since}: the revision belongs to ${what}; start again without a revision`,
    { details: { since } },
  );
}
