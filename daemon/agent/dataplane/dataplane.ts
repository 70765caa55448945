/**
 * The node's network: its addresses, kernel state, endpoints and CNI socket, all following the `fabric` view.
 *
 * A node whose right to allocate has expired keeps its containers but leaves the fabric. Its plan then contains no
 * other node, so packets to a pool reach the unreachable route. If its blocks were reclaimed meanwhile, the node
 * returns in a new epoch, after it has detached the endpoints of the old one (see node-lease-holder.ts).
 */

import { existsSync } from "node:fs";
import { join } from "node:path";
import type { ComponentStatus } from "../../../api/index.ts";
import type { Cidr } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { messageOf } from "../../../base/errors/index.ts";
import type { JoinedNodeLease, ServerWelcome, ViewHandle } from "../../../control/index.ts";
import { type SharedRange, yieldTo } from "../../../host/index.ts";
import {
  type BlockSource,
  type BootClock,
  type EmptyBlocksRequest,
  NodeIpam,
  storeLeaseJournal,
  systemBootClock,
} from "../../../ipam/index.ts";
import type { Kernel } from "../../../kernel/index.ts";
import {
  type EndpointSpec,
  type FabricSelf,
  hasSegment,
  kernelHasIpv6,
  type PublishedPort,
  Reconciler,
  segmentOf,
  UnderlayMtu,
} from "../../../overlay/index.ts";
import {
  CniPlugin,
  CniServer,
  delegatedPools,
  EndpointService,
  hasLeases,
  NetavarkPlugin,
} from "../../../plugins/index.ts";
import { type AgentState, nodeMaintenanceCheck } from "../../../registry/index.ts";
import type { Store } from "../../../store/index.ts";
import type { Log } from "../../process/log.ts";
import { cniSocket, netavarkSocket } from "../../process/options.ts";
import type { Teardown } from "../../process/teardown.ts";
import { version } from "../../process/version.ts";
import { NodeBgp } from "../bgp/node-bgp.ts";
import { hostStateJournal, leasesPrefix } from "../node/agent-journal.ts";
import { NodeLeaseHolder } from "../node/node-lease-holder.ts";
import { filteredLinks } from "../policy/filtered-links.ts";
import type { BalancedRanges } from "../service-addresses/balanced-ranges.ts";
import type { NodeWireguard } from "../wireguard/node-wireguard.ts";
import { containerMtu } from "./container-mtu.ts";
import { desiredOf, emptyFabricView, type FabricView, readFabricView } from "./fabric-view.ts";
import { ipamComponent } from "./ipam-component.ts";
import { ipv4Only } from "./ipv4-only.ts";
import { deleteUnusedLinks, leftovers } from "./leftovers.ts";
import { NodeAddress } from "./node-address.ts";
import { nodeInventory } from "./node-inventory.ts";
import { type NodePath, nodePaths } from "./node-paths.ts";
import { overlayComponent } from "./overlay-component.ts";

export interface DataplaneOptions {
  readonly kernel: Kernel;
  readonly journal: Store;
  readonly clock: Clock;
  readonly self: FabricSelf;
  readonly source: BlockSource;
  readonly fabric: ViewHandle;
  readonly wireguard?: NodeWireguard;
  /** Notifies the servers that this node uses nothing from an earlier node lease. */
  readonly relinquish: (epoch: number) => Promise<void>;
  readonly runDir: string;
  readonly servers?: readonly string[];
  /** Registrations of this node, among them its maintenance mode. */
  readonly registrations: Pick<AgentState, "check" | "onChange">;
  readonly log: Log;
  /** Overrides the defaults of the allocator and of this host. */
  readonly fencing?: { readonly bootClock: BootClock; readonly marginMs: number };
  readonly netnsExists?: (path: string) => boolean;
}

