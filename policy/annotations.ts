/**
 * Heddle's annotations of a policy. Kubernetes' API server drops unknown fields of a NetworkPolicy, so everything that
 * Heddle adds has a form here. A misspelt one is refused: ignoring it would enforce a policy that was meant to be tried.
 */

export const modeAnnotation = "heddle.io/mode";
export const dnsAnnotation = "heddle.io/dns";
/** Further egress rules, as JSON. */
export const egressAnnotation = "heddle.io/egress";

export const knownAnnotations: readonly string[] = [modeAnnotation, dnsAnnotation, egressAnnotation];

/** Whether the key is meant for Heddle, even if it is misspelt. */
export function isOwnAnnotation(key: string): boolean {
  return /^\s*heddle(\.io(?![a-z])|\/)/i.test(key);
}

export interface Annotations {
  [modeAnnotation]?: "audit" | "enforce" | undefined;
  [dnsAnnotation]?: "allowed-names" | undefined;
  [egressAnnotation]?: string | undefined;
  [other: string]: unknown;
}

/** Returns the annotations that have an effect, in a fixed order; undefined if there is none. */
export function effectiveAnnotations(annotations: Annotations = {}): Annotations | undefined {
  const entries = knownAnnotations
    .map((key) => [key, annotations[key]])
    .filter(([, value]) => value !== undefined && value !== "enforce");
  return entries.length > 0 ? Object.fromEntries(entries) : undefined;
}

/** Returns the key of an annotation that was written as a label. */
export function misplacedAnnotation(labels: unknown): string | undefined {
  return knownAnnotations.find((key) => Object.hasOwn(Object(labels), key));
}
