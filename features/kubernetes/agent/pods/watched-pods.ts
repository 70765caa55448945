/**
 * Joins an endpoint with its pod and that pod's namespace, for network policies.
 *
 * A name alone does not identify a pod: a StatefulSet reuses it, and the sandbox of the new pod may start before the watch
 * has reported the end of the old one. So the UID must match too.
 *
 * Cost: three map look-ups per endpoint.
 */

import type { AttachRequest } from "../../../../plugins/index.ts";
import type { Pod, PodPort } from "../../../../policy/index.ts";
import type { PodSource } from "../../../policy/agent/node-pods.ts";
import type { Labels } from "../../client/objects/object.ts";
import type { Pod as PodObject } from "../../client/objects/pod.ts";
import type { Watch } from "../../client/watch.ts";
import { podReference } from "./pod-reference.ts";

export interface WatchedCluster {
  readonly name: string;
  readonly pods: Pick<Watch<PodObject>, "items" | "onChange">;
  readonly namespaces: Pick<Watch<Labels>, "items" | "onChange">;
}

const protocols = { TCP: "tcp", UDP: "udp", SCTP: "sctp" } as const satisfies Record<
  string,
  PodPort["protocol"]
>;

export function watchedPods({ name: cluster, pods, namespaces }: WatchedCluster): PodSource {
  const joined = new WeakMap<PodObject, Pod>();
  const join = (object: PodObject, namespaceLabels: Labels): Pod => {
    const known = joined.get(object);
    if (known?.namespaceLabels === namespaceLabels) return known;
    const { namespace, name, labels } = object;
    const namedPorts = object.namedPorts.map((port) => ({ ...port, protocol: protocols[port.protocol] }));
    const pod = { cluster, namespace, name, labels, namespaceLabels, namedPorts };
    joined.set(object, pod);
    return pod;
  };
  return {
    cluster,
    start(onChange) {
      pods.onChange(onChange);
      namespaces.onChange((changes) => {
        const changed = new Set(changes.map(({ key }) => key));
        if (pods.items.values().some(({ namespace }) => changed.has(namespace))) onChange();
      });
    },
    podOf(request: AttachRequest) {
      const reference = podReference(request);
      if (!reference) return undefined;
      const object = pods.items.get(reference.key);
      const namespaceLabels = object && namespaces.items.get(object.namespace);
      if (!object || !namespaceLabels) return "unknown";
      const isSame = reference.uid === undefined || [object.uid, object.staticUid].includes(reference.uid);
      return isSame ? join(object, namespaceLabels) : "unknown";
    },
  };
}
