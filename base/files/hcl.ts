/**
 * Parser for HCL (version 1) and JSON, which people use for service definitions and ACL rules. Both notations have one
 * grammar here, so comments and trailing commas are also accepted in JSON. The result keeps order, repeated names and
 * line numbers, and the parser does not interpret it. Expressions and references of HCL 2 are refused.
 *
 * Cost: one pass, no regular expression that can backtrack. Nesting is bounded, because some texts come from clients.
 * Source: https://github.com/hashicorp/hcl/tree/hcl1 (README, "Syntax"); RFC 8259.
 */

export interface HclBody {
  readonly line: number;
  readonly entries: readonly HclEntry[];
}

export interface HclEntry {
  readonly name: string;
  readonly line: number;
  readonly value: HclValue;
}

export type HclValue = string | number | boolean | null | readonly HclValue[] | HclBody;

export interface HclOptions {
  readonly depthMax: number;
  /** Accepts text without quotes as a value. */
  readonly bareWords?: boolean;
  /** Returns the error to throw. */
  readonly fail: (line: number, why: string) => Error;
}

type Token =
  | { readonly kind: "word" | "text"; readonly text: string; readonly line: number }
  | { readonly kind: "mark" | "end"; readonly text: string; readonly line: number };

/** Parses a text without a byte-order mark. @throws the error of `fail` */
export function parseHcl(text: string, options: HclOptions): HclBody {
  return new Parser(tokensOf(text.replace(/\r\n?/g, "\n"), options.fail), options).document();
}

export function isHclBody(value: HclValue): value is HclBody {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

class Parser {
  readonly #tokens: readonly Token[];
  readonly #options: HclOptions;
  #at = 0;

  constructor(tokens: readonly Token[], options: HclOptions) {
    this.#tokens = tokens;
    this.#options = options;
  }

  document(): HclBody {
    const first = this.#peek();
    if (!isMark(first, "{")) return this.#body(1, "end", 0);
    this.#at++;
    const body = this.#body(first.line, "}", 0);
    const rest = this.#next();
    if (rest.kind !== "end") throw this.#unexpected(rest);
    return body;
  }

  #body(line: number, closing: "}" | "end", depth: number): HclBody {
    const entries: HclEntry[] = [];
    for (;;) {
      const token = this.#next();
      if (token.kind === "end" && closing === "}")
        throw this.#options.fail(line, "the { of this line has no }");
      if (closing === "end" ? token.kind === "end" : isMark(token, "}")) return { line, entries };
      if (isMark(token, ",")) continue;
      if (token.kind !== "word" && token.kind !== "text") throw this.#unexpected(token);
      entries.push({ name: token.text, line: token.line, value: this.#assigned(depth) });
    }
  }

  /** Parses what follows a name: `= value`, `: value`, `{ … }`, or a label with its content. */
  #assigned(depth: number): HclValue {
    const token = this.#next();
    if (isMark(token, "=") || isMark(token, ":")) return this.#value(this.#next(), depth);
    if (isMark(token, "{")) return this.#value(token, depth);
    if (token.kind !== "word" && token.kind !== "text") throw this.#unexpected(token);
    this.#assertDepth(token.line, depth);
    const { text: name, line } = token;
    return { line, entries: [{ name, line, value: this.#assigned(depth + 1) }] };
  }

  #value(token: Token, depth: number): HclValue {
    this.#assertDepth(token.line, depth);
    if (isMark(token, "{")) return this.#body(token.line, "}", depth + 1);
    if (isMark(token, "[")) return this.#list(token.line, depth + 1);
    if (token.kind === "text") return token.text;
    if (token.kind === "word") return this.#word(token);
    throw this.#unexpected(token);
  }

  #list(line: number, depth: number): readonly HclValue[] {
    const values: HclValue[] = [];
    for (;;) {
      const token = this.#next();
      if (isMark(token, "]")) return values;
      if (token.kind === "end") throw this.#options.fail(line, "the [ of this line has no ]");
      values.push(this.#value(token, depth));
      const after = this.#peek();
      if (isMark(after, ",")) this.#at++;
      else if (after.kind !== "end" && !isMark(after, "]"))
        throw this.#options.fail(after.line, "expected a comma or ] in the list");
    }
  }

  #word({ text, line }: Token): HclValue {
    if (text === "true" || text === "false") return text === "true";
    if (text === "null") return null;
    if (/^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?$/.test(text)) return Number(text);
    if (this.#options.bareWords) return text;
    throw this.#options.fail(line, `${JSON.stringify(text)} is not a value; write text in double quotes`);
  }

  #assertDepth(line: number, depth: number): void {
    const { depthMax, fail } = this.#options;
    if (depth >= depthMax) throw fail(line, `values are nested deeper than ${depthMax}`);
  }

  #unexpected({ kind, text, line }: Token): Error {
    return this.#options.fail(line, kind === "end" ? "unexpected end" : `unexpected ${JSON.stringify(text)}`);
  }

  #peek(): Token {
    return this.#tokens[this.#at] ?? { kind: "end", text: "", line: 0 };
  }

  #next(): Token {
    const token = this.#peek();
    this.#at++;
    return token;
  }
}

