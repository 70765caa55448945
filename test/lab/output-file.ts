/**
 * Captures a background program's output in an unlinked file. A pipe could deadlock: the reader often blocks
 * in a `spawnSync` that waits for that same program. Node's pipes are sockets and fill up after a few hundred
 * lines.
 */
import { closeSync, openSync, readSync, unlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { StringDecoder } from "node:string_decoder";

let fileCount = 0;

export class OutputFile {
  /** The descriptor for the program, in append mode. */
  readonly fd: number;
  readonly #decoder = new StringDecoder("utf8");
  readonly #chunk = Buffer.alloc(64 * 1024);
  readonly #onText: ((text: string) => void) | undefined;
  readonly #keptMax: number;
  #position = 0;
  #kept = "";
  #open = true;

  /** `onText` gets all output, also that which `text` no longer has. `keptMax` trailing characters stay in memory. */
  constructor(onText?: (text: string) => void, keptMax = 1024 * 1024) {
    this.#keptMax = keptMax;
    this.#onText = onText;
    const path = join(tmpdir(), `heddle-output-${process.pid}-${fileCount++}`);
    this.fd = openSync(path, "ax+", 0o600);
    unlinkSync(path);
  }

  /** The output so far, or its tail if it is long. */
  get text(): string {
    this.read();
    return this.#kept;
  }

  /** Reads what the program has written since the last call. */
  read(): void {
    while (this.#open) {
      const length = readSync(this.fd, this.#chunk, 0, this.#chunk.length, this.#position);
      if (length === 0) break;
      this.#position += length;
      this.add(this.#decoder.write(this.#chunk.subarray(0, length)));
    }
  }

  add(text: string): void {
    this.#kept = (this.#kept + text).slice(-this.#keptMax);
    this.#onText?.(text);
  }

  /** Closes the file after the program has exited. `text` remains available. */
  close(): void {
    if (!this.#open) return;
    this.read();
    this.#open = false;
    closeSync(this.fd);
  }
}
