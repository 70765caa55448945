/** Reads values as Kubernetes does, for the schema of a policy and for its conversion. */
import { type Cidr, cidrFromIp, parseIpWithPrefix } from "../base/addr/index.ts";
import { isFabricError } from "../base/errors/index.ts";

/**
 * Omits members without a value, which Kubernetes reads as absent. Empty items of lists and labels without a value stay,
 * and are refused: without its label a selector would match more. So do annotations.
 */
export function withoutNulls(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutNulls);
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).flatMap(([name, member]) =>
      member === null
        ? []
        : [[name, name === "matchLabels" || name === "annotations" ? member : withoutNulls(member)]],
    ),
  );
}

/** The fields of a rule whose absence admits more. */
const narrowingFields: ReadonlySet<unknown> = new Set([
  "from",
  "to",
  "ports",
  "port",
  "podSelector",
  "matchLabels",
  "matchExpressions",
]);

/**
 * Returns why a policy file may not leave the field at this path of a policy without a value, as happens when its only
 * entry is commented out. Returns undefined for all other fields.
 */
export function whyValueIsNeeded(path: readonly (string | number)[]): string | undefined {
  const field = path.at(-1);
  const isInRule = path[0] === "spec" && (path[1] === "ingress" || path[1] === "egress");
  return isInRule && narrowingFields.has(field)
    ? `${field} has no value, so the rule would not be limited by it; give it one, or remove the field or the rule`
    : undefined;
}

/** The block of an address with its prefix length, whose other bits count for nothing, as in Kubernetes. */
export function blockOf(value: string): Cidr | undefined {
  const parsed = readBlock(value);
  return parsed && cidrFromIp(parsed.ip, parsed.prefix);
}

/** Cheaper than `blockOf`, for a check of thousands. */
export function readBlock(value: string): ReturnType<typeof parseIpWithPrefix> | undefined {
  try {
    return parseIpWithPrefix(value);
  } catch (error) {
    if (isFabricError(error)) return undefined;
    throw error;
  }
}
