/**
 * The netlink implementation of the contract, over one socket that belongs to the namespace. Every exchange is
 * synchronous (see netlink-socket.ts). Methods return promises because the fake and nft need them, and `apply`
 * yields to the event loop between batches.
 */
import { closeSync } from "node:fs";
import { cidrFamily, type Family, type Ip } from "../../base/addr/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import type { FabricError } from "../../base/errors/index.ts";
import { Listeners } from "../../base/listeners/index.ts";
import type { Flow, FlowDeletion } from "../conntrack/flow.ts";
import { deleteFlows, netfilterProtocol } from "../conntrack/flows.ts";
import { EventFeed } from "../event-feed.ts";
import type {
  Datagram,
  Kernel,
  KernelEvent,
  KernelTopic,
  LanPortOptions,
  NftSetName,
  PacketPort,
  PacketPortOptions,
  RoutedPacket,
  RoutePath,
  RouteQuery,
  TcpConnection,
  TimedElement,
} from "../kernel.ts";
import { type NetnsHandle, openNetns, withinNetns } from "../libc/netns.ts";
import { applyRuleset, isNftCrash, listTable, type NftOptions } from "../nft/nft.ts";
import { NftSession } from "../nft/nft-session.ts";
import { RecentRuns } from "../nft/recent-runs.ts";
import type { NftCommands } from "../nft/table-changes.ts";
import type { Address, FdbEntry, Link, Neighbour, NetnsPath, Route, Rule } from "../objects.ts";
import type { KernelOperation } from "../operation.ts";
import { hasCarrier, openLanPort } from "../packets/lan-port.ts";
import { openPacketPort } from "../packets/packet-port.ts";
import { openSynSocket } from "../packets/syn-socket.ts";
import { refusal, refusedErrno } from "../refusal.ts";
import { NetlinkTraffic } from "../traffic/netlink-traffic.ts";
import { isFloating, readAddress, writeAddressQuery } from "./address-codec.ts";
import { applyOperations } from "./apply.ts";
import { messageType } from "./constants.ts";
import { seekLink } from "./link-changes.ts";
import { readLink, writeLinkQuery } from "./link-codec.ts";
import { readFdbEntry, readNeighbour, writeFdbQuery, writeNeighbourQuery } from "./neighbour-codec.ts";
import { NetlinkSocket, openChannel } from "./netlink-socket.ts";
import { NftBatches } from "./nft-batches.ts";
import { nftSource } from "./nft-notifications.ts";
import { isTableAbsent, readGeneration } from "./nft-queries.ts";
import { readRoute, readRoutePath, writeRouteLookup, writeRouteQuery } from "./route-codec.ts";
import { routeSource } from "./route-notifications.ts";
import { readRule, writeRuleQuery } from "./rule-codec.ts";
import { subscribe } from "./subscription.ts";
import { readSysctl, writeSysctl } from "./sysctls.ts";

export interface NetlinkKernelOptions {
  /** The nft(8) to run, default `nft` of PATH. */
  readonly nftProgram?: string;
  /** Default 10,000. */
  readonly nftTimeoutMs?: number;
}

const flowCount = ["netfilter", "nf_conntrack_count"];

export class NetlinkKernel implements Kernel {
  readonly #netns: NetnsHandle;
  /** Entering even the own namespace needs CAP_SYS_ADMIN, which a server lacks. */
  readonly #isOwn: boolean;
  readonly #socket: NetlinkSocket;
  /** Opened when it is first used. */
  #netfilter: NetlinkSocket | undefined;
  readonly #options: NetlinkKernelOptions;
  readonly #closing = new AbortController();
  readonly #nftRuns = new RecentRuns(systemClock);
  readonly #written = new Listeners();
  #nftSession: NftSession | undefined;
  #nftBatches: NftBatches | undefined;
  #nftTransactions = 0;
  /** Calls of `nftApply` that have not ended. */
  #nftApplying = 0;
  #foreignNftChanges = 0;
  #hasNftCrashed = false;

