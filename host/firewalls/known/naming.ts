/** Describes unknown rules for the operator: their names, their places, and the packets that they concern. Pure. */
import { createHash } from "node:crypto";
import { shownName } from "../../../base/text/index.ts";
import type { Found } from "./walk.ts";

export interface UnknownRule {
  /**
   * The name for `fast-path-harmless`: `TABLE/CHAIN/` and a hash of the rule's text. Reloads and reboots do not change it. A rule
   * that was not listed in full has none, because other rules could share it.
   */
  readonly name?: string;
  /** For a sentence, such as `the match length in the chain FORWARD of the table ip filter`. */
  readonly what: string;
  /** `host`: any forwarded packet may meet it. `tunnel`: only the outer packets of VXLAN. `links`: the packets of these links. */
  readonly reach: { kind: "host" } | { kind: "tunnel" } | { kind: "links"; names: readonly string[] };
}

export interface UnknownRules {
  /** A rule appears once per reach. */
  readonly rules: readonly UnknownRule[];
  /** Rules that may exist but could not be listed, such as `the table inet filter`. */
  readonly unread: readonly string[];
  /** A table of the family bridge has a base chain with a rule. */
  readonly filtersBridges: boolean;
}

const nameLengthMax = 64;

/** @param text the table as nft prints it */
export function described(
  found: readonly Found[],
  table: string,
  title: string,
  text: string,
): UnknownRule[] {
  const word = (name: string) => name.replace(/[^\w.-]/g, "_").slice(0, nameLengthMax);
  const byRule = Map.groupBy(found, ({ chain, text }) => `${table}\n${chain}\n${text}`);
  return [...byRule].flatMap(([identity, ways]) => {
    const { chain = "", what = "", isPartial } = ways[0] ?? {};
    const hash = createHash("sha256").update(identity).digest("hex").slice(0, 6);
    return reachesOf(ways, text).map((reach) => ({
      ...(!isPartial && { name: `${word(table)}/${word(chain)}/${hash}` }),
      what: `${what.slice(0, nameLengthMax)} in the chain ${shown(chain)} of the table ${title}`,
      reach,
    }));
  });
}

function reachesOf(ways: readonly Found[], text: string): UnknownRule["reach"][] {
  const links = ways.filter(({ reach }) => reach === "links").map(({ base }) => linksOf(base, text));
  if (ways.some(({ reach }) => reach === "host") || links.includes(undefined)) return [{ kind: "host" }];
  const names = [...new Set(links.flatMap((each) => each ?? []))];
  return [
    ...(names.length > 0 ? [{ kind: "links", names } as const] : []),
    ...(ways.some(({ reach }) => reach === "tunnel") ? [{ kind: "tunnel" } as const] : []),
  ];
}

/** Returns undefined if the text does not name them one by one. */
function linksOf(chain: string, text: string): readonly string[] | undefined {
  const [, body = ""] = text.split(`\n\tchain ${chain} {\n`);
  const [, list] =
    /^(?:\t\tcomment .*\n)?\t\ttype \w+ hook \w+ devices? (?:= \{ )?(.+?)(?: \})? priority /.exec(body) ?? [];
  return list?.includes("*") ? undefined : list?.split(", ").map((name) => name.replace(/^"|"$/g, ""));
}

export function shown(name: string): string {
  return shownName(name.slice(0, nameLengthMax));
}
