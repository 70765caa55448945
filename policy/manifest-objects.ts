/**
 * Sorts the objects of a Kubernetes manifest. A skipped policy would leave containers open, so an object that may be a
 * misspelt NetworkPolicy counts as one, and is then refused by the schema.
 */
import { policyApiVersion, policyKind } from "./kubernetes-form.ts";

export type Path = readonly (string | number)[];

export type ManifestObject =
  | { readonly role: "policy"; readonly path: Path; readonly value: unknown }
  /** Such as a CiliumNetworkPolicy. */
  | { readonly role: "foreign policy"; readonly path: Path; readonly title: string }
  | { readonly role: "other"; readonly kind: string };

/** The other kinds of the policy's API group. */
const networkingKinds = new Set(["Ingress", "IngressClass", "IPAddress", "ServiceCIDR"]);
/** Products whose own policies have the kind NetworkPolicy. */
const namesakes = /(^|\.)(projectcalico\.org|antrea\.io)\//;
const foreignPolicyKinds = /.NetworkPolicy$|^AuthorizationPolicy$|^EgressFirewall$/;

interface Fields {
  readonly apiVersion?: unknown;
  readonly kind?: unknown;
  readonly metadata?: { readonly name?: unknown };
  readonly items?: unknown;
}

/** Yields the object of a document, or the items of its list. */
export function* manifestObjects(value: unknown, path: Path = []): Generator<ManifestObject> {
  const { apiVersion, kind, metadata, items = [] } = (value ?? {}) as Fields;
  if (typeof kind !== "string") yield { role: "policy", path, value };
  else if (isList(kind, value as object) && Array.isArray(items)) {
    // The API's own lists, such as NetworkPolicyList, omit the type of their items.
    const type = kind === "List" ? {} : { apiVersion, kind: kind.slice(0, -"List".length) };
    for (const [i, item] of items.entries())
      yield* manifestObjects(typeof item === "object" ? { ...type, ...item } : item, [...path, "items", i]);
  } else if (kind === policyKind ? namesakes.test(String(apiVersion)) : foreignPolicyKinds.test(kind))
    yield {
      role: "foreign policy",
      path,
      title: `${kind} ${JSON.stringify(metadata?.name ?? "")} of ${apiVersion}`,
    };
  else if (mayHoldPolicy(apiVersion, kind)) yield { role: "policy", path, value };
  else yield { role: "other", kind };
}

/** A list without items has nothing but its type and metadata. */
function isList(kind: string, value: object): boolean {
  return (
    kind.endsWith("List") && Object.keys(value).every((key) => /^(apiVersion|kind|metadata|items)$/.test(key))
  );
}

/** Returns false for an object that is certainly neither a policy nor a list. */
export function mayHoldPolicy(apiVersion: unknown, kind: unknown): boolean {
  if (typeof kind !== "string" || /^(network.?polic(y|ies)(list)?|list)$/i.test(kind)) return true;
  return apiVersion === policyApiVersion && !networkingKinds.has(kind);
}
