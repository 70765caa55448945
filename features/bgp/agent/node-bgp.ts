/**
 * The node's part in BGP: which of its blocks are announced, and to which peers. The overlay writes the blocks to a
 * kernel table, from which BIRD reads them, so a node that leaves the fabric withdraws them like its other entries.
 *
 * Cost: nothing without a peer of this node; else one pass over the fabric view and one dump of the host's routes
 * for each change of the view and every `birdCheckMs`.
 */
import { createHash } from "node:crypto";
import type { ComponentStatus } from "../../../api/index.ts";
import {
  type Cidr,
  cidrContains,
  cidrContainsCidr,
  cidrFromIp,
  type Family,
  familyOf,
  hostCidr,
  type Ip,
  type Ipv4,
  parseIpv4,
} from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import {
  carries,
  DeferredSpeaker,
  isBgpPeerOf,
  type PeeringNode,
  peeringsOf,
  type SpeakerDesired,
  type SpeakerEvent,
} from "../../../bgp/index.ts";
import { type FabricView, ServerAddresses } from "../../../daemon/agent/index.ts";
import type { Log } from "../../../daemon/process/index.ts";
import { type BlockClaim, ipamKeys, type StaticClaim } from "../../../ipam/index.ts";
import type { Kernel } from "../../../kernel/index.ts";
import {
  type AnnouncedPrefix,
  announcedTable,
  backendOf,
  isAdvertised,
  kernelHasIpv6,
  routeProtocol,
} from "../../../overlay/index.ts";
import { readPublicRecords } from "../../../registry/index.ts";
import { readHostRoutes } from "./host-routes.ts";
import { StalledSessions } from "./stalled-sessions.ts";

export interface NodeBgpOptions {
  readonly kernel: Kernel;
  readonly clock: Clock;
  readonly runDir: string;
  /** `HOST:PORT` of the servers, whose routes no peer may take. */
  readonly servers?: () => readonly string[];
  readonly log: Pick<Log, "info" | "warn">;
  /** Name of BIRD's program; default `bird`. */
  readonly program?: string;
}

export interface BgpSituation {
  readonly view: FabricView;
  /** Records of the view by store key. */
  readonly items: ReadonlyMap<string, unknown>;
  readonly self: PeeringNode;
  /** False for a node without a valid lease. It announces nothing and learns no address of a pool. */
  readonly isMember: boolean;
  /** Addresses of the containers, on a node in maintenance. It withdraws the prefixes that contain none of them. */
  readonly remaining?: readonly Ip[];
}

/** The highest metric of a kernel route. */
const metricMax = 2 ** 32 - 1;
const nothing: readonly AnnouncedPrefix[] = [];

export class NodeBgp {
  readonly #kernel: Kernel;
  readonly #speaker: DeferredSpeaker;
  readonly #servers: ServerAddresses;
  readonly #stalled: StalledSessions;
  #last: BgpSituation | undefined;
  #claimed = nothing;
  /** `#claimed`, while the node may use them. */
  #ownPrefixes = nothing;
  #announced = nothing;
  #served: readonly Cidr[] = [];
  /** Addresses of this node's peers that are no nodes. */
  #routers: readonly string[] = [];
  #routedFamilies: readonly Family[] = [];

