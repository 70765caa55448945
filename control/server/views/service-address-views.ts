/**
 * The views `service-addresses`, which every node balances by, and `service-address/<name>`, which DNS answers from.
 * The first has one item per service and per instance, so that a health change sends one small item to each agent,
 * whatever the size of the service. Only services whose topic changed are read again.
 */
import { familyOf } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { balancedService, type RegistryReads } from "../../../registry/index.ts";
import {
  type BalancedInstanceItem,
  type BalancedServiceItem,
  serviceAddressesView,
  serviceAddressView,
  serviceRangesItem,
} from "../../view-items.ts";
import { RefreshPace } from "./refresh-pace.ts";
import type { Items } from "./service-items.ts";
import type { ViewFeed, ViewSink, ViewSource } from "./view-source.ts";

const topicPrefix = "service:";

interface OpenView {
  refresh(names: ReadonlySet<string>): void;
}

export function serviceAddressViewSources(registry: RegistryReads, clock: Clock): readonly ViewSource[] {
  const open = new Set<OpenView>();
  const dirty = new Set<string>();
  const pace = new RefreshPace(clock, () => {
    const names = new Set(dirty);
    dirty.clear();
    for (const view of open) view.refresh(names);
  });
  registry.onChange(({ topics }) => {
    if (open.size === 0) return;
    for (const topic of topics) if (topic.startsWith(topicPrefix)) dirty.add(topic.slice(topicPrefix.length));
    if (dirty.size > 0) pace.schedule();
  });

  function follow(view: OpenView): ViewFeed {
    open.add(view);
    return {
      caughtUp: async (revision, signal) => {
        await registry.applied(revision, signal);
        if (dirty.size > 0) await pace.settled();
      },
      close: () => open.delete(view),
    };
  }

  return [
    {
      prefix: serviceAddressesView,
      open: async (_rest, sink) => follow(new AllServices(registry, sink)),
    },
    {
      prefix: serviceAddressView,
      open: async (rest, sink) => {
        const name = rest.toLowerCase();
        const refresh = (names: ReadonlySet<string>) => {
          if (names.has(name)) sink.load(registry.index, addressItem(registry, name));
        };
        refresh(new Set([name]));
        return follow({ refresh });
      },
    },
  ];
}

/** Only in families in which the service has instances: a client would otherwise try the other one first. */
function addressItem(registry: RegistryReads, name: string): Items {
  const service = balancedService(registry.service(name));
  const own = registry.serviceAddresses(name).filter((ip) => service?.families.includes(familyOf(ip)));
  return own.length === 0 ? new Map() : new Map([["addresses", JSON.stringify(own)]]);
}

class AllServices implements OpenView {
  readonly #registry: RegistryReads;
  readonly #sink: ViewSink;
  /** By service. */
  readonly #items = new Map<string, Items>();

  constructor(registry: RegistryReads, sink: ViewSink) {
    this.#registry = registry;
    this.#sink = sink;
    for (const name of registry.addressedServices()) this.#read(name);
    const services = [...this.#items.values()].flatMap((each) => [...each]);
    sink.load(registry.index, new Map([...this.#ranges(), ...services]));
  }

  refresh(names: ReadonlySet<string>): void {
    const puts = new Map<string, string>();
    const deletes = new Set<string>();
    for (const name of names) {
      for (const key of this.#items.get(name)?.keys() ?? []) deletes.add(key);
      for (const [key, json] of this.#read(name)) {
        deletes.delete(key);
        puts.set(key, json);
      }
    }
    const ranges = this.#ranges();
    for (const [key, json] of ranges) puts.set(key, json);
    if (ranges.size === 0) deletes.add(serviceRangesItem);
    this.#sink.change(this.#registry.index, puts, [...deletes]);
  }

  /** Nodes need the ranges only while a service has an address. */
  #ranges(): Items {
    return this.#items.size === 0
      ? new Map()
      : new Map([[serviceRangesItem, JSON.stringify(this.#registry.serviceRanges)]]);
  }

  #read(name: string): Items {
    const own = this.#registry.serviceAddresses(name);
    const service = own.length === 0 ? undefined : balancedService(this.#registry.service(name));
    if (!service) {
      this.#items.delete(name);
      return new Map();
    }
    const key = encodeURIComponent(name);
    const item: BalancedServiceItem = {
      name,
      addresses: own,
      isSticky: service.isSticky,
      ...(service.prefersZone && { prefersZone: true }),
      ...(service.askedAt && { askedAt: service.askedAt }),
      publicAt: service.publicAt,
    };
    const items = new Map([[`service/${key}`, JSON.stringify(item)]]);
    for (const { node, id, addresses, further, ports, weight, zone } of service.instances) {
      const instance: BalancedInstanceItem = {
        addresses,
        ...(further && { further }),
        ports,
        weight,
        ...(zone !== undefined && { zone }),
      };
      items.set(
        `instance/${key}/${encodeURIComponent(node)}/${encodeURIComponent(id)}`,
        JSON.stringify(instance),
      );
    }
    this.#items.set(name, items);
    return items;
  }
}
