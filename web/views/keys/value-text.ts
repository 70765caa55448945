/**
 * Converts between the bytes of a value and the text of an editor.
 *
 * Always holds: `bytesOf(textOf(bytes))` equals `bytes`. A text area changes every line ending to LF, so CRLF is restored,
 * and with mixed endings each CR is shown as `␍`. A value with control characters or invalid UTF-8 is edited as Base64.
 */

export interface ValueText {
  readonly encoding: "text" | "crlf" | "mixed" | "base64";
  readonly text: string;
}

export function textOf(bytes: Uint8Array): ValueText {
  const text = utf8Of(bytes);
  const isPlain = (lines: string) => !/[^\P{Cc}\n\t]/u.test(lines);
  if (text !== undefined && isPlain(text)) return { encoding: "text", text };
  if (text !== undefined && !/(?<!\r)\n/.test(text) && isPlain(text.replaceAll("\r\n", "\n")))
    return { encoding: "crlf", text: text.replaceAll("\r\n", "\n") };
  if (text !== undefined && !text.includes("␍") && isPlain(text.replaceAll("\r", "")))
    return { encoding: "mixed", text: text.replaceAll("\r", "␍") };
  return { encoding: "base64", text: toBase64(bytes) };
}

/** Returns undefined for invalid Base64. `atob` alone would also accept most words, with their spaces. */
export function bytesOf({ encoding, text }: ValueText): Uint8Array<ArrayBuffer> | undefined {
  if (encoding !== "base64") {
    const lines = encoding === "crlf" ? text.replaceAll("\n", "\r\n") : text;
    return new TextEncoder().encode(encoding === "mixed" ? text.replaceAll("␍", "\r") : lines);
  }
  try {
    const bytes = fromBase64(text);
    return toBase64(bytes) === text.replaceAll("\n", "") ? bytes : undefined;
  } catch {
    return undefined;
  }
}

export function toBase64(bytes: Uint8Array): string {
  return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
}

export function fromBase64(text: string): Uint8Array<ArrayBuffer> {
  return Uint8Array.from(atob(text), (char) => char.charCodeAt(0));
}

function utf8Of(bytes: Uint8Array): string | undefined {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return undefined;
  }
}
