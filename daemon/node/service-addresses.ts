/**
 * Balances the service addresses of the fabric on this node: reads the view `service-addresses` and passes it to the
 * kernel's balancer. Only changed services are computed again, so a health change costs the same among a thousand
 * services as among ten.
 *
 * A range of which the host itself uses a part is left to the host; `components` reports it.
 */
import type { Cidr } from "../../addr/index.ts";
import type { ComponentStatus } from "../../api/index.ts";
import type { Clock } from "../../clock/index.ts";
import {
  type BalancedInstanceItem,
  type BalancedServiceItem,
  type ControlClient,
  serviceAddressesView,
  serviceRangesItem,
  type ViewChange,
  type ViewHandle,
} from "../../control/index.ts";
import type { Kernel } from "../../kernel/index.ts";
import {
  type FlowSweeper,
  type NodeDesired,
  type ServiceAddress,
  ServiceBalancer,
  type ServiceTarget,
} from "../../overlay/index.ts";
import type { Teardown } from "../process/teardown.ts";
import type { BalancedRanges } from "./balanced-ranges.ts";
import type { Dataplane } from "./dataplane.ts";
import { isInside, type NamedPools, type SharedRange, serviceRangesName } from "./shared-ranges.ts";

interface KnownService {
  item: BalancedServiceItem | undefined;
  readonly targets: Map<string, ServiceTarget>;
}

export interface ServiceAddressesOptions {
  readonly view: ViewHandle;
  readonly balancer: Pick<ServiceBalancer, "set" | "start" | "status">;
  /** Called when the ranges that this node balances have changed. */
  readonly onRanges: () => void;
}

interface NodeParts {
  readonly kernel: Kernel;
  readonly clock: Clock;
  readonly client: Pick<ControlClient, "subscribe">;
  readonly dataplane: Pick<Dataplane, "balance" | "apply">;
  readonly flows: { readonly sweeper: Pick<FlowSweeper, "balanced"> };
}

export class ServiceAddresses implements BalancedRanges {
  readonly #options: ServiceAddressesOptions;
  /** By the service's part of the items' keys. */
  readonly #known = new Map<string, KnownService>();
  readonly #services = new Map<string, ServiceAddress>();
  #offered: readonly Cidr[] = [];
  #shared: readonly SharedRange[] = [];
  #ranges: readonly Cidr[] = [];
  #place: Pick<NodeDesired, "networks" | "self"> | undefined;

  /** Changes nothing in the kernel before `start`. */
  static open({ kernel, clock, client, dataplane, flows }: NodeParts, teardown: Teardown): ServiceAddresses {
    const balancer = new ServiceBalancer({
      kernel,
      clock,
      onLoaded: (change) => flows.sweeper.balanced(change),
    });
    teardown.add("service addresses", () => balancer.stop());
    const view = client.subscribe(serviceAddressesView);
    const services = new ServiceAddresses({ view, balancer, onRanges: () => dataplane.apply() });
    dataplane.balance(services);
    return services;
  }

  constructor(options: ServiceAddressesOptions) {
    this.#options = options;
    const { view } = options;
    view.onChange((change) => this.#read(change));
    if (view.ready) this.#read({ puts: view.items, deletes: [] });
    // A server of an earlier version refuses the view. There are no service addresses then.
    else
      view.whenReady().then(
        () => this.#balance(),
        () => undefined,
      );
  }

  get view(): ViewHandle {
    return this.#options.view;
  }

  get byName(): ReadonlyMap<string, ServiceAddress> {
    return this.#services;
  }

  start(): void {
    this.#options.balancer.start();
  }

  /** All ranges of the fabric, in the form in which conflicts with the host are searched. */
  get offered(): NamedPools {
    return { name: serviceRangesName, pools: this.#offered.map((cidr) => ({ cidr })) };
  }

  /** The ranges that this node balances; the same object until they change. */
  get ranges(): readonly Cidr[] {
    return this.#ranges;
  }

  /** Sets the parts of the ranges that this host uses itself. */
  share(shared: readonly SharedRange[]): void {
    this.#shared = shared.filter(({ network }) => network === serviceRangesName).filter(isInside);
    this.#balance();
  }

  /** Sets the networks and addresses by which this node reaches instances. */
  placeAt(place: Pick<NodeDesired, "networks" | "self">): void {
    this.#place = place;
    this.#balance();
  }

  /** Empty while no service has an address. */
  components(): readonly ComponentStatus[] {
    if (this.#offered.length === 0) return [];
    const { services, problem } = this.#options.balancer.status;
    const [shared] = this.#shared;
    const trouble =
      problem?.message ??
      (shared &&
        `this host uses ${shared.use}, so it does not balance ${shared.pool}; start the servers with a free --service-range`);
    return [
      {
        name: serviceRangesName,
        state: trouble === undefined ? "ok" : "degraded",
        summary: trouble ?? `${services} services in ${this.#ranges.join(" and ")}`,
      },
    ];
  }

  #read({ puts, deletes }: ViewChange): void {
    const changed = new Set<string>();
    const of = (key: string) => {
      const [, service = ""] = key.split("/");
      changed.add(service);
      const known = this.#known.get(service) ?? { item: undefined, targets: new Map() };
      this.#known.set(service, known);
      return known;
    };
    for (const key of deletes) {
      if (key === serviceRangesItem) this.#offered = [];
      else if (key.startsWith("service/")) of(key).item = undefined;
      else of(key).targets.delete(key);
    }
    for (const [key, item] of puts) {
      if (key === serviceRangesItem) this.#offered = item as readonly Cidr[];
      else if (key.startsWith("service/")) of(key).item = item as BalancedServiceItem;
      else of(key).targets.set(key, { key, ...(item as BalancedInstanceItem) });
    }
    for (const service of changed) this.#update(service);
    this.#balance();
  }

  #update(service: string): void {
    const { item, targets } = this.#known.get(service) ?? {};
    if (!item || !targets) {
      this.#services.delete(service);
      if (targets?.size === 0) this.#known.delete(service);
      return;
    }
    const { addresses, isSticky } = item;
    // Every node must assign the slots in the same order.
    const sorted = [...targets.values()].toSorted((a, b) => (a.key < b.key ? -1 : 1));
    this.#services.set(service, { addresses, isSticky, targets: sorted });
  }

  #balance(): void {
    const { view, balancer, onRanges } = this.#options;
    const free = this.#offered.filter((range) => !this.#shared.some(({ pool }) => pool === range));
    if (free.join() !== this.#ranges.join()) {
      this.#ranges = free;
      onRanges();
    }
    if (!view.ready || !this.#place) return;
    const { networks, self } = this.#place;
    balancer.set({
      ranges: this.#ranges,
      pools: networks.flatMap(({ pools }) => pools),
      fabric: self.fabric ?? [],
      services: this.#services,
    });
  }
}
