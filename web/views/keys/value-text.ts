/**
 * Converts between the bytes of a value and the text of an editor.
 *
 * Always holds: `bytesOf(textOf(bytes))` equals `bytes`. A text area changes every line ending to LF, so CRLF is restored,
 * and a value with mixed endings, control characters or invalid UTF-8 is edited as Base64.
 */

export interface ValueText {
  readonly encoding: "text" | "crlf" | "base64";
  readonly text: string;
}

export function textOf(bytes: Uint8Array): ValueText {
  const text = utf8Of(bytes);
  const isPlain = (lines: string) => !/[^\P{Cc}\n\t]/u.test(lines);
  if (text !== undefined && isPlain(text)) return { encoding: "text", text };
  if (text !== undefined && !/(?<!\r)\n/.test(text) && isPlain(text.replaceAll("\r\n", "\n")))
    return { encoding: "crlf", text: text.replaceAll("\r\n", "\n") };
  return { encoding: "base64", text: btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join("")) };
}

/** Returns undefined for invalid Base64. */
export function bytesOf({ encoding, text }: ValueText): Uint8Array<ArrayBuffer> | undefined {
  if (encoding !== "base64")
    return new TextEncoder().encode(encoding === "crlf" ? text.replaceAll("\n", "\r\n") : text);
  try {
    return fromBase64(text);
  } catch {
    return undefined;
  }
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