function isMark(token: Token, mark: string): boolean {
  return token.kind === "mark" && token.text === mark;
}

/** Sticky patterns; `test` with `lastIndex` creates no objects, unlike a pattern with groups. */
const patterns = {
  /** Text copied from a web page can have non-breaking spaces. */
  space: /[ \t\uFEFF\u00A0]+/y,
  comment: /#[^\n]*|\/\/[^\n]*|\/\*[\s\S]*?\*\//y,
  text: /"(?:[^"\\\n]|\\[^\n])*"/y,
  hereDocument: /<<-?\w+[ \t]*\n/y,
  word: /[\w.+-]+/y,
};

function tokensOf(text: string, fail: HclOptions["fail"]): Token[] {
  const tokens: Token[] = [];
  let line = 1;
  let at = 0;
  /** Returns what matches here and moves behind it; "" if nothing matches. */
  const take = (pattern: RegExp) => {
    pattern.lastIndex = at;
    if (!pattern.test(text)) return "";
    const taken = text.slice(at, pattern.lastIndex);
    at = pattern.lastIndex;
    return taken;
  };
  while (at < text.length) {
    const mark = "{}[]=:,\n".includes(text.charAt(at)) ? text.charAt(at++) : "";
    if (mark === "\n") line++;
    else if (mark !== "") tokens.push({ kind: "mark", text: mark, line });
    if (mark !== "" || take(patterns.space)) continue;
    const word = take(patterns.word);
    const quoted = word ? "" : take(patterns.text);
    if (word) tokens.push({ kind: "word", text: word, line });
    if (quoted) tokens.push({ kind: "text", text: unescaped(quoted, line, fail), line });
    if (word || quoted) continue;
    const opening = take(patterns.hereDocument);
    const skipped = opening || take(patterns.comment);
    if (!skipped) throw fail(line, unreadable(text, at));
    if (opening) {
      const { content, endsAt } = hereDocument(text, at, opening);
      if (endsAt === undefined) throw fail(line, `the text that starts with ${opening.trim()} has no end`);
      tokens.push({ kind: "text", text: content, line });
      line += countLines(text.slice(at, endsAt));
      at = endsAt;
    }
    line += countLines(skipped);
  }
  return [...tokens, { kind: "end", text: "", line }];
}

/** Returns the lines up to the one that consists of `end`. With `<<-`, the indentation of that line is removed if all have it. */
function hereDocument(
  text: string,
  from: number,
  opening: string,
): { readonly content: string; readonly endsAt: number | undefined } {
  const isIndented = opening.startsWith("<<-");
  const end = opening.slice(isIndented ? 3 : 2).trimEnd();
  const lines: string[] = [];
  for (let at = from; at < text.length;) {
    const next = text.indexOf("\n", at);
    const line = text.slice(at, next < 0 ? text.length : next);
    if (line.trim() === end) {
      const margin = line.slice(0, line.indexOf(end));
      const indent = isIndented && lines.every((each) => each.startsWith(margin)) ? margin.length : 0;
      return { content: lines.map((each) => `${each.slice(indent)}\n`).join(""), endsAt: at + line.length };
    }
    lines.push(line);
    if (next < 0) break;
    at = next + 1;
  }
  return { content: "", endsAt: undefined };
}

function countLines(text: string): number {
  return text.split("\n").length - 1;
}

function unreadable(text: string, at: number): string {
  const found = text.slice(at, at + 1);
  if (found === '"') return 'a text has no closing "';
  if (/[\u2018-\u201f]/.test(found)) return `${found} is not a quotation mark here; write "`;
  if (found === "'") return "write text in double quotes";
  return `unexpected ${JSON.stringify(String.fromCodePoint(text.codePointAt(at) ?? 0))}`;
}

function unescaped(quoted: string, line: number, fail: HclOptions["fail"]): string {
  if (!quoted.includes("\\")) return quoted.slice(1, -1);
  try {
    return String(JSON.parse(quoted.replaceAll("\t", "\\t")));
  } catch {
    throw fail(line, "a text has an unknown escape; write \\\\ for a backslash");
  }
}
