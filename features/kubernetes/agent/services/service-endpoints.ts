/**
 * The Services that concern Heddle, with their endpoints as this node sees them.
 *
 * Cost: as for kube-proxy, every node receives all Services and EndpointSlices, because no selector finds the slices of a
 * LoadBalancer. Slices are watched only while a Service concerns Heddle, and only this node's endpoints are kept.
 * A change of a slice starts work only if it has such an endpoint, or belongs to a LoadBalancer.
 */
import type { Ip } from "../../../../base/addr/index.ts";
import { type KubernetesService, watchServices } from "../../client/objects/service.ts";
import type { Watch } from "../../client/watch.ts";
import type { NodeCluster } from "../part.ts";
import { type EndpointSlice, readSlice, serviceNameLabel, slicesPath } from "./endpoint-slice.ts";

export class ServiceEndpoints {
  readonly services: Watch<KubernetesService>;
  readonly #cluster: NodeCluster;
  readonly #onChange: () => void;
  #slices: Watch<EndpointSlice> | undefined;

  constructor(cluster: NodeCluster, onChange: () => void) {
    this.#cluster = cluster;
    this.#onChange = onChange;
    this.services = watchServices(cluster.client, () => {
      this.#followServices();
      onChange();
    });
  }

  /** False until the first whole lists. A missing endpoint may exist until then. */
  get synced(): boolean {
    return this.services.synced && (this.#slices?.synced ?? true);
  }

  get current(): boolean {
    return this.services.current && (this.#slices?.current ?? true);
  }

  /** Returns the slices that concern this node by Service, without the local endpoints whose container is gone. */
  slices(isGone: (address: Ip) => boolean): ReadonlyMap<string, readonly EndpointSlice[]> {
    const running = (some: EndpointSlice["local"]) => some.filter(({ address }) => !isGone(address));
    const slices = [...(this.#slices?.items.values() ?? [])]
      .filter((slice) => this.#concernsNode(slice))
      .map((slice) => ({
        ...slice,
        local: running(slice.local),
        localDraining: running(slice.localDraining),
      }));
    return Map.groupBy(slices, ({ service }) => service);
  }

  stop(): void {
    this.services.stop();
    this.#slices?.stop();
  }

  #concernsNode(slice: EndpointSlice | undefined): boolean {
    const service = slice && this.services.items.get(slice.service);
    return service !== undefined && (service.loadBalancer !== undefined || slice?.local.length !== 0);
  }

  #followServices(): void {
    const { client, node } = this.#cluster;
    const { items } = this.services;
    if (items.size === 0) {
      this.#slices?.stop();
      this.#slices = undefined;
      return;
    }
    let isListed = false;
    this.#slices ??= client.watch({
      path: slicesPath,
      labelSelector: serviceNameLabel,
      read: (object) => readSlice(object, node),
      onChange: (changes) => {
        const slices = changes.flatMap(({ before, after }) => [before, after]);
        if (!isListed || slices.some((slice) => this.#concernsNode(slice))) this.#onChange();
        isListed = true;
      },
    });
  }
}
