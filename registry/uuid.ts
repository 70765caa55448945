/** UUIDs are case-insensitive on input (RFC 9562, section 4); `uuidgen` of macOS prints capital letters. */
const uuid = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;

/** Returns a UUID in lower case, and any other text unchanged. */
export function canonicalUuid(text: string): string {
  return uuid.test(text) ? text.toLowerCase() : text;
}
