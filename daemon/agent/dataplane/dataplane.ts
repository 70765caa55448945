/**
 * The node's network: its addresses, kernel state and endpoints, all following the `fabric` view. Other parts of the
 * agent add their share through hooks.ts.
 *
 * A node whose right to allocate has expired keeps its containers but leaves the fabric. Its plan then contains no
 * other node, so packets to a pool reach the unreachable route. The kernel and BIRD learn the end of the lease in advance, and
 * need no agent for that. If its lease has ended meanwhile, the node
 * returns in a new epoch, after it has detached the endpoints whose addresses others have taken (see node-lease-holder.ts).
 */

import { existsSync } from "node:fs";
import { type ComponentStatus, problemRows, statusRow } from "../../../api/index.ts";
import { type Cidr, cidrContains } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { faultOfMessage } from "../../../base/errors/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import { cutOffCause, type Problem } from "../../../base/problems/index.ts";
import { identityOf } from "../../../base/tenancy/index.ts";
import { count } from "../../../base/text/index.ts";
import type { JoinedNodeLease, ServerWelcome, ViewHandle } from "../../../control/index.ts";
import {
  type BlockSource,
  type BootClock,
  type Concession,
  type EmptyBlocksRequest,
  NodeIpam,
  storeLeaseJournal,
  systemBootClock,
} from "../../../ipam/index.ts";
import type { Kernel, Link } from "../../../kernel/index.ts";
import {
  endpointOfAlias,
  type FabricSelf,
  type MeshPath,
  type NodeDesired,
  Reconciler,
  type ReconcilerStatus,
} from "../../../overlay/index.ts";
import {
  delegatedPools,
  type EndpointService,
  type EndpointTenants,
  hasLeases,
} from "../../../plugins/index.ts";
import { type AgentState, type NodeRecord, nodeMaintenanceCheck } from "../../../registry/index.ts";
import type { Store } from "../../../store/index.ts";
import type { ProcessLimits } from "../../process/limits.ts";
import type { Log } from "../../process/log.ts";
import type { Teardown } from "../../process/teardown.ts";
import { hostStateJournal, leasesPrefix } from "../node/agent-journal.ts";
import { NodeLeaseHolder } from "../node/node-lease-holder.ts";
import { desiredOf, FabricPosition, type FabricView } from "./fabric-view.ts";
import type { DataplaneHooks } from "./hooks.ts";
import { ipamComponent } from "./ipam-component.ts";
import { attachedLinks, deleteUnusedLinks, leftovers } from "./leftovers.ts";
import { NodeAddress } from "./node-address.ts";
import { endpointTenants, openEndpoints } from "./node-endpoints.ts";
import { nodeInventory } from "./node-inventory.ts";
import { type NodePath, nodePaths, nodePathsMax } from "./node-paths.ts";

const cutOffWarning = `removed the interface of a running container, ${cutOffCause}; recreate the container`;

export interface DataplaneOptions {
  readonly limits?: ProcessLimits["endpoints"];
  readonly kernel: Kernel;
  readonly journal: Store;
  readonly clock: Clock;
  readonly self: FabricSelf;
  readonly source: BlockSource;
  readonly fabric: ViewHandle;
  /** The WireGuard mesh, which affects the MTU of containers and the paths to other nodes. */
  readonly mesh?: { readonly spansNetworks: boolean; readonly paths: readonly MeshPath[] };
  /** Notifies the servers that this node uses nothing from an earlier node lease. */
  readonly relinquish: (epoch: number) => Promise<void>;
  /** Asks for a renewal now. After a suspend the session may have outlived the lease, and its next renewal be far away. */
  readonly renew?: () => void;
  /** Returns true if the fabric has no server on another machine. Default: false. */
  readonly hasOnlyOwnServer?: () => boolean;
  /** Registrations of this node, among them its maintenance mode. */
  readonly registrations: Pick<AgentState, "check" | "onChange">;
  readonly hooks: readonly DataplaneHooks[];
  readonly log: Log;
  /** Overrides the defaults of the allocator and of this host. */
  readonly fencing?: {
    readonly bootClock: BootClock;
    readonly marginMs?: number;
    readonly quarantineMs?: number;
  };
  readonly netnsExists?: (path: string) => boolean;
}

