/** The entries that a release of Consul does not take on the way back. Source: Consul's changelog. Pure. */
import { compareVersions } from "../../../base/text/index.ts";
import type { Json } from "../consul-api.ts";

/** Consul cleans the path of a request, and its newer releases refuse a space at either end. */
const oddName = /^[\s/]|\s$|\/\/|(?:^|\/)\.\.?(?:\/|$)/;

/** Since 1.22, Consul also refuses a name with a percent escape that decodes to a text with a space or two dots. */
export function isOddKey(key: string, version: string): boolean {
  const isDecoded = /^[^%]*(?:%[\da-f]{2}[^%]*)+$/i.test(key) && compareVersions(version, "1.22") >= 0;
  return oddName.test(key) || (isDecoded && / |%20|(?:\.|%2e){2}/i.test(key));
}

/** Only tokens expire. Release 1.16 has removed their maximum. */
export function whyExpiryRefused(
  { ExpirationTime }: Json,
  version: string,
  nowMs: number,
): string | undefined {
  const leftMs = Date.parse(String(ExpirationTime)) - nowMs;
  if (leftMs < 60_000) return "Consul takes no token that expires within a minute";
  const isTooLong = leftMs > 24 * 3600_000 && compareVersions(version, "1.16") < 0;
  return isTooLong ? "Consul before 1.16 takes no token that lasts more than 24 hours" : undefined;
}
