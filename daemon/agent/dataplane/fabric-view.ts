/**
 * The agent's model of the fabric, read from the `fabric` view: networks, prefixes by node, and reachable nodes. It is
 * parsed once per change. An invalid record is skipped and counted, so that one damaged record never stops a node's
 * routes.
 */
import { isDeepStrictEqual } from "node:util";
import { type Cidr, hostCidr, type Ip, privateRanges } from "../../../base/addr/index.ts";
import {
  readTenant,
  Tenancy,
  type TenantRecord,
  type Tenants,
  tenantOfNetwork,
  tenantsPrefix,
} from "../../../base/tenancy/index.ts";
import { type BgpPeer, bgpPeersPrefix } from "../../../bgp/index.ts";
import type { ViewHandle } from "../../../control/index.ts";
import {
  type BlockClaim,
  deniedRanges,
  type NetworkRecord,
  routedClientsOf,
  type StaticClaim,
  withClosedDefaults,
} from "../../../ipam/index.ts";
import {
  type FabricNetwork,
  type FabricSelf,
  isAdvertised,
  type NodeDesired,
  type RemoteNode,
  type RemotePrefix,
} from "../../../overlay/index.ts";
import {
  type EncryptionSetting,
  encryptionKey,
  encryptionOf,
  hasGuard,
  type NodeRecord,
  nodesPrefix,
  parsePolicyKey,
} from "../../../registry/index.ts";
import { levelKey, levels } from "../../../store/index.ts";
import { tunnelPortsOf } from "./tunnel-ports.ts";
import { untrustedNodes } from "./untrusted-nodes.ts";

export interface FabricView {
  /** The fabric has the level of this release: it is new, or its upgrade is finished. */
  readonly isRaised: boolean;
  /** A tenant's machine, even a former one, could forge plain packets between nodes, so all nodes use WireGuard. */
  readonly isGuarded: boolean;
  /** With the defaults of that level. */
  readonly networks: ReadonlyMap<string, NetworkRecord>;
  /** Pools of all networks. */
  readonly pools: readonly Cidr[];
  /** Node → its prefixes. */
  readonly prefixes: ReadonlyMap<string, readonly RemotePrefix[]>;
  readonly nodes: ReadonlyMap<string, NodeRecord>;
  readonly peers: readonly BgpPeer[];
  /** Includes a tenant that only the label of a network names, so that a lost record opens nothing. */
  readonly tenants: Tenants;
  /** The same tenants, with their pools. */
  readonly tenancy: Tenancy;
  /** Whether nodes must use WireGuard between public addresses. */
  readonly encryption: EncryptionSetting;
  readonly damaged: number;
}

export const emptyFabricView: FabricView = {
  isRaised: false,
  isGuarded: false,
  networks: new Map(),
  pools: [],
  prefixes: new Map(),
  nodes: new Map(),
  peers: [],
  tenants: new Map(),
  tenancy: new Tenancy(new Map(), []),
  encryption: "unset",
  damaged: 0,
};

/** The fabric and this node's place in it. Create it before any other listener of the view that reads it. */
export class FabricPosition {
  readonly #fabric: ViewHandle;
  #self: FabricSelf;
  #view: FabricView | undefined;

  constructor(fabric: ViewHandle, self: FabricSelf) {
    this.#fabric = fabric;
    this.#self = self;
    fabric.onChange(({ puts, deletes }) => {
      // Of policies, the view has only the number of damaged records.
      const isIntact = this.#view?.damaged === 0 && puts.values().every((record) => record instanceof Object);
      if (!isIntact || ![...puts.keys(), ...deletes].every(parsePolicyKey)) this.#view = undefined;
    });
  }

  get self(): FabricSelf {
    return this.#self;
  }