type Members = Pick<Dataplane, "ipam" | "endpoints" | "nodeLease" | "reconciler" | "nodeAddress" | "tenants">;

export class Dataplane {
  readonly ipam: NodeIpam;
  readonly endpoints: EndpointService;
  readonly nodeLease: NodeLeaseHolder;
  readonly reconciler: Reconciler;
  readonly nodeAddress: NodeAddress;
  readonly tenants: EndpointTenants;
  readonly networks: Pick<BlockSource, "network"> & { identityOfTenant(name: string): string | undefined };
  readonly #options: DataplaneOptions;
  readonly #position: FabricPosition;
  /** The attached links that were found with a new journal, before a pass could change them. */
  #unknownLinks: readonly Link[] = [];
  #delegated: { readonly pools: readonly Cidr[]; applied?: Promise<void> } = { pools: [] };
  #isRunning = false;
  #isMember = false;
  #hasFence = false;
  #isDraining = false;
  /** The view's data about this node comes from the servers, not from the cache of an earlier run. */
  #isJoined = false;

  static async open(options: DataplaneOptions, teardown: Teardown): Promise<Dataplane> {
    const { kernel, journal, clock, source, fabric, relinquish, hooks, log } = options;
    const position = new FabricPosition(fabric, options.self);
    const changes = new Listeners();
    const ipam = await NodeIpam.open({
      journal: storeLeaseJournal(journal, leasesPrefix),
      source,
      clock,
      ...(options.fencing ?? { bootClock: systemBootClock() }),
      knowsNetworks: () => fabric.ready,
      onExpired: () => options.renew?.(),
      onFenced: (leases) => {
        log.warn(
          { leases: leases.length },
          "the node lease has ended, so the node leaves the fabric; its containers stay connected on this node",
        );
        changes.notify();
      },
    });
    teardown.add("ipam", () => ipam.stop());
    const nodeAddress = new NodeAddress({
      ipam,
      networks: () => position.view.networks.values(),
      tenant: () => position.view.nodes.get(position.self.name)?.fabric?.tenant,
      clock,
      log,
    });
    teardown.add("node address", () => nodeAddress.stop());
    const reconciler = new Reconciler({
      kernel,
      journal: hostStateJournal(journal),
      clock,
      onVxlan: (used) => nodeAddress.setNeeded(used),
      onPass: (...pass) => {
        for (const part of hooks) part.applied?.(...pass);
      },
    });
    teardown.add("reconciler", () => reconciler.stop());
    const onPublished = async () => {
      changes.notify();
      await reconciler.applyNow();
    };
    const tenants = endpointTenants(position, ipam);
    const endpoints = await openEndpoints({ ...options, position, ipam, tenants, reconciler, onPublished });
    teardown.add("endpoints", () => endpoints.idle());
    endpoints.cutOff.onAdded((ref) => log.warn(ref, cutOffWarning));
    const nodeLease = await NodeLeaseHolder.open({ journal, clock, ipam, endpoints, relinquish, log });
    const dataplane = new Dataplane(options, position, {
      ipam,
      endpoints,
      nodeLease,
      reconciler,
      nodeAddress,
      tenants,
    });
    if (ipam.epoch() === undefined) dataplane.#unknownLinks = await attachedLinks(kernel);
    changes.add(() => dataplane.apply());
    return dataplane;
  }

