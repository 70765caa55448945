/**
 * The fields of a Kubernetes Service that the catalog and the load balancer need.
 *
 * Source: Kubernetes API reference, core/v1 Service.
 */
import * as z from "zod";
import { type Family, type Ip, isIp, parseIp } from "../../../../base/addr/index.ts";
import { compareText } from "../../../../base/text/index.ts";
import type { KubernetesClient } from "../client.ts";
import type { Change, Watch } from "../watch.ts";
import { readShape } from "./object.ts";

const servicesPath = "/api/v1/services";
export const syncLabel = "heddle.io/sync";
export const loadBalancerClass = "heddle.io/public";
export const annotationPrefix = "heddle.io/";

export interface KubernetesService {
  /** `NAMESPACE/NAME`. */
  readonly key: string;
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly resourceVersion: string;
  /** RFC 3339 in UTC, so it sorts as text. */
  readonly createdAt: string;
  readonly type: string;
  readonly hasSelector: boolean;
  /** Value of the label `heddle.io/sync`; "false" if absent. */
  readonly sync: string;
  /** Only those below `heddle.io/`. */
  readonly annotations: Readonly<Record<string, string>>;
  /** In the order of the spec. A single port may have the empty name. */
  readonly portNames: readonly string[];
  /** The primary family is first. */
  readonly families: readonly Family[];
  /** Absent unless the type is LoadBalancer and the class is Heddle's or unset. */
  readonly loadBalancer?: LoadBalancer;
}

export interface LoadBalancer {
  readonly hasClass: boolean;
  readonly ports: readonly number[];
  /** `externalTrafficPolicy: Local`. */
  readonly isLocal: boolean;
  /** `ipFamilyPolicy: PreferDualStack`. */
  readonly isSecondFamilyOptional: boolean;
  /** `spec.loadBalancerIP`, which the API server does not validate. */
  readonly requestedIp: string;
  /** Addresses and host names in the status. */
  readonly ingress: readonly string[];
}

const textMap = z.record(z.string(), z.string()).default({});
const schema = z.object({
  metadata: z.object({
    namespace: z.string(),
    name: z.string(),
    uid: z.string(),
    resourceVersion: z.string(),
    creationTimestamp: z.string(),
    labels: textMap,
    annotations: textMap,
  }),
  spec: z.object({
    type: z.string().default("ClusterIP"),
    selector: textMap,
    ports: z.array(z.object({ name: z.string().default(""), port: z.int() })).default([]),
    ipFamilies: z.array(z.enum(["IPv4", "IPv6"])).default([]),
    ipFamilyPolicy: z.string().optional(),
    externalTrafficPolicy: z.string().optional(),
    loadBalancerClass: z.string().optional(),
    loadBalancerIP: z.string().default(""),
  }),
  status: z
    .object({
      loadBalancer: z
        .object({
          ingress: z
            .array(z.object({ ip: z.string().optional(), hostname: z.string().optional() }))
            .optional(),
        })
        .optional(),
    })
    .optional(),
});

/** Returns undefined for a Service that does not concern Heddle. @throws KUBERNETES_REQUEST_FAILED */
export function readService(object: unknown): KubernetesService | undefined {
  const { metadata, spec, status } = readShape(schema, object);
  const { namespace, name, uid, resourceVersion } = metadata;
  const isBalanced =
    spec.type === "LoadBalancer" && (spec.loadBalancerClass ?? loadBalancerClass) === loadBalancerClass;
  const sync = metadata.labels[syncLabel] ?? "false";
  if (!isBalanced && sync === "false") return undefined;
  const annotations = Object.entries(metadata.annotations).filter(([key]) =>
    key.startsWith(annotationPrefix),
  );
  const loadBalancer: LoadBalancer = {
    hasClass: spec.loadBalancerClass !== undefined,
    ports: spec.ports.map(({ port }) => port),
    isLocal: spec.externalTrafficPolicy === "Local",
    isSecondFamilyOptional: spec.ipFamilyPolicy === "PreferDualStack",
    requestedIp: spec.loadBalancerIP,
    ingress: (status?.loadBalancer?.ingress ?? []).map(({ ip, hostname }) => ip ?? hostname ?? ""),
  };
  return {
    key: `${namespace}/${name}`,
    namespace,
    name,
    uid,
    resourceVersion,
    createdAt: metadata.creationTimestamp,
    type: spec.type,
    hasSelector: Object.keys(spec.selector).length > 0,
    sync,
    annotations: Object.fromEntries(annotations),
    portNames: spec.ports.map((port) => port.name),
    families: spec.ipFamilies.map((family) => (family === "IPv4" ? 4 : 6)),
    ...(isBalanced && { loadBalancer }),
  };
}

export function watchServices(
  client: KubernetesClient,
  onChange: (changes: readonly Change<KubernetesService>[]) => void,
): Watch<KubernetesService> {
  return client.watch({ path: servicesPath, read: readService, onChange });
}

export function concernsLoadBalancer({ before, after }: Change<KubernetesService>): boolean {
  return (before?.loadBalancer ?? after?.loadBalancer) !== undefined;
}

/** Returns the name under which the Service holds its public addresses. */
export function addressOwner(cluster: string, serviceKey: string): string {
  return `kubernetes/${cluster}/${serviceKey}`;
}

/** Returns the same order on every node. */
export function oldestFirst(services: Iterable<KubernetesService>): KubernetesService[] {
  return [...services].sort((a, b) => compareText(a.createdAt, b.createdAt) || compareText(a.key, b.key));
}

export function ingressAddresses({ ingress }: LoadBalancer): readonly Ip[] {
  return ingress.filter(isIp).map(parseIp);
}
