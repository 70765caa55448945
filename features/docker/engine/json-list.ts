/** Divides a JSON array into its items while it arrives, so that the memory depends on the largest item and not on their number. */

const [quote, backslash, comma, openList, closeList, openObject, closeObject] = Buffer.from('"\\,[]{}');
const space = 0x20;

/** Yields the parsed items. @throws SyntaxError unless the chunks are one whole array, RangeError for an item that is too large */
export async function* itemsOf(chunks: AsyncIterable<Buffer>, itemBytesMax: number): AsyncGenerator<unknown> {
  let parts: Buffer[] = [];
  let bytes = 0;
  let depth = 0;
  let state: "before" | "first" | "further" | "after" = "before";
  let inString = false;
  let isEscaped = false;
  const keep = (part: Buffer) => {
    parts.push(part);
    bytes += part.length;
    if (bytes > itemBytesMax) throw new RangeError(`an entry is longer than ${itemBytesMax} bytes`);
  };
  for await (const chunk of chunks) {
    let start = 0;
    for (let at = 0; at < chunk.length; at++) {
      const byte = chunk[at] ?? 0;
      if (inString) {
        inString = isEscaped || byte !== quote;
        isEscaped = !isEscaped && byte === backslash;
      } else if (depth === 0) {
        if (byte <= space) continue;
        if (byte !== openList || state !== "before") throw new SyntaxError("it is not a list");
        [depth, state, start] = [1, "first", at + 1];
      } else if (depth === 1 && (byte === comma || byte === closeList)) {
        keep(chunk.subarray(start, at));
        const text = Buffer.concat(parts).toString();
        if (byte === comma || state === "further" || text.trim() !== "") yield JSON.parse(text);
        [parts, bytes, start] = [[], 0, at + 1];
        [depth, state] = byte === comma ? [1, "further"] : [0, "after"];
      } else if (byte === quote) inString = true;
      else if (byte === openList || byte === openObject) depth++;
      else if (byte === closeList || byte === closeObject) depth--;
    }
    if (depth > 0) keep(chunk.subarray(start));
  }
  if (state !== "after") throw new SyntaxError("it is not a whole list");
}
