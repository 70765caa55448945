/**
 * The catalog on an agent, as DNS reads it. There is one view per name. The first query for a name opens the view, and
 * the server pushes all later changes, so that later answers come from memory. Names without recent queries are
 * released, the longest unused first when there are too many. A release is announced like a change, because cached
 * responses must not outlive their view.
 *
 * Content from an earlier run is used only without a server. With one, the response waits for the server's content. Without
 * one, the node's own records replace its items, and answer for the names that have no view yet.
 */

import { type Ip, isIp, parseIp } from "../../../base/addr/index.ts";
import { type Clock, every, type Timer } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import { formatDuration } from "../../../base/text/index.ts";
import {
  datacenterViews,
  type KeyViewItem,
  type LinkSummary,
  type NodeListItem,
  overflowKey,
  type QueryViewItem,
  type RemoteViewItem,
  type ReverseViewItem,
  type ServiceViewItem,
  serviceAddressView,
  type ViewHandle,
} from "../../../control/index.ts";
import {
  CatalogAge,
  type CatalogChange,
  type CatalogReader,
  type KeyTree,
  type MaybePromise,
  type NameHolder,
  type NodeAnswer,
  type QueryAnswer,
  type ReverseTarget,
  type ServerContact,
  type ServiceInstance,
} from "../../../dns/index.ts";
import {
  addedNameTag,
  balancedAsMeta,
  containerNameKind,
  containerServiceName,
  parseContainerService,
  peerGroupOf,
  primaryNameTag,
  projectMeta,
  taskNameTag,
} from "../../../registry/index.ts";
import { instancesOf, isUpAndSynced, nodeOf } from "../../process/view-answers.ts";
import { startingName } from "../containers/starting-containers.ts";
import type { OwnRecords } from "../own-records/own-records.ts";
import { FederatedViews } from "./federated-views.ts";
import type { UnreachableAddresses } from "./hooks.ts";
import type { LostNames } from "./lost-names.ts";

/** The part of the control client that this module uses. */
export interface ViewOpener extends ServerContact {
  /** The additional time for the answer of a distant server. */
  readonly allowanceMs?: number;
  subscribe(view: string): ViewHandle;
}

export const viewCatalogLimits = {
  /** Names that a node's DNS keeps up to date. */
  viewsMax: 4096,
  /** A name without queries for this time is released. */
  idleMs: 600_000,
  /** Time that DNS waits for a new name; then SERVFAIL. */
  firstAnswerMs: 2000,
  /** Maximum further time for a distant server. Resolvers give up after 5 s. */
  distantAnswerMs: 2500,
  /** After this time without a server, answers are marked as possibly out of date. */
  staleAfterMs: 5000,
};

export type ViewCatalogLimits = Readonly<typeof viewCatalogLimits>;

interface ViewCatalogOptions {
  readonly limits?: Partial<ViewCatalogLimits>;
  /** Follows the links of this datacenter too. */
  readonly isFederated?: boolean;
  /** Marks the instances at addresses that this node cannot reach. */
  readonly unreachable?: UnreachableAddresses | undefined;
  /** Learns the outcome of each lookup of a service or a container. */
  readonly lookups?: Pick<LostNames, "found" | "missed">;
  readonly own?: Pick<OwnRecords, "apply" | "hasContainer" | "onChange">;
  /** While it is true, no server has been asked yet. A new name gets its whole `firstAnswerMs` afterwards. */
  readonly isStarting?: () => boolean;
}

interface OpenView {
  readonly handle: ViewHandle;
  readonly change: CatalogChange;
  usedAtMs: number;
}

export class ViewCatalog implements CatalogReader {
  readonly #opener: ViewOpener;
  readonly #clock: Clock;
  readonly #datacenter: string;
  readonly #limits: ViewCatalogLimits;
  /** In order of the last query, the oldest first. */
  readonly #views = new Map<string, OpenView>();
  readonly #listeners = new Listeners<[change: CatalogChange]>();
  readonly #age: CatalogAge;
  readonly #links: FederatedViews | undefined;
  readonly #unreachableAt: ((node: string) => readonly Ip[]) | undefined;
  readonly #lookups: ViewCatalogOptions["lookups"];
  readonly #isStarting: ViewCatalogOptions["isStarting"];
  readonly #own: ViewCatalogOptions["own"];
  #sweep: Timer | undefined;

