/**
 * Makes stack traces of a bundled process show source files and lines. Loaded first in every thread. It reads the map of a chunk
 * only for a stack trace, whereas `--enable-source-maps` reads all maps at each start, which costs 40 MiB and half a second.
 */
import { readFileSync } from "node:fs";
import { SourceMap } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

/** Errors come in bursts, and grpc-js reads the stack of each failed call. Decoding a map takes up to 10 ms. */
const keptMs = 10_000;
const maps = new Map<string, SourceMap>();

Error.prepareStackTrace = (error, frames) =>
  [Error.prototype.toString.call(error), ...frames.map((frame) => `    at ${inSources(frame)}`)].join("\n");

function inSources(frame: NodeJS.CallSite): string {
  const text = String(frame);
  const chunk = frame.getFileName();
  const line = frame.getLineNumber() ?? 1;
  const column = frame.getColumnNumber() ?? 1;
  if (!chunk?.startsWith(import.meta.dirname)) return text;
  try {
    const origin = mapOf(chunk).findOrigin(line, column);
    if (!("fileName" in origin)) return text;
    const source = pathToFileURL(join(import.meta.dirname, "..", "..", "..", origin.fileName)).href;
    return text.replace(`${chunk}:${line}:${column}`, () => `${source}:${origin.lineNumber}`);
  } catch {
    // An upgrade has removed the map.
    return text;
  }
}

function mapOf(chunk: string): SourceMap {
  return maps.getOrInsertComputed(chunk, () => {
    const map = new SourceMap(JSON.parse(readFileSync(`${chunk}.map`, "utf8")));
    setTimeout(() => maps.delete(chunk), keptMs).unref();
    return map;
  });
}
