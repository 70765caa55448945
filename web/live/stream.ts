/**
 * The page's one event stream (`api/ui/page-stream.ts`). It carries the feeds that mounted components use, and is
 * reopened when those change. A hidden tab has no stream, because browsers open only six connections per host.
 */
import { batch, signal } from "@preact/signals";
import { useLayoutEffect } from "preact/hooks";
import { adjustClock, nowMs } from "./clock.ts";
import { EventParser } from "./event-parser.ts";
import type { StreamedFeed } from "./feed.ts";
import { failureOf } from "./request.ts";
import { token, tokenHeaders } from "./token.ts";

type Followed = StreamedFeed<unknown>;

/** Three heartbeats. */
const silenceMsMax = 15_000;
const retryMs = 2000;

/** Number of components that use each feed. */
const users = new Map<Followed, number>();
export const followed = signal<readonly Followed[]>([]);
/** Changes whenever all data must be read again, because it was read with other rights. */
let generation = 0;
const generationOf = new WeakMap<Followed, number>();
let current: AbortController | undefined;
let reopening: ReturnType<typeof setTimeout> | undefined;
let lastContactMs = Date.now();

/** Set while the stream is lost. */
export const loss = signal<{ readonly sinceMs: number; readonly reason: string } | undefined>(undefined);

/** Keeps the feed current while the component is mounted, and returns it. */
export function useFeed<F extends Followed | undefined>(feed: F): F {
  useLayoutEffect(() => {
    if (!feed) return undefined;
    countUser(feed, 1);
    return () => countUser(feed, -1);
  }, [feed]);
  return feed;
}

export function startStream(): void {
  document.addEventListener("visibilitychange", () => reopen(0));
  token.subscribe(forgetData);
}

/** Reads all feeds again. No event that is on its way arrives, because it may be older than a write of the page. */
export function restartStream(): void {
  current?.abort();
  reopen(0);
}

export function forgetData(): void {
  restartStream();
  batch(() => {
    generation++;
    for (const feed of users.keys()) resetIfOutdated(feed);
  });
}

function resetIfOutdated(feed: Followed): void {
  if (generationOf.get(feed) !== generation) feed.reset();
  generationOf.set(feed, generation);
}

function countUser(feed: Followed, change: number): void {
  resetIfOutdated(feed);
  const count = (users.get(feed) ?? 0) + change;
  if (count > 0) users.set(feed, count);
  else users.delete(feed);
  if (count === 0 || !followed.peek().includes(feed)) reopen(0);
}

function reopen(delayMs: number): void {
  clearTimeout(reopening);
  reopening = setTimeout(() => void open(), delayMs);
}

async function open(): Promise<void> {
  current?.abort();
  const feeds = document.hidden ? [] : [...users.keys()];
  follow(feeds);
  if (feeds.length === 0) return;
  const own = new AbortController();
  current = own;
  const reason = await read(feeds, own.signal);
  if (own.signal.aborted) return;
  follow([]);
  loss.value = { sinceMs: loss.peek()?.sinceMs ?? lastContactMs, reason };
  reopen(retryMs);
}

function follow(feeds: readonly Followed[]): void {
  batch(() => {
    for (const feed of followed.peek()) if (!feeds.includes(feed)) feed.isCurrent.value = false;
    followed.value = feeds;
  });
}

/** Returns why the stream ended. */
async function read(feeds: readonly Followed[], replaced: AbortSignal): Promise<string> {
  const ending = new AbortController();
  replaced.addEventListener("abort", () => ending.abort());
  const watchSilence = () => setTimeout(() => ending.abort(), silenceMsMax);
  let silence = watchSilence();
  try {
    const query = new URLSearchParams(feeds.map(({ target }) => ["source", target]));
    const init = { headers: tokenHeaders(), signal: ending.signal, cache: "no-store" } as const;
    const response = await fetch(`events?${query}`, init);
    if (!response.ok || !response.body) return (await failureOf(response)).message;
    const reader = response.body.getReader();
    const parser = new EventParser();
    for (let part = await reader.read(); !part.done && !replaced.aborted; part = await reader.read()) {
      clearTimeout(silence);
      silence = watchSilence();
      for (const event of parser.push(part.value)) {
        if (event.source === undefined) adjustClock(JSON.parse(event.data ?? "").nowMs);
        else feeds[Number(event.source)]?.take(event);
      }
      lastContactMs = nowMs.peek();
      loss.value = undefined;
    }
    return "the connection closed";
  } catch {
    return ending.signal.aborted ? "it does not respond" : "the connection failed";
  } finally {
    clearTimeout(silence);
    ending.abort();
  }
}
