/**
 * Maps each line of a bundle to its source line, in a table that is read by offset and never loaded. Line n has eight bytes
 * at 8 × (n − 1): the index of the source in `sources.json` and the line in it, both 32-bit little-endian. Node's own source
 * map support reads all maps at each start, which costs 40 MiB and half a second.
 */
import { closeSync, openSync, readFileSync, readSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";

export interface SourceLine {
  /** Path relative to the project. */
  readonly source: string;
  /** Starts at 1. */
  readonly line: number;
}

const bytesPerLine = 8;
const sourcesFile = "sources.json";

/** Writes the tables of several files; `origins[n]` is the source of line n + 1. */
export function writeSourceLines(
  bundle: string,
  files: ReadonlyMap<string, readonly (SourceLine | undefined)[]>,
): void {
  const sources = new Map<string, number>();
  for (const [name, origins] of files) {
    const table = Buffer.alloc(origins.length * bytesPerLine);
    origins.forEach((origin, at) => {
      if (!origin) return;
      const source = sources.get(origin.source) ?? sources.size;
      sources.set(origin.source, source);
      table.writeUInt32LE(source, at * bytesPerLine);
      table.writeUInt32LE(origin.line, at * bytesPerLine + 4);
    });
    writeFileSync(tableOf(bundle, name), table);
  }
  writeFileSync(join(bundle, sourcesFile), JSON.stringify([...sources.keys()]));
}

/** Returns undefined for lines that the bundler added, and for files without a table. */
export function sourceLine(bundle: string, name: string, line: number): SourceLine | undefined {
  const row = Buffer.alloc(bytesPerLine);
  try {
    const table = openSync(tableOf(bundle, name), "r");
    try {
      readSync(table, row, 0, bytesPerLine, (line - 1) * bytesPerLine);
    } finally {
      closeSync(table);
    }
    const sources = JSON.parse(readFileSync(join(bundle, sourcesFile), "utf8")) as readonly string[];
    const source = sources[row.readUInt32LE(0)];
    const origin = row.readUInt32LE(4);
    return source === undefined || origin === 0 ? undefined : { source, line: origin };
  } catch {
    return undefined;
  }
}

function tableOf(bundle: string, name: string): string {
  return join(bundle, `${basename(name)}.lines`);
}
