/**
 * Policies as the store has them, and as Kubernetes' API server sends them. Reading never fails: a policy that cannot be
 * read is replaced by one that closes every endpoint that it may select, because skipping it would open them.
 */
import * as z from "zod";
import { checkBounded } from "../base/files/index.ts";
import { type Annotations, effectiveAnnotations, isOwnAnnotation, modeAnnotation } from "./annotations.ts";
import { type KubernetesPolicy, policyApiVersion, policyKind, policyShape } from "./kubernetes-form.ts";
import { parseScope } from "./pod.ts";
import { withoutNulls } from "./written-values.ts";

type Spec = KubernetesPolicy["spec"];

export const listedPolicyShape = policyShape.extend({
  origin: z
    .object({
      cluster: z.string(),
      namespace: z.string(),
      problem: z
        .string()
        .optional()
        .describe("Why the policy cannot be read. Then `spec` closes every pod that it may select."),
      ignored: z.string().optional().describe("An annotation of Heddle that has no effect, and why."),
    })
    .optional()
    .describe("Set if Kubernetes owns the policy. Then `metadata.namespace` is CLUSTER:NAMESPACE."),
});

export type ListedPolicy = z.output<typeof listedPolicyShape>;

export interface ReadSpec {
  readonly spec: Spec;
  /** Why `spec` is a closing substitute. */
  readonly problem?: string;
  readonly annotations?: Annotations;
  /** An annotation that is left out, and why. */
  readonly ignored?: string;
}

/** Holds the real specification in a record of an earlier release, whose `spec` is a substitute. */
const specAnnotation = "heddle.io/spec";
/** Holds the real metadata, and in a record of an earlier release also the real specification. */
const policyAnnotation = "heddle.io/policy";
const problemCharsMax = 200;
const specShape = policyShape.shape.spec;

interface StoredRecord {
  readonly metadata?: { readonly annotations?: Readonly<Record<string, unknown>> | null } | null;
}

/** Returns the record to store. Readers ignore all annotations of a record but the two above, so a policy's own are nested. */
export function storedPolicy(policy: ListedPolicy): object {
  const { metadata } = policy;
  if (!metadata.annotations) return policy;
  return { ...policy, metadata: { ...metadata, annotations: { [policyAnnotation]: { metadata } } } };
}

/** Undefined for a damaged record, and for one of a later release with fields that this one does not know. */
export function readStoredPolicy(record: unknown): ListedPolicy | undefined {
  const stored: StoredRecord = Object(record);
  if (!stored.metadata?.annotations) return listedPolicyShape.safeParse(record).data;
  const { annotations, ...metadata } = stored.metadata;
  const read = (fields: object) => listedPolicyShape.safeParse({ ...stored, metadata, ...fields }).data;
  const { [policyAnnotation]: real, [specAnnotation]: spec } = annotations;
  return (real ? read(real) : undefined) ?? (spec ? read({ spec }) : undefined) ?? read({});
}

/** Returns the current form of a record whose `spec` is a substitute, and undefined for every other record. */
export function withoutSubstitute(record: unknown): object | undefined {
  const annotations = (Object(record) as StoredRecord).metadata?.annotations ?? {};
  const hasSubstitute = specAnnotation in annotations || "spec" in Object(annotations[policyAnnotation]);
  const policy = hasSubstitute ? readStoredPolicy(record) : undefined;
  return policy && storedPolicy(policy);
}

/** Reads the `spec` of an object of Kubernetes, and Heddle's annotations. */
export function readSpec(object: unknown): ReadSpec {
  const annotated = readAnnotations(object);
  const { data, issues: [issue] = [] } = checkBounded(specShape, rawSpec(object));
  if (data) return { spec: data, ...annotated };
  const problem = `${["spec", ...(issue?.path ?? [])].join(".")}: ${issue?.message}`;
  return closedRead(object, problem.slice(0, problemCharsMax));
}

/** Returns a substitute that allows nothing. It stays in audit mode if the object is. */
export function closedRead(object: unknown, problem: string): ReadSpec {
  const isAudit = readAnnotations(object).annotations?.[modeAnnotation] === "audit";
  return {
    spec: closingSpec(object),
    problem,
    ...(isAudit && { annotations: { [modeAnnotation]: "audit" } }),
  };
}

/** The API server has accepted the object, so a wrong annotation cannot be refused. It is left out and reported. */
function readAnnotations(object: unknown): Pick<ReadSpec, "annotations" | "ignored"> {
  const written = (Object(object) as StoredRecord).metadata?.annotations ?? {};
  const valid: Record<string, unknown> = {};
  let ignored: string | undefined;
  for (const [key, value] of Object.entries(written).filter(([each]) => isOwnAnnotation(each))) {
    const [issue] =
      policyShape.shape.metadata.shape.annotations.safeParse({ [key]: value }).error?.issues ?? [];
    if (issue) ignored ??= `${key}: ${issue.message}`.slice(0, problemCharsMax);
    else valid[key] = value;
  }
  const annotations = effectiveAnnotations(valid);
  return { ...(annotations && { annotations }), ...(ignored !== undefined && { ignored }) };
}

/** Returns a specification that allows nothing. It keeps the object's selector and directions if they are readable. */
export function closingSpec(object: unknown): Spec {
  const { podSelector, policyTypes } = (rawSpec(object) ?? {}) as Record<string, unknown>;
  const types = specShape.shape.policyTypes.safeParse(policyTypes).data;
  return {
    podSelector: specShape.shape.podSelector.safeParse(podSelector).data ?? {},
    policyTypes: types?.length ? types : ["Ingress", "Egress"],
  };
}

function rawSpec(object: unknown): unknown {
  return withoutNulls((object as { readonly spec?: unknown } | null | undefined)?.spec);
}

/** Returns a policy of a network or a namespace, with its origin in the second case. */
export function listedPolicy(
  scope: string,
  name: string,
  { spec, annotations, ...remarks }: ReadSpec,
): ListedPolicy {
  const origin = parseScope(scope);
  return {
    apiVersion: policyApiVersion,
    kind: policyKind,
    metadata: { name, namespace: scope, ...(annotations && { annotations }) },
    spec,
    ...(origin && { origin: { ...origin, ...remarks } }),
  };
}
