/**
 * Where the other nodes are, as one node sees one fabric view: the rule for VXLAN with each, and what follows from it for
 * the desired state. Pure.
 *
 * Cost: a fabric without any public address computes only the senders, once per view.
 */
import { type Cidr, type Ip, isPublicIp } from "../../base/addr/index.ts";
import type { FabricView } from "../../daemon/agent/index.ts";
import {
  backendOf,
  type FabricSelf,
  type FarFacts,
  hasSegment,
  type MeshNode,
  type NodeDesired,
  type RemoteNode,
  reachOf,
  type Surroundings,
  startsOnVxlan,
  tunnelAddress,
  vxlanRule,
} from "../../overlay/index.ts";
import {
  type FabricIdentity,
  hasPublicAddress,
  isPublic,
  type WireguardIdentity,
} from "../../registry/index.ts";

type Self = Pick<FabricSelf, "name" | "underlay" | "zone" | "vxlanPort"> & {
  readonly wireguard: WireguardIdentity;
};
type Tunnel = NonNullable<RemoteNode["tunnel"]>;
type Senders = NonNullable<NodeDesired["vxlanSenders"]>;

export interface OtherNode extends FarFacts {
  /** The ports that a handshake needs, in words; undefined if neither node is known to accept one. */
  readonly ports: string | undefined;
}

export class Sites {
  readonly view: FabricView;
  readonly self: Self;
  /** A node has `--public-address` or is a relay. */
  readonly hasEdge: boolean;
  readonly hasEncryptedNetwork: boolean;
  /** `hasEdge`, or a node has a public address on its interface. */
  readonly hasPublicAddress: boolean;
  /**
   * The fabric spans sites or is guarded, so all nodes run the mesh. That goes on when encryption is turned off, because the nodes
   * return to VXLAN one by one.
   */
  readonly areSeveral: boolean;
  /** By name; empty without a public address. */
  readonly others: ReadonlyMap<string, OtherNode>;
  readonly #nodes: ReadonlyMap<string, FabricIdentity>;
  readonly #allSenders: Senders;