  /** The same object until something else than a policy changes in the fabric. */
  get view(): FabricView {
    if (this.#fabric.ready) this.#view ??= readFabricView(this.#fabric.items);
    return this.#view ?? emptyFabricView;
  }

  move(change: Partial<FabricSelf>): void {
    this.#self = { ...this.#self, ...change };
  }
}

/** `items`: store key → record. */
export function readFabricView(items: ReadonlyMap<string, unknown>): FabricView {
  const networks = new Map<string, NetworkRecord>();
  const prefixes = new Map<string, RemotePrefix[]>();
  const nodes = new Map<string, NodeRecord>();
  const peers: BgpPeer[] = [];
  const tenants = new Map<string, TenantRecord>();
  const isRaised = Number(items.get(levelKey)) >= levels.own;
  const encryption = encryptionOf(items.get(encryptionKey), isRaised);
  const add = (network: NetworkRecord) =>
    networks.set(network.name, isRaised ? withClosedDefaults(network) : network);
  let damaged = 0;
  const hold = (node: string, network: string, cidr: Cidr) => {
    const nodePrefixes = prefixes.get(node);
    if (nodePrefixes) nodePrefixes.push({ network, cidr });
    else prefixes.set(node, [{ network, cidr }]);
  };
  for (const [key, record] of items) {
    if (key === levelKey) continue;
    if (typeof record !== "object" || record === null) damaged++;
    else if (key.startsWith("ipam/networks/")) add(record as NetworkRecord);
    else if (key.startsWith("ipam/blocks/"))
      hold((record as BlockClaim).node, (record as BlockClaim).network, (record as BlockClaim).cidr);
    else if (key.startsWith("ipam/statics/"))
      hold(
        (record as StaticClaim).node,
        (record as StaticClaim).network,
        hostCidr((record as StaticClaim).ip),
      );
    else if (key.startsWith(nodesPrefix)) nodes.set((record as NodeRecord).name, record as NodeRecord);
    else if (key.startsWith(bgpPeersPrefix)) peers.push(record as BgpPeer);
    const tenant = key.startsWith(tenantsPrefix) && readTenant(key, record);
    if (tenant) tenants.set(tenant.name, tenant);
  }
  const tenancy = new Tenancy(tenants, networks.values());
  const pools = [...networks.values()].flatMap((network) => network.pools.map(({ cidr }) => cidr));
  return {
    isRaised,
    networks,
    pools,
    prefixes,
    nodes,
    peers,
    tenants: tenancy.tenants,
    tenancy,
    encryption,
    isGuarded:
      isRaised &&
      encryption === "on" &&
      (hasGuard(items.get(encryptionKey)) ||
        nodes.values().some(({ fabric }) => fabric?.tenant !== undefined)),
    damaged,
  };
}

/**
 * Returns true when another node's VXLAN device has the MAC of this one, and this node must change it. This happens on
 * cloned machines whose data directory does not identify the machine. The node that joined later changes its MAC, so of
 * two nodes exactly one does.
 */
export function mustChangeMac({ nodes }: FabricView, self: Pick<FabricSelf, "name" | "vtepMac">): boolean {
  const own = nodes.get(self.name)?.fabric;
  if (!own) return false;
  for (const { name, fabric } of nodes.values()) {
    if (name === self.name || fabric?.vtepMac !== self.vtepMac) continue;
    if (own.epoch > fabric.epoch || (own.epoch === fabric.epoch && self.name > name)) return true;
  }
  return false;
}

function closureOf(network: NetworkRecord): FabricNetwork["routedClients"] {
  const setting = routedClientsOf(network);
  if (setting === "closed") return setting;
  // The source rules close an internal network anyway.
  if (setting !== "auto" || isAdvertised(network) || network.policy === "internal") return undefined;
  // No option of Docker opens a tenant's network, because a routed client may be a tenant of a linked datacenter.
  if (tenantOfNetwork(network) !== undefined) return "closed";
  return network.closedByDefault ? "auto" : "beside-docker";
}

/** The last result of `fabricOf` for each view, because each container that comes or goes asks again. */
const fabrics = new WeakMap<
  FabricView,
  { readonly self: FabricSelf; readonly fabric: Omit<NodeDesired, "endpoints"> }
>();

/** Returns the desired kernel state of this node; endpoints come from the node itself. */
export function desiredOf(
  view: FabricView,
  self: FabricSelf,
  endpoints: NodeDesired["endpoints"],
): NodeDesired {
  const last = fabrics.get(view);
  const fabric = last && isDeepStrictEqual(last.self, self) ? last.fabric : fabricOf(view, self);
  fabrics.set(view, { self, fabric });
  return { ...fabric, endpoints };
}

function fabricOf(view: FabricView, self: FabricSelf): Omit<NodeDesired, "endpoints"> {
  const networks = [...view.networks.values()].map((network): FabricNetwork => {
    const { name, pools, backend, masquerade, policy, separate } = network;
    const tenant = tenantOfNetwork(network);
    const { deny, denyExceptDns } = deniedRanges(network);
    const routedClients = closureOf(network);
    return {
      name,
      pools: pools.map(({ cidr }) => cidr),
      backend,
      masquerade,
      policy,
      ...(separate && { separate }),
      ...(routedClients && { routedClients }),
      ...(tenant !== undefined && { tenant, ...(network.allow && { allow: network.allow }) }),
      ...(deny.length > 0 && { deny }),
      ...(denyExceptDns.length > 0 && { denyExceptDns }),
    };
  });
  const remotes: RemoteNode[] = [];
  const shared = sharedAddresses(view);
  for (const [name, prefixes] of view.prefixes) {
    const fabric = view.nodes.get(name)?.fabric;
    if (name === self.name || !fabric || fabric.isRevoked) continue;
    const { underlay, vtepMac, vxlanPort, zone } = fabric;
    const isShared = underlay.some((ip) => shared.has(ip) || self.underlay.includes(ip));
    const sharing = isShared && { sharesAddress: true as const };
    remotes.push({ name, underlay, vtepMac, vxlanPort, zone, prefixes, ...sharing });
  }
  const blocks = (view.prefixes.get(self.name) ?? []).map(({ cidr }) => cidr);
  return {
    self: { ...self, blocks },
    networks,
    remotes,
    tunnelPorts: tunnelPortsOf(view, self.name),
    ...(view.isRaised && { isRaised: true, siteRanges: privateRanges }),
    ...untrustedNodes(view, self.name),
  };
}

/** Returns the underlay addresses that several nodes have. */
function sharedAddresses({ nodes }: FabricView): ReadonlySet<Ip> {
  const seen = new Set<Ip>();
  const shared = new Set<Ip>();
  for (const { fabric } of nodes.values())
    for (const ip of fabric && !fabric.isRevoked ? fabric.underlay : [])
      (seen.has(ip) ? shared : seen).add(ip);
  return shared;
}
