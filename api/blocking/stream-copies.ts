/** Passes one streamed body on to several readers, without copying its bytes for each. */
import type { ByteStream } from "../http/request.ts";
import { fanoutLimits } from "./limits.ts";
import { turn } from "./turns.ts";

interface Link {
  readonly bytes: Uint8Array;
  readonly isLast: boolean;
  next?: Promise<Link>;
}

/**
 * Returns the body for each of `count` readers: its bytes if they fit into one part, else a stream for one reading.
 * The fastest reader sets the pace. The parts form a linked list, so each is freed when the slowest reader has passed
 * it. The source ends when all readers have ended.
 */
export async function copiesOf(source: ByteStream, count: number): Promise<(Uint8Array | ByteStream)[]> {
  const chunks = source[Symbol.asyncIterator]();
  let readers = count;
  async function* readFrom(position: { link: Link }): ByteStream {
    try {
      yield position.link.bytes;
      while (!position.link.isLast) {
        position.link.next ??= nextLink(chunks);
        position.link = await position.link.next;
        // All readers may have waited for this part.
        await turn(source);
        yield position.link.bytes;
      }
    } finally {
      if (--readers === 0) await chunks.return?.();
    }
  }
  // No closure may refer to the first link, which would keep the whole list.
  const link = await nextLink(chunks);
  const copies: (Uint8Array | ByteStream)[] = [];
  while (copies.length < count) copies.push(link.isLast ? link.bytes : readFrom({ link }));
  return copies;
}

async function nextLink(chunks: AsyncIterator<Uint8Array>): Promise<Link> {
  const gathered: Uint8Array[] = [];
  for (let bytes = 0; bytes < fanoutLimits.partBytes;) {
    const { done, value } = await chunks.next();
    if (done) return { bytes: Buffer.concat(gathered), isLast: true };
    gathered.push(value);
    bytes += value.length;
  }
  return { bytes: Buffer.concat(gathered), isLast: false };
}
