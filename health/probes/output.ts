/**
 * Collects the output of a probe up to a maximum size. Probes may send data without end, so only the last part is kept
 * while it arrives. An incomplete character at the beginning is removed.
 */
import { type ProbeContext, probeFailed } from "./probe.ts";

export class OutputTail {
  readonly #maxBytes: number;
  #bytes = Buffer.alloc(0);
  #dropped = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  push(chunk: Buffer): void {
    const joined = Buffer.concat([this.#bytes, chunk]);
    const excess = Math.max(0, joined.length - this.#maxBytes);
    this.#dropped += excess;
    this.#bytes = joined.subarray(excess);
  }

  text(): string {
    return this.#dropped === 0 ? this.#bytes.toString("utf8") : dropPartialCharacter(this.#bytes);
  }
}

/** Returns the collector of a program's output. A program that writes without end fails the run. */
export function programOutput({ limits, scope }: ProbeContext): {
  readonly tail: OutputTail;
  readonly onOutput: (chunk: Buffer) => void;
} {
  const { outputMaxBytes, programOutputBytesMax } = limits;
  const tail = new OutputTail(outputMaxBytes);
  let bytes = 0;
  const onOutput = (chunk: Buffer) => {
    bytes += chunk.length;
    if (bytes <= programOutputBytesMax) tail.push(chunk);
    else
      scope.fail(
        probeFailed(`the program wrote more than ${programOutputBytesMax} bytes; discard its output`),
      );
  };
  return { tail, onOutput };
}

/** Returns the longest beginning of `text` that fits into `maxBytes` of UTF-8. */
export function clipText(text: string, maxBytes: number): string {
  if (Buffer.byteLength(text) <= maxBytes) return text;
  const bytes = Buffer.from(text);
  let end = maxBytes;
  while (end > 0 && isContinuation(bytes[end])) end -= 1;
  return bytes.toString("utf8", 0, end);
}

function dropPartialCharacter(bytes: Buffer): string {
  let start = 0;
  while (start < bytes.length && isContinuation(bytes[start])) start += 1;
  return bytes.toString("utf8", start);
}

function isContinuation(byte: number | undefined): boolean {
  return byte !== undefined && (byte & 0xc0) === 0x80;
}