  private constructor(options: DataplaneOptions, position: FabricPosition, members: Members) {
    const { fabric, registrations } = options;
    this.#options = options;
    this.#position = position;
    this.networks = {
      network: (name) => position.view.networks.get(name),
      identityOfTenant(name) {
        const tenant = position.view.tenants.get(name);
        return tenant && identityOf(tenant);
      },
    };
    this.tenants = members.tenants;
    this.ipam = members.ipam;
    this.endpoints = members.endpoints;
    this.nodeLease = members.nodeLease;
    this.reconciler = members.reconciler;
    this.nodeAddress = members.nodeAddress;
    this.nodeAddress.onChange(() => this.apply());
    this.endpoints.onChange(({ link }) =>
      this.apply(!link?.isPublished && !link?.segment && !this.#isDraining),
    );
    registrations.onChange(() => {
      if (this.#isDraining !== this.#isInMaintenance) this.apply();
    });
    fabric.onChange(() => {
      this.#dropClaimedByOthers();
      this.apply();
    });
    // Empty content is no change.
    detach(
      "apply the first view",
      fabric.whenReady().then(
        () => this.apply(),
        () => undefined,
      ),
    );
  }

  /**
   * Starts to compute the desired state. That ends before the teardown reaches anything that was added earlier, so the
   * hooks see no closed part.
   */
  start(teardown: Teardown): void {
    this.#isRunning = true;
    teardown.add("desired state", async () => {
      await this.endpoints.idle();
      this.#isRunning = false;
      await this.reconciler.stop();
    });
    this.apply();
  }

  /** Starts to keep the kernel in the desired state, and detaches endpoints left by a crash or a reboot. */
  async settle(): Promise<void> {
    this.reconciler.start();
    if (this.#options.fabric.ready) await this.reconciler.reconcileNow();
    await this.nodeLease.clear();
    await this.#forgetLeftovers();
    await deleteUnusedLinks(this.#options.kernel, this.endpoints.list(), this.#options.log);
    for (const { name, alias } of this.#unknownLinks)
      await this.endpoints.cutOff.add(name, endpointOfAlias(alias));
  }

  /** Hands the current desired state to the reconciler; for `isApplied` see there. Does nothing before `start`. */
  apply(isApplied = false): void {
    const { fabric, hooks } = this.#options;
    if (!this.#isRunning || !fabric.ready) return;
    const { view } = this;
    const self = { ...this.#position.self, fabric: this.nodeAddress.addresses };
    const published = [...hooks.flatMap((part) => part.published?.() ?? []), ...this.endpoints.published()];
    const pools = delegatedPools(this.endpoints.list());
    if (pools.join() !== this.#delegated.pools.join()) this.#delegated = { pools };
    this.#isMember = this.ipam.fenceStatus().kind === "open";
    this.#isDraining = this.#isInMaintenance;
    const node = { view, isMember: this.#isMember, isDraining: this.#isDraining };
    const leaseEndMs = this.#leaseEndMs();
    this.#hasFence = leaseEndMs !== undefined;
    for (const part of hooks) part.leased?.(leaseEndMs);
    let state: NodeDesired = {
      ...desiredOf(view, self, this.endpoints.links()),
      published,
      delegatedPools: pools,
      leaseEndMs,
    };
    for (const part of hooks) state = part.desired?.(state, node) ?? state;
    this.reconciler.setDesired(this.#isMember ? state : { ...state, remotes: [] }, isApplied);
    this.nodeAddress.reconcile();
  }

  /** Resolves when the packet filter has all current published ports. */
  async republish(): Promise<void> {
    this.apply();
    await this.reconciler.applyNow();
  }

  /** Resolves when the kernel admits the pools of the containers whose interfaces other plugins create. */
  applyDelegatedPools(): Promise<void> {
    const delegated = this.#delegated;
    delegated.applied ??= this.republish();
    return delegated.applied;
  }

  /** Changes the node's underlay addresses or the MAC of its VXLAN device. */
  move(change: Partial<Pick<FabricSelf, "underlay" | "vtepMac">>): void {
    this.#position.move(change);
    this.apply();
  }

  get view(): FabricView {
    return this.#position.view;
  }

  get paths(): readonly NodePath[] {
    return nodePaths({ onLink: this.reconciler.status.paths, mesh: this.#options.mesh?.paths ?? [] });
  }

  /** True if networks and a node lease are known from an earlier run, so that containers can be served without a server. */
  get worksAlone(): boolean {
    return this.#options.fabric.ready && this.ipam.fenceStatus().kind === "open";
  }

  /** Enters the node lease of a server's welcome. */
  async joined(welcome: ServerWelcome): Promise<void> {
    await this.nodeLease.joined(welcome);
    this.#isJoined = true;
    this.#dropClaimedByOthers();
    this.apply();
  }

  /** Returns this node's inventory, for servers that lost the address plan; undefined if it has never had a node lease. */
  inventory(): string | undefined {
    const { current } = this.nodeLease;
    return (
      current && nodeInventory(this.#options.self.name, current, this.ipam, this.view, this.#options.fabric)
    );
  }

  /** Gives up claims and addresses that another node has. @throws IPAM_UNAVAILABLE */
  async concede(concession: Concession): Promise<void> {
    await this.nodeLease.concede(concession);
    this.apply();
  }

  /** Handles a renewal of this node's lease. A node that had left the fabric returns to it. */
  async renewed(renewal: JoinedNodeLease): Promise<void> {
    const saved = this.ipam.renewed(renewal.sentAtMs, renewal.epoch, renewal.reclaimAfterMs);
    this.nodeLease.noteRenewal(renewal);
    const leaseEndMs = this.#leaseEndMs();
    if (!this.#isMember || this.#hasFence !== (leaseEndMs !== undefined)) this.apply();
    else if (this.#isRunning && leaseEndMs !== undefined) {
      for (const part of this.#options.hooks) part.leased?.(leaseEndMs);
      detach("renew the node lease in the kernel", this.reconciler.renewLease(leaseEndMs));
    }
    await saved;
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
      ...cutOffComponents(this.endpoints.cutOff.names()),
    ];
  }

  /** An address that the servers have refused without naming an owner stays until another node claims it. */
  #dropClaimedByOthers(): void {
    const { self, log } = this.#options;
    const unclaimed = this.#isJoined ? this.ipam.unclaimedLeases() : [];
    if (unclaimed.length === 0) return;
    const claims = [...this.view.prefixes].flatMap(([node, prefixes]) =>
      prefixes.map(({ cidr }) => ({ node, cidr })),
    );
    const taken = unclaimed.filter(({ ip }) => {
      const owners = claims.filter(({ cidr }) => cidrContains(cidr, ip));
      return owners.length > 0 && owners.every(({ node }) => node !== self.name);
    });
    if (taken.length === 0) return;
    this.concede({ prefixes: [], taken }).catch((error: unknown) =>
      log.error({ error }, "give up addresses that another node has claimed"),
    );
  }

  /** Undefined for the only machine of a fabric: nobody can take its addresses, however long Heddle is stopped. */
  #leaseEndMs(): number | undefined {
    const { self, hasOnlyOwnServer } = this.#options;
    const isOther = ({ name, fabric }: NodeRecord) => fabric !== undefined && name !== self.name;
    if (!this.view.nodes.values().some(isOther) && hasOnlyOwnServer?.()) return undefined;
    const fence = this.ipam.fenceStatus();
    return fence.kind === "open" ? fence.untilMs : 0;
  }

  get #isInMaintenance(): boolean {
    return this.#options.registrations.check(nodeMaintenanceCheck) !== undefined;
  }

  async #forgetLeftovers(): Promise<void> {
    const { kernel, log, netnsExists = existsSync } = this.#options;
    const gone = leftovers(this.endpoints.list(), {
      linkNames: new Set((await kernel.links()).map(({ name }) => name)),
      netnsExists,
      isOfEarlierBoot: (endpoint) => this.endpoints.isOfEarlierBoot(endpoint),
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

/** The row `containers` of `heddle status`, which appears while running containers lack an interface. */
function cutOffComponents(endpoints: readonly string[]): ComponentStatus[] {
  if (endpoints.length === 0) return [];
  return problemRows("containers", [{ code: "containers-cut-off", facts: { endpoints } }], { endpoints });
}

/** The overlay in `heddle status`. */
function overlayComponent(
  { problems, problemCount, passes, operations, paths, hasIpv6 }: ReconcilerStatus,
  nodes: readonly NodePath[],
  counts: { readonly endpoints: number; readonly nodesWithBlocks: number },
): ComponentStatus {
  const first = problems.slice(0, 1).map(
    (each): Problem => ({
      code: "overlay-failing",
      facts: { total: problemCount, ...faultOfMessage(each) },
    }),
  );
  const families = hasIpv6 ? "" : "; IPv4 only, as this kernel has no IPv6";
  return statusRow("overlay", first, {
    ok: `${count(counts.endpoints, "endpoint")}, ${count(counts.nodesWithBlocks, "node")} with address blocks${families}`,
    details: { passes, operations, problems, paths, nodes: nodes.slice(0, nodePathsMax), hasIpv6 },
  });
}
