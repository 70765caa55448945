/**
 * The process's log on standard error: JSON lines, or text (log-text.ts). Both are written
 * at once, so that the last line before a crash is not lost. A pipe or a socket that is full must not stop the process, so its
 * lines wait in memory, up to a limit. Modules get the narrow `Log` interface; only this file uses pino.
 */
import { fstatSync, writeSync } from "node:fs";
import type { Writable } from "node:stream";
import { isatty } from "node:tty";
import { type DestinationStream, destination, pino } from "pino";
import type { LogEntry } from "../../api/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import { logsToJournal, printableJsonText } from "../../base/files/index.ts";
import { textLine } from "./log-text.ts";

export interface Log {
  debug(fields: object, message: string): void;
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;
  /** Passes each later entry of at least this level to the listener. Returns a function that unsubscribes. */
  readonly follow?: (level: LogLevel, listener: (entry: LogEntry) => void) => () => void;
}

const severities = ["debug", "info", "warn", "error"] as const;
export type LogLevel = (typeof severities)[number];
export type LogFormat = "json" | "text";

/** The log, with settings that may change while the process runs. */
export interface ProcessLog extends Log {
  level: LogLevel;
}

/** A follower may ask for a lower level than that of the process; the output does not get those entries. */
export function openLog(level: LogLevel, role: string, output = standardError()): ProcessLog {
  const options = { level: "debug", base: { role }, formatters: { log: loggedFields } };
  const followers = new Set<{ readonly level: LogLevel; readonly listener: (entry: LogEntry) => void }>();
  let line = "";
  const encoder = pino(options, {
    write: (encoded: string) => {
      line = encoded;
    },
  });
  const writer = (level: LogLevel) => (fields: object, message: string) => {
    const wants = (reader: { readonly level: LogLevel }) =>
      severities.indexOf(level) >= severities.indexOf(reader.level);
    const listening = [...followers].filter(wants);
    if (!wants(log) && listening.length === 0) return;
    encoder[level](fields, message);
    if (wants(log)) output.write(printableJsonText(line));
    if (listening.length === 0) return;
    const {
      time,
      level: _level,
      role: _role,
      msg: _message,
      ...logged
    } = JSON.parse(line) as Record<string, unknown>;
    for (const { listener } of listening)
      listener({ atMs: Number(time), level, role, message, fields: logged });
  };
  const log: ProcessLog = {
    level,
    debug: writer("debug"),
    info: writer("info"),
    warn: writer("warn"),
    error: writer("error"),
    follow: (level, listener) => {
      const follower = { level, listener };
      followers.add(follower);
      return () => followers.delete(follower);
    },
  };
  return log;
}

/** Returns standard error as the output of a log. Without a format, a terminal gets text and all others JSON. */
export function standardError(format: LogFormat = isatty(2) ? "text" : "json"): DestinationStream {
  if (format === "text" && isatty(2)) return terminal;
  const reader = logsToJournal() ? "journal" : "file";
  const textOf = (line: string) => (format === "json" ? line : textLine(JSON.parse(line), reader));
  const kind = fstatSync(2);
  // The process continues even if the reader of the log is gone.
  const ignore = () => undefined;
  if (kind.isFIFO() || kind.isSocket()) return withoutWaiting(process.stderr.on("error", ignore), textOf);
  const file = destination({ fd: 2, sync: true }).on("error", ignore);
  return { write: (line) => file.write(textOf(line)) };
}

/** Text that waits for a slow reader of the log. */
const waitingCharsMax = 4 * 2 ** 20;

/** Drops lines while the reader is too far behind, and logs their number when it has caught up. */
export function withoutWaiting(stream: Writable, textOf: (line: string) => string): DestinationStream {
  let dropped = 0;
  const noteLoss = () => {
    const msg = "the reader of the log did not keep up, so lines were dropped";
    stream.write(textOf(`${JSON.stringify({ level: 40, time: Date.now(), dropped, msg })}\n`));
    dropped = 0;
  };
  return {
    write(line) {
      if (stream.writableLength < waitingCharsMax) stream.write(textOf(line));
      else if (dropped++ === 0) stream.once("drain", noteLoss);
    },
  };
}

/** Unlike pino's stream, this does not keep the lines that it could not write. */
const terminal: DestinationStream = {
  write: (line) => {
    try {
      writeSync(2, textLine(JSON.parse(line), "terminal"));
    } catch {
      // The terminal was closed.
    }
  },
};

/** Levels of fields and causes that are searched for errors; ends cycles. */
const errorDepthMax = 6;

/** Makes every error among the fields readable, with its causes. JSON alone shows Node's errors as `{}`. */
export function loggedFields(fields: object, depth = 0): Record<string, unknown> {
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, logged(value, depth + 1)]));
}

function logged(value: unknown, depth: number): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (depth > errorDepthMax) return value instanceof Error ? value.message : value;
  if (value instanceof Error) return loggedFields(errorFields(value), depth);
  if (Array.isArray(value)) return value.map((item) => logged(item, depth + 1));
  return Object.getPrototypeOf(value) === Object.prototype ? loggedFields(value, depth) : value;
}

function errorFields(error: Error): object {
  const { message, stack, code, cause, errors } = error as NodeJS.ErrnoException & Partial<AggregateError>;
  return isFabricError(error) ? { ...error.toJSON(), cause } : { message, code, stack, cause, errors };
}
