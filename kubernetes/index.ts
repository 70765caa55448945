/**
 * A client of the Kubernetes API on `node:https`, and the parts of its objects that Heddle reads. Processes load this
 * folder only with `--kubernetes`.
 */
export { KubernetesClient } from "./client/client.ts";
export { kubernetesLimits } from "./client/limits.ts";
export type { Change, Watch } from "./client/watch.ts";
export { type KubernetesObject, type Labels, readLabels, readShape } from "./objects/object.ts";
export { type Pod, readPod } from "./objects/pod.ts";
export {
  addressOwner,
  annotationPrefix,
  ingressAddresses,
  type KubernetesService,
  type LoadBalancer,
  oldestFirst,
  readService,
  syncLabel,
  watchServices,
} from "./objects/service.ts";
