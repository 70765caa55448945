/**
 * Serves the sessions of tenants' nodes. A server loads it when the first such node joins.
 *
 * Each tenant has a hub of its own, whose views are filtered copies of the server's. A change reaches the copy in the same
 * turn, so the copy has caught up whenever the original has.
 *
 * Cost: one copy of each view per tenant that subscribes to it, whatever the number of its nodes.
 */
import type { Clock } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { MachineView, Tenancy } from "../../../base/tenancy/index.ts";
import { parseJson } from "../../../base/text/index.ts";
import { ipamKeys, type NetworkRecord } from "../../../ipam/index.ts";
import type { NodeRecord, RegistryReads } from "../../../registry/index.ts";
import { PrefixMirror, type Store } from "../../../store/index.ts";
import type { ControlServerLimits } from "../../limits.ts";
import type { HelloNode } from "../session/read-hello.ts";
import type { Confinement } from "../session/session.ts";
import { ViewHub } from "../views/view-hub.ts";
import type { ViewFeed, ViewSink } from "../views/view-source.ts";
import { assertOwnAddresses } from "./own-addresses.ts";
import { ownRegistrations } from "./own-registrations.ts";
import { visibleItem } from "./visible-items.ts";

/** The part of a server's open views that the nodes of one tenant may use. */
const viewsShare = 0.25;

export interface TenantNodesOptions {
  readonly hub: ViewHub;
  readonly registry: RegistryReads;
  readonly store: Store;
  readonly clock: Clock;
  readonly limits: ControlServerLimits;
}

export class TenantNodes {
  readonly #options: TenantNodesOptions;
  readonly #networks: PrefixMirror;
  readonly #hubs = new Map<string, ViewHub>();
  /** One per open copy: filters the whole view again. */
  readonly #reloads = new Set<() => void>();
  readonly #stopListening: () => void;
  #tenancy: Tenancy;

  /** @throws STORE_UNAVAILABLE */
  static async open(options: TenantNodesOptions): Promise<TenantNodes> {
    let nodes: TenantNodes | undefined;
    const changed = () => {
      if (nodes) nodes.#refresh();
    };
    const networks = await PrefixMirror.open(options.store, ipamKeys.networks, options.clock, changed);
    nodes = new TenantNodes(options, networks);
    return nodes;
  }

  private constructor(options: TenantNodesOptions, networks: PrefixMirror) {
    const { registry } = options;
    this.#options = options;
    this.#networks = networks;
    this.#tenancy = this.#readTenancy();
    let { tenants } = registry.acl;
    this.#stopListening = registry.onChange(() => {
      if (registry.acl.tenants === tenants) return;
      tenants = registry.acl.tenants;
      this.#refresh();
    });
  }

  /** @throws CONTROL_INVALID_NODE if the node reports an address or the VXLAN MAC address of another owner's node */
  confinementOf(agent: HelloNode, tenant: string): Confinement {
    const { hub, registry, clock, limits } = this.#options;
    const { name, vtepMac } = agent;
    assertOwnAddresses(agent, registry);
    const isRival = ({ name: other, fabric }: NodeRecord) =>
      other !== name && fabric?.vtepMac === vtepMac && fabric.tenant !== tenant;
    if (registry.nodes().some(isRival))
      throw new FabricError(
        "CONTROL_INVALID_NODE",
        `join node "${name}": a node of another owner has its VXLAN MAC address`,
        {
          fix: "if this machine is a copy, empty its data directory and join with a new token",
        },
      );
    let own = this.#hubs.get(tenant);
    if (!own) {
      const sources = hub.prefixes.map((prefix) => ({
        prefix,
        open: (rest: string, sink: ViewSink) => this.#copy(tenant, [prefix, rest], sink),
      }));
      own = new ViewHub(sources, clock, {
        ...limits,
        viewsOpenMax: Math.ceil(limits.viewsOpenMax * viewsShare),
      });
      this.#hubs.set(tenant, own);
    }
    return {
      hub: own,
      admit: (sync) => ownRegistrations(new MachineView(tenant, this.#tenancy), sync),
    };
  }

  close(): void {
    this.#stopListening();
    this.#networks.close();
    for (const hub of this.#hubs.values()) hub.close();
  }

  async #copy(tenant: string, name: readonly [string, string], sink: ViewSink): Promise<ViewFeed> {
    const { hub } = this.#options;
    const { view, feed } = await hub.acquire(name.join(""));
    const visible = (items: ReadonlyMap<string, string>) => {
      const scope = new MachineView(tenant, this.#tenancy);
      const shown = new Map<string, string>();
      for (const [key, json] of items) {
        try {
          const item = visibleItem(scope, name, key, json);
          if (item !== undefined) shown.set(key, item);
        } catch {
          // A damaged record has no known owner. It must not stop the original view.
        }
      }
      return shown;
    };
    const filtered = (puts: ReadonlyMap<string, string>, deletes: readonly string[]) => {
      const shown = visible(puts);
      return { puts: shown, deletes: [...deletes, ...puts.keys().filter((key) => !shown.has(key))] };
    };
    const copy: ViewSink = {
      load: (revision, items) => sink.load(revision, filtered(items, []).puts),
      change(revision, puts, deletes) {
        const delta = filtered(puts, deletes);
        sink.change(revision, delta.puts, delta.deletes);
      },
    };
    const reload = () => view.addCopy(copy);
    reload();
    this.#reloads.add(reload);
    return {
      caughtUp: (revision, signal) => feed.caughtUp(revision, signal),
      close: () => {
        this.#reloads.delete(reload);
        view.removeCopy(copy);
        hub.release(view.name);
      },
    };
  }

  #refresh(): void {
    this.#tenancy = this.#readTenancy();
    for (const reload of this.#reloads) reload();
  }

  #readTenancy(): Tenancy {
    const networks = this.#networks.records
      .values()
      .map((text) => parseJson(text) as NetworkRecord | undefined);
    return new Tenancy(
      this.#options.registry.acl.tenants,
      networks.flatMap((network) => (Array.isArray(network?.pools) ? [network] : [])),
    );
  }
}
