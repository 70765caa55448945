/** Reads text that may not be JSON, such as a foreign file or a datagram. Returns undefined if it is not. */
export function parseJson(text: string | Uint8Array): unknown {
  try {
    return JSON.parse(typeof text === "string" ? text : Buffer.from(text).toString());
  } catch {
    return undefined;
  }
}
