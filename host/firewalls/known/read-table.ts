/** Reads those rules of a foreign table that cached packets can reach. */
import type { HostView } from "../../doctor/host-view.ts";
import { type Json, listJson, type Objects, wholeChainsMax } from "../parser/listing.ts";
import { arePaired, chainsIn, type NftRule, targetOf } from "../parser/nft-chains.ts";
import { savedChains } from "../parser/saved-rules.ts";
import { iptablesRule, iptablesTables } from "./iptables.ts";
import type { ListedTable } from "./listing.ts";
import { hasExtension, nftRules, setsIn, statementsAddedBy } from "./nft.ts";
import type { Rule, Table } from "./walk.ts";

export interface ReadTable extends Table {
  /** A program that was needed for some rules, and is missing or failed. */
  readonly lacks: string | undefined;
  /** The two programs listed different rules for a chain, as when it changed in between. Its extensions are unknown then. */
  readonly isTorn: boolean;
}

/** The maximum number of chains and sets of one table that are listed one by one. */
const listingsMax = 64;

export async function readTable(host: HostView, listed: ListedTable): Promise<ReadTable | undefined> {
  const inParts = listed.chainCount > wholeChainsMax ? await readChains(host, listed, undefined) : undefined;
  if (inParts) return inParts;
  const whole = await listed.objects();
  return whole && readChains(host, listed, whole);
}

/**
 * Reads the chains that the base chains lead to, and the sets and maps that those use.
 * @param whole the table's objects; without them, each is listed by itself
 */
async function readChains(
  host: HostView,
  { family, name: table, bases }: ListedTable,
  whole: readonly Objects[] | undefined,
): Promise<ReadTable | undefined> {
  const listed = new Map<string, readonly NftRule[]>();
  const sets = new Map<string, Json>();
  const added = statementsAddedBy(whole?.flatMap(({ rule }) => (rule?.["expr"] ?? []) as Json[]) ?? []);
  const take = (objects: readonly Objects[]) => {
    for (const [name, { rules }] of chainsIn(objects)) listed.set(name, rules);
    for (const { set, map = set } of objects) {
      const name = `@${map?.["name"]}`;
      if (map) sets.set(name, { ...map, stmt: [map["stmt"] ?? [], added.get(name) ?? []].flat() });
    }
  };
  let listings = 0;
  const list = async (kind: "chain" | "set" | "map", name: string) => {
    if (!whole && ++listings > listingsMax) return false;
    const objects = await listJson(
      host,
      ...(kind === "map" ? [] : ["-t"]),
      "list",
      kind,
      family,
      table,
      name,
    );
    take(objects ?? []);
    return objects !== undefined;
  };
  take(whole ?? []);
  const saved = new SavedRules(host, family, table);
  const withElements = new Set<string>();
  const rules = new Map<string, readonly Rule[]>();
  const reached = new Set(bases.map(({ name }) => name));
  let isTorn = false;
  for (const chain of reached) {
    if (!listed.has(chain) && !(await list("chain", chain))) return undefined;
    const ofChain = listed.get(chain) ?? [];
    const statements = ofChain.map((rule) => rule.statements);
    for (const { kind, name } of setsIn(statements)) {
      const isMissing = sets.has(name) ? sets.get(name)?.["map"] === "verdict" : !whole;
      if (!isMissing || withElements.has(name)) continue;
      if (!(await list(sets.has(name) ? "map" : kind, name.slice(1)))) return undefined;
      // A rule of any chain may add elements with statements. Linux gives a size to each set that a rule adds to.
      if (!whole && sets.get(name)?.["size"] !== undefined) return undefined;
      withElements.add(name);
    }
    const texts = statements.some(hasExtension) ? await saved.of(chain) : [];
    const isPaired = arePaired(ofChain, texts);
    isTorn ||= texts.length > 0 && !isPaired;
    const parsed = ofChain.flatMap((rule, index) => {
      const text = isPaired && hasExtension(rule.statements) ? texts[index] : undefined;
      const chains = new Set([targetOf(rule)]);
      return nftRules(rule.statements, sets, text === undefined ? undefined : iptablesRule(text, chains));
    });
    rules.set(chain, parsed);
    for (const { verdict } of parsed) if (verdict && "chain" in verdict) reached.add(verdict.chain);
  }
  return { family, bases, rulesOf: (chain) => rules.get(chain) ?? [], lacks: saved.lacks, isTorn };
}

/** The rules of one table as iptables-nft prints them. */
class SavedRules {
  lacks: string | undefined;
  readonly #host: HostView;
  readonly #family: string;
  readonly #table: string;
  #chains: ReadonlyMap<string, readonly string[]> | undefined;
  #listings = 0;

  constructor(host: HostView, family: string, table: string) {
    this.#host = host;
    this.#family = family;
    this.#table = table;
  }

  /** Returns no rules if iptables cannot show the chain. */
  async of(chain: string): Promise<readonly string[]> {
    if (!/^ip6?$/.test(this.#family) || !iptablesTables.has(this.#table)) return [];
    const program = `${this.#family}tables-nft`;
    if (!this.#chains) {
      const saved = await this.#host.run([`${program}-save`, "-t", this.#table]);
      if (saved === undefined) this.lacks = `${program}-save`;
      this.#chains = savedChains(saved ?? "");
    }
    const rules = this.#chains.get(chain);
    if (rules || this.lacks || ++this.#listings > listingsMax) return rules ?? [];
    // iptables-nft-save refuses a whole table for one native rule, but `-S` refuses only that rule's chain.
    const listed = await this.#host.run([program, "-t", this.#table, "-S", chain]);
    return savedChains(listed ?? "").get(chain) ?? [];
  }
}
