/**
 * The probes of one node to all other members, without I/O.
 *
 * A member's probe address always belongs to its own WireGuard peer, even while a relay carries its blocks. So the direct
 * path can be probed without moving traffic to it, and WireGuard authenticates the source of each probe. A relay's agent
 * forwards probes between two members only while its kernel would forward their traffic directly to both.
 *
 * Cost per member and turn: 2 pings, 3 by a relay, and one more per relay while the path is silent.
 */
import { type Cidr, hostCidr, type Ip } from "../../base/addr/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import type { WireguardPeer } from "../../kernel/index.ts";
import type { InheritedPaths } from "./inherited-paths.ts";
import { wireguardLimits } from "./limits.ts";
import type { Member } from "./members.ts";
import type { MeshMessage } from "./mesh-message.ts";
import { type Channel, MeshPeer } from "./mesh-peer.ts";
import type { DesiredPeer } from "./plan-peers.ts";

const { turnNodesMax, relaysMax } = wireguardLimits;

export interface Outgoing {
  readonly tunnel: Channel["tunnel"];
  readonly to: Ip;
  readonly message: MeshMessage;
}

export class MeshProber {
  readonly #name: string;
  readonly #clock: Clock;
  readonly #onHopChange: () => void;
  #self: Member | undefined;
  #peers = new Map<string, MeshPeer>();
  #byAddress = new Map<Ip, MeshPeer>();
  #queue: string[] = [];

  /** `onHopChange` is called when another member's choice has changed `desiredPeers`. */
  constructor(name: string, clock: Clock, onHopChange: () => void) {
    this.#name = name;
    this.#clock = clock;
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
    this.#self = members.get(this.#name);
    const others = this.#self ? [...members.values()].filter((member) => member !== this.#self) : [];
    const relays = others.filter(({ isRelay }) => isRelay);
    const peers = others.map((member) => {
      const peer =
        this.#peers.get(member.name) ??
        new MeshPeer(this.#name, member, startOf(member, relays), this.#clock);
      peer.member = member;
      return peer;
    });
    this.#peers = new Map(peers.map((peer) => [peer.member.name, peer]));
    this.#byAddress = new Map(peers.map((peer) => [peer.member.probeAddress, peer]));
  }

  /** Notes the peers that the device has. */
  observe(current: readonly WireguardPeer[]): void {
    const byKey = new Map(current.map((peer) => [peer.publicKey, peer]));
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
    return { tunnel: "wireguard", to: receiver.member.probeAddress, message: { ...message, seenAt } };
  }
}
