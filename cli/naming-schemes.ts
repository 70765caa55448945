/** Parses `--naming`. Separate from the other options, since it loads the DNS server. */

import { FabricError } from "../base/errors/index.ts";
import { knownNamingSchemes, type NamingOptions } from "../dns/index.ts";

export interface NamingFlags {
  readonly naming?: readonly string[];
}

/** Parses naming schemes: `NAME` or `NAME=DOMAIN`, each name once. @throws CLI_USAGE */
export function namingSchemes({ naming = [] }: NamingFlags): NamingOptions {
  const known = new Map(Object.entries(knownNamingSchemes));
  const chosen: Record<string, string> = {};
  for (const text of naming) {
    const [name = "", domain = known.get(name)?.defaultDomain] = text.split(/=(.*)/);
    if (!known.has(name) || chosen[name] !== undefined || !domain) {
      throw new FabricError(
        "CLI_USAGE",
        `read --naming ${JSON.stringify(text)}: expected ${[...known.keys()].join(" or ")}, each at most once; add =DOMAIN for another domain`,
      );
    }
    chosen[name] = domain;
  }
  return chosen;
}
