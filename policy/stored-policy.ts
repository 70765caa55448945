/**
 * Policies as the store has them, and as Kubernetes' API server sends them. Reading never fails: a policy that cannot be
 * read is replaced by one that closes every endpoint that it may select, because skipping it would open them.
 */
import * as z from "zod";
import { checkBounded } from "../base/files/index.ts";
import {
  type KubernetesPolicy,
  policyApiVersion,
  policyKind,
  policyOf,
  policyShape,
  withoutNulls,
} from "./kubernetes-form.ts";
import { parseScope } from "./pod.ts";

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
    })
    .optional()
    .describe("Set if Kubernetes owns the policy. Then `metadata.namespace` is CLUSTER:NAMESPACE."),
});

export type ListedPolicy = z.output<typeof listedPolicyShape>;

export interface ReadSpec {
  readonly spec: Spec;
  /** Why `spec` is a closing substitute. */
  readonly problem?: string;
}

/** Holds the real specification of a stored policy that has named ports. */
const specAnnotation = "heddle.io/spec";
const problemCharsMax = 200;
const specShape = policyShape.shape.spec;

/** Release 0.3.0 would skip a policy with a named port. It gets one without them, which means the same for containers. */
export function storedPolicy(policy: KubernetesPolicy): KubernetesPolicy {
  const { metadata, spec } = policy;
  const { ingress = [], egress = [] } = spec;
  if ([...ingress, ...egress].every(({ ports = [] }) => ports.every(isNumbered))) return policy;
  const model = policyOf(policy);
  const numbered = <Rule extends Pick<(typeof ingress)[number], "ports">>(rules: readonly Rule[]) =>
    rules.flatMap((rule) => {
      if (!rule.ports?.length) return [rule];
      const ports = rule.ports.filter(isNumbered);
      return ports.length > 0 ? [{ ...rule, ports }] : [];
    });
  return {
    ...policy,
    metadata: { ...metadata, annotations: { [specAnnotation]: spec } },
    spec: {
      ...spec,
      policyTypes: [
        ...(model.ingress ? ["Ingress" as const] : []),
        ...(model.egress ? ["Egress" as const] : []),
      ],
      ingress: numbered(ingress),
      egress: numbered(egress),
    },
  };
}

function isNumbered({ port }: { readonly port?: number | string | undefined }): boolean {
  return typeof port !== "string";
}

/** Undefined for a damaged record, and for one of a later release with fields that this one does not know. */
export function readStoredPolicy(record: unknown): ListedPolicy | undefined {
  const policy = listedPolicyShape.safeParse(record).data;
  if (!policy?.metadata.annotations) return policy;
  const { annotations, ...metadata } = policy.metadata;
  const spec = specShape.safeParse((annotations as Record<string, unknown>)[specAnnotation]).data;
  return spec ? { ...policy, metadata, spec } : policy;
}

/** Reads the `spec` of an object. */
export function readSpec(object: unknown): ReadSpec {
  const { data, issues: [issue] = [] } = checkBounded(specShape, rawSpec(object));
  if (data) return { spec: data };
  const problem = `${["spec", ...(issue?.path ?? [])].join(".")}: ${issue?.message}`;
  return { spec: closingSpec(object), problem: problem.slice(0, problemCharsMax) };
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
export function listedPolicy(scope: string, name: string, { spec, problem }: ReadSpec): ListedPolicy {
  const origin = parseScope(scope);
  return {
    apiVersion: policyApiVersion,
    kind: policyKind,
    metadata: { name, namespace: scope },
    spec,
    ...(origin && { origin: { ...origin, ...(problem !== undefined && { problem }) } }),
  };
}
