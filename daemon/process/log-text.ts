/** The log as text: exactly one line per entry, whatever its fields contain. Pure, except for the terminal's colours. */
import { styleText } from "node:util";
import { printable, priorityPrefixes } from "../../base/files/index.ts";

export type TextReader = "terminal" | "journal" | "file";

const levels = {
  20: { name: "debug", colour: "gray" },
  30: { name: "info", colour: "cyan" },
  40: { name: "warn", colour: "yellow" },
  50: { name: "error", colour: "red" },
} as const;

/**
 * Returns a line such as `warn  disconnected  address=192.0.2.1:8502  error="…"` for an entry of pino. A terminal gets the
 * local time before it. The journal gets the priority, and adds the time itself. Others get both.
 */
export function textLine(
  { level, time, role: _, msg, ...fields }: Readonly<Record<string, unknown>>,
  reader: TextReader,
): string {
  const { name, colour } = levels[level as keyof typeof levels];
  const pairs = Object.entries(fields).map(([field, value]) => `  ${field}=${shown(value)}`);
  const text = printable(`${msg}${pairs.join("")}`);
  const at = new Date(Number(time));
  const label = name.padEnd(5);
  if (reader === "terminal")
    return `${at.toTimeString().slice(0, 8)} ${styleText(colour, label, { stream: process.stderr })} ${text}\n`;
  return `${priorityPrefixes[name]}${reader === "file" ? `${at.toISOString()} ` : ""}${label} ${text}\n`;
}

function shown(value: unknown): string {
  if (typeof value === "string" && /^[^\s"=]+$/.test(value)) return value;
  return JSON.stringify(value, (_, inner: unknown) => (isLoggedError(inner) ? errorText(inner) : inner));
}

interface LoggedError {
  readonly message: unknown;
  readonly code?: unknown;
  readonly stack?: unknown;
  readonly errors?: unknown;
}

function isLoggedError(value: unknown): value is LoggedError {
  return typeof value === "object" && value !== null && "message" in value;
}

/** An error with a code, such as a refused connection, is an expected event. Any other gets the place of its origin. */
function errorText({ message, code, stack, errors }: LoggedError): string {
  const inner = Array.isArray(errors) ? errors.filter(isLoggedError).map((each) => each.message) : [];
  const text = String(message || inner.join("; "));
  if (code !== undefined) return `${text} [${code}]`;
  const place = /^ +(at .*)$/m.exec(String(stack))?.[1];
  return place === undefined ? text : `${text} (${place})`;
}