  constructor(opener: ViewOpener, clock: Clock, datacenter: string, options: ViewCatalogOptions = {}) {
    const { limits, isFederated, unreachable } = options;
    this.#opener = opener;
    this.#lookups = options.lookups;
    this.#isStarting = options.isStarting;
    this.#clock = clock;
    this.#datacenter = datacenter.toLowerCase();
    this.#limits = { ...viewCatalogLimits, ...limits };
    this.#age = new CatalogAge(opener, clock, this.#limits.staleAfterMs, {
      hasOlder: (ageMs) => this.#views.values().some(({ handle }) => handle.ready && handle.ageMs() >= ageMs),
      onTurn: () => this.announce({ kind: "all" }),
    });
    this.#links = isFederated
      ? new FederatedViews({
          list: opener.subscribe(datacenterViews.list),
          clock,
          read: (view, change, read) => this.#read(view, change, read),
          announce: (change) => this.announce(change),
        })
      : undefined;
    this.#unreachableAt = unreachable && ((node) => unreachable.addressesOf(node));
    unreachable?.onChange(() => this.announce({ kind: "all" }));
    this.#own = options.own;
    this.#own?.onChange(() => this.announce({ kind: "all" }));
    this.#armSweep();
  }

  get federation(): CatalogReader["federation"] {
    return this.#links?.catalog;
  }

  links(): readonly LinkSummary[] {
    return this.#links?.summaries() ?? [];
  }

  get size(): number {
    return this.#views.size;
  }

  service(name: string): MaybePromise<readonly ServiceInstance[] | undefined> {
    return this.#read(`service/${name}`, { kind: "service", name }, (items) => {
      this.#noteLookup(name, items.size > 0);
      return items.size === 0 ? undefined : instancesOf(items, this.#unreachableAt);
    });
  }

  node(name: string): MaybePromise<NodeAnswer | undefined> {
    return this.#read(`node/${name}`, { kind: "node", name }, nodeOf);
  }

  query(name: string): MaybePromise<QueryAnswer | undefined> {
    return this.#read(`query/${name}`, { kind: "query", name }, (items) => {
      const item = items.get("query") as QueryViewItem | undefined;
      const found = new Map([...items].filter(([key]) => key !== "query"));
      return item && { ...item, instances: instancesOf(found, this.#unreachableAt) };
    });
  }

  serviceAddresses(name: string): MaybePromise<readonly Ip[]> {
    return this.#read(`${serviceAddressView}${name}`, { kind: "service-address", name }, (items) =>
      [...items.values()].flatMap((item) => item as readonly Ip[]),
    );
  }

  nodes(): MaybePromise<readonly NodeAnswer[]> {
    return this.#read("nodes", { kind: "nodes" }, (items) =>
      [...items].map(([name, item]) => {
        const { up, addresses, tenant } = item as NodeListItem;
        return { name, up, addresses, meta: {}, ...(tenant && { tenant }) };
      }),
    );
  }

  container(
    name: string,
    network: string,
    _datacenter: string,
    project?: string,
  ): MaybePromise<readonly Ip[]> {
    const serviceName = containerServiceName(name, network);
    return this.#read(`service/${serviceName}`, { kind: "container", name, network }, (items) => {
      const all = [...items.values()] as ServiceViewItem[];
      const own = project ? all.filter(({ service }) => service.meta[projectMeta] === project) : [];
      const isPlain = ({ service }: ServiceViewItem) =>
        !service.meta[projectMeta] && !service.tags.includes(taskNameTag);
      const runs = ({ service }: ServiceViewItem) => service.address !== "";
      // A claim keeps the name from other projects, but not from a container of `docker run`.
      const chosen = own.length === 0 ? all : own.some(runs) ? own : all.filter(isPlain);
      const exists = chosen.some(runs);
      // Under the short name, the lookups of the other project would end the report.
      if (!exists && all.some(runs))
        this.#lookups?.missed(containerServiceName(`${project}-${name}`.toLowerCase(), network), true);
      else this.#noteLookup(serviceName, exists);
      return addressesOf(chosen);
    });
  }

  /** Returns the containers with this name, as far as they are known. @param node the name of this node */
  holders(name: string, network: string, node: string): MaybePromise<readonly NameHolder[]> {
    return this.#knownContainers(name, network, (all) =>
      all.map((item) => ({
        id: shortIdIn(item.service.id),
        isOwnName: item.service.tags.includes(primaryNameTag),
        isAdded: item.service.tags.includes(addedNameTag),
        isLocal: item.node.name === node,
        isUp: isUpAndSynced(item),
        project: item.service.meta[projectMeta],
        address: item.service.address,
        isClaim: item.service.address === "",
        isTask: item.service.tags.includes(taskNameTag),
        balancedAs: item.service.meta[balancedAsMeta],
      })),
    );
  }

  /** Returns the addresses of the containers whose names are on their way. Without a server, none can arrive. */
  starting(network: string): MaybePromise<readonly Ip[]> {
    return this.#isCurrent ? this.#knownContainers(startingName, network, addressesOf) : [];
  }

  reverse(ip: Ip): MaybePromise<readonly ReverseTarget[]> {
    const datacenter = this.#datacenter;
    return this.#read(`reverse/${ip}`, { kind: "reverse", ip }, (items) =>
      [...items].map(([key, item]) => {
        const owner = item as ReverseViewItem;
        const { kind, name } = owner;
        if (owner.kind !== "container") return { kind, name, datacenter };
        const id = shortIdIn(decodeURIComponent(key.slice(key.lastIndexOf("/") + 1)));
        return { kind, name: name.replace(/\.docker$/, ""), id, node: owner.node, datacenter };
      }),
    );
  }

  /** Opens the views of an earlier run, as if they had just been queried. */
  warm(views: readonly string[]): void {
    for (const view of views) {
      const change = changeOf(view);
      if (change && this.#views.size < this.#limits.viewsMax) this.#use(view, change);
    }
  }

  keys(path: string): MaybePromise<KeyTree> {
    return this.#read(`keys/${path}`, { kind: "keys", path }, (items) => {
      const complete = !items.has(overflowKey);
      const values = [...items].map(([key, item]) => [key, (item as KeyViewItem).value] as const);
      return { values: new Map(complete ? values : []), complete };
    });
  }

  ageMs(source: string): number | undefined {
    const [kind, network = "", name = ""] = source.split("/");
    const view = kind === "container" ? `service/${containerServiceName(name, network)}` : source;
    const handle = this.#views.get(view)?.handle;
    if (!handle?.ready) return undefined;
    const link = kind === "remote" ? handle.items.get(datacenterViews.linkItem) : undefined;
    const { staleSinceMs } = (link ?? {}) as RemoteViewItem;
    return staleSinceMs === undefined ? handle.ageMs() : this.#clock.wallMs() - staleSinceMs;
  }

  datacenters(): readonly string[] {
    return [this.#datacenter];
  }

  staleSinceMs(): number | undefined {
    return this.#age.sinceMs;
  }

  onChange(listener: (change: CatalogChange) => void): () => void {
    return this.#listeners.add(listener);
  }

  /** Notifies the listeners, also of a change that is not in one of these views. */
  announce(change: CatalogChange): void {
    this.#listeners.notify(change);
  }

  close(): void {
    this.#sweep?.cancel();
    this.#age.close();
    this.#links?.close();
    for (const { handle } of this.#views.values()) handle.close();
    this.#views.clear();
    this.#listeners.clear();
  }

  get #isCurrent(): boolean {
    const { connected, storeSilentMs } = this.#opener.state;
    return connected && storeSilentMs === undefined;
  }

  /** Reads containers for an answer that can do without them, so it neither fails nor waits for a lost server. */
  #knownContainers<T>(
    name: string,
    network: string,
    read: (all: readonly ServiceViewItem[]) => readonly T[],
  ): MaybePromise<readonly T[]> {
    const view = `service/${containerServiceName(name, network)}`;
    const change = { kind: "container", name, network } as const;
    const readItems = (items: ReadonlyMap<string, unknown>) =>
      read(
        ([...items.values()] as ServiceViewItem[]).filter(
          ({ service }) => service.kind === containerNameKind,
        ),
      );
    if (!this.#isCurrent) {
      const { items } = this.#use(view, change);
      return readItems(this.#own?.apply(view, items) ?? items);
    }
    const found = this.#read(view, change, readItems);
    return found instanceof Promise ? found.catch(() => []) : found;
  }

  #read<T>(
    view: string,
    change: CatalogChange,
    read: (items: ReadonlyMap<string, unknown>) => T,
  ): MaybePromise<T> {
    const handle = this.#use(view, change);
    const { connected } = this.#opener.state;
    const items = () => this.#own?.apply(view, handle.items) ?? handle.items;
    if (handle.ready && (handle.confirmed || !connected)) {
      if (!handle.confirmed) this.#age.noteAge(handle.ageMs());
      return read(items());
    }
    if (!this.#isCurrent && this.#isOfLocalContainer(view, change)) return read(items());
    const isCutOff = !handle.ready && !connected && this.#age.sinceMs !== undefined;
    if (isCutOff && items().size > 0) return read(items());
    // A client in several networks looks into each, and must not wait on its way to the one that has the container.
    const isHopeless = isCutOff && change.kind === "container" && this.#own?.hasContainer(change.name);
    return (
      isHopeless ? Promise.reject(unavailable(view, "no server is connected")) : this.#firstContent(handle)
    ).then(
      () => read(items()),
      (error: unknown) => {
        if (!handle.ready && items().size > 0) return read(items());
        // A refused view stays empty, so the next query must ask the server again.
        if (!handle.ready && this.#views.get(view)?.handle === handle) this.#letGo(view);
        throw error;
      },
    );
  }

  /** Returns true for the address or the own name of a container of this node. For an alias, the next server may know further ones. */
  #isOfLocalContainer(view: string, { kind }: CatalogChange): boolean {
    const own = [...(this.#own?.apply(view, new Map()).values() ?? [])];
    if (kind === "reverse") return own.some((item) => (item as ReverseViewItem).kind === "container");
    return (
      kind === "container" &&
      own.some((item) => (item as ServiceViewItem).service.tags.includes(primaryNameTag))
    );
  }

  /** Instances that fail, or whose node is down, have problems of their own. A service that fails over needs none here. */
  #noteLookup(service: string, exists: boolean): void {
    if (exists) this.#lookups?.found(service);
    else if (this.federation?.lastPolicy(service) === undefined) this.#lookups?.missed(service);
  }

  /** Returns the view, opened if necessary, and marks it as the last used. */
  #use(view: string, change: CatalogChange): ViewHandle {
    const open = this.#views.get(view) ?? this.#open(view, change);
    open.usedAtMs = this.#clock.monotonicMs();
    this.#views.delete(view);
    this.#views.set(view, open);
    return open.handle;
  }

  #open(view: string, content: CatalogChange): OpenView {
    if (this.#views.size >= this.#limits.viewsMax) {
      const [oldest] = this.#views.keys();
      if (oldest !== undefined) this.#letGo(oldest);
    }
    const handle = this.#opener.subscribe(view);
    const change =
      content.kind === "service" ? { ...content, instances: () => instancesOf(handle.items) } : content;
    handle.onChange(() => this.announce(change));
    return { handle, change: content, usedAtMs: 0 };
  }

  async #firstContent(handle: ViewHandle): Promise<void> {
    const giveUp = new AbortController();
    const { allowanceMs = 0, state } = this.#opener;
    const distantMs = state.connected ? Math.min(allowanceMs, this.#limits.distantAnswerMs) : 0;
    const firstAnswerMs = this.#limits.firstAnswerMs + distantMs;
    let beganInStart = this.#isStarting?.();
    const timer = every(firstAnswerMs, this.#clock, () => {
      if (beganInStart) {
        beganInStart = this.#isStarting?.();
        return;
      }
      giveUp.abort(unavailable(handle.view, `no server responded within ${formatDuration(firstAnswerMs)}`));
    });
    try {
      await (this.#opener.state.connected ? handle.whenConfirmed : handle.whenReady)(giveUp.signal);
    } catch (error) {
      if (!handle.ready) throw error;
    } finally {
      timer.cancel();
    }
  }

  #letGo(view: string): void {
    const open = this.#views.get(view);
    if (!open) return;
    this.#views.delete(view);
    open.handle.forget();
    this.announce(open.change);
  }

  #armSweep(): void {
    this.#sweep = this.#clock.setTimer(this.#limits.idleMs / 4, () => {
      const beforeMs = this.#clock.monotonicMs() - this.#limits.idleMs;
      for (const [view, { usedAtMs }] of [...this.#views]) {
        if (usedAtMs > beforeMs) break;
        this.#letGo(view);
      }
      this.#armSweep();
    });
  }
}

