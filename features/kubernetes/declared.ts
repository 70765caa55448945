/** The declarations of Kubernetes. */
import type { ErrorDeclarations } from "../../base/errors/index.ts";
import { byKind, type Counted, ofFault, type ProblemDeclarations } from "../../base/problems/index.ts";
import { ago, count } from "../../base/text/index.ts";

type Synced = Counted<"instances" | "services">;

export const declared = {
  problems: {
    /** A watch of Kubernetes, or the work that follows from it, fails. */
    "kubernetes-failing": byKind({
      failed: ofFault(),
      stale: ({ ageMs, ...synced }: Synced & { ageMs: number | undefined }) => ({
        summary: `${countedInstances(synced)}, last confirmed by Kubernetes ${ageMs === undefined ? "before the start" : ago(ageMs)}`,
        fix: "see the row kubernetes",
      }),
    }),
    /** `--pod-pool` or `--pod-backend` cannot be applied. */
    "pod-network-refused": ofFault(),
  } satisfies ProblemDeclarations,
  /** Requests to the API server of a Kubernetes cluster. */
  errors: {
    /**
     * The kubeconfig of `--kubernetes` is incomplete or uses a feature that Heddle lacks, such as an `exec` plugin. Without a
     * kubeconfig: the process does not run in a pod.
     * Fix: Name a kubeconfig with a token or a client certificate.
     */
    KUBERNETES_CONFIG_INVALID: {},
    /**
     * The object was changed by another client, or exists already.
     * Fix: None; Heddle reads the object again and retries.
     */
    KUBERNETES_CONFLICT: {},
    /**
     * The API server does not accept Heddle's credentials, or they lack a permission.
     * Fix: Renew the credentials, or grant the permission that the message names.
     */
    KUBERNETES_FORBIDDEN: {},
    /**
     * The cluster has no such object.
     * Fix: Apply Heddle's manifest again if the object belongs to it.
     */
    KUBERNETES_NOT_FOUND: {},
    /**
     * The API server refused a request, or sent a response that Heddle cannot read.
     * Fix: See the API server's reason in the message.
     */
    KUBERNETES_REQUEST_FAILED: {},
    /**
     * The API server is unreachable or overloaded, or its certificate is not trusted. Heddle keeps the last known objects
     * and retries.
     * Fix: Check the API server, its address and its certificate authority.
     */
    KUBERNETES_UNAVAILABLE: {},
  } satisfies ErrorDeclarations,
};

export function countedInstances({ instances, services }: Synced): string {
  return `${count(instances, "instance")} of ${count(services, "service")} in the catalog`;
}
