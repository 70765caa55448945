/**
 * Makes text from other users safe to print on a terminal. Keys, tags and node names may contain anything that a
 * client sent. A line break would look like a second entry, a terminal would execute an escape sequence, and a change
 * of direction would display another name.
 *
 * Source: ECMA-48 sections 5.2 and 5.3 (C0, C1), Unicode UAX #9 section 2 (directional formatting).
 */

const hidden = /[\p{Cc}\u2028\u2029\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/gu;
const short: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

/** Returns one line; characters that a terminal would not display as themselves become escapes such as `\x1b`. */
export function printable(text: string): string {
  return text.replace(hidden, escaped);
}

/** Like `printable`, but keeps line breaks and tabs. */
export function printableLines(text: string): string {
  return text.replace(hidden, (char) => (char === "\n" || char === "\t" ? char : escaped(char)));
}

/**
 * Returns JSON with the same value. JSON leaves every character above U+001F as it is; this escapes those that a
 * terminal would execute.
 */
export function printableJson(value: unknown): string {
  return printableJsonText(JSON.stringify(value));
}

/** Like `printableJson`, for a value that is encoded already. The white space between its tokens stays. */
export function printableJsonText(json: string): string {
  return json.replace(hidden, (char) =>
    char in short ? char : `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

function escaped(char: string): string {
  const code = char.codePointAt(0) ?? 0;
  const hex = code.toString(16);
  return short[char] ?? (code < 0x100 ? `\\x${hex.padStart(2, "0")}` : `\\u${hex.padStart(4, "0")}`);
}
