/**
 * The node's own containers and services, for the time in which the servers cannot publish them.
 * They then replace this node's items in the views, so that DNS and
 * service addresses follow every local change.
 *
 * Always holds: while the servers have the node's records, the views apply unchanged. The own records apply from the loss of
 * the server or its store until a server has stored them again, and the views have had time to show that.
 *
 * Cost: none while a server is connected; otherwise one pass over the node's records per change, at the next lookup.
 */
import { familyOf, type Ip, isIp, parseIp } from "../../../base/addr/index.ts";
import type { Clock, Timer } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import {
  type BalancedServiceItem,
  type ControlClient,
  instanceItemKey,
  type NodeViewItem,
  type QueryViewItem,
  type RegistrationSource,
  reverseItem,
  type ServiceViewItem,
  serviceAddressView,
} from "../../../control/index.ts";
import {
  balancedService,
  type NodeRecord,
  parseContainerService,
  serverService,
  worstStatus,
} from "../../../registry/index.ts";
import type { ViewItems } from "../../process/view-answers.ts";

/** Time for the views to bring back the records that a server has just stored. */
export const ownRecordsStayMs = 2000;

export interface OwnRecordsOptions {
  readonly client: Pick<ControlClient, "flushRegistrations"> & {
    readonly state: Contact;
    onState(listener: () => void): () => void;
  };
  readonly source: Pick<RegistrationSource, "registrations" | "onChange">;
  /** Returns the node's entry of the catalog; undefined if the node has never joined. */
  readonly node: () => NodeRecord | undefined;
  /** Returns the last known item of a service that has an address of its own. */
  readonly balanced: (service: string) => BalancedServiceItem | undefined;
  readonly clock: Clock;
}

type Contact = Pick<ControlClient["state"], "connected" | "storeSilentMs">;

interface Snapshot {
  readonly node: NodeViewItem;
  /** By the service's name in lower case. */
  readonly byName: ReadonlyMap<string, readonly ServiceViewItem[]>;
}

export class OwnRecords {
  readonly #options: OwnRecordsOptions;
  readonly #listeners = new Listeners();
  readonly #stops: readonly (() => void)[];
  #isInForce = true;
  /** Identifies the running hand-over; undefined while the node is cut off. */
  #handOver: { timer?: Timer } | undefined;
  #snapshot: Snapshot | undefined;

  constructor(options: OwnRecordsOptions) {
    const { client, source } = options;
    this.#options = options;
    this.#stops = [
      client.onState(() => this.#follow(client.state)),
      source.onChange(() => this.#isInForce && this.#changed()),
    ];
    this.#follow(client.state);
  }

  /** Returns the node's instances of the service in any state, or undefined while the views apply. */
  instances(service: string): readonly ServiceViewItem[] | undefined {
    // The servers list themselves.
    if (service === serverService) return undefined;
    const snapshot = this.#current();
    return snapshot && (snapshot.byName.get(service) ?? []);
  }

  /** Returns true if the own records apply, and a container of any network has this name. */
  hasContainer(name: string): boolean {
    return (
      this.#current()
        ?.byName.keys()
        .some((each) => parseContainerService(each)?.name === name) ?? false
    );
  }

  /** Returns the items of a view, with this node's replaced by the current ones. */
  apply(view: string, items: ViewItems): ViewItems {
    const snapshot = this.#current();
    if (!snapshot) return items;
    const slash = view.indexOf("/");
    const kind = view.slice(0, slash + 1);
    const name = view.slice(slash + 1);
    const own = `${encodeURIComponent(snapshot.node.node.name)}/`;
    const without = (prefix: string) => [...items].filter(([key]) => !key.startsWith(prefix));
    if (kind === "service/") {
      const instances = this.instances(name);
      return instances ? new Map([...without(own), ...instances.map(withKey)]) : items;
    }
    if (kind === "node/")
      return name === snapshot.node.node.name.toLowerCase() ? new Map([["node", snapshot.node]]) : items;
    if (kind === "reverse/") return new Map([...without(`service/${own}`), ...reverseItems(snapshot, name)]);
    if (kind === serviceAddressView) return items.size > 0 ? items : this.#addressItems(name);
    const query = kind === "query/" ? (items.get("query") as QueryViewItem | undefined) : undefined;
    const instances = query?.datacenter === undefined && this.instances(query?.service.toLowerCase() ?? "");
    if (!query || !instances) return items;
    // Only a server can run the query, so its result follows the instances that it has, and gets no further ones.
    const kept = instances.filter(
      (item) => items.has(instanceItemKey(item)) && worstStatus(item.checks) !== "critical",
    );
    return new Map([...without(own), ...kept.map(withKey)]);
  }

  /** Notifies the listener when the results may have changed. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener);
  }

  close(): void {
    for (const stop of this.#stops) stop();
    this.#handOver?.timer?.cancel();
    this.#handOver = undefined;
  }

  #follow({ connected, storeSilentMs }: Contact): void {
    if (connected && storeSilentMs === undefined) {
      if (!this.#handOver) detach("hand the node's records over to the views", this.#handOverToViews());
      return;
    }
    this.#handOver?.timer?.cancel();
    this.#handOver = undefined;
    this.#setInForce(true);
  }

  /** Records that a server refuses end too, so that this node answers as all others do. */
  async #handOverToViews(): Promise<void> {
    const { client, clock } = this.#options;
    const handOver: { timer?: Timer } = {};
    this.#handOver = handOver;
    await client.flushRegistrations().catch(() => undefined);
    if (this.#handOver === handOver)
      handOver.timer = clock.setTimer(ownRecordsStayMs, () => this.#setInForce(false));
  }

  #setInForce(isInForce: boolean): void {
    if (isInForce === this.#isInForce) return;
    this.#isInForce = isInForce;
    this.#changed();
  }

  #changed(): void {
    this.#snapshot = undefined;
    this.#listeners.notify();
  }

  #current(): Snapshot | undefined {
    const node = this.#isInForce ? this.#options.node() : undefined;
    if (!node) return undefined;
    if (this.#snapshot?.node.node === node) return this.#snapshot;
    const { services, checks } = this.#options.source.registrations();
    const byService = Map.groupBy(checks, ({ serviceId }) => serviceId);
    const ofNode = byService.get("") ?? [];
    const items = services.map((service) => ({
      node,
      service,
      checks: [...ofNode, ...(byService.get(service.id) ?? [])],
    }));
    this.#snapshot = {
      node: { node, checks: ofNode },
      byName: Map.groupBy(items, ({ service }) => service.name.toLowerCase()),
    };
    return this.#snapshot;
  }

  #addressItems(service: string): ViewItems {
    const { families = [] } = balancedService(this.instances(service) ?? []) ?? {};
    const addresses =
      this.#options.balanced(service)?.addresses.filter((ip) => families.includes(familyOf(ip))) ?? [];
    return new Map(addresses.length > 0 ? [["addresses", addresses]] : []);
  }
}

function withKey(item: ServiceViewItem): readonly [string, ServiceViewItem] {
  return [instanceItemKey(item), item];
}

function reverseItems({ byName }: Snapshot, ip: string): (readonly [string, unknown])[] {
  const isAt = ({ service: { address } }: ServiceViewItem) =>
    isIp(address) && parseIp(address) === (ip as Ip);
  return [...byName.values()]
    .flat()
    .filter(isAt)
    .flatMap((instance) => {
      const entry = reverseItem(instance);
      return entry ? [entry] : [];
    });
}
