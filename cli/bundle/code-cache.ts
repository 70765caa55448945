/**
 * Keeps V8's compiled code of a bundle's chunks between runs. It is written after the code has run, so it holds the functions that
 * were called. `module.enableCompileCache` holds only the top level of each file, and cannot meet the budget of 0.7 s for the start
 * of a process, during which DNS queries wait: with it, `heddle up` needs 45 % more CPU time until it is ready (0.5 to 0.6 s without).
 *
 * Each kind of process has its own files, because it calls other functions. A run that ends at once, such as one with `--help`
 * or a wrong option, has called few of them, so the next run that lasts replaces its files.
 *
 * One file serves one `import()`, with all chunks that it loads: a CRC-32 of the rest, the length of the index, the index as JSON,
 * and the code. V8 trusts cached code, so a damaged file is ignored, and the cache stands beside the installed packages, never
 * in a directory that other users can write to. Without a cache, or without the right to write it, everything works more slowly.
 */
import {
  accessSync,
  constants,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { Script } from "node:vm";
import { crc32 } from "node:zlib";
import { makeDirectory } from "../../base/files/index.ts";

/** Compiles the chunk `name`. `filename` is for stack traces. */
export type Compile = (name: string, source: string, filename: string) => Script;

type Code = Map<string, Script | Buffer>;

const headerBytes = 8;
/** A process that keeps running has finished its start by then. */
const saveAfterMs = 2000;
/** The cache of another bundle is removed after this time without a write. */
const otherAgeMaxMs = 24 * 3600 * 1000;
const prefix = "bundle-";
/** An empty entry of this name marks the file of a run that has ended within `saveAfterMs`. */
const shortRun = "";

export class CodeCache {
  readonly #directory: string;
  readonly #kind: string;
  /** Code to be written, by file. */
  readonly #unsaved = new Map<string, Code>();
  /** Code that is written again if this run lasts. */
  readonly #ofShortRuns = new Map<string, Code>();
  #timer: NodeJS.Timeout | undefined;

  /** `bundle` identifies the content and the place of the chunks, because V8 compares only the length of a source. */
  constructor(parent: string, bundle: string, kind = "command") {
    this.#kind = kind;
    this.#directory = join(parent, `${prefix}${crc32(bundle).toString(16)}`);
  }

  /** Returns the compiler for the chunk `first` and the chunks that it loads. */
  readonly open = (first: string): Compile => {
    const tag = engineTag();
    const file = `${this.#directory}/${first}.${tag}.${this.#kind}`;
    const code = read(file);
    if (code.delete(shortRun)) this.#saveLater(file, code, this.#ofShortRuns);
    return (name, source, filename) => {
      const isCached = code.has(name);
      const cachedData = (isCached ? code : read(this.#precompiled(name, tag))).get(name);
      const script = newScript(source, filename, cachedData instanceof Buffer ? { cachedData } : {});
      code.set(name, script);
      if (!isCached || script.cachedDataRejected) this.#saveLater(file, code);
      return script;
    };
  };

  /** Compiles a chunk, and keeps what has run of it by the end. A process starts from this while it has no file of its own. */
  readonly precompile: Compile = (name, source, filename) => {
    const script = newScript(source, filename);
    this.#saveLater(this.#precompiled(name, engineTag()), new Map([[name, script]]));
    return script;
  };

  #precompiled(name: string, tag: string): string {
    return `${this.#directory}/${name}.${tag}.pre`;
  }

  #saveLater(file: string, code: Code, files = this.#unsaved): void {
    files.set(file, code);
    if (this.#timer) return;
    this.#timer = setTimeout(() => this.#save([...this.#ofShortRuns, ...this.#unsaved]), saveAfterMs).unref();
    process.on("exit", this.#saveAtExit);
  }

  readonly #saveAtExit = (): void => {
    const mark = (code: Code): Code => new Map(code).set(shortRun, Buffer.alloc(0));
    this.#save([...this.#unsaved].map(([file, code]) => [file, mark(code)]));
  };

  #save(files: readonly (readonly [string, Code])[]): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    process.off("exit", this.#saveAtExit);
    this.#unsaved.clear();
    this.#ofShortRuns.clear();
    if (files.length === 0) return;
    try {
      if (!existsSync(this.#directory)) {
        makeDirectory(this.#directory, 0o755);
        removeOld(dirname(this.#directory));
      }
      accessSync(this.#directory, constants.W_OK);
      for (const [file, code] of new Map(files)) write(file, code);
    } catch {
      // For example a read-only installation, or another user's.
    }
  }
}

/** The first line of a source is the head of its function. */
function newScript(source: string, filename: string, cached: { cachedData?: Buffer } = {}): Script {
  return new Script(source, {
    filename,
    lineOffset: -1,
    ...cached,
  });
}

/** Cached code starts with V8's version and flags. Processes that differ in them would overwrite each other's files. */
function engineTag(): string {
  return new Script("").createCachedData().toString("hex", 0, 16);
}

function read(file: string): Code {
  const code: Code = new Map();
  try {
    const content = readFileSync(file);
    if (content.readUInt32LE(0) !== crc32(content.subarray(4))) return code;
    let at = headerBytes + content.readUInt32LE(4);
    const index: Record<string, number> = JSON.parse(content.toString("utf8", headerBytes, at));
    for (const [name, bytes] of Object.entries(index)) {
      code.set(name, content.subarray(at, at + bytes));
      at += bytes;
    }
  } catch {
    // The file is missing or truncated.
  }
  return code;
}

function write(file: string, code: Code): void {
  const parts = [...code].map(
    ([name, each]) => [name, each instanceof Script ? each.createCachedData() : each] as const,
  );
  const index = Buffer.from(
    JSON.stringify(Object.fromEntries(parts.map(([name, { length }]) => [name, length]))),
  );
  const content = Buffer.concat([Buffer.alloc(headerBytes), index, ...parts.map(([, data]) => data)]);
  content.writeUInt32LE(index.length, 4);
  content.writeUInt32LE(crc32(content.subarray(4)), 0);
  // Threads, and processes in different containers, can have the same process id.
  const partial = `${file}.${Math.random()}`;
  try {
    writeFileSync(partial, content, { mode: 0o644 });
    renameSync(partial, file);
  } finally {
    rmSync(partial, { force: true });
  }
}

function removeOld(parent: string): void {
  for (const name of readdirSync(parent).filter((each) => each.startsWith(prefix))) {
    const other = join(parent, name);
    if (Date.now() - statSync(other).mtimeMs > otherAgeMaxMs) rmSync(other, { recursive: true, force: true });
  }
}
