/**
 * The in-memory fake of Linux behind the same contract: namespaces, links, addresses, routes, rules,
 * neighbours, FDB entries, sysctls and nftables, with the refusals and side effects that a plan can meet. It
 * carries no packets, expires no entries, and does not generate IPv6 link-local addresses.
 */
import { type Family, familyOf, type Ip } from "../../../base/addr/index.ts";
import { type Clock, systemClock } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { familyOfRoute } from "../../../kernel/entries.ts";
import { EventFeed } from "../../../kernel/event-feed.ts";
import type {
  Address,
  FdbEntry,
  Kernel,
  KernelEvent,
  KernelTopic,
  Link,
  Neighbour,
  NetnsPath,
  PacketPort,
  Route,
  RoutePath,
  RouteQuery,
  Rule,
} from "../../../kernel/index.ts";
import type { KernelOperation } from "../../../kernel/operation.ts";
import type { ErrnoName } from "../../../kernel/refusal.ts";
import { deleteAddress, putAddress } from "./address-operations.ts";
import { changeLink, createLink, deleteLink, setUp } from "./link-operations.ts";
import { MemoryHost } from "./memory-host.ts";
import { type MemoryNamespace, viewOf } from "./namespace.ts";
import { deleteFdb, deleteNeighbour, putFdb, putNeighbour } from "./neighbour-operations.ts";
import { refuse, seekLink } from "./refuse.ts";
import { deleteRoute, deleteRule, putRoute, putRule, routePath } from "./route-operations.ts";
import { putSysctl, readSysctl } from "./sysctls.ts";

export interface MemoryKernelOptions {
  readonly clock?: Clock;
  /** Default true. */
  readonly hasIpv6?: boolean;
}

export class MemoryKernel implements Kernel {
  readonly #host: MemoryHost;
  readonly #ns: MemoryNamespace;
  readonly #clock: Clock;
  readonly #feeds = new Set<EventFeed>();

  /** A new host with loopback up; `inside("/proc/1/ns/net")` is its first namespace. */
  constructor(options: MemoryKernelOptions = {}, within?: { host: MemoryHost; namespace: MemoryNamespace }) {
    this.#clock = options.clock ?? systemClock;
    this.#host = within?.host ?? new MemoryHost(options.hasIpv6);
    this.#ns = within?.namespace ?? this.#host.add("/proc/1/ns/net");
    if (!within) this.#raiseLoopback();
  }

