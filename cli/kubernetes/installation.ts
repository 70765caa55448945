/** The objects of Heddle's chart in one namespace. Their names are those of examples/kubernetes/chart. */
import { isFabricError } from "../../base/errors/index.ts";
import type { KubernetesClient } from "../../features/index.ts";

export interface Installation {
  readonly client: Pick<KubernetesClient, "request">;
  readonly namespace: string;
}

/** Of the Lease that names the cluster's store, and of the volume of an embedded one. */
export const storeName = "heddle-store";

export function leasesPath({ namespace }: Installation): string {
  return `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`;
}

export function podsPath({ namespace }: Installation): string {
  return `/api/v1/namespaces/${namespace}/pods`;
}

/** Returns undefined if the object of the request does not exist. */
export async function ifFound<T>(request: Promise<unknown>): Promise<T | undefined> {
  try {
    return (await request) as T;
  } catch (error) {
    if (isFabricError(error, "KUBERNETES_NOT_FOUND")) return undefined;
    throw error;
  }
}
