/** Parses the text of iptables-save(8), in both variants: a table into its chains, and a rule into its matches and its target. Pure. */

export interface SavedTable {
  /** The rules of each chain, without `-A CHAIN`. */
  readonly chains: ReadonlyMap<string, readonly string[]>;
  readonly bases: readonly {
    readonly name: string;
    readonly hook: string;
    readonly dropsByDefault: boolean;
  }[];
}

export type PortRange = readonly [first: number, last: number];

/** Their value is free text, which may look like an option. */
const takesText = /^(?:-[iojg]|--(?:comment|string|(?:nf)?log-prefix|(?:hashlimit-)?name|match-set))$/;

export interface Option {
  readonly name: string;
  readonly values: string[];
  readonly isNegated: boolean;
}

/** A match or a target. */
export interface Extension {
  readonly flag: string;
  readonly name: string;
  readonly options: Option[];
}

/** A quoted comment may contain line breaks. */
function linesOf(saved: string): readonly string[] {
  return saved.match(/(?: "(?:[^"\\]|\\.)*"|[^\n])+/g) ?? [];
}

/** Returns the rules of each chain, from the text of one table or from that of `iptables -S`. */
export function savedChains(saved: string): ReadonlyMap<string, readonly string[]> {
  const chains = new Map<string, string[]>();
  const lines = linesOf(saved);
  for (const line of lines) {
    const [, declared] = /^(?::|-[PN] )(\S+)/.exec(line) ?? [];
    if (declared !== undefined) chains.set(declared, []);
  }
  for (const line of lines) {
    const [, chain = "", text = ""] = /^-A (\S+) ?(.*)/s.exec(line) ?? [];
    chains.get(chain)?.push(text);
  }
  return chains;
}

/** Returns undefined if the text lacks the whole table. */
export function savedTable(saved: string, name: string): SavedTable | undefined {
  const lines = linesOf(saved);
  if (!lines.includes(`*${name}`) || !lines.includes("COMMIT")) return undefined;
  const bases = lines.flatMap((line) => {
    const [, chain, policy] = /^:(\S+) (ACCEPT|DROP)/.exec(line) ?? [];
    return chain ? { name: chain, hook: chain.toLowerCase(), dropsByDefault: policy === "DROP" } : [];
  });
  return { chains: savedChains(saved), bases };
}

/** The first is the match `ip`, which has the options that need no `-m`. */
export function extensionsOf(text: string): Extension[] {
  const extensions: Extension[] = [{ flag: "-m", name: "ip", options: [] }];
  const words = wordsOf(text);
  for (let at = 0; at < words.length;) {
    const isNegated = words[at] === "!";
    if (isNegated) at++;
    const name = words[at++] ?? "";
    const values = takesText.test(name) ? [words[at++] ?? ""] : [];
    while (at < words.length && !/^(?:-|!$)/.test(words[at] ?? "")) values.push(words[at++] ?? "");
    if (/^-[mjg]$/.test(name)) extensions.push({ flag: name, name: values[0] ?? "", options: [] });
    else extensions.at(-1)?.options.push({ name, values, isNegated });
  }
  return extensions;
}

/** Splits a shell line into words; quoted words may contain spaces. */
export function wordsOf(line: string): string[] {
  return [...line.matchAll(/"((?:[^"\\]|\\.)*)"|(\S+)/g)].map(([, quoted, plain]) => quoted ?? plain ?? "");
}

export function rangeOf(text: string): PortRange {
  const [first = "", last = first] = text.split(":");
  return [Number(first), Number(last)];
}
