/**
 * Balances the service addresses of the fabric on this node: reads the view `service-addresses` and passes it to the
 * kernel's balancer. Only changed services are computed again, so a health change costs the same among a thousand
 * services as among ten.
 *
 * A range of which the host itself uses a part is left to the host, and instances that this node cannot reach are left
 * out; `components` reports both.
 */

import { isDeepStrictEqual } from "node:util";
import { type ComponentStatus, statusRow } from "../../../../api/index.ts";
import { type Cidr, cidrContains, type Ip } from "../../../../base/addr/index.ts";
import { detach } from "../../../../base/defects/index.ts";
import { faultOfMessage } from "../../../../base/errors/index.ts";
import type { Problem } from "../../../../base/problems/index.ts";
import { count } from "../../../../base/text/index.ts";
import {
  type BalancedInstanceItem,
  type BalancedServiceItem,
  serviceRangesItem,
  type ViewChange,
  type ViewHandle,
} from "../../../../control/index.ts";
import type { OwnRecords, RangeWatch } from "../../../../daemon/agent/index.ts";
import { isInside, type SharedRange, serviceRangesName } from "../../../../host/index.ts";
import type { NodeDesired, ServiceAddress, ServiceTarget } from "../../../../overlay/index.ts";
import { healthyInstance, NetworkReach } from "../../../../registry/index.ts";
import type { NodePolicies } from "../../../policy/agent/node-policies.ts";
import type { ServiceBalancer } from "../../kernel/service/balancer.ts";
import type { PublicAddresses } from "../public/public-addresses.ts";
import { GuardedNetworks } from "./guarded-networks.ts";
import { type PlacedTarget, type PlannedService, planService } from "./plan-service.ts";
import { PublicServices } from "./public-services.ts";
import type { UnreachableNodes } from "./unreachable-nodes.ts";

interface KnownService {
  item: BalancedServiceItem | undefined;
  /** By `instance/<name>/<node>/<id>`. */
  readonly targets: Map<string, PlacedTarget>;
}

export interface ServiceAddressesOptions {
  readonly view: ViewHandle;
  readonly own: Pick<OwnRecords, "instances" | "onChange">;
  readonly node: { readonly name: string; readonly zone: string };
  readonly balancer: Pick<ServiceBalancer, "set" | "status">;
  readonly unreachable: Pick<UnreachableNodes, "addressesOf" | "components" | "follow" | "onChange">;
  readonly hostRanges: Pick<RangeWatch, "onChange">;
  /** An outside client must not pass these policies under this node's address. */
  readonly policies: Pick<NodePolicies, "all" | "onChange">;
  readonly publicAddresses?: Pick<PublicAddresses, "entries" | "onChange">;
  /** Called when the ranges that this node balances have changed. */
  readonly onRanges: () => void;
}

export class ServiceAddresses {
  readonly #options: ServiceAddressesOptions;
  /** By the service's part of the items' keys. */
  readonly #known = new Map<string, KnownService>();
  readonly #services = new Map<string, ServiceAddress>();
  readonly #published = new Map<string, PlannedService["published"]>();
  #reach = new NetworkReach();
  /** Service → the nodes of its instances that are left out. */
  readonly #leftOut = new Map<string, readonly string[]>();
  readonly #public = new PublicServices();
  #guarded: GuardedNetworks;
  #offered: readonly Cidr[] = [];
  #shared: readonly SharedRange[] = [];
  #ranges: readonly Cidr[] = [];
  #place: Pick<NodeDesired, "networks" | "self"> | undefined;

