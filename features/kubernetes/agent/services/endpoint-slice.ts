/**
 * The part of an EndpointSlice that one node needs: its own endpoints, and whether any node has one. A terminating
 * endpoint is not ready, unless its Service has `publishNotReadyAddresses`. It *drains* while it still serves, and kube-proxy
 * uses such endpoints if there is no ready one.
 *
 * Source: Kubernetes API reference, discovery.k8s.io/v1 EndpointSlice.
 */
import * as z from "zod";
import { type Ip, isIp, parseIp } from "../../../../base/addr/index.ts";
import { readShape } from "../../client/objects/object.ts";

export const slicesPath = "/apis/discovery.k8s.io/v1/endpointslices";
export const serviceNameLabel = "kubernetes.io/service-name";

export interface EndpointSlice {
  /** `NAMESPACE/NAME` of its Service. */
  readonly service: string;
  /** The endpoints' own port numbers, with the names of the Service's ports. */
  readonly ports: readonly { readonly name: string; readonly port: number }[];
  readonly hasReady: boolean;
  readonly hasDraining: boolean;
  /** The ready endpoints of this node. */
  readonly local: readonly LocalEndpoint[];
  readonly localDraining: readonly LocalEndpoint[];
}

export interface LocalEndpoint {
  readonly address: Ip;
  /** Absent in a slice that a user wrote without `targetRef`. */
  readonly pod?: string;
}

const condition = z.boolean().nullish();
const schema = z.object({
  metadata: z.object({ namespace: z.string(), labels: z.record(z.string(), z.string()).default({}) }),
  ports: z.array(z.object({ name: z.string().nullish(), port: z.int().nullish() })).nullish(),
  endpoints: z
    .array(
      z.object({
        addresses: z.array(z.string()),
        conditions: z.object({ ready: condition, serving: condition, terminating: condition }).optional(),
        nodeName: z.string().optional(),
        targetRef: z.object({ kind: z.string().optional(), name: z.string().optional() }).optional(),
      }),
    )
    .nullish(),
});

/** @throws KUBERNETES_REQUEST_FAILED */
export function readSlice(object: unknown, node: string): EndpointSlice {
  const { metadata, ports, endpoints } = readShape(schema, object);
  // Only the first address has a meaning, and kube-proxy ignores slices of host names.
  const all = (endpoints ?? []).filter(({ addresses: [address = ""] }) => isIp(address));
  // An absent condition means ready, serving, and not terminating.
  const ready = all.filter(({ conditions }) => conditions?.ready !== false);
  const draining = all.filter(({ conditions }) => conditions?.terminating && conditions.serving !== false);
  const localOf = (some: typeof all) =>
    some.flatMap(({ addresses: [address = ""], nodeName, targetRef }): LocalEndpoint[] => {
      const pod = targetRef?.kind === "Pod" ? targetRef.name : undefined;
      return nodeName === node ? [{ address: parseIp(address), ...(pod && { pod }) }] : [];
    });
  return {
    service: `${metadata.namespace}/${metadata.labels[serviceNameLabel] ?? ""}`,
    ports: (ports ?? []).flatMap(({ name, port }) => (port ? [{ name: name ?? "", port }] : [])),
    hasReady: ready.length > 0,
    hasDraining: draining.length > 0,
    local: localOf(ready),
    localDraining: localOf(draining),
  };
}

/**
 * Returns true if this node should take the outside clients of a Service. With `externalTrafficPolicy: Local`, a node whose
 * endpoints drain leaves them to a node with a ready one.
 */
export function canServe(slices: readonly EndpointSlice[], isLocal: boolean): boolean {
  const hasReady = slices.some((slice) => slice.hasReady);
  if (!isLocal) return hasReady || slices.some(({ hasDraining }) => hasDraining);
  return slices.some(({ local, localDraining }) => (hasReady ? local : localDraining).length > 0);
}
