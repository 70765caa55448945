/**
 * Maps positions in a bundle to source lines, by a table per file that is read only for a stack trace. Node's own source map
 * support reads all maps at each start, which costs 40 MiB and half a second.
 *
 * A table has one row per run of code from one source line, in the order of the file. A row has four 32-bit little-endian
 * numbers: line and column in the file, the index of the source in `sources.json`, and the line in it. All start at 0.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";

export interface SourceLine {
  /** Path relative to the project. */
  readonly source: string;
  /** Starts at 1. */
  readonly line: number;
}

/** The members of a source map (ECMA-426) that a table needs. Its sources are relative to the project. */
export interface Mappings {
  readonly sources: readonly string[];
  readonly mappings: string;
}

const rowBytes = 16;
const sourcesFile = "sources.json";
const base64 = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/** Writes the tables of several files, given by name. */
export function writeSourceLines(bundle: string, files: ReadonlyMap<string, Mappings>): void {
  const indexes = new Map<string, number>();
  for (const [name, { sources, mappings }] of files) {
    const numbers = [...runsOf(mappings)].flatMap(([line, column, source, origin]) => {
      const path = sources[source] ?? "";
      if (!indexes.has(path)) indexes.set(path, indexes.size);
      return [line, column, indexes.get(path) ?? 0, origin];
    });
    const table = Buffer.alloc(numbers.length * 4);
    for (const [at, number] of numbers.entries()) table.writeUInt32LE(number, at * 4);
    writeFileSync(tableOf(bundle, name), table);
  }
  writeFileSync(join(bundle, sourcesFile), JSON.stringify([...indexes.keys()]));
}

/** `line` and `column` start at 1, as in a stack trace. Returns undefined for files without a table. */
export function sourceLine(
  bundle: string,
  name: string,
  line: number,
  column: number,
): SourceLine | undefined {
  try {
    const { rows, cell, sources } = readTable(bundle, name);
    let row = rows - 1;
    while (row >= 0 && (cell(row, 0) + 1 - line || cell(row, 1) + 1 - column) > 0) row--;
    if (row < 0) return undefined;
    const source = sources[cell(row, 2)];
    return source === undefined ? undefined : { source, line: cell(row, 3) + 1 };
  } catch {
    return undefined;
  }
}

/** Returns the sources of which a file of the bundle contains code. */
export function sourcesOf(bundle: string, name: string): readonly string[] {
  const { rows, cell, sources } = readTable(bundle, name);
  return [...new Set(Array.from({ length: rows }, (_, row) => sources[cell(row, 2)] ?? ""))];
}

function readTable(bundle: string, name: string) {
  const table = readFileSync(tableOf(bundle, name));
  return {
    rows: table.length / rowBytes,
    cell: (row: number, at: number) => table.readUInt32LE(row * rowBytes + at * 4),
    sources: JSON.parse(readFileSync(join(bundle, sourcesFile), "utf8")) as readonly string[],
  };
}

/** Yields the segments at which the source line changes. Each number of a segment is relative to the previous segment. */
function* runsOf(
  mappings: string,
): Generator<[line: number, column: number, source: number, origin: number]> {
  let source = 0;
  let origin = 0;
  let isFirst = true;
  for (const [line, segments] of mappings.split(";").entries()) {
    let column = 0;
    for (const segment of segments.split(",").filter((each) => each !== "")) {
      const [columns = 0, sources = 0, origins = 0] = numbersOf(segment);
      column += columns;
      source += sources;
      origin += origins;
      if (isFirst || sources !== 0 || origins !== 0) yield [line, column, source, origin];
      isFirst = false;
    }
  }
}

/** Decodes base64 VLQ: five bits per digit, the sixth continues the number, and the lowest bit of a number is its sign. */
function numbersOf(segment: string): number[] {
  const numbers: number[] = [];
  let value = 0;
  let shift = 0;
  for (const char of segment) {
    const digit = base64.indexOf(char);
    value += (digit & 31) << shift;
    shift += 5;
    if (digit & 32) continue;
    numbers.push(value & 1 ? -(value >>> 1) : value >>> 1);
    value = shift = 0;
  }
  return numbers;
}

function tableOf(bundle: string, name: string): string {
  return join(bundle, `${basename(name)}.lines`);
}