  constructor(options: ServiceAddressesOptions) {
    this.#options = options;
    const { view, unreachable, hostRanges, policies } = options;
    this.#guarded = new GuardedNetworks(policies.all);
    policies.onChange(() => {
      this.#guarded = new GuardedNetworks(policies.all);
      this.#balance();
    });
    hostRanges.onChange((shared) => {
      this.#shared = shared.filter(({ network }) => network === serviceRangesName).filter(isInside);
      this.#balance();
    });
    const updateAll = () => {
      this.#updateAll();
      this.#balance();
    };
    unreachable.onChange(updateAll);
    options.own.onChange(() => this.#known.size > 0 && updateAll());
    options.publicAddresses?.onChange(() => this.#balance());
    view.onChange((change) => this.#read(change));
    if (view.ready) this.#read({ puts: view.items, deletes: [] });
    else
      detach(
        "follow a service address",
        view.whenReady().then(
          () => this.#balance(),
          () => undefined,
        ),
      );
  }

  get byName(): ReadonlyMap<string, ServiceAddress> {
    return this.#services;
  }

  /** The ranges that this node balances; the same object until they change. */
  get ranges(): readonly Cidr[] {
    return this.#ranges;
  }

  /** Returns the addresses of a service, without those in a range that is left to the host; undefined while it has none. */
  addressesOf(service: string): readonly Ip[] | undefined {
    const { addresses = [] } = this.#services.get(encodeURIComponent(service)) ?? {};
    if (addresses.length === 0) return undefined;
    return addresses.filter((ip) => this.#ranges.some((range) => cidrContains(range, ip)));
  }

  /** Sets the networks and addresses by which this node reaches instances. */
  placeAt(place: Pick<NodeDesired, "networks" | "self" | "remotes">): void {
    this.#place = place;
    const reach = new NetworkReach(place.networks);
    if (reach.digest !== this.#reach.digest) {
      this.#reach = reach;
      this.#updateAll();
    }
    this.#options.unreachable.follow(place.remotes);
    this.#balance();
  }

  components(): readonly ComponentStatus[] {
    return [...this.#balancing(), ...this.#options.unreachable.components()];
  }

  /** Returns the services whose address does not lead to all instances. */
  failing(): string[] {
    const isBroken = this.#options.balancer.status.problem || this.#shared.length > 0;
    return [...(isBroken ? this.#services : this.#leftOut).keys()].map(decodeURIComponent);
  }

  /** Empty while no service has an address. */
  #balancing(): readonly ComponentStatus[] {
    const { problem } = this.#options.balancer.status;
    if (this.#offered.length === 0 && !(problem && this.#options.publicAddresses?.entries.size)) return [];
    const [shared] = this.#shared;
    const leftOut = [...this.#leftOut].flatMap(([service, nodes]) =>
      nodes.map((node) => ({ service: decodeURIComponent(service), node })),
    );
    const code = "service-addresses-failing";
    const problems: Problem[] = [];
    if (problem) problems.push({ code, facts: { kind: "kernel", ...faultOfMessage(problem) } });
    else if (shared) problems.push({ code, facts: { ...shared, kind: "shared" } });
    else if (leftOut.length > 0) problems.push({ code, facts: { kind: "leftOut", leftOut } });
    const ok = `${count(this.#services.size, "service")} in ${this.#ranges.join(" and ")}`;
    return [statusRow(serviceRangesName, problems, { ok })];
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

  #updateAll(): void {
    for (const service of this.#known.keys()) this.#update(service);
  }

  #update(service: string): void {
    const { item, targets } = this.#known.get(service) ?? {};
    this.#leftOut.delete(service);
    if (!item || !targets) {
      this.#services.delete(service);
      this.#published.delete(service);
      if (targets?.size === 0) this.#known.delete(service);
      return;
    }
    // Every node must assign the slots in the same order.
    const sorted = this.#withOwn(item, targets).toSorted((a, b) => (a.key < b.key ? -1 : 1));
    const reached = sorted.map((target) => {
      const lost = this.#options.unreachable.addressesOf(nodeOf(target));
      return { ...target, addresses: target.addresses.filter((ip) => !lost.includes(ip)) };
    });
    const leftOut = new Set(reached.filter((target) => target.addresses.length === 0).map(nodeOf));
    if (leftOut.size > 0) this.#leftOut.set(service, [...leftOut]);
    const { own, published } = planService(item, reached, this.#reach, this.#options.node.zone);
    // The balancer recognises an unchanged service by its object.
    if (!isDeepStrictEqual(own, this.#services.get(service))) this.#services.set(service, own);
    if (!isDeepStrictEqual(published, this.#published.get(service))) this.#published.set(service, published);
  }

  /** Without a server, the view no longer follows this node's instances. */
  #withOwn({ name, prefersZone }: BalancedServiceItem, targets: KnownService["targets"]): PlacedTarget[] {
    const { own, node } = this.#options;
    const instances = own.instances(name.toLowerCase());
    if (!instances) return [...targets.values()];
    const local = instances
      .flatMap((instance) => healthyInstance(instance) ?? [])
      .map(({ id, node: _node, ...target }) => {
        const key = ["instance", name, node.name, id].map(encodeURIComponent).join("/");
        return { key, ...target, ...(prefersZone && { zone: node.zone }) };
      });
    return [...targets.values().filter((target) => nodeOf(target) !== node.name), ...local];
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
    const guarded = this.#guarded.of(self);
    const entries = this.#options.publicAddresses?.entries ?? new Map();
    const isRemote = (target: ServiceTarget) => nodeOf(target).toLowerCase() !== self.name.toLowerCase();
    const isDivided = this.#reach.hasBorders && this.#services.values().some(({ byNetwork }) => byNetwork);
    balancer.set({
      ranges: this.#ranges,
      pools: networks.flatMap(({ pools }) => pools),
      fabric: self.fabric ?? [],
      guarded: networks.flatMap(({ name, pools }) => (guarded.has(name) ? pools : [])),
      ...(entries.size > 0 && { hasPublic: true }),
      ...(isDivided && { clients: networks.map(({ name, pools }) => ({ name, pools })) }),
      services: this.#public.add(this.#services, this.#published, entries, isRemote),
    });
  }
}

function nodeOf({ key }: ServiceTarget): string {
  return decodeURIComponent(key.split("/")[2] ?? "");
}
