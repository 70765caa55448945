/**
 * The probes of one node to all other members, without I/O.
 *
 * A member's probe address always belongs to its own WireGuard peer, even while a relay carries its blocks. So the direct
 * path can be probed without moving traffic to it, and WireGuard authenticates the source of each probe. A relay's agent
 * forwards probes between two members only while its kernel would forward their traffic directly to both.
 *
 * Cost per member and turn: 2 pings, 3 by a relay, and one more per relay while the path is silent. A path that has
 * missed an answer gets `doubtProbes` pings in each of the next two turns.
 */
import { type Cidr, hostCidr, type Ip, isPublicIp } from "../../base/addr/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import type { WireguardPeer } from "../../kernel/index.ts";
import { Contacts } from "./contacts.ts";
import { type InheritedPaths, newPath } from "./inherited-paths.ts";
import { wireguardLimits } from "./limits.ts";
import type { Member } from "./members.ts";
import type { MeshMessage } from "./mesh-message.ts";
import { type Channel, MeshPeer, type PeerContext } from "./mesh-peer.ts";
import type { DesiredPeer } from "./plan-peers.ts";

const { turnNodesMax, relaysMax } = wireguardLimits;

export interface Outgoing {
  readonly tunnel: Channel["tunnel"];
  readonly to: Ip;
  readonly message: MeshMessage;
}

export class MeshProber {
  readonly #name: string;
  readonly #context: PeerContext;
  readonly #onHopChange: () => void;
  #self: Member | undefined;
  #peers = new Map<string, MeshPeer>();
  #byAddress = new Map<Ip, MeshPeer>();
  #queue: string[] = [];

  /** `onHopChange` is called when another member's choice has changed `desiredPeers`. */
  constructor(
    name: string,
    clock: Clock,
    onHopChange: () => void,
    host: Pick<PeerContext, "contacts" | "isFiltered"> = {
      contacts: new Contacts(),
      isFiltered: () => false,
    },
  ) {
    this.#name = name;
    this.#context = { self: name, clock, ...host, hasDevice: true, hasRelay: false };
    this.#onHopChange = onHopChange;
  }

  get self(): Member | undefined {
    return this.#self;
  }

  get peers(): ReadonlyMap<string, MeshPeer> {
    return this.#peers;
  }

  /** Replaces the members. A node that is not one of them has no peers. */
  follow(members: ReadonlyMap<string, Member>, startOf: InheritedPaths): void {
    const before = this.#self;
    this.#self = members.get(this.#name);
    const hasMoved = before?.underlay.join() !== this.#self?.underlay.join();
    const others = this.#self ? [...members.values()].filter((member) => member !== this.#self) : [];
    const relays = others.filter(({ isRelay }) => isRelay);
    this.#context.hasRelay = relays.length > 0;
    const peers = others.map((member) => {
      const known = this.#peers.get(member.name);
      if (!known) return new MeshPeer(this.#context, member, startOf(member, relays));
      // VXLAN to one address is no permission for another, which may be across the Internet.
      const isElsewhere = hasMoved || known.member.underlay.join() !== member.underlay.join();
      if (isElsewhere && newPath(member).avoidsVxlan)
        return new MeshPeer(this.#context, member, { hop: known.path.hop, avoidsVxlan: true });
      known.member = member;
      return known;
    });
    this.#peers = new Map(peers.map((peer) => [peer.member.name, peer]));
    this.#byAddress = new Map(peers.map((peer) => [peer.member.probeAddress, peer]));
  }

  /** Notes the peers that the device has; undefined without a device. */
  observe(current: readonly WireguardPeer[] | undefined): void {
    this.#context.hasDevice = current !== undefined;
    const byKey = new Map(current?.map((peer) => [peer.publicKey, peer]));
    for (const peer of this.#peers.values()) peer.observe(byKey.get(peer.member.publicKey));
  }

  /** Takes the turns of the next `turnNodesMax` members, and returns their pings. */
  turn(linkMtu: number): Outgoing[] {
    if (this.#queue.length === 0) this.#queue = [...this.#peers.keys()];
    const reached = this.#peers.values().filter((peer) => peer.member.isRelay && peer.isDirect);
    const relays = [...reached.take(relaysMax)].map(({ member }) => member.name);
    return this.#queue
      .splice(0, turnNodesMax)
      .flatMap((name) => this.#peers.get(name)?.turn(relays, linkMtu) ?? [])
      .flatMap(([{ tunnel, hop }, message]) => {
        const to = this.#peers.get(hop)?.member.probeAddress;
        return to === undefined ? [] : [{ tunnel, to, message }];
      });
  }

  /** Returns the reply to a message, or the message as this relay forwards it. */
  receive(tunnel: Channel["tunnel"], source: Ip, message: MeshMessage): Outgoing | undefined {
    const hop = this.#byAddress.get(source);
    const sender = this.#peers.get(message.from);
    if (!hop || !sender) return undefined;
    const isAuthentic = tunnel === "wireguard";
    if (message.to !== this.#name)
      return isAuthentic && hop === sender ? this.#forward(sender, message) : undefined;
    if (hop !== sender && !(isAuthentic && hop.member.isRelay)) return undefined;
    const before = sender.path.hop;
    const reply = sender.receive({ tunnel, hop: hop.member.name }, message);
    if (sender.path.hop !== before) this.#onHopChange();
    return reply && { tunnel, to: source, message: reply };
  }

  /** Only a relay may carry the prefixes of another member. */
  desiredPeers(): DesiredPeer[] {
    const peers = [...this.#peers.values()];
    const carried = Map.groupBy(peers, (peer) => {
      const hop = this.#peers.get(peer.path.hop);
      return hop?.member.isRelay ? hop : peer;
    });
    return peers.map((peer) => {
      const { publicKey, probeAddress } = peer.member;
      const prefixes: Cidr[] = carried.get(peer)?.flatMap(({ member }) => member.prefixes) ?? [];
      const allowed = [hostCidr(probeAddress), ...prefixes];
      return { publicKey, allowed, endpoint: peer.nextEndpoint, needsReset: peer.needsReset };
    });
  }

  #forward({ isDirect, endpoint: seenAt }: MeshPeer, message: MeshMessage): Outgoing | undefined {
    const receiver = this.#peers.get(message.to);
    if (!this.#self?.isRelay || !isDirect || !seenAt || !receiver?.isDirect) return undefined;
    const { isSameSite: _claimed, ...rest } = message;
    const other = receiver.endpoint?.ip;
    const isSameSite = other !== undefined && (other === seenAt.ip || ![other, seenAt.ip].some(isPublicIp));
    const forwarded = { ...rest, seenAt, ...(isSameSite && { isSameSite }) };
    return { tunnel: "wireguard", to: receiver.member.probeAddress, message: forwarded };
  }
}