  #raiseLoopback(): void {
    const lo = this.#ns.linkNamed("lo");
    if (lo) setUp(lo, true);
    putAddress(this.#ns, { op: "address.put", link: "lo", ip: "127.0.0.1" as Ip, prefix: 8, scope: 254 });
    if (this.#ns.hasIpv6)
      putAddress(this.#ns, { op: "address.put", link: "lo", ip: "::1" as Ip, prefix: 128, scope: 254 });
  }

  get netnsId(): string {
    return this.#ns.id;
  }

  /** Creates a namespace with a loopback link that is down, like `ip netns add`. */
  addNetns(path: NetnsPath): MemoryKernel {
    return this.#kernelOf(this.#host.add(path));
  }

  removeNetns(path: NetnsPath): void {
    this.#host.remove(path);
  }

  /** Adds a network card to the host, up; returns its index. */
  addDevice(name: string, fields: Partial<Pick<Link, "mac" | "mtu" | "up">> = {}): number {
    const mac =
      fields.mac ?? (`02:00:00:00:00:${(this.#ns.links.size + 16).toString(16)}` as Link["mac"] & {});
    const detail = { kind: "other", type: "device" } as const;
    const link = this.#ns.addLink({ name, mac, mtu: fields.mtu ?? 1500, up: fields.up ?? true, detail });
    this.#ns.changedLink("link", link.index);
    return link.index;
  }

  /** Makes the n-th next operation (1 = the next one), in any namespace, fail with the errno. */
  failAt(nth: number, errno: ErrnoName = "ENOMEM"): void {
    this.#host.failAt(nth, errno);
  }

  /** Operations applied so far in all namespaces, failed ones included. */
  get applied(): number {
    return this.#host.applied;
  }

  /** Reports an overrun to every subscriber of this namespace. */
  overrun(): void {
    for (const feed of this.#ns.feeds) feed.overrun();
  }

  async links(): Promise<readonly Link[]> {
    return [...this.#ns.links.values()].map(viewOf);
  }

  async link(ref: string | number): Promise<Link | undefined> {
    const link = typeof ref === "string" ? this.#ns.linkNamed(ref) : this.#ns.links.get(ref);
    return link && viewOf(link);
  }

  async addresses(linkIndex?: number): Promise<readonly Address[]> {
    return rowsOn(this.#ns.addresses, linkIndex);
  }

  async routes(query: RouteQuery = {}): Promise<readonly Route[]> {
    const { protocol, table, family, linkIndex } = query;
    return [...this.#ns.routes.values()].filter(
      (entry) =>
        (protocol === undefined || entry.protocol === protocol) &&
        (linkIndex === undefined || entry.linkIndex === linkIndex) &&
        (table === undefined || entry.table === table) &&
        (family === undefined || familyOfRoute(entry) === family),
    );
  }

  async rules(family: Family): Promise<readonly Rule[]> {
    const rules = [...this.#ns.rules.values()].filter((rule) => rule.family === family);
    return rules.sort((a, b) => a.priority - b.priority);
  }

  async neighbours(linkIndex?: number): Promise<readonly Neighbour[]> {
    return rowsOn(this.#ns.neighbours, linkIndex);
  }

  async fdb(linkIndex: number): Promise<readonly FdbEntry[]> {
    return rowsOn(this.#ns.fdb, linkIndex);
  }

  async routeTo(destination: Ip): Promise<RoutePath> {
    return routePath(this.#ns, destination);
  }

  async apply(operations: readonly KernelOperation[]): Promise<readonly (FabricError | undefined)[]> {
    return operations.map((operation) => {
      try {
        this.#host.count(operation);
        this.#applyOne(operation);
        return undefined;
      } catch (error) {
        if (error instanceof FabricError) return error;
        throw error;
      }
    });
  }

  #applyOne(operation: KernelOperation): void {
    const ns = this.#ns;
    if (!ns.hasIpv6 && familyOfOperation(operation) === 6) throw refuse(operation, "EAFNOSUPPORT");
    switch (operation.op) {
      case "link.create":
        createLink(ns, operation.link, (path) => this.#host.find(path));
        break;
      case "link.change":
        changeLink(ns, operation, (path) => this.#host.find(path));
        break;
      case "link.delete": {
        const link = seekLink(ns, operation.link);
        if (link) deleteLink(link);
        break;
      }
      case "address.put":
        putAddress(ns, operation);
        break;
      case "address.delete":
        deleteAddress(ns, operation);
        break;
      case "route.put":
        putRoute(ns, operation);
        break;
      case "route.delete":
        deleteRoute(ns, operation);
        break;
      case "rule.put":
        putRule(ns, operation);
        break;
      case "rule.delete":
        deleteRule(ns, operation);
        break;
      case "neighbour.put":
        putNeighbour(ns, operation);
        break;
      case "neighbour.delete":
        deleteNeighbour(ns, operation);
        break;
      case "fdb.put":
        putFdb(ns, operation);
        break;
      case "fdb.delete":
        deleteFdb(ns, operation);
        break;
      case "sysctl.put":
        putSysctl(ns, operation.path, operation.value);
        break;
      default:
        operation satisfies never;
    }
  }

  async sysctl(path: readonly string[]): Promise<string> {
    return readSysctl(this.#ns, path);
  }

  async nftApply(commands: readonly unknown[] | string): Promise<void> {
    for (const table of this.#ns.nft.run(commands)) this.#ns.changed(`nft ${table}`, this.#feeds);
  }

  async nftTable(family: string, name: string): Promise<readonly unknown[] | undefined> {
    return this.#ns.nft.list(family, name);
  }

  readonly traffic: Kernel["traffic"] = {
    async *connections() {},
    findConnection: () => undefined,
    followConnections: () => undefined,
    followPacketLog: () => undefined,
    nftCounts: () => undefined,
  };

  /** There are no packets, so there are no flows. */
  async deleteFlows(): Promise<number> {
    return 0;
  }

  events(topics: readonly KernelTopic[], signal: AbortSignal): AsyncIterable<KernelEvent> {
    const feed = new EventFeed(topics, this.#clock);
    this.#feeds.add(feed);
    this.#ns.feeds.add(feed);
    signal.addEventListener("abort", () => this.#drop(feed), { once: true });
    return feed.events(signal);
  }

  /** Returns a port that discards all packets. */
  openPacketPort(): PacketPort {
    return { send: () => {}, close: () => {} };
  }

  async inside(netns: NetnsPath): Promise<Kernel> {
    return this.#kernelOf(this.#host.find(netns));
  }

  #kernelOf(namespace: MemoryNamespace): MemoryKernel {
    return new MemoryKernel({ clock: this.#clock }, { host: this.#host, namespace });
  }

  close(): void {
    for (const feed of this.#feeds) this.#drop(feed);
  }

  #drop(feed: EventFeed): void {
    this.#feeds.delete(feed);
    this.#ns.feeds.delete(feed);
  }
}

/** Undefined for an operation without family. */
function familyOfOperation(operation: KernelOperation): Family | undefined {
  if ("route" in operation) return familyOfRoute(operation.route);
  if ("rule" in operation) return operation.rule.family;
  if ("neighbour" in operation) return familyOf(operation.neighbour.ip);
  return "ip" in operation ? familyOf(operation.ip) : undefined;
}

function rowsOn<T extends { readonly linkIndex: number }>(
  entries: Map<string, T>,
  linkIndex: number | undefined,
): readonly T[] {
  const all = [...entries.values()];
  return linkIndex === undefined ? all : all.filter((entry) => entry.linkIndex === linkIndex);
}
