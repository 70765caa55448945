/** Reads byte streams, such as the body of an HTTP response, without letting the sender decide how much memory that takes. */
const newline = 0x0a;

/** Returns all bytes of a stream. If there are more than `bytesMax`, it closes the stream and returns undefined. */
export async function readAtMost(
  stream: AsyncIterable<Uint8Array>,
  bytesMax: number,
): Promise<Buffer | undefined> {
  const parts: Uint8Array[] = [];
  let bytes = 0;
  for await (const part of stream) {
    bytes += part.length;
    if (bytes > bytesMax) return undefined;
    parts.push(part);
  }
  return Buffer.concat(parts);
}

/** Yields the complete lines of a stream. `onPending` gets the size of the line that is not complete yet, and may throw. */
export async function* linesOf(
  chunks: AsyncIterable<Buffer>,
  onPending: (bytes: number) => void,
): AsyncGenerator<Buffer> {
  let parts: Buffer[] = [];
  let bytes = 0;
  for await (let rest of chunks) {
    for (let end = rest.indexOf(newline); end >= 0; end = rest.indexOf(newline)) {
      yield Buffer.concat([...parts, rest.subarray(0, end)]);
      parts = [];
      bytes = 0;
      rest = rest.subarray(end + 1);
    }
    parts.push(rest);
    bytes += rest.length;
    onPending(bytes);
  }
}
