/**
 * Reads the fields of a JSON body as Consul does. Names match in any case and with underscores (`ServiceID`,
 * `serviceid`, `service_id`), null counts as absent, and durations are Go text or nanoseconds. A field with the wrong
 * type causes 400 `Request decode failed: …`; `details.field` names it.
 */
import { messageOf } from "../../base/errors/index.ts";
import { decodeText, isNestedDeeper } from "../../base/files/index.ts";
import { cleanName, parseGoDuration } from "../../registry/index.ts";
import { badRequest } from "./query.ts";

/** Nested objects and lists in a body of Consul's API; deeper ones return 400. */
export const bodyDepthMax = 128;

/** Consul's bound for a LockDelay in seconds. A larger number may have been meant as milliseconds. */
const bareSecondsBelow = 1000;

export class BodyFields {
  /** The object as it was sent. */
  readonly json: Readonly<Record<string, unknown>>;
  readonly #fields = new Map<string, unknown>();
  /** Original spelling of the names. */
  readonly #written = new Map<string, string>();
  readonly #path: string;

  /** @throws API_BAD_REQUEST */
  static parse(body: Uint8Array): BodyFields {
    return BodyFields.of(parseJson(body), "");
  }

  /** Parses a list of objects. @throws API_BAD_REQUEST */
  static parseList(body: Uint8Array): readonly BodyFields[] {
    const json = parseJson(body, exactFlags);
    if (!Array.isArray(json)) throw failed("the body must be a list");
    return json.map((item, at) => BodyFields.of(item, `[${at}]`));
  }

  static of(json: unknown, path: string): BodyFields {
    if (!isObject(json)) throw failed(`${path || "the body"} must be an object`, path);
    if (isNestedDeeper(json, bodyDepthMax))
      throw failed(`${path || "the body"} is nested deeper than ${bodyDepthMax} levels; flatten it`, path);
    return new BodyFields(json, path);
  }

  private constructor(object: Readonly<Record<string, unknown>>, path: string) {
    this.json = object;
    this.#path = path;
    for (const [name, value] of Object.entries(object)) {
      const plain = name.toLowerCase().replaceAll("_", "");
      this.#written.set(plain, name);
      if (value !== null) this.#fields.set(plain, value);
    }
  }

  /** Whether the body has no fields with a value. */
  get isEmpty(): boolean {
    return this.#fields.size === 0;
  }

  /**
   * Rejects unknown fields, so that a misspelt field does not count as absent. `known`: names as in `value`.
   * `isHarmless` accepts unknown fields by their value. @throws API_BAD_REQUEST
   */
  refuseUnknown(known: ReadonlySet<string>, isHarmless?: (value: unknown) => boolean): void {
    for (const [plain, name] of this.#written)
      if (!known.has(plain) && !isHarmless?.(this.#fields.get(plain)))
        throw failed(`json: unknown field ${JSON.stringify(name)}`, name);
  }

  /** Returns the first of the names that is present; names are in lower case without underscores. */
  value(...names: readonly string[]): unknown {
    return names.map((name) => this.#fields.get(name)).find((value) => value !== undefined);
  }

  text(...names: readonly string[]): string | undefined {
    return this.#typed(names, "a string", (value) => (typeof value === "string" ? value : undefined));
  }

  /** Returns the name of a service or node, cleaned before rights are checked for it. */
  name(...names: readonly string[]): string {
    return cleanName(this.text(...names) ?? "");
  }

  number(...names: readonly string[]): number | undefined {
    return this.#typed(names, "a number", (value) => (typeof value === "number" ? value : undefined));
  }

  integer(...names: readonly string[]): number | undefined {
    return this.#typed(names, "a whole number", (value) =>
      Number.isSafeInteger(value) ? Number(value) : undefined,
    );
  }

  /** Returns an unsigned 64-bit number. Above 2^53, only the flags of keys keep all digits. */
  uint(...names: readonly string[]): bigint | undefined {
    return this.#typed(names, "an unsigned 64-bit number", (value) => {
      const exact = JSON.isRawJSON(value) ? value.rawJSON : Number.isInteger(value) ? Number(value) : -1;
      const number = BigInt(exact);
      return number >= 0n && number < 2n ** 64n ? number : undefined;
    });
  }

  boolean(...names: readonly string[]): boolean | undefined {
    return this.#typed(names, "true or false", (value) => (typeof value === "boolean" ? value : undefined));
  }

  texts(...names: readonly string[]): string[] | undefined {
    return this.#typed(names, "a list of strings", (value) => (isTexts(value) ? value : undefined));
  }

  /** Keys are unchanged. */
  textMap(...names: readonly string[]): Record<string, string> | undefined {
    return this.#typed(names, "an object of strings", (value) =>
      isObject(value) && isTexts(Object.values(value)) ? (value as Record<string, string>) : undefined,
    );
  }