  /** @throws KERNEL_NO_NETNS, KERNEL_REFUSED */
  constructor(options: NetlinkKernelOptions = {}, netns?: NetnsPath) {
    this.#options = options;
    this.#netns = openNetns(netns);
    this.#isOwn = netns === undefined;
    try {
      this.#socket = this.#within(() => new NetlinkSocket(openChannel()));
    } catch (error) {
      closeSync(this.#netns.fd);
      throw error;
    }
  }

  get netnsId(): string {
    return this.#netns.id;
  }

  readonly #within = <T>(action: () => T): T =>
    this.#isOwn ? action() : withinNetns(this.#netns.fd, action);

  readonly traffic = new NetlinkTraffic({
    within: this.#within,
    socket: () => this.#netfilterSocket(),
    openReader: () => this.#openNetfilter(),
    closing: this.#closing.signal,
  });

  async links(): Promise<readonly Link[]> {
    return this.#socket.dump("list links", messageType.getLink, (writer) => writeLinkQuery(writer), readLink);
  }

  async link(link: string | number): Promise<Link | undefined> {
    return seekLink(this.#socket, link);
  }

  hasCarrier(linkIndex: number): boolean {
    return hasCarrier(this.#socket, linkIndex);
  }

  async addresses(linkIndex?: number): Promise<readonly Address[]> {
    return this.#addresses(false, linkIndex);
  }

  async floatingAddresses(): Promise<readonly Address[]> {
    return this.#addresses(true);
  }

  #addresses(floating: boolean, linkIndex?: number): readonly Address[] {
    return orNone("ENODEV", () =>
      this.#socket.dump(
        "list addresses",
        messageType.getAddress,
        (writer) => writeAddressQuery(writer, linkIndex),
        (body) => (isFloating(body) === floating ? readAddress(body) : undefined),
      ),
    );
  }

  async routes(query: RouteQuery = {}): Promise<readonly Route[]> {
    const families = query.family === undefined ? ([4, 6] as const) : [query.family];
    return families.flatMap((family) => this.#routesOf(family, query));
  }

  /** A table without any entry so far does not exist. */
  #routesOf(family: Family, query: RouteQuery): readonly Route[] {
    const { protocol, table, linkIndex } = query;
    const entries = orNone(linkIndex === undefined ? "ENOENT" : "ENODEV", () =>
      this.#socket.dump(
        "list routes",
        messageType.getRoute,
        (writer) => writeRouteQuery(writer, family, query),
        readRoute,
      ),
    );
    // A kernel without IPv6 returns IPv4 routes to a request for IPv6 routes.
    return entries.filter(
      (entry) =>
        cidrFamily(entry.to) === family &&
        (protocol === undefined || entry.protocol === protocol) &&
        (linkIndex === undefined || entry.linkIndex === linkIndex) &&
        (table === undefined || entry.table === table),
    );
  }

