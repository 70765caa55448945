/** Parses `--dns-domain`, and finds the zones of `--forward` in the domains that Heddle answers itself. */

import { fabricDomains, isHostLabel, isInDomain } from "../base/addr/index.ts";
import { FabricError, type Fault } from "../base/errors/index.ts";

/** Each domain adds names to every HTTPS certificate. */
const domainsMax = 8;
/** Leaves room for a node's name and a datacenter in the target of an SRV record. */
const domainCharsMax = 120;

/** Accepts a final dot, as Consul does. @throws CLI_USAGE */
export function dnsDomainsOption({ dnsDomain }: { readonly dnsDomain?: readonly string[] }): {
  readonly dnsDomains?: readonly string[];
} {
  if (dnsDomain === undefined) return {};
  if (dnsDomain.length > domainsMax)
    throw new FabricError("CLI_USAGE", `read --dns-domain: too many domains; give at most ${domainsMax}`);
  return { dnsDomains: dnsDomain.map(parseDomain) };
}

/** Such a zone is harmless, so it does not keep an agent from starting. @param own all domains of Heddle */
export function idleZones(zones: readonly { readonly zone: string }[], own: readonly string[]): Fault[] {
  return zones.flatMap(({ zone }) => {
    const domain = own.find((each) => isInDomain(zone, each.toLowerCase().replace(/\.$/, "")));
    const summary = `forward ${zone} has no effect, because Heddle answers all names in ${domain} itself`;
    return domain === undefined ? [] : { summary, fix: "remove that zone, and restart Heddle" };
  });
}

function parseDomain(text: string): string {
  const refused = (why: string) =>
    new FabricError("CLI_USAGE", `read --dns-domain ${JSON.stringify(text)}: ${why}`);
  const domain = text.toLowerCase().replace(/\.$/, "");
  if (domain.length > domainCharsMax || !domain.split(".").every(isHostLabel))
    throw refused(`expected a domain of at most ${domainCharsMax} characters, such as consul.example.org`);
  const hidesOwn = fabricDomains().some((own) => domain !== own && isInDomain(domain, own));
  const hidesReverse = ["in-addr.arpa", "ip6.arpa"].some(
    (zone) => isInDomain(domain, zone) || isInDomain(zone, domain),
  );
  if (hidesOwn || hidesReverse) throw refused("it would hide other names of Heddle; choose another domain");
  return domain;
}
