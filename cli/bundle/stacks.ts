/**
 * Makes stack traces of a bundled process show source files and lines. Loaded first in every thread. Costs nothing until a
 * stack is read, then 0.5 ms per frame.
 */
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { sourceLine } from "./source-lines.ts";

const bundle = import.meta.dirname;
const root = pathToFileURL(join(bundle, "..", "..", "/")).href;

Error.prepareStackTrace = (error, frames) =>
  [Error.prototype.toString.call(error), ...frames.map((frame) => `    at ${inSources(String(frame))}`)].join(
    "\n",
  );

function inSources(frame: string): string {
  return frame.replace(
    /(file:\/\/[^\s()]+):(\d+):(\d+)/,
    (place, file: string, line: string, column: string) => {
      const path = fileURLToPath(file);
      const origin =
        dirname(path) === bundle ? sourceLine(bundle, path, Number(line), Number(column)) : undefined;
      return origin ? `${root}${origin.source}:${origin.line}` : place;
    },
  );
}
