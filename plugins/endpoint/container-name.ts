/**
 * The name of a CNI or podman container, from the arguments that its runtime passed with the attachment.
 *
 * Sources: the CNI_ARGS of containerd's CRI plugin, CRI-O, podman, nerdctl and Nomad.
 */
import type { AttachRequest } from "./endpoint.ts";

/** Maximum length of a name: that of a Kubernetes namespace, a slash and a pod. */
export const containerNameCharsMax = 317;

/** Returns the name that the runtime's own commands show, else the short id. */
export function containerName({
  containerId,
  labels = {},
  origin,
}: Pick<AttachRequest, "containerId" | "labels"> & Partial<Pick<AttachRequest, "origin">>) {
  if (origin?.plugin === "peer") return origin.name;
  const { K8S_POD_NAME: pod, K8S_POD_NAMESPACE: namespace, K8S_POD_UID: uid } = labels;
  const { NERDCTL_CNI_DHCP_HOSTNAME: hostname } = labels;
  // podman 3 repeats the container's name as its namespace, and passes no UID.
  const isPod = pod && namespace && (namespace !== pod || uid !== undefined);
  // Nomad is first, because a job can add any other argument, and would choose its own name.
  const name = allocationName(containerId, labels) || (isPod ? `${namespace}/${pod}` : pod) || hostname;
  return (name || shortId(containerId)).slice(0, containerNameCharsMax);
}

/** With its CNI backend, podman passes a generated id, and the container's name as that of a pod without a namespace. */
export function isPodmanRequest(request: Pick<AttachRequest, "containerId" | "labels" | "origin">): boolean {
  const { origin, containerId, labels } = request;
  if (origin.plugin !== "cni") return origin.plugin === "podman";
  return /^[0-9a-f]{64}$/.test(containerId) && containerName(request) === labels?.["K8S_POD_NAME"];
}

/** Returns `NAMESPACE/JOB.GROUP.ID`, without the namespace `default`; undefined for other runtimes than Nomad. */
function allocationName(id: string, labels: Readonly<Record<string, string>>): string | undefined {
  const { NOMAD_NAMESPACE: namespace = "default", NOMAD_JOB_ID: job, NOMAD_GROUP_NAME: group } = labels;
  return job && group && `${namespace === "default" ? "" : `${namespace}/`}${job}.${group}.${id.slice(0, 8)}`;
}

/** Shortens a generated id as Docker does, without containerd's namespace. An id that a person chose stays. */
export function shortId(id: string): string {
  return /(?:^|-)([0-9a-f]{12})[0-9a-f]{20,}$/.exec(id)?.[1] ?? id;
}
