/** The DNS domains that have Consul's names, such as `web.service.consul`. */

const builtIn = ["consul", "heddle"];

/** Returns the operator's domains, followed by the two that every fabric has. The first one is used in reverse answers. */
export function fabricDomains(chosen: readonly string[] = []): readonly string[] {
  return [...new Set([...chosen, ...builtIn])];
}

/** Returns true for the domain itself and for the names below it. Both are in lower case, without the final dot. */
export function isInDomain(name: string, domain: string): boolean {
  return `.${name}`.endsWith(`.${domain}`);
}
