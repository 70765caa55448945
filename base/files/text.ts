/**
 * Reads text that people save and export. Such text may have a byte-order mark, CR LF line endings or UTF-16 encoding
 * (some Windows programs, which then write the mark), or be empty. Every option, variable and request that contains or names a text is read
 * here, so that each file has the same meaning everywhere and is rejected for the same reasons.
 *
 * Source: RFC 3629 section 6, RFC 2781 section 3.2 (byte-order marks); RFC 7468 (PEM).
 */
import { closeSync, openSync, readSync } from "node:fs";
import { FabricError } from "../errors/index.ts";
import { readAtMost } from "../text/index.ts";
import { systemReason } from "./system-reason.ts";

/** A file or standard input that is read whole; also the text that aliases repeat in YAML. */
export const textBytesMax = 4 * 1024 * 1024;

/** Maximum size of the JSON that `heddle kv import` reads, which may hold all keys of a fabric. */
export const importBytesMax = 256 * 1024 * 1024;

const partBytes = 64 * 1024;
/** Encodings by the first two bytes of a text. */
const markedEncodings: Readonly<Record<string, string>> = { "255,254": "utf-16le", "254,255": "utf-16be" };
const byteOrderMark = "\uFEFF";

/** Decodes UTF-8, or UTF-16 with a byte-order mark, and removes the mark. @throws TypeError for other bytes, if `fatal` */
export function decodeText(bytes: Uint8Array, { fatal = true } = {}): string {
  return new TextDecoder(markedEncodings[bytes.subarray(0, 2).join()] ?? "utf-8", { fatal }).decode(bytes);
}

/** Removes the byte-order mark, which also occurs in strings such as variables and JSON fields. */
export function withoutMark(text: string): string {
  return text.startsWith(byteOrderMark) ? text.slice(byteOrderMark.length) : text;
}

/** `what` names the option in the error message. @throws FILES_READ_FAILED */
export function readBytes(what: string, path: string, bytesMax = textBytesMax): Buffer {
  try {
    const file = openSync(path, "r");
    try {
      const parts: Buffer[] = [];
      for (let bytes = 0; bytes <= bytesMax;) {
        const part = Buffer.allocUnsafe(partBytes);
        const count = readSync(file, part);
        if (count === 0) return Buffer.concat(parts);
        parts.push(part.subarray(0, count));
        bytes += count;
      }
    } finally {
      closeSync(file);
    }
  } catch (cause) {
    const code = (cause as NodeJS.ErrnoException).code ?? "";
    throw unreadable(
      what,
      path,
      `${systemReason(cause)}; name a file that this user may read${code === "EACCES" ? ", or run the command as root" : ""}`,
      code,
      cause,
    );
  }
  throw unreadable(what, path, `it has more than ${bytesMax / 2 ** 20} MiB; name the right file`);
}

/** Reads a stream to its end, or closes it at the limit. @throws FILES_READ_FAILED */
export async function readStream(
  name: string,
  stream: AsyncIterable<Uint8Array>,
  bytesMax = textBytesMax,
): Promise<Buffer> {
  const bytes = await readAtMost(stream, bytesMax).catch((cause: unknown) => {
    throw unreadable("", name, `${systemReason(cause)}; pass a file or a pipe`, "", cause);
  });
  if (!bytes) throw unfit(name, `it has more than ${bytesMax / 2 ** 20} MiB; pass less at a time`);
  return bytes;
}

/** Returns the whole text, which may be empty. @throws FILES_READ_FAILED */
export function readText(what: string, path: string): string {
  return decodeFile(what, path, readBytes(what, path));
}

/** Decodes the bytes that were read from `path`. @throws FILES_READ_FAILED */
export function decodeFile(what: string, path: string, bytes: Uint8Array, { fatal = true } = {}): string {
  let text: string;
  try {
    text = decodeText(bytes, { fatal });
  } catch (cause) {
    throw unreadable(what, path, "it is neither UTF-8 nor UTF-16 text; save it as UTF-8", "", cause);
  }
  if ((text[0] === "\0") === (text[1] === "\0")) return text;
  throw unreadable(what, path, "it seems to be UTF-16 without a byte-order mark; save it as UTF-8");
}

/** Returns one value, such as a token or a password. @throws FILES_READ_FAILED */
export function readValue(what: string, path: string): string {
  return oneValue(`${what} ${path}`.trim(), readText(what, path));
}

/** Removes what editors and shells add around a value. @throws FILES_READ_FAILED unless it is one line */
export function oneValue(what: string, text: string): string {
  const value = withoutMark(text).trim();
  if (value === "") throw unfit(what, "it is empty; put the value into it");
  // biome-ignore lint/suspicious/noControlCharactersInRegex: these are what it looks for
  if (/[\x00-\x1f\x7f]/.test(value))
    throw unfit(what, "it has more than one line, or control characters; leave only the value in it");
  return value;
}

const pemLabels = {
  certificate: /-----BEGIN [A-Z0-9 ]*CERTIFICATE-----/,
  key: /-----BEGIN [A-Z0-9 ]*KEY-----/,
};

/** Reads certificates or a key. @throws FILES_READ_FAILED if the file has none */
export function readPem(what: string, path: string, kind: keyof typeof pemLabels): string {
  const bytes = readBytes(what, path);
  // A DER sequence, the format that Windows exports.
  if (bytes[0] === 0x30 && !bytes.includes("-----BEGIN"))
    throw unreadable(
      what,
      path,
      `it holds no ${kind}; it is in DER; convert it to PEM, for example with openssl`,
    );
  // Text around the PEM blocks is a comment and may have any encoding.
  const text = decodeFile(what, path, bytes, { fatal: false });
  if (pemLabels[kind].test(text)) return text;
  throw unreadable(
    what,
    path,
    `it holds no ${kind}; name a file with ${kind === "key" ? "a key" : "certificates"} in PEM`,
  );
}

function unreadable(what: string, path: string, why: string, code = "", cause?: unknown): FabricError {
  return new FabricError("FILES_READ_FAILED", `read ${`${what} ${path}`.trim()}: ${why}`, {
    cause,
    details: { path, ...(code !== "" && { code }) },
  });
}

function unfit(what: string, why: string): FabricError {
  return new FabricError("FILES_READ_FAILED", `read ${what}: ${why}`);
}
