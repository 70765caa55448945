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
import { KeysByName } from "../../services/keys-by-name.ts";
import type { NodeCluster } from "../part.ts";
import { type EndpointSlice, readSlice, serviceNameLabel, slicesPath } from "./endpoint-slice.ts";

export class ServiceEndpoints {
  readonly services: Watch<KubernetesService>;
  readonly #cluster: NodeCluster;
  readonly #onChange: (services: readonly string[]) => void;
  #slices: Watch<EndpointSlice> | undefined;
  /** The slices by their Service, and by the addresses of their local endpoints. */
  #index = new KeysByName();

  /** @param onChange gets the Services whose slices have changed, and is also called after their first list */
  constructor(cluster: NodeCluster, onChange: (services: readonly string[]) => void) {
    this.#cluster = cluster;
    this.#onChange = onChange;
    this.services = watchServices(cluster.client, () => this.#followServices());
  }

  /** False until the first whole lists. A missing endpoint may exist until then. */
  get synced(): boolean {
    return this.services.synced && (this.#slices?.synced ?? true);
  }

  get current(): boolean {
    return this.services.current && (this.#slices?.current ?? true);
  }

  /** Returns the slices of a Service, without the local endpoints whose container is gone. */
  slices(service: string, isGone: (address: Ip) => boolean): readonly EndpointSlice[] {
    const running = (some: EndpointSlice["local"]) => some.filter(({ address }) => !isGone(address));
    return this.#find([service]).map((slice) => ({
      ...slice,
      local: running(slice.local),
      localDraining: running(slice.localDraining),
    }));
  }

  /** Returns the Services that have a local endpoint at one of the addresses. */
  servicesAt(addresses: Iterable<Ip>): readonly string[] {
    return this.#find(addresses).map(({ service }) => service);
  }

  stop(): void {
    this.services.stop();
    this.#slices?.stop();
  }

  /** The order is the same after a restart, because the digest of an instance can depend on it. */
  #find(names: Iterable<string>): readonly EndpointSlice[] {
    return this.#index
      .keysOf(names)
      .toSorted()
      .flatMap((key) => this.#slices?.items.get(key) ?? []);
  }

  #concernsNode(slice: EndpointSlice): boolean {
    const service = this.services.items.get(slice.service);
    return service !== undefined && (service.loadBalancer !== undefined || slice.local.length > 0);
  }

  #followServices(): void {
    const { client, node } = this.#cluster;
    const { items } = this.services;
    if (items.size === 0) {
      this.#slices?.stop();
      this.#slices = undefined;
      this.#index = new KeysByName();
      return;
    }
    let isListed = false;
    this.#slices ??= client.watch({
      path: slicesPath,
      labelSelector: serviceNameLabel,
      read: (object) => readSlice(object, node),
      onChange: (changes) => {
        for (const { key, before, after } of changes) this.#index.move(key, namesOf(before), namesOf(after));
        const changed = changes
          .flatMap(({ before, after }) => [before, after])
          .flatMap((slice) => (slice && this.#concernsNode(slice) ? [slice.service] : []));
        if (!isListed || changed.length > 0) this.#onChange(changed);
        isListed = true;
      },
    });
  }
}

function namesOf(slice: EndpointSlice | undefined): readonly string[] {
  return slice
    ? [slice.service, ...[...slice.local, ...slice.localDraining].map(({ address }) => address)]
    : [];
}
