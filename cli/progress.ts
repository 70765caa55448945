/**
 * Shows the progress of a long command in one line on standard error, which is removed when the command is done. Writes
 * nothing during the first second, or if standard error is not a terminal.
 */
import { clearLine, cursorTo } from "node:readline";

const everyMs = 250;
const quietMs = 1000;

export class Progress {
  readonly #startMs = performance.now();
  #timer: NodeJS.Timeout | undefined;
  #step = "";
  #bytes = 0;

  constructor(step: string) {
    this.step(step);
  }

  /** Starts the next step, also after `done`. */
  step(step: string): void {
    this.#step = step;
    this.#bytes = 0;
    if (process.stderr.isTTY) this.#timer ??= setInterval(() => this.#show(), everyMs);
  }

  /** Passes the chunks on and counts their bytes. */
  async *counted(parts: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const part of parts) {
      this.#bytes += part.length;
      yield part;
    }
  }

  /** Removes the line; does nothing when called again. */
  done(): void {
    if (!this.#timer) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
    this.#clear();
  }

  #show(): void {
    const tookMs = performance.now() - this.#startMs;
    if (tookMs < quietMs) return;
    const size = this.#bytes === 0 ? "" : `, ${(this.#bytes / 2 ** 20).toFixed(1)} MiB`;
    this.#clear();
    process.stderr.write(`${this.#step}: ${Math.round(tookMs / 1000)} s${size}`);
  }

  #clear(): void {
    cursorTo(process.stderr, 0);
    clearLine(process.stderr, 0);
  }
}
