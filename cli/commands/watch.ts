/**
 * `heddle watch`: passes the current value and every change to a command, as `consul watch` does. Changes during a run of
 * the command are passed together afterwards. After the first response, failed requests are repeated.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { BlockingRead } from "../../api/index.ts";
import { Backoff } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { printableJsonText } from "../../base/files/index.ts";
import { startChild } from "../child.ts";
import { connect } from "../connection.ts";
import { reportError } from "../exit.ts";
import type { RemoteOptions } from "../options.ts";

type WatchType = "key" | "keyprefix" | "services" | "nodes" | "service" | "checks" | "event";

export interface WatchOptions extends RemoteOptions {
  readonly type: WatchType;
  readonly key?: string;
  readonly prefix?: string;
  readonly service?: string;
  readonly tag?: readonly string[];
  readonly passingonly?: boolean;
  readonly state?: string;
  readonly name?: string;
  readonly follow?: boolean;
}

const retryMinMs = 1000;
const retryMaxMs = 30_000;

export async function watch(command: readonly string[], options: WatchOptions): Promise<void> {
  // --tag takes several values, so it also takes a command that follows it directly.
  if (command.length === 0 && options.tag?.slice(1).some((tag) => /^\.{0,2}\/|\s/.test(tag)))
    process.stderr.write("heddle: all words after --tag are tags; write -- before a command\n");
  const read = new BlockingRead(connect(options), pathOf(options));
  const viewOf =
    options.type === "event" ? newEvents() : (response?: string) => shownAs(options.type, response);
  let last: string | undefined;
  const backoff = new Backoff(retryMinMs, retryMaxMs);
  for (;;) {
    let view: string | undefined;
    try {
      view = viewOf(await read.next());
      backoff.reset();
    } catch (error) {
      if (last === undefined) throw error;
      reportError(error, "heddle watch", options.json ?? false);
      await sleep(backoff.nextMs());
      continue;
    }
    if (view === undefined || view === last) continue;
    last = view;
    if (command.length > 0) await pass(command, view, read.index);
    else process.stdout.write(`${printableJsonText(view)}\n`);
    if (command.length === 0 && !options.follow) return;
  }
}

/** A command that fails is reported, and runs again at the next change. */
async function pass(command: readonly string[], view: string, index: bigint): Promise<void> {
  const env = { CONSUL_INDEX: String(index), HEDDLE_INDEX: String(index) };
  const { process: child, ended } = startChild(command, { stdio: ["pipe", "inherit", "inherit"], env });
  // The command may end without reading its input.
  child.stdin?.on("error", () => undefined);
  child.stdin?.end(`${view}\n`);
  const status = await ended;
  if (status !== 0) process.stderr.write(`heddle: the command ended with status ${status}\n`);
}

/** @throws CLI_USAGE */
export function pathOf(options: WatchOptions): string {
  const { type, tag = [], state = "any", name = "" } = options;
  const value = (option: "key" | "prefix" | "service") => {
    const given = options[option];
    if (given !== undefined) return encodeURIComponent(given);
    throw new FabricError("CLI_USAGE", `watch ${type}: the ${option} is missing; add --${option}`);
  };
  switch (type) {
    case "key":
      return `/v1/kv/${value("key")}?`;
    case "keyprefix":
      return `/v1/kv/${value("prefix")}?recurse`;
    case "services":
    case "nodes":
      return `/v1/catalog/${type}?`;
    case "service": {
      const tags = tag.map((each) => `&tag=${encodeURIComponent(each)}`).join("");
      return `/v1/health/service/${value("service")}?${options.passingonly ? "passing" : ""}${tags}`;
    }
    case "checks": {
      if (options.service === undefined) return `/v1/health/state/${state}?`;
      const filter = state === "any" ? "" : `filter=${encodeURIComponent(`Status == "${state}"`)}`;
      return `/v1/health/checks/${value("service")}?${filter}`;
    }
    case "event":
      return `/v1/event/list?name=${encodeURIComponent(name)}`;
    default:
      return type satisfies never;
  }
}

/** Keeps the text of the response, because flags of keys are larger than JavaScript's numbers. */
function shownAs(type: WatchType, response: string | undefined): string {
  if (response === undefined) return type === "key" ? "null" : "[]";
  return type === "key" ? response.trim().slice(1, -1) : response.trim();
}

/** At first returns all events that the servers hold, then only new ones; undefined if there are none. */
function newEvents(): (response?: string) => string | undefined {
  let newest = -1;
  return (response = "[]") => {
    const events = JSON.parse(response) as readonly { readonly LTime: number }[];
    const fresh = events.filter(({ LTime }) => LTime > newest);
    if (fresh.length === 0 && newest >= 0) return undefined;
    newest = Math.max(0, newest, ...fresh.map(({ LTime }) => LTime));
    return JSON.stringify(fresh);
  };
}
