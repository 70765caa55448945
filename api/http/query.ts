/**
 * The query parameters of a request, with Consul's rules: a flag is set if it is present, whatever its value, and an
 * invalid value causes 400 with a fixed text.
 */
import { FabricError } from "../../base/errors/index.ts";
import { parseGoDuration } from "../../registry/index.ts";

export class Query {
  static readonly none = new Query("");
  readonly #text: string;
  readonly #isEncoded: boolean;
  #parsed: URLSearchParams | undefined;

  constructor(text: string) {
    this.#text = text;
    this.#isEncoded = text.includes("%") || text.includes("+");
  }

  /** A read asks for some twenty parameters that few clients send. The text alone shows that they are absent. */
  #mayHave(name: string): boolean {
    return this.#isEncoded || (this.#text.length >= name.length && this.#text.includes(name));
  }

  get #params(): URLSearchParams {
    this.#parsed ??= new URLSearchParams(this.#text);
    return this.#parsed;
  }

  /** Keeps only the text until the next access, to save memory while a request waits. */
  release(): void {
    this.#parsed = undefined;
  }

  /** The unchanged text. */
  get text(): string {
    return this.#text;
  }

  /** Names without duplicates. */
  names(): readonly string[] {
    return [...new Set(this.#params.keys())];
  }

  has(name: string): boolean {
    return this.#mayHave(name) && this.#params.has(name);
  }

  /** Returns "" if absent. */
  get(name: string): string {
    return (this.#mayHave(name) && this.#params.get(name)) || "";
  }

  all(name: string): readonly string[] {
    return this.#mayHave(name) ? this.#params.getAll(name) : [];
  }

  /** Returns undefined if absent. @throws API_BAD_REQUEST with `message` unless it is an unsigned 64-bit number */
  uint(name: string, message: string): bigint | undefined {
    const text = this.get(name);
    if (text === "") return undefined;
    if (!/^\d{1,20}$/.test(text) || BigInt(text) >= 2n ** 64n) throw badRequest(message);
    return BigInt(text);
  }

  /** Returns milliseconds. @throws API_BAD_REQUEST with `message` */
  duration(name: string, message: string): number | undefined {
    const text = this.get(name);
    if (text === "") return undefined;
    const ms = parseGoDuration(text);
    if (ms === undefined || ms < 0) throw badRequest(message);
    return ms;
  }

  /** Parsed like Go's ParseBool; an empty value is true. @throws API_BAD_REQUEST with `message` */
  flag(name: string, message: string): boolean {
    if (!this.has(name)) return false;
    const text = this.get(name);
    if (["", "1", "t", "T", "TRUE", "true", "True"].includes(text)) return true;
    if (["0", "f", "F", "FALSE", "false", "False"].includes(text)) return false;
    throw badRequest(message);
  }
}

/** `message` becomes the exact body of the response. */
export function badRequest(message: string, details: Readonly<Record<string, unknown>> = {}): FabricError {
  return new FabricError("API_BAD_REQUEST", message, { details });
}
