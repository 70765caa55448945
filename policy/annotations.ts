/**
 * Heddle's annotations of a policy. Kubernetes' API server drops unknown fields of a NetworkPolicy, so everything that
 * Heddle adds has a form here. A misspelt one is refused: ignoring it would enforce a policy that was meant to be tried.
 */
import * as z from "zod";

export const modeAnnotation = "heddle.io/mode";
export const dnsAnnotation = "heddle.io/dns";
/** Further egress rules, as JSON. */
export const egressAnnotation = "heddle.io/egress";

const known: readonly string[] = [modeAnnotation, dnsAnnotation, egressAnnotation];
const egressExample = '[{"to":[{"domainNames":["example.org"]}]}]';

/** Whether the key is meant for Heddle, even if it is misspelt. */
export function isOwnAnnotation(key: string): boolean {
  return /^\s*heddle(\.io(?![a-z])|\/)/i.test(key);
}

/** `egressMistake` checks the value of the JSON. */
export function annotationsShape(egressMistake: (rules: unknown) => string | undefined) {
  const egress = z
    .string(`expected JSON in quotes, as in '${egressExample}'`)
    .superRefine((json, context) => {
      const rules = parseJson(json);
      const message = Array.isArray(rules) ? egressMistake(rules) : `expected JSON, as in ${egressExample}`;
      if (message !== undefined) context.addIssue({ code: "custom", message });
    });
  return z
    .looseObject({
      [modeAnnotation]: z.enum(["audit", "enforce"], 'expected "audit" or "enforce"').optional(),
      [dnsAnnotation]: z.literal("allowed-names", 'expected "allowed-names"').optional(),
      [egressAnnotation]: egress.optional(),
    })
    .superRefine((annotations, context) => {
      const key = Object.keys(annotations).find((each) => isOwnAnnotation(each) && !known.includes(each));
      if (key === undefined) return;
      const message = `no such annotation; use ${known.join(", ")}`;
      context.addIssue({ code: "custom", message, path: [key.slice(0, 100)] });
    });
}

export type Annotations = z.output<ReturnType<typeof annotationsShape>>;

/** Returns the annotations that have an effect, in a fixed order; undefined if there is none. */
export function effectiveAnnotations(annotations: Annotations = {}): Annotations | undefined {
  const entries = known
    .map((key) => [key, annotations[key]])
    .filter(([, value]) => value !== undefined && value !== "enforce");
  return entries.length > 0 ? Object.fromEntries(entries) : undefined;
}

/** Returns the key of an annotation that was written as a label. */
export function misplacedAnnotation(labels: unknown): string | undefined {
  return known.find((key) => Object.hasOwn(Object(labels), key));
}

function parseJson(json: string): unknown {
  try {
    return JSON.parse(json);
  } catch {
    return undefined;
  }
}
