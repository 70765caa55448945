/**
 * Parses YAML within limits, because a tenant's policy must not stall a server. A size and the library's own limits cannot do that:
 * it needs 2 s and 200 MiB for 256 KiB of `[`, and its `uniqueKeys` compares each key with all others, which takes 2.8 s for 87 KiB
 * with 10,000 keys. Here the tokens are counted before a tree is built, and one linear pass checks keys and aliases. A document
 * that is returned is safe to convert and to walk recursively.
 *
 * The caller passes the library, so that processes which read no YAML never load it.
 * Source: YAML 1.2.2, sections 3.2.1.3 (unique keys) and 7.1 (aliases).
 */

import type * as Yaml from "yaml";
import { textBytesMax } from "./text.ts";
import { isMergeKey, textOf, type YamlPath, type YamlRole, YamlValues } from "./yaml-values.ts";

export const yamlLimits = {
  /** Levels of a YAML document. */
  yamlDepthMax: 100,
  /** Per document. Each value, punctuation mark and line break is a token. */
  yamlTokensMax: 500_000,
  /** Anchors and aliases per text. */
  yamlAliasesMax: 10_000,
} as const;

export interface YamlOptions {
  /** `failsafe` reads every value as text. The default is `core`, with merge keys (`<<`). */
  readonly schema?: "core" | "failsafe";
  /** Errors of the library that do not matter to the caller. */
  readonly tolerated?: readonly Yaml.ErrorCode[];
  /** Whether a document may repeat keys, of which the last one counts. The default is never. */
  readonly mayRepeatKeys?: (tree: Yaml.Document.Parsed) => boolean;
  /** The fix for a document with too many tokens. The default is to split it with `---`. */
  readonly splitAdvice?: string;
  /** Returns the error to throw. */
  readonly fail: (line: number, why: string) => Error;
}

export interface YamlDocument {
  readonly tree: Yaml.Document.Parsed;
  /** Returns the line of an offset in a node's `range`. */
  lineAt(offset: number): number;
  /** Returns the line of a field, or of the nearest part around it that the document has. */
  lineOf(path: YamlPath): number;
  /** Returns the content as plain values. By default every place is `unchecked`. @throws the error of `fail` */
  value(roleOf?: (path: YamlPath) => YamlRole): unknown;
}

type Fail = (offset: number, why: string) => Error;

const tooDeep = `values are nested deeper than ${yamlLimits.yamlDepthMax}; check the brackets and the indentation`;

/** Yields one document at a time. `yaml` is `import * as yaml from "yaml"`. @throws the error of `fail` */
export function* parseYaml(yaml: typeof Yaml, raw: string, options: YamlOptions): Generator<YamlDocument> {
  const { schema = "core", tolerated = [], splitAdvice = "split it with ---" } = options;
  const text = raw.replace(/\r\n?/g, "\n");
  const lines = new yaml.LineCounter();
  const lineAt = (offset: number) => lines.linePos(offset).line;
  const fail: Fail = (offset, why) => options.fail(lineAt(offset), why);
  const composer = new yaml.Composer({
    schema,
    merge: schema === "core",
    uniqueKeys: false,
    // The types of YAML 1.1 (!!omap, !!set, !!binary) have no form in JSON, and the first has its own quadratic check.
    resolveKnownTags: false,
  });
  const checker = new TreeChecker(yaml, fail);
  for (const tree of composed(composer, boundedSyntax(yaml, text, lines, fail, splitAdvice))) {
    const error = tree.errors.find(({ code }) => !tolerated.includes(code));
    if (error) {
      const tab = tabAround(text, error.pos[0]);
      throw tab === undefined
        ? fail(error.pos[0], error.message)
        : fail(tab, "the indentation has a tab; use only spaces");
    }
    const targets = checker.check(tree, options.mayRepeatKeys?.(tree) ?? false);
    const values = new YamlValues(yaml, { text, root: tree.contents, targets, fail });
    yield {
      tree,
      lineAt,
      lineOf: (path) => lineAt(values.offsetOf(path)),
      value: (roleOf = () => "unchecked") => values.value(roleOf),
    };
  }
}

