/** The fields that all objects of Kubernetes share. Items of a list have neither `kind` nor `apiVersion`. */
import type * as z from "zod";
import { FabricError } from "../../../../base/errors/index.ts";

export type Labels = Readonly<Record<string, string>>;

export interface KubernetesObject {
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string;
    readonly uid: string;
    readonly resourceVersion: string;
    readonly labels?: Labels;
    readonly annotations?: Labels;
    readonly deletionTimestamp?: string;
  };
  readonly [field: string]: unknown;
}

export function readLabels({ metadata }: KubernetesObject): Labels {
  return metadata.labels ?? {};
}

/** Returns the fields of the shape. @throws KUBERNETES_REQUEST_FAILED, naming the first field that does not fit */
export function readShape<T>(shape: z.ZodType<T>, object: unknown): T {
  const result = shape.safeParse(object);
  if (result.success) return result.data;
  const [issue] = result.error.issues;
  throw new FabricError("KUBERNETES_REQUEST_FAILED", `field ${issue?.path.join(".")}: ${issue?.message}`);
}