  /** Keys are unchanged. */
  textsMap(...names: readonly string[]): Record<string, string[]> | undefined {
    return this.#typed(names, "an object of lists of strings", (value) =>
      isObject(value) && Object.values(value).every(isTexts)
        ? (value as Record<string, string[]>)
        : undefined,
    );
  }

  /** Accepts line breaks, as `base64` prints them. Buffer alone would skip every invalid character. */
  bytes(...names: readonly string[]): Uint8Array | undefined {
    return this.#typed(names, "base64", (value) =>
      typeof value === "string" && /^[\w+/\r\n-]*(=[\r\n]*){0,2}$/.test(value)
        ? Buffer.from(value, "base64")
        : undefined,
    );
  }

  object(...names: readonly string[]): BodyFields | undefined {
    const value = this.value(...names);
    return value === undefined ? undefined : BodyFields.of(value, this.#name(names));
  }

  /** Like `object`, and accepts a list of one object, as converters from HCL to JSON write a block. */
  block(...names: readonly string[]): BodyFields | undefined {
    const value = this.value(...names);
    const single = Array.isArray(value) && value.length < 2 ? value[0] : value;
    return single === undefined ? undefined : BodyFields.of(single, this.#name(names));
  }

  /** Like `list`, and accepts a single object, as HCL gives a block that is not repeated. */
  blocks(...names: readonly string[]): readonly BodyFields[] {
    const value = this.value(...names);
    return isObject(value) ? [BodyFields.of(value, this.#name(names))] : this.list(...names);
  }

  /** Original name → fields, each read as a block. */
  objects(...names: readonly string[]): (readonly [string, BodyFields])[] {
    const map = this.#typed(names, "an object", (value) => (isObject(value) ? value : undefined)) ?? {};
    return Object.entries(map).map(([name, value]) => {
      const single = Array.isArray(value) && value.length === 1 ? value[0] : value;
      return [name, BodyFields.of(single, this.#name(names))];
    });
  }

  list(...names: readonly string[]): readonly BodyFields[] {
    const list = this.#typed(names, "a list", (value) => (Array.isArray(value) ? value : undefined)) ?? [];
    return list.filter((value) => value !== null).map((value) => BodyFields.of(value, this.#name(names)));
  }

  /** Returns milliseconds. "" counts as absent. */
  durationMs(...names: readonly string[]): number | undefined {
    const value = this.value(...names);
    if (value === undefined || value === "") return undefined;
    const name = this.#name(names);
    // Go's clients send nanoseconds. Below a millisecond, a person meant seconds.
    if (typeof value === "number" && value > 0 && value < 1e6)
      throw failed(`${name} is ${value} nanoseconds; write "${value}s" for seconds`, name);
    if (typeof value === "number") return value / 1e6;
    const ms = typeof value === "string" ? parseGoDuration(value) : undefined;
    if (ms === undefined)
      throw failed(`time: invalid duration ${JSON.stringify(value)} for ${name}, for example "10s"`, name);
    return ms;
  }

  /** Like `durationMs`, but reads a small number as seconds, for fields in which clients of Consul send one. */
  secondsOrDurationMs(...names: readonly string[]): number | undefined {
    const value = this.value(...names);
    const isSeconds = typeof value === "number" && value >= 0 && value < bareSecondsBelow;
    return isSeconds ? value * 1000 : this.durationMs(...names);
  }

  #typed<T>(
    names: readonly string[],
    expected: string,
    read: (value: unknown) => T | undefined,
  ): T | undefined {
    const value = this.value(...names);
    if (value === undefined) return undefined;
    const typed = read(value);
    if (typed === undefined) throw failed(`${this.#name(names)} must be ${expected}`, this.#name(names));
    return typed;
  }

  #name(names: readonly string[]): string {
    return this.#path === "" ? (names[0] ?? "") : `${this.#path}.${names[0]}`;
  }
}

/** Keeps the digits of flags that no JavaScript number can hold. */
function exactFlags(
  name: string,
  value: unknown,
  { source = "" }: { readonly source?: string } = {},
): unknown {
  return /^flags$/i.test(name) && /^\d{16,20}$/.test(source) ? JSON.rawJSON(source) : value;
}

function parseJson(body: Uint8Array, forLongNumbers?: typeof exactFlags): unknown {
  try {
    const text = decodeText(body);
    // A reviver is called for every value, so the usual body goes without.
    return JSON.parse(text, forLongNumbers && /\d{16}/.test(text) ? forLongNumbers : undefined);
  } catch (error) {
    throw failed(messageOf(error));
  }
}

function failed(why: string, field = ""): Error {
  return badRequest(`Request decode failed: ${why}`, field === "" ? {} : { field });
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function isTexts(value: unknown): value is string[] {
  return Array.isArray(value) && value.every((item) => typeof item === "string");
}