  constructor(view: FabricView, self: Self, surroundings: Surroundings) {
    this.view = view;
    this.self = self;
    this.#nodes = new Map(
      view.nodes
        .values()
        .flatMap(({ name, fabric }) => (fabric && name !== self.name ? [[name, fabric] as const] : [])),
    );
    const all = [self, ...this.#nodes.values()];
    this.hasEdge = all.some(({ wireguard }) => isPublic(wireguard));
    this.hasEncryptedNetwork = view.networks.values().some((network) => backendOf(network)?.encrypts);
    this.hasPublicAddress = all.some(hasPublicAddress);
    const located = this.hasPublicAddress ? [...this.#nodes] : [];
    this.others = new Map(located.map(([name, node]) => [name, this.#locate(name, node, surroundings)]));
    // Only public addresses on one link make one site, because all nodes must come to the same result.
    const isOneLink =
      all.every(hasPublicAddress) && this.others.values().every(({ reach }) => reach === "link");
    this.areSeveral =
      view.isGuarded || this.hasEdge || (view.encryption !== "unset" && this.hasPublicAddress && !isOneLink);
    this.#allSenders = this.#sendersExcept(new Set());
  }

  /** Returns all members of the mesh, this node included. `further` has their prefixes that are no blocks. */
  meshNodes(further?: ReadonlyMap<string, readonly Cidr[]>): MeshNode[] {
    return [...this.view.nodes.values()].flatMap(({ name, fabric }) => {
      if (!fabric?.wireguard || (fabric.isRevoked && name !== this.self.name)) return [];
      const { wireguard, epoch, underlay } = fabric;
      const prefixes = (this.view.prefixes.get(name) ?? [])
        .map(({ cidr }) => cidr)
        .concat(further?.get(name) ?? []);
      const far = this.areSeveral ? this.others.get(name) : undefined;
      return [
        {
          ...wireguard,
          name,
          epoch,
          underlay,
          prefixes,
          ...(far && { far }),
          ...(this.view.isGuarded && { isGuarded: true }),
        },
      ];
    });
  }

  /** Adds the members of the mesh. A node outside of it keeps its routes only if VXLAN is open. */
  withTunnels(remotes: readonly RemoteNode[], tunnels: ReadonlyMap<string, Tunnel>): RemoteNode[] {
    const known = new Map(remotes.map((remote) => [remote.name, remote]));
    const ownTenant = this.view.nodes.get(this.self.name)?.fabric?.tenant;
    const members = [...tunnels].flatMap(([name, tunnel]) => {
      const fabric = this.#nodes.get(name);
      if (!fabric) return [];
      const { rule = "open", ports } = this.others.get(name) ?? {};
      const isEncrypted = (rule === "closed" || rule === "fallback") && this.arePublic(name);
      const facts = {
        ...(ports && { ports }),
        ...(isEncrypted && { carriesFrames: true as const }),
        ...(this.view.isGuarded &&
          (rule === "open" || rule === "proof") && { carriesFrames: true as const, isSealed: true as const }),
        ...(rule === "sealed" && { isSealed: true as const }),
        ...(this.view.isGuarded && (fabric.tenant ?? ownTenant) && { avoidsDirect: true as const }),
      };
      return [{ ...(known.get(name) ?? { ...fabric, name, prefixes: [] }), tunnel: { ...tunnel, ...facts } }];
    });
    return [...remotes.filter(({ name }) => !tunnels.has(name) && this.#isOpen(name)), ...members];
  }

  senders(remotes: readonly RemoteNode[], networks: NodeDesired["networks"]): Senders {
    if (!this.areSeveral) return this.#allSenders;
    const accepted = new Set(
      remotes.flatMap(({ name, tunnel }) => (tunnel && !tunnel.isVxlanClosed ? name : [])),
    );
    const members = new Set(remotes.flatMap(({ name, tunnel }) => (tunnel ? name : [])));
    const isClosed = (name: string) => (members.has(name) ? !accepted.has(name) : !this.#isOpen(name));
    const segments = new Set(networks.filter(hasSegment).map(({ name }) => name));
    const segmentNodes = remotes.flatMap(({ tunnel, prefixes, underlay }) =>
      tunnel?.carriesFrames && prefixes.some(({ network }) => segments.has(network)) ? underlay : [],
    );
    // A tenant's machine must not keep the direct paths open by staying on VXLAN.
    const closesDirect =
      this.view.isGuarded &&
      this.#nodes
        .entries()
        .every(([name, node]) => node.tenant !== undefined || node.isRevoked || isClosed(name));
    return {
      ...this.#sendersExcept(new Set(this.#nodes.keys().filter(isClosed))),
      segmentNodes,
      ...(closesDirect && { closesDirect }),
    };
  }

  /** Returns true if a tunnel between this node and the other one has a public address at both ends. */
  arePublic(name: string): boolean {
    return arePublic(tunnelAddress(this.self, this.self), this.others.get(name)?.address);
  }

  #isOpen(name: string): boolean {
    return !this.areSeveral || startsOnVxlan(this.others.get(name)?.rule);
  }

  #sendersExcept(closed: ReadonlySet<string>): Senders {
    const nodes = [...this.#nodes].flatMap(([name, { underlay, isRevoked }]) =>
      isRevoked || closed.has(name) ? [] : underlay,
    );
    return { nodes, admitsPrivate: this.view.encryption !== "on" };
  }

  #locate(name: string, node: FabricIdentity, surroundings: Surroundings): OtherNode {
    const { self } = this;
    const address = tunnelAddress(self, node);
    const own = tunnelAddress(self, self);
    const encrypts = this.view.encryption === "on";
    const isStrict = encrypts && this.view.isRaised;
    const found = reachOf(self, node, surroundings);
    // The other customers of a provider share its public subnets.
    const reach = found === "link" && isStrict && arePublic(own, address) ? "public" : found;
    const rule = vxlanRule({
      reach,
      encrypts,
      isStrict,
      isDeclared: [self, node].some(({ wireguard }) => wireguard?.publicAddress),
      hasPublicUnderlay: own !== undefined && isPublicIp(own),
    });
    const ends = [portOf(name, address, node.wireguard), portOf(self.name, own, self.wireguard)].flat();
    // Sorted, so that both nodes report the same words.
    const ports = ends.length > 0 && reach !== "link" ? ends.toSorted().join(" and ") : undefined;
    return { reach, rule, address, ports };
  }
}

function arePublic(...addresses: readonly (Ip | undefined)[]): boolean {
  return addresses.every((ip) => ip !== undefined && isPublicIp(ip));
}

/** Empty for a node that other sites cannot reach. */
function portOf(name: string, underlay: Ip | undefined, identity: WireguardIdentity | undefined): string[] {
  if (!identity) return [];
  const own = underlay && isPublicIp(underlay) ? { ip: underlay, port: identity.port } : undefined;
  const { ip, port } = identity.publicAddress ?? own ?? {};
  return ip ? [`UDP port ${port} of ${name} (${ip})`] : [];
}