  async rules(family: Family): Promise<readonly Rule[]> {
    return orNone("EAFNOSUPPORT", () =>
      this.#socket.dump(
        "list rules",
        messageType.getRule,
        (writer) => writeRuleQuery(writer, family),
        readRule,
      ),
    );
  }

  async neighbours(linkIndex?: number): Promise<readonly Neighbour[]> {
    const list = (isProxy: boolean) =>
      this.#socket.dump(
        "list neighbours",
        messageType.getNeighbour,
        (writer) => writeNeighbourQuery(writer, isProxy, linkIndex),
        readNeighbour,
      );
    return [...list(false), ...list(true)].filter(
      (entry) => linkIndex === undefined || entry.linkIndex === linkIndex,
    );
  }

  async fdb(linkIndex: number): Promise<readonly FdbEntry[]> {
    const entries = orNone("ENODEV", () =>
      this.#socket.dump(
        "list forwarding rows",
        messageType.getNeighbour,
        (writer) => writeFdbQuery(writer, linkIndex),
        readFdbEntry,
      ),
    );
    return entries.filter((entry) => entry.linkIndex === linkIndex);
  }

  async routeTo(destination: Ip, packet?: RoutedPacket): Promise<RoutePath> {
    const what = `ip route get ${destination}`;
    const answer = this.#socket.ask(what, messageType.getRoute, (writer) =>
      writeRouteLookup(writer, destination, packet),
    );
    if (!answer) throw refusal(what, "ENETUNREACH");
    return readRoutePath(answer.body);
  }

  async apply(operations: readonly KernelOperation[]): Promise<readonly (FabricError | undefined)[]> {
    const context = {
      socket: this.#socket,
      openSocket: (fd: number) => withinNetns(fd, () => new NetlinkSocket(openChannel())),
      putSysctl: (path: readonly string[], value: string) => this.#within(() => writeSysctl(path, value)),
    };
    return applyOperations(context, operations).finally(() => this.#written.notify());
  }

  async sysctl(path: readonly string[]): Promise<string> {
    return this.#within(() => readSysctl(path));
  }

  async nftApply(commands: NftCommands, { isFrequent = false } = {}): Promise<void> {
    this.#nftApplying++;
    try {
      await this.#nftApplyAll(commands, isFrequent);
    } finally {
      this.#nftApplying--;
    }
  }

  async #nftApplyAll(commands: NftCommands, isFrequent: boolean): Promise<void> {
    if (this.#hasNftCrashed) return await this.#nftApplyByTable(commands);
    this.#nftSession ??= new NftSession(this.#nftOptions());
    try {
      const isDone = isFrequent && (await this.#nftSession.tryApply(commands));
      if (!isDone) await applyRuleset(commands, this.#nftOptions());
    } catch (error) {
      if (!isNftCrash(error)) throw error;
      // For good, because each further crash may leave a core dump.
      this.#hasNftCrashed = true;
      return await this.#nftApplyByTable(commands);
    }
    this.#nftTransactions++;
    this.#written.notify();
  }

  async #nftApplyByTable(all: NftCommands): Promise<void> {
    const { changesByTable } = await import("../nft/table-changes.ts");
    for (const { family, name, commands } of changesByTable(all)) {
      if (commands) await applyRuleset(commands, this.#nftOptions());
      else if (isTableAbsent(() => this.#netfilterSocket(), family, name)) continue;
      else this.#batches().deleteTable(family, name);
      this.#nftTransactions++;
      this.#written.notify();
    }
  }

  async nftRenewElements(set: NftSetName, elements: readonly TimedElement[]): Promise<void> {
    this.#batches().renew(set, elements, () => this.#nftTransactions++);
  }

  #batches(): NftBatches {
    if (!this.#nftBatches) {
      this.#nftBatches = new NftBatches(this.#openNetfilter());
      this.#nftRuns.started(this.#nftBatches.port);
    }
    return this.#nftBatches;
  }

  async nftTable(family: string, name: string): Promise<readonly unknown[] | undefined> {
    // A program that the caller has chosen is always asked.
    const isDefault = this.#options.nftProgram === undefined;
    if (isDefault && isTableAbsent(() => this.#netfilterSocket(), family, name)) return undefined;
    return await listTable(family, name, this.#nftOptions());
  }

  async deleteFlows(
    isStale: (flow: Flow) => boolean,
    { filters, isRefused }: FlowDeletion = {},
  ): Promise<number> {
    // The setting is absent until a rule has loaded conntrack.
    const [size = "0"] = orNone("ENOENT", () => [this.#within(() => readSysctl(flowCount))]);
    const table = {
      size: Number(size),
      openReader: () => this.#openNetfilter(),
      socket: () => this.#netfilterSocket(),
      ...(!isRefused && { onDeleted: this.traffic.deletionReporter() }),
    };
    return await deleteFlows(table, isStale, filters).finally(() => this.#written.notify());
  }

  async makeFlowsLiberal(isChosen: (flow: Flow) => boolean): Promise<number> {
    const { makeFlowsLiberal } = await import("../conntrack/liberal-flows.ts");
    return makeFlowsLiberal(this.#flowSockets, isChosen);
  }

  async markFlows(isChosen: (flow: Flow) => boolean, bits: number): Promise<number> {
    const { markFlows } = await import("../conntrack/change-flows.ts");
    return markFlows(this.#flowSockets, isChosen, bits);
  }

  async forEachFlow(visit: (flow: Flow) => void): Promise<void> {
    const { forEachFlow } = await import("../conntrack/change-flows.ts");
    await forEachFlow(this.#flowSockets, visit);
  }

  get #flowSockets() {
    return { openReader: () => this.#openNetfilter(), socket: () => this.#netfilterSocket() };
  }

  async sampleFlows(max: number) {
    return (await import("../conntrack/sample-flows.ts")).sampleFlows(this.#openNetfilter(), max);
  }

  async tcpEntries() {
    return (await import("../conntrack/tcp-entries.ts")).tcpEntries(() => this.#netfilterSocket());
  }

  async resetConnections(isChosen: (connection: TcpConnection) => boolean): Promise<void> {
    const { resetConnections, sockDiagProtocol } = await import("../sockets/reset-connections.ts");
    resetConnections(
      this.#within(() => new NetlinkSocket(openChannel(sockDiagProtocol))),
      isChosen,
    );
  }

  #netfilterSocket(): NetlinkSocket {
    this.#netfilter ??= this.#openNetfilter();
    return this.#netfilter;
  }

  #openNetfilter(): NetlinkSocket {
    return this.#within(() => new NetlinkSocket(openChannel(netfilterProtocol)));
  }

  #nftOptions(): NftOptions {
    const { nftProgram, nftTimeoutMs } = this.#options;
    return {
      ...(nftProgram === undefined ? {} : { program: nftProgram }),
      ...(nftTimeoutMs === undefined ? {} : { timeoutMs: nftTimeoutMs }),
      withinNamespace: this.#within,
      runs: this.#nftRuns,
    };
  }

  countForeignNftChanges(): number {
    // An own transaction would count as foreign until its nft has ended. A real change could then hide behind that number.
    if (this.#nftApplying === 0) this.#foreignNftChanges = this.#uncountedNftChanges();
    return this.#foreignNftChanges;
  }

  #uncountedNftChanges(): number {
    return readGeneration(() => this.#netfilterSocket()) - this.#nftTransactions;
  }

  events(topics: readonly KernelTopic[], signal: AbortSignal): AsyncIterable<KernelEvent> {
    const feed = new EventFeed(topics, systemClock);
    const ending = AbortSignal.any([signal, this.#closing.signal]);
    const countForeign = () => (ending.aborted ? Number.NaN : this.#uncountedNftChanges());
    const sources = [routeSource(topics, feed), nftSource(topics, feed, this.#nftRuns, countForeign)];
    for (const source of sources) if (source) subscribe(source, ending, this.#within);
    return feed.events(ending);
  }

  openPacketPort(options: PacketPortOptions, receive: (source: Ip, payload: Uint8Array) => void): PacketPort {
    return this.#within(() => openPacketPort(options, receive));
  }

  openLanPort(options: LanPortOptions) {
    return this.#within(() => openLanPort(options));
  }

  openSynSocket(logGroup: number) {
    return openSynSocket(logGroup, this.#within);
  }

  async tapDatagrams(logGroup: number, receive: (datagram: Datagram) => void, signal: AbortSignal) {
    (await import("../packets/datagram-tap.ts")).tapDatagrams(logGroup, receive, signal, this.#within);
  }

  async openDatagramSender(hopLimit: number) {
    const { openDatagramSender } = await import("../packets/datagram-tap.ts");
    return this.#within(() => openDatagramSender(hopLimit));
  }

  async openProbeLink(name: string, logGroup: number) {
    const { openProbeLink } = await import("../packets/probe-link.ts");
    return this.#within(() => openProbeLink(name, logGroup));
  }

  async trafficControl() {
    const { openTrafficControl } = await import("../bpf/index.ts");
    return openTrafficControl(this.#socket, this.#within);
  }

  onWritten(listener: () => void): () => void {
    return this.#written.add(listener);
  }

  async inside(netns: NetnsPath): Promise<Kernel> {
    return new NetlinkKernel(this.#options, netns);
  }

  /** Also ends its event streams. */
  close(): void {
    if (this.#closing.signal.aborted) return;
    this.#closing.abort();
    this.#socket.close();
    this.#netfilter?.close();
    this.#nftSession?.close();
    this.#nftBatches?.close();
    closeSync(this.#netns.fd);
  }
}

/** Returns an empty table when the object does not exist. */
function orNone<T>(errno: string, read: () => readonly T[]): readonly T[] {
  try {
    return read();
  } catch (error) {
    if (refusedErrno(error) === errno) return [];
    throw error;
  }
}
