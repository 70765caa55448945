/**
 * SkyDNS's naming scheme: the labels of a name, from right to left, are the parts of a key under `skydns/`, so
 * `1.web.prod.skydns.local` is `skydns/local/skydns/prod/web/1`. `*` and `any` match any single part (SkyDNS's README,
 * "Wildcards").
 */
import { isPlainName } from "../wire/name.ts";

export interface SkyDnsPath {
  /** The key, up to the first wildcard. */
  readonly path: string;
  /** All parts of the key; undefined matches any part. */
  readonly parts: readonly (string | undefined)[];
  readonly isWild: boolean;
}

const root = "skydns";

/** @param labels of the whole name, in lower case, from left to right */
export function skyDnsPath(labels: readonly string[]): SkyDnsPath {
  const parts = [root, ...labels.toReversed()].map((label) => (isWildcard(label) ? undefined : label));
  const firstWild = parts.indexOf(undefined);
  const fixed = firstWild < 0 ? parts : parts.slice(0, firstWild);
  return { path: fixed.join("/"), parts, isWild: firstWild >= 0 };
}

/** Returns true when the key is at or below the name. */
export function keyMatches(key: string, { parts }: SkyDnsPath): boolean {
  const own = key.split("/");
  return parts.every((part, i) => own[i] !== undefined && (part === undefined || part === own[i]));
}

/** Returns the name of a key without its first `strip` labels; undefined when DNS cannot represent it. */
export function skyDnsName(key: string, strip = 0): string | undefined {
  const labels = key.split("/").slice(1).toReversed();
  if (labels.some((label) => label.includes("."))) return undefined;
  const name = (strip < labels.length ? labels.slice(strip) : labels).join(".");
  return isPlainName(name) ? name : undefined;
}

function isWildcard(label: string): boolean {
  return label === "*" || label === "any";
}
