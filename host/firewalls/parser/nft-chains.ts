/**
 * Parses the objects of a table (libnftables-json(5)) into its chains. Pure. They are the source of all rules, because
 * iptables-nft-save silently omits what it cannot express. That program only adds the options of iptables' extensions, which the
 * JSON lacks.
 */
import type { Json, ListedChain, Objects } from "./listing.ts";
import { wordsOf } from "./saved-rules.ts";

export interface NftRule {
  readonly handle: number;
  readonly statements: readonly Json[];
}

export interface NftChain extends ListedChain {
  readonly rules: readonly NftRule[];
}

export function chainsIn(objects: readonly Objects[]): ReadonlyMap<string, NftChain> {
  const chains = new Map<string, ListedChain & { rules: NftRule[] }>();
  for (const { chain } of objects)
    if (chain) chains.set(`${chain["name"]}`, { ...(chain as unknown as ListedChain), rules: [] });
  for (const { rule } of objects) {
    const {
      chain = "",
      handle = 0,
      expr = [],
    } = (rule ?? {}) as { chain?: string; handle?: number; expr?: Json[] };
    if (rule) chains.get(chain)?.rules.push({ handle, statements: expr });
  }
  return chains;
}

/**
 * True if iptables has printed the same rules, one text each. Their number is not enough, because Docker moves its jumps at
 * each start.
 */
export function arePaired(rules: readonly NftRule[], texts: readonly string[]): boolean {
  const jumpsAlike = (target: string | undefined, index: number) =>
    target === undefined || wordsOf(texts[index] ?? "").includes(target);
  return texts.length === rules.length && rules.map(targetOf).every(jumpsAlike);
}

export function targetOf({ statements }: NftRule): string | undefined {
  const jump = (statements.at(-1)?.["jump"] ?? statements.at(-1)?.["goto"]) as Json | undefined;
  return jump && `${jump["target"]}`;
}
