/** Divides a JSON array into its items while it arrives, so that the memory depends on the largest item and not on their number. */
import { parseJson } from "../../../base/text/index.ts";

const [quote, backslash, comma, openList, closeList, openObject, closeObject] = Buffer.from('"\\,[]{}');
const space = 0x20;

/** Yields the parsed items. @throws the result of `refusal` unless the chunks are one whole array of items within the limit */
export async function* itemsOf(
  chunks: AsyncIterable<Buffer>,
  itemBytesMax: number,
  refusal: (why: string) => Error,
): AsyncGenerator<unknown> {
  let parts: Buffer[] = [];
  let bytes = 0;
  let depth = 0;
  let state: "before" | "first" | "further" | "after" = "before";
  let inString = false;
  let isEscaped = false;
  const keep = (part: Buffer) => {
    parts.push(part);
    bytes += part.length;
    if (bytes > itemBytesMax) throw refusal(`an entry is longer than ${itemBytesMax} bytes`);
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
        if (byte !== openList || state !== "before") throw refusal("it is not a list");
        depth = 1;
        state = "first";
        start = at + 1;
      } else if (depth === 1 && (byte === comma || byte === closeList)) {
        keep(chunk.subarray(start, at));
        const text = Buffer.concat(parts).toString();
        const item = parseJson(text);
        if (item !== undefined) yield item;
        else if (byte === comma || state === "further" || text.trim() !== "")
          throw refusal("an entry is not JSON");
        parts = [];
        bytes = 0;
        start = at + 1;
        state = byte === comma ? "further" : "after";
        if (state === "after") depth = 0;
      } else if (byte === quote) inString = true;
      else if (byte === openList || byte === openObject) depth++;
      else if (byte === closeList || byte === closeObject) depth--;
    }
    if (depth > 0) keep(chunk.subarray(start));
  }
  if (state !== "after") throw refusal("it is not a whole list");
}
