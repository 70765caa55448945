/** UUIDs are case-insensitive on input (RFC 9562, section 4); `uuidgen` of macOS prints capital letters. */

export function isUuid(text: string): boolean {
  return /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i.test(text);
}

/** Returns a UUID in lower case, and any other text unchanged. */
export function canonicalUuid(text: string): string {
  return isUuid(text) ? text.toLowerCase() : text;
}
