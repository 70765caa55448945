/** The fields of a pod that Heddle keeps. Source: https://kubernetes.io/docs/reference/kubernetes-api/workload-resources/pod-v1/ */
import * as z from "zod";
import { type Ip, parseIp } from "../../../../base/addr/index.ts";
import { type KubernetesObject, type Labels, readLabels, readShape } from "./object.ts";

export interface NamedPort {
  readonly name: string;
  readonly protocol: "TCP" | "UDP" | "SCTP";
  readonly port: number;
}

export interface Pod {
  readonly name: string;
  readonly namespace: string;
  readonly uid: string;
  /** For a static pod: the UID that kubelet uses and passes to CNI, instead of that of its mirror object. */
  readonly staticUid?: string;
  readonly labels: Labels;
  /** Empty until kubelet has reported them, which is some time after CNI has assigned them. */
  readonly addresses: readonly Ip[];
  readonly namedPorts: readonly NamedPort[];
  readonly isReady: boolean;
  readonly isTerminating: boolean;
  /** The pod has succeeded or failed. Another pod may have its addresses by now. */
  readonly isFinished: boolean;
  readonly hostNetwork: boolean;
}

const portShape = z.object({
  name: z.string().optional(),
  protocol: z.enum(["TCP", "UDP", "SCTP"]).default("TCP"),
  containerPort: z.number(),
});
const containersShape = z
  .array(z.object({ ports: z.array(portShape).default([]), restartPolicy: z.string().optional() }))
  .default([]);
const podShape = z.object({
  spec: z.object({
    hostNetwork: z.boolean().default(false),
    containers: containersShape,
    initContainers: containersShape,
  }),
  status: z
    .object({
      phase: z.string().optional(),
      podIPs: z.array(z.object({ ip: z.string() })).default([]),
      conditions: z.array(z.object({ type: z.string(), status: z.string() })).default([]),
    })
    .prefault({}),
});

/** @throws KUBERNETES_REQUEST_FAILED, ADDR_INVALID_IP */
export function readPod(object: KubernetesObject): Pod {
  const { name, namespace = "", uid, annotations, deletionTimestamp } = object.metadata;
  const { spec, status } = readShape(podShape, object);
  const sidecars = spec.initContainers.filter(({ restartPolicy }) => restartPolicy === "Always");
  const staticUid = annotations?.["kubernetes.io/config.mirror"];
  return {
    name,
    namespace,
    uid,
    ...(staticUid !== undefined && { staticUid }),
    labels: readLabels(object),
    addresses: status.podIPs.map(({ ip }) => parseIp(ip)),
    namedPorts: [...spec.containers, ...sidecars]
      .flatMap(({ ports }) => ports)
      .flatMap(({ name, protocol, containerPort: port }) => (name ? [{ name, protocol, port }] : [])),
    isReady: status.conditions.some(({ type, status }) => type === "Ready" && status === "True"),
    isTerminating: deletionTimestamp !== undefined,
    isFinished: status.phase === "Succeeded" || status.phase === "Failed",
    hostNetwork: spec.hostNetwork,
  };
}
