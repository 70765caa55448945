/**
 * The patterns of the peer `domainNames`. `example.org` matches only itself. `*.example.org` matches names with one or
 * more further labels, and not `example.org`.
 *
 * Source: Kubernetes' NPEP-133, https://network-policy-api.sigs.k8s.io/npeps/npep-133-fqdn-egress-selector/
 */
import { isIP } from "node:net";
import { domainToASCII } from "node:url";
import { fabricDomains, isInDomain } from "../base/addr/index.ts";
import type { NetworkPolicy, PolicyRule } from "./network-policy.ts";

/** The default domains of the fabric's DNS (dns/known-naming-schemes.ts). */
const defaultDomains = [...fabricDomains(), "mesos", "skydns.local"];
const nameCharsMax = 253;
const labelSyntax = /^[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?$/;

/** Returns the pattern as DNS carries names: in lower case and ASCII (IDNA), without a final dot. */
export function domainPattern(written: string): string {
  const text = written.trim();
  const wildcard = text.startsWith("*.") ? "*." : "";
  return wildcard + domainToASCII(text.slice(wildcard.length)).replace(/\.$/, "");
}

export function isDomainPattern(written: string): boolean {
  return domainPatternMistake(written) === undefined;
}

/** Returns why the text is no pattern, and what to write instead. */
export function domainPatternMistake(written: string): string | undefined {
  const text = written.trim();
  if (isIP(text.replace(/^\[|\]$|\/\d+$|\.$/g, "")) !== 0)
    return "expected a name; allow an address with ipBlock";
  if (text.includes("/")) return "expected a name, not a URL; write only its host, as in api.example.org";
  if (/:\d+$/.test(text)) return "expected a name without a port; write the port under ports";
  if (/[\s,]/.test(text)) return "expected one name; write an entry for each";
  if (text === "*") return "a wildcard needs a domain; allow all addresses with ipBlock";
  if (/^\.|\*/.test(text.replace(/^\*\./, "")))
    return "a wildcard is the whole first label, as in *.example.org";
  const name = domainPattern(text).replace(/^\*\./, "");
  if (defaultDomains.some((domain) => isInDomain(name, domain)))
    return "this is a name of the fabric; select its containers with podSelector";
  const labels = name.split(".");
  // The parser of URLs decodes escapes, stops at a query, and reads `10.1` as an address.
  const isName = !/[%?#\\]/.test(text) && isIP(name) === 0 && name.length <= nameCharsMax;
  if (!isName || !labels.every((label) => labelSyntax.test(label)))
    return "expected a DNS name, as in api.example.org or *.example.org";
  return labels.length < 2
    ? "expected a full name with its domain, as in example.org or *.example.org"
    : undefined;
}

/** Both are in lower case and ASCII, without a final dot. */
export function matchesDomainName(pattern: string, name: string): boolean {
  if (!pattern.startsWith("*.")) return pattern === name;
  return name.length >= pattern.length && name.endsWith(pattern.slice(1));
}

export function patternsOfRule({ peers }: PolicyRule): readonly string[] {
  return peers.flatMap((peer) => (peer.kind === "names" ? peer.patterns : []));
}

/** Whether the policy has a rule by name, or limits queries. */
export function usesDomainNames(policy: NetworkPolicy): boolean {
  return policy.egress !== undefined && (policy.limitsQueries ?? domainPatternsOf(policy).length > 0);
}

/** Each DNS query asks for them, and a rule can have 20,000 other peers. */
const knownPatterns = new WeakMap<NetworkPolicy, readonly string[]>();

/** Returns the patterns of all its egress rules. */
export function domainPatternsOf(policy: NetworkPolicy): readonly string[] {
  return knownPatterns.getOrInsertComputed(policy, ({ egress = [] }) => egress.flatMap(patternsOfRule));
}