  constructor({ kernel, clock, runDir, servers = () => [], log, program }: NodeBgpOptions) {
    this.#servers = new ServerAddresses(servers, clock);
    this.#stalled = new StalledSessions(clock);
    this.#kernel = kernel;
    this.#speaker = new DeferredSpeaker({
      directory: runDir,
      clock,
      kernel,
      announced: { table: announcedTable, protocol: routeProtocol },
      log: (event) => logSpeaker(log, event),
      ...(program !== undefined && { program }),
    });
  }

  /** Configures BIRD, and returns the prefixes that the overlay must write. */
  follow(situation: BgpSituation): readonly AnnouncedPrefix[] {
    const last = this.#last;
    const isSeen = last?.view === situation.view && last.isMember === situation.isMember;
    if (!isSeen || last.self.underlay !== situation.self.underlay) this.#configure(situation);
    const { remaining } = situation;
    this.#announced = remaining
      ? this.#ownPrefixes.filter(({ cidr }) => remaining.some((ip) => cidrContains(cidr, ip)))
      : this.#ownPrefixes;
    return this.#announced;
  }

  get hasRouter(): boolean {
    return this.#routers.length > 0;
  }

  /** Returns true if a router got routes of this family at the last call of `components`. */
  reachesRouter(family: Family): boolean {
    return this.#routedFamilies.includes(family);
  }

  /** Sets the public addresses that another part has written to the table of announced routes. */
  serve(served: readonly Cidr[]): void {
    this.#served = served;
    this.#speaker.setServing(served.length > 0);
  }

  /** Sets the monotonic time from which nothing is announced, also without an agent. Undefined: never. */
  setLeaseEnd(endMs: number | undefined): void {
    this.#speaker.setLeaseEnd(endMs);
  }

  /** Empty for a node without a peer. */
  async components(): Promise<readonly ComponentStatus[]> {
    const ofBird = await this.#speaker.status();
    const status = ofBird && { ...ofBird, sessions: this.#stalled.mark(ofBird.sessions) };
    const ofRouters = status?.sessions.filter(({ address }) => this.#routers.includes(address)) ?? [];
    this.#routedFamilies = ([4, 6] as const).filter((family) =>
      ofRouters.some((each) => carries(each, family)),
    );
    if (!status) return [];
    const { bgpComponent } = await import("./bgp-component.ts");
    const announced = new Set(this.#announced.map(({ cidr }) => cidr));
    const prefixes = this.#claimed.map(({ cidr }) => cidr).filter((cidr) => !announced.has(cidr));
    const reason = this.#last?.isMember ? "the node is in maintenance" : "the node's lease has ended";
    const forOutside = [...(this.#last?.view.networks.values() ?? [])].flatMap(({ advertise, pools }) =>
      advertise ? pools : [],
    );
    const isForOutside = (prefix: Cidr) => forOutside.some(({ cidr }) => cidrContainsCidr(cidr, prefix));
    return [
      bgpComponent(status, {
        offered: [
          ...[...announced].map((cidr) => ({ cidr, needsRouter: isForOutside(cidr) })),
          ...this.#served.map((cidr) => ({ cidr, needsRouter: true })),
        ],
        routers: this.#routers,
        ...(prefixes.length > 0 && { withdrawn: { prefixes, reason } }),
      }),
    ];
  }

  /** Leaves BIRD running, with all routes. */
  close(): Promise<void> {
    return this.#speaker.close();
  }

  #configure(situation: BgpSituation): void {
    this.#last = situation;
    const { view, self, items, isMember } = situation;
    const hasPeer = view.peers.some((peer) => isBgpPeerOf(peer, self));
    this.#routers = routersOf(view, self);
    this.#claimed = hasPeer ? announcedBy(self.name, view, items) : nothing;
    this.#ownPrefixes = isMember ? this.#claimed : nothing;
    this.#speaker.setDesired(hasPeer ? () => this.#desired(situation) : undefined);
  }

  async #desired({ view, items, self, isMember }: BgpSituation): Promise<SpeakerDesired> {
    const [links, addresses, servers] = await Promise.all([
      this.#kernel.links(),
      this.#kernel.addresses(),
      this.#servers.current(),
    ]);
    const subnets = addresses.map(({ ip, prefix }) => cidrFromIp(ip, prefix));
    const isOnLink = (address: Ip) => subnets.some((subnet) => cidrContains(subnet, address));
    const others = [...view.nodes.values()].flatMap(({ name, fabric }) =>
      fabric && !fabric.isRevoked && name !== self.name
        ? [{ name, zone: fabric.zone, underlay: fabric.underlay }]
        : [],
    );
    const routers = routersOf(view, self);
    const poolsOf = (isLearnedByBgp: boolean) =>
      [...view.networks.values()]
        .filter((network) => (isMember && backendOf(network)?.usesBgp === true) === isLearnedByBgp)
        .flatMap(({ pools }) => pools.map(({ cidr }) => cidr));
    const families: readonly Family[] = kernelHasIpv6(links) ? [4, 6] : [4];
    return {
      routerId: routerIdOf(self),
      families,
      peerings: peeringsOf(view.peers, self, others, isOnLink),
      addresses,
      refused: poolsOf(false),
      isReplaceable:
        ![...view.networks.values()].some(isAdvertised) && readPublicRecords(items).ranges.length > 0,
      precedence: {
        ...(await readHostRoutes(this.#kernel, families)),
        ownBlocks: this.#ownPrefixes.map(({ cidr }) => cidr),
        essential: [...servers, ...routers],
        pools: poolsOf(true),
      },
    };
  }
}

function routersOf({ peers }: FabricView, self: PeeringNode): readonly Ip[] {
  return peers.filter((peer) => isBgpPeerOf(peer, self)).flatMap(({ address }) => address ?? []);
}

/** Returns the node's claims in networks that are announced. A newer claim of the same prefix has a lower metric. */
function announcedBy(
  node: string,
  { networks }: Pick<FabricView, "networks">,
  items: BgpSituation["items"],
): readonly AnnouncedPrefix[] {
  const found: AnnouncedPrefix[] = [];
  const add = (claim: BlockClaim | StaticClaim, cidr: Cidr) => {
    const network = networks.get(claim.network);
    if (claim.node === node && network && isAdvertised(network))
      found.push({ cidr, metric: metricMax - Math.min(claim.serial, metricMax - 1) });
  };
  for (const [key, record] of items) {
    if (typeof record !== "object" || record === null) continue;
    if (key.startsWith(ipamKeys.blocks)) add(record as BlockClaim, (record as BlockClaim).cidr);
    else if (key.startsWith(ipamKeys.statics))
      add(record as StaticClaim, hostCidr((record as StaticClaim).ip));
  }
  return found;
}

/** An IPv4 address of the node; on a node without one, a stable number in its place (RFC 6286). */
function routerIdOf({ name, underlay }: PeeringNode): Ipv4 {
  const address = underlay.find((ip): ip is Ipv4 => familyOf(ip) === 4);
  if (address !== undefined) return address;
  const [a = 0, b = 0, c = 0] = createHash("sha256").update(name).digest();
  return parseIpv4(`10.${a}.${b}.${c}`);
}

function logSpeaker(log: NodeBgpOptions["log"], event: SpeakerEvent): void {
  switch (event.kind) {
    case "started":
      log.info({ recovers: event.recovers }, "BIRD was started for BGP");
      return;
    case "reloaded":
      log.info({}, "BIRD has the current BGP configuration");
      return;
    case "ended":
      log.warn({}, "BIRD ended; it is started again");
      return;
    case "stopped":
      log.info({}, "BIRD was stopped, as this node has no BGP peer");
      return;
    case "failed":
      log.warn({ error: event.error }, "configure BGP");
      return;
    default:
      event satisfies never;
  }
}