function addressesOf(containers: readonly ServiceViewItem[]): readonly Ip[] {
  return containers.flatMap(({ service, checks }) => {
    const named = service.kind === containerNameKind && isUpAndSynced({ checks });
    return named && isIp(service.address) ? [parseIp(service.address)] : [];
  });
}

/** The ID of a name's record is `container:SHORT-ID:ADDRESS:NAME`. */
function shortIdIn(recordId: string): string {
  return recordId.split(":")[1] ?? "";
}

function unavailable(view: string, why: string): FabricError {
  return new FabricError("DAEMON_NAME_UNAVAILABLE", `look up ${view}: ${why}; check \`heddle status\``);
}

/** Returns the change for a view that `warm` may open. */
function changeOf(view: string): CatalogChange | undefined {
  if (view === "nodes") return { kind: "nodes" };
  const slash = view.indexOf("/");
  const kind = view.slice(0, slash);
  const name = view.slice(slash + 1);
  if (kind === "node" || kind === "query" || kind === "service-address" || kind === "remote")
    return { kind, name };
  if (kind === "reverse" && isIp(name)) return { kind, ip: parseIp(name) };
  if (kind === "keys") return { kind, path: name };
  // The members of selectors are cached for the policies.
  if (kind !== "service" || peerGroupOf(name) !== undefined) return undefined;
  const container = parseContainerService(name);
  return container ? { kind: "container", ...container } : { kind, name };
}
