/**
 * `/v1/agent/monitor`: the log of this process from now on, in the formats of Consul's logger. A slow client never
 * delays the process: entries beyond `logQueueBytesMax` are dropped, and a warning in the stream counts them.
 */
import { FabricError } from "../../../base/errors/index.ts";
import { printable } from "../../../base/files/index.ts";
import { badRequest } from "../../http/query.ts";
import type { Call, Route } from "../../http/route.ts";
import type { AgentStreams } from "../operator/agent-streams.ts";

/** Unsent log per stream; further entries are dropped and counted. */
export const logQueueBytesMax = 256 * 1024;

export interface LogEntry {
  readonly atMs: number;
  readonly level: "debug" | "info" | "warn" | "error";
  /** Kind of the process, such as `agent`. */
  readonly role: string;
  readonly message: string;
  /** Values of JSON. */
  readonly fields: Readonly<Record<string, unknown>>;
}

/** Passes each later entry of at least this level to the listener. Returns a function that unsubscribes. */
export type FollowLog = (level: LogEntry["level"], listener: (entry: LogEntry) => void) => () => void;

const levels = new Map<string, LogEntry["level"]>([
  ["trace", "debug"],
  ["debug", "debug"],
  ["info", "info"],
  ["warn", "warn"],
  ["err", "error"],
  ["error", "error"],
]);

export function monitorRoute(follow: FollowLog | undefined, streams: AgentStreams): Route {
  const monitor = (call: Call) =>
    streams.open(call, "text/plain; charset=utf-8", (signal) => {
      if (!follow) throw new FabricError("API_NOT_IMPLEMENTED", "follow the log: this process has no log");
      const name = call.query.get("loglevel") || "info";
      const level = levels.get(name.toLowerCase());
      if (!level) throw badRequest(`Unknown log level: ${printable(name)}; use debug, info, warn or error`);
      const queue = new LogQueue(
        call.query.flag("logjson", "Invalid value for ?logjson") ? jsonLine : textLine,
      );
      signal.throwIfAborted();
      const unsubscribe = follow(level, (entry) => queue.add(entry));
      signal.addEventListener("abort", unsubscribe, { once: true });
      return queue.drain(signal);
    });
  return { path: "/v1/agent/monitor", methods: { GET: monitor } };
}

class LogQueue {
  readonly #format: (entry: LogEntry) => string;
  #text = "";
  #bytes = 0;
  #dropped: { readonly first: LogEntry; count: number } | undefined;
  #filled = Promise.withResolvers<void>();

  constructor(format: (entry: LogEntry) => string) {
    this.#format = format;
  }

  add(entry: LogEntry): void {
    if (this.#bytes >= logQueueBytesMax) {
      this.#dropped ??= { first: entry, count: 0 };
      this.#dropped.count++;
      return;
    }
    const line = this.#format(entry);
    this.#text += line;
    this.#bytes += Buffer.byteLength(line);
    this.#filled.resolve();
  }

  async *drain(signal: AbortSignal): AsyncGenerator<string> {
    signal.addEventListener("abort", () => this.#filled.resolve(), { once: true });
    while (!signal.aborted) {
      await this.#filled.promise;
      yield this.#take();
    }
  }

  #take(): string {
    const text = this.#text;
    const dropped = this.#dropped;
    this.#text = "";
    this.#bytes = 0;
    this.#dropped = undefined;
    this.#filled = Promise.withResolvers();
    if (!dropped) return text;
    const message = "the client reads too slowly; log entries were dropped";
    return (
      text + this.#format({ ...dropped.first, level: "warn", message, fields: { dropped: dropped.count } })
    );
  }
}

/** `2026-01-02T03:04:05.000Z [WARN]  agent: disconnected: address="192.0.2.1:8502"` */
function textLine({ atMs, level, role, message, fields }: LogEntry): string {
  const pairs = Object.entries(fields).map(([name, value]) => `${name}=${JSON.stringify(value)}`);
  const text = [role, message, pairs.join(" ")].filter((part) => part !== "").join(": ");
  return `${new Date(atMs).toISOString()} ${`[${level.toUpperCase()}]`.padEnd(7)} ${printable(text)}\n`;
}

function jsonLine({ atMs, level, role, message, fields }: LogEntry): string {
  const head = { "@level": level, "@message": message, "@module": role, "@timestamp": new Date(atMs) };
  return `${JSON.stringify({ ...head, ...fields })}\n`;
}