/** Returns the offset of a tab in the indentation of an error's line or of the next one, which the library reports as other mistakes. */
function tabAround(text: string, offset: number): number | undefined {
  const start = text.lastIndexOf("\n", offset - 1) + 1;
  const found = /^(?:.*\n(?:[ \t]*(?:#.*)?\n)*)?? *\t(?![ \t]*(?:#|\n|$))/.exec(
    text.slice(start, start + 4096),
  );
  return found ? start + found[0].length - 1 : undefined;
}

/** The library creates an `Error` per mistake and goes on. With stack traces, a text full of mistakes takes a gigabyte. */
function* composed(
  composer: Yaml.Composer,
  syntax: Iterable<Yaml.CST.Token>,
): Generator<Yaml.Document.Parsed> {
  for (const token of syntax) {
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    let trees: readonly Yaml.Document.Parsed[];
    try {
      trees = [...composer.next(token)];
    } finally {
      Error.stackTraceLimit = stackTraceLimit;
    }
    yield* trees;
  }
  yield* composer.end();
}

/** Feeds the parser token by token, and stops at the first one that exceeds a limit. */
function* boundedSyntax(
  yaml: typeof Yaml,
  text: string,
  lines: Yaml.LineCounter,
  fail: Fail,
  splitAdvice: string,
): Generator<Yaml.CST.Token> {
  const { yamlDepthMax, yamlTokensMax } = yamlLimits;
  const parser = new yaml.Parser(lines.addNewLine);
  lines.addNewLine(0);
  let tokens = 0;
  for (const lexeme of new yaml.Lexer().lex(text)) {
    if (lexeme !== yaml.CST.SCALAR && !lexeme.startsWith(" ")) tokens++;
    if (tokens > yamlTokensMax)
      throw fail(parser.offset, `the document has more than ${yamlTokensMax} tokens; ${splitAdvice}`);
    for (const token of parser.next(lexeme)) {
      if (token.type === "error") throw fail(token.offset, token.message);
      if (token.type === "document") tokens = 0;
      yield token;
    }
    // The stack also holds the document and the current scalar.
    if (parser.stack.length > yamlDepthMax + 2) throw fail(parser.offset, tooDeep);
  }
  yield* parser.end();
}

/** The dimensions of a value after its aliases are replaced. */
interface Extent {
  readonly chars: number;
  readonly depth: number;
}

type Target = Exclude<Yaml.ParsedNode, Yaml.Alias.Parsed>;

/** An anchor has no extent until its value ends. */
interface Anchor {
  readonly node: Target;
  extent?: Extent;
}

/** Checks the documents of one text, which share the limits on aliases. */
class TreeChecker {
  readonly #yaml: typeof Yaml;
  readonly #fail: Fail;
  readonly #anchors = new Map<string, Anchor>();
  #targets = new Map<Yaml.Alias, Target>();
  #mayRepeatKeys = false;
  #references = 0;
  #repeatedChars = 0;

  constructor(yaml: typeof Yaml, fail: Fail) {
    this.#yaml = yaml;
    this.#fail = fail;
  }

  /** Returns the value that each alias stands for. */
  check(tree: Yaml.Document.Parsed, mayRepeatKeys: boolean): ReadonlyMap<Yaml.Alias, Target> {
    this.#targets = new Map();
    this.#mayRepeatKeys = mayRepeatKeys;
    this.#anchors.clear();
    this.#measure(tree.contents);
    return this.#targets;
  }

  #measure(node: Yaml.ParsedNode | null): Extent {
    if (node === null) return { chars: 1, depth: 0 };
    if (this.#yaml.isAlias(node)) return this.#alias(node);
    const anchor: Anchor = { node };
    if (node.anchor) {
      this.#countReference(node);
      this.#anchors.set(node.anchor, anchor);
    }
    anchor.extent = this.#yaml.isScalar(node)
      ? { chars: 1 + node.range[1] - node.range[0], depth: 0 }
      : this.#collection(node);
    return anchor.extent;
  }

  #collection(node: Yaml.YAMLMap.Parsed | Yaml.YAMLSeq.Parsed): Extent {
    const keys = new Set<string>();
    let chars = 2;
    let depth = 1;
    for (const item of node.items) {
      const isPair = this.#yaml.isPair<Yaml.ParsedNode, Yaml.ParsedNode | null>(item);
      if (isPair) chars += this.#key(item.key, keys);
      const inner = this.#measure(isPair ? item.value : item);
      chars += inner.chars;
      depth = Math.max(depth, inner.depth + 1);
    }
    if (depth > yamlLimits.yamlDepthMax) throw this.#fail(node.range[0], tooDeep);
    return { chars, depth };
  }

  /** Returns the length of the key. Keys are compared as text, so `1` repeats `"1"`, and `007` does not repeat `7`. */
  #key(key: Yaml.ParsedNode, earlier: Set<string>): number {
    const { chars, depth } = this.#measure(key);
    if (depth > 0)
      throw this.#fail(key.range[0], "a key is not text; fill in templates such as {{ … }} first");
    const scalar = (this.#yaml.isAlias(key) ? this.#targets.get(key) : key) as Yaml.Scalar.Parsed;
    if (isMergeKey(scalar)) return chars;
    const name = textOf(scalar);
    if (earlier.has(name) && !this.#mayRepeatKeys)
      throw this.#fail(key.range[0], `Map keys must be unique; remove one ${JSON.stringify(name)}`);
    earlier.add(name);
    return chars;
  }

  #alias(alias: Yaml.Alias.Parsed): Extent {
    this.#countReference(alias);
    const { node, extent } = this.#anchors.get(alias.source) ?? {};
    if (!node || !extent)
      throw this.#fail(
        alias.range[0],
        `*${alias.source} names no earlier value; if it is text, put it in quotes`,
      );
    this.#targets.set(alias, node);
    this.#repeatedChars += extent.chars;
    if (this.#repeatedChars > textBytesMax)
      throw this.#fail(alias.range[0], `aliases repeat more than ${textBytesMax / 2 ** 20} MiB; use fewer`);
    return extent;
  }

  #countReference(node: Yaml.ParsedNode): void {
    const { yamlAliasesMax } = yamlLimits;
    if (++this.#references > yamlAliasesMax)
      throw this.#fail(node.range[0], `there are more than ${yamlAliasesMax} anchors and aliases; use fewer`);
  }
}