export class Dataplane {
  readonly ipam: NodeIpam;
  readonly endpoints: EndpointService;
  readonly nodeLease: NodeLeaseHolder;
  readonly reconciler: Reconciler;
  readonly nodeAddress: NodeAddress;
  readonly bgp: NodeBgp;
  readonly #options: DataplaneOptions;
  #self: FabricSelf;
  #view: FabricView = emptyFabricView;
  #stale = true;
  #shared: readonly SharedRange[] = [];
  #published: () => readonly PublishedPort[] = () => [];
  #services: BalancedRanges | undefined;
  #admit: (spec: EndpointSpec) => Promise<void> = async () => undefined;
  #delegated: { readonly pools: readonly Cidr[]; applied?: Promise<void> } = { pools: [] };
  #isMember = false;
  #isDraining = false;
  #journalProblem: string | undefined;
  /** The view's data about this node comes from the servers, not from the cache of an earlier run. */
  #isJoined = false;

  static async open(options: DataplaneOptions, teardown: Teardown): Promise<Dataplane> {
    const { kernel, journal, clock, source, fabric, wireguard, log } = options;
    const ipam = await NodeIpam.open({
      journal: storeLeaseJournal(journal, leasesPrefix),
      source,
      clock,
      ...(options.fencing ?? { bootClock: systemBootClock() }),
      onFenced: (leases) => {
        log.warn(
          { leases: leases.length },
          "the node lease has ended, so the node leaves the fabric; its containers stay connected on this node",
        );
        dataplane.apply();
      },
    });
    teardown.add("ipam", () => ipam.stop());
    const reconciler = new Reconciler({
      kernel,
      journal: hostStateJournal(journal),
      clock,
      onVxlan: (used) => dataplane.nodeAddress.want(used),
    });
    teardown.add("reconciler", () => reconciler.stop());
    const underlayMtu = new UnderlayMtu(kernel);
    const endpoints = await EndpointService.open({
      addresses: kernelHasIpv6(await kernel.links()) ? ipam : ipv4Only(ipam),
      links: filteredLinks(reconciler, (spec) => dataplane.#admit(spec)),
      store: journal,
      clock,
      mtu: (name) =>
        containerMtu(underlayMtu, dataplane.#self, source.network(name), wireguard?.spansNetworks),
      segment: async (name) => {
        const self = dataplane.#self;
        const network = desiredOf(dataplane.view, self, []).networks.find((each) => each.name === name);
        if (!network || !hasSegment(network)) return undefined;
        return segmentOf(network, self, await underlayMtu.read(self));
      },
      pools: (network) => source.network(network)?.pools.map(({ cidr }) => cidr),
      onPublished: () => dataplane.republish(),
      publishedElsewhere: () => dataplane.#published(),
      isTunnelPort: (port) => reconciler.ownsUdpPort(port),
    });
    teardown.add("endpoints", () => endpoints.idle());
    const { relinquish } = options;
    const nodeLease = await NodeLeaseHolder.open({ journal, clock, ipam, endpoints, relinquish, log });
    const dataplane = new Dataplane(options, ipam, endpoints, nodeLease, reconciler);
    teardown.add("node address", () => dataplane.nodeAddress.stop());
    teardown.add("WireGuard", () => wireguard?.close());
    teardown.add("BGP", () => dataplane.bgp.close());
    teardown.add(
      "endpoint changes",
      endpoints.onChange(({ link }) =>
        dataplane.apply(!link?.isPublished && !link?.segment && !dataplane.#isDraining),
      ),
    );
    teardown.add(
      "fabric view",
      fabric.onChange(() => dataplane.#follow()),
    );
    teardown.add(
      "maintenance",
      options.registrations.onChange(() => {
        if (dataplane.#isDraining !== dataplane.#isInMaintenance) dataplane.apply();
      }),
    );
    if (fabric.ready) dataplane.#follow();
    else
      fabric.whenReady().then(
        () => dataplane.#follow(),
        () => undefined,
      );
    return dataplane;
  }

  private constructor(
    options: DataplaneOptions,
    ipam: NodeIpam,
    endpoints: EndpointService,
    nodeLease: NodeLeaseHolder,
    reconciler: Reconciler,
  ) {
    this.#options = options;
    this.#self = options.self;
    this.ipam = ipam;
    this.endpoints = endpoints;
    this.nodeLease = nodeLease;
    this.reconciler = reconciler;
    this.bgp = new NodeBgp(options);
    this.nodeAddress = new NodeAddress({
      ipam,
      networks: () => this.view.networks.values(),
      clock: options.clock,
      log: options.log,
      onChange: () => this.apply(),
    });
  }

  /** Changes the node's underlay addresses or the MAC of its VXLAN device. */
  move(change: Partial<Pick<FabricSelf, "underlay" | "vtepMac">>): void {
    this.#self = { ...this.#self, ...change };
    this.apply();
  }

  /** Sets the parts of the pools that this host uses itself, which take precedence. */
  share(ranges: readonly SharedRange[]): void {
    this.#shared = ranges;
    this.#services?.share(ranges);
    this.apply();
  }

  /** Sets the source of published ports, which is read at each change. */
  publishFrom(published: () => readonly PublishedPort[]): void {
    this.#published = published;
    this.apply();
  }

  /** Sets the source of the ranges of service addresses; `apply` must be called when they change. */
  balance(services: BalancedRanges): void {
    this.#services = services;
    this.apply();
  }

  /** Sets the function that resolves when network policies apply to a new endpoint. */
  admitBy(admit: (spec: EndpointSpec) => Promise<void>): void {
    this.#admit = admit;
  }

  /** Resolves when the packet filter has all current published ports. */
  async republish(): Promise<void> {
    this.apply();
    await this.reconciler.reconcileNow();
  }

  get view(): FabricView {
    if (this.#stale && this.#options.fabric.ready) {
      this.#view = readFabricView(this.#options.fabric.items);
      this.#stale = false;
    }
    return this.#view;
  }

  get paths(): readonly NodePath[] {
    return nodePaths({ onLink: this.reconciler.status.paths, mesh: this.#options.wireguard?.paths ?? [] });
  }

  /** True if networks and a node lease are known from an earlier run, so that containers can be served without a server. */
  get worksAlone(): boolean {
    return this.#options.fabric.ready && this.ipam.fenceStatus().kind === "open";
  }

  /** Detaches endpoints left by a crash or a reboot, and starts to keep the kernel in the desired state. */
  async settle(): Promise<void> {
    await this.#options.wireguard?.start(() => this.apply());
    this.reconciler.start();
    this.#services?.start();
    if (this.#options.fabric.ready) await this.reconciler.reconcileNow();
    await this.nodeLease.clear();
    await this.#forgetLeftovers();
    await deleteUnusedLinks(this.#options.kernel, this.endpoints.list(), this.#options.log);
  }

  /** Serves the CNI and netavark plugins. */
  async serve(teardown: Teardown): Promise<void> {
    const { clock, runDir, source } = this.#options;
    await this.settle();
    const plugin = new CniPlugin({
      endpoints: this.endpoints,
      addresses: this.ipam,
      networks: source,
      clock,
      onDelegated: () => (this.#delegated.applied ??= this.republish()),
    });
    const podman = new NetavarkPlugin({ endpoints: this.endpoints, networks: source, version });
    const plugins = { [cniSocket]: plugin, [netavarkSocket]: podman };
    for (const [name, each] of Object.entries(plugins)) {
      const answer = (request: Uint8Array) => each.answer(request);
      const server = await CniServer.listen({ socketPath: join(runDir, name), clock, answer });
      teardown.add(name, () => server.close());
    }
  }

  /** Enters the node lease of a server's welcome. */
  async joined(welcome: ServerWelcome): Promise<void> {
    await this.nodeLease.joined(welcome);
    this.#isJoined = true;
    this.apply();
  }

  /** Returns this node's inventory, for servers that lost the address plan; undefined if it has never had a node lease. */
  inventory(): string | undefined {
    const { held } = this.nodeLease;
    return held && nodeInventory(this.#options.self.name, held, this.ipam, this.view);
  }

  /** Handles a renewal of this node's lease. A node that had left the fabric returns to it. */
  async renewed({ sentAtMs, epoch, reclaimAfterMs }: JoinedNodeLease): Promise<void> {
    await this.ipam.renewed(sentAtMs, epoch, reclaimAfterMs);
    if (!this.#isMember) this.apply();
  }

  /** Returns the blocks that the servers request. @throws IPAM_UNAVAILABLE */
  async surrender({ network, deleting }: EmptyBlocksRequest): Promise<void> {
    if (deleting) await this.nodeAddress.leave(network);
    await this.ipam.surrenderEmptyBlocks(network);
  }

  components(): readonly ComponentStatus[] {
    const { fabric, self } = this.#options;
    const own = this.view.prefixes.get(self.name) ?? [];
    const claimed = fabric.ready && this.#isJoined ? own.map(({ cidr }) => cidr) : undefined;
    return [
      ipamComponent(this.ipam, claimed),
      overlayComponent(this.reconciler.status, this.paths, {
        endpoints: this.endpoints.links().length,
        nodesWithBlocks: this.view.prefixes.size,
      }),
      ...(this.#options.wireguard?.components() ?? []),
      this.#journalProblem === undefined
        ? { name: "cni", state: "ok", summary: join(this.#options.runDir, cniSocket) }
        : { name: "cni", state: "degraded", summary: this.#journalProblem },
      ...(this.#services?.components() ?? []),
    ];
  }

  /** Checks whether containers can be added; `components` reports the result. */
  async lookAtJournal(): Promise<void> {
    this.#journalProblem = await this.endpoints.assertWritable().then(
      () => undefined,
      (error: unknown) =>
        `no container can be added: ${messageOf(error)}; make room on the disk of the agent's data directory`,
    );
  }

  get #isInMaintenance(): boolean {
    return this.#options.registrations.check(nodeMaintenanceCheck) !== undefined;
  }

  #follow(): void {
    this.#stale = true;
    this.apply();
  }

  /** Hands the current desired state to the reconciler; for `isApplied` see there. */
  apply(isApplied = false): void {
    if (!this.#options.fabric.ready) return;
    const self = { ...this.#self, fabric: this.nodeAddress.addresses };
    const endpoints = this.endpoints.links();
    const plain = desiredOf(this.view, self, endpoints);
    const published = [...this.#published(), ...this.endpoints.published()];
    const pools = delegatedPools(this.endpoints.list());
    if (pools.join() !== this.#delegated.pools.join()) this.#delegated = { pools };
    const serviceRanges = this.#services?.ranges ?? noRanges;
    this.#isMember = this.ipam.fenceStatus().kind === "open";
    this.#isDraining = this.#isInMaintenance;
    const fabric = this.#options.wireguard?.extend(plain, this.view, this.#isMember) ?? plain;
    const announced = this.bgp.follow({
      view: this.view,
      items: this.#options.fabric.items,
      self: this.#self,
      isMember: this.#isMember,
      ...(this.#isDraining && { remaining: endpoints.flatMap(({ addresses }) => addresses) }),
    });
    const desired = yieldTo(this.#shared, {
      ...fabric,
      published,
      announced,
      serviceRanges,
      delegatedPools: pools,
    });
    this.reconciler.setDesired(this.#isMember ? desired : { ...desired, remotes: [] }, isApplied);
    this.#services?.placeAt(desired);
    this.nodeAddress.look();
  }

  async #forgetLeftovers(): Promise<void> {
    const { kernel, log, netnsExists = existsSync } = this.#options;
    const gone = leftovers(this.endpoints.list(), {
      linkNames: new Set((await kernel.links()).map(({ name }) => name)),
      netnsExists,
      isLeased: (endpoint) => hasLeases(endpoint, this.ipam),
    });
    if (gone.length === 0) return;
    log.info(
      { endpoints: gone.length },
      "detach endpoints that ended, or lost their addresses, while the agent was stopped",
    );
    for (const error of await this.endpoints.detachAll(gone)) log.warn({ error }, "detach a leftover");
  }
}

const noRanges: readonly Cidr[] = [];
