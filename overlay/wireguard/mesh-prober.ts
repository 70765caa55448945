/**
 * The probes of one node to all other members, without I/O.
 *
 * A member's probe address always belongs to its own WireGuard peer, even while a relay carries its blocks. So the direct
 * path can be probed without moving traffic to it, and WireGuard authenticates the source of each probe. A relay's agent
 * forwards probes between two members only while its kernel would forward their traffic directly to both.
 *
 * Cost per member and round: 2 pings, 3 by a relay, and one more per relay while the path is silent. A path that has
 * missed an answer gets `suspectProbes` pings in each of the next two rounds. An idle node gives `restingNodesMax` members
 * a round per interval (peer-rest.ts). A ping is answered at once, so the other node need not rest at the same times.
 * Late answers make the rounds of their member longer and smaller (lateness.ts), and path/probe-budget.ts bounds all of them.
 */
import { type Cidr, hostCidr, type Ip, isPublicIp } from "../../base/addr/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import type { WireguardPeer } from "../../kernel/index.ts";
import { type DemandSource, PathDemand } from "../path/path-demand.ts";
import { type BudgetSource, ProbeBudget } from "../path/probe-budget.ts";
import { type Pace, ProbeSchedule, relayedRestFactor, restFactor } from "../path/probe-schedule.ts";
import { Contacts } from "./contacts.ts";
import { type InheritedPaths, newPath } from "./inherited-paths.ts";
import { wireguardLimits } from "./limits.ts";
import type { Member } from "./members.ts";
import type { MeshMessage } from "./mesh-message.ts";
import { type Channel, MeshPeer, type PeerContext, type Pings } from "./mesh-peer.ts";
import type { DesiredPeer } from "./plan-peers.ts";

const { quickNodesMax, restingNodesMax, downRestIntervals, relaysMax } = wireguardLimits;

/** The headers of a tunnel, and a message without padding on the wire. */
const wire = { tunnelBytes: 74, smallBytes: 204 };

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
  readonly #demand: DemandSource;
  readonly #budget: BudgetSource;
  readonly #schedule: ProbeSchedule<MeshPeer, "quick" | "resting">;
  /** The members whose turn has begun. */
  #probed: MeshPeer[] = [];
  /** The facts about this node on which all paths depend, and the relays that it reaches, at the last round. */
  #seen = { self: "", relays: "" };
  #isSteady = false;
  /** The members to whose endpoints padded pings have gone since the last `takeMeasured`. */
  readonly #measured = new Set<MeshPeer>();

  /** `onHopChange` is called when another member's choice has changed `desiredPeers`. */
  constructor(
    name: string,
    clock: Clock,
    onHopChange: () => void,
    host: Pick<PeerContext, "contacts" | "isFiltered"> = {
      contacts: new Contacts(),
      isFiltered: () => false,
    },
    demand: DemandSource = new PathDemand(),
    budget: BudgetSource = new ProbeBudget(clock),
  ) {
    this.#budget = budget;
    this.#schedule = new ProbeSchedule("mesh", budget);
    this.#demand = demand;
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

  /** True if the last round has changed no path and no peer, and the next one needs no fresh `observe`. */
  get isSteady(): boolean {
    return this.#isSteady;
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
    const kept = new Set(peers);
    for (const peer of this.#peers.values()) if (!kept.has(peer)) this.#schedule.delete(peer);
    this.#peers = new Map(peers.map((peer) => [peer.member.name, peer]));
    this.#byAddress = new Map(peers.map((peer) => [peer.member.probeAddress, peer]));
  }

  /** Notes the peers that the device has; undefined without a device. */
  observe(current: readonly WireguardPeer[] | undefined): void {
    this.#context.hasDevice = current !== undefined;
    const byKey = new Map(current?.map((peer) => [peer.publicKey, peer]));
    for (const peer of this.#peers.values()) peer.observe(byKey.get(peer.member.publicKey));
  }

  /** Ends the rounds that have begun, begins those that are due, and returns their pings. */
  round(linkMtu: number): Outgoing[] {
    const peers = [...this.#peers.values()];
    const reached = peers.filter((peer) => peer.member.isRelay && peer.isDirect);
    const relays = reached.slice(0, relaysMax).map(({ member }) => member.name);
    this.#wakeAfterChanges(peers, relays, linkMtu);
    // The end of a round chooses the endpoint, so a new member needs one before its first pings.
    const lasting = new Set(this.#probed.filter(({ lateness }) => lateness.goesOn()));
    const ended = [
      ...this.#probed.filter((peer) => !lasting.has(peer)),
      ...peers.filter(({ rest }) => rest.isNew),
    ];
    for (const peer of ended) peer.end(relays);
    this.#isSteady = ended.every(({ nextEndpoint }) => nextEndpoint === undefined);
    if (ended.filter(({ lateness }) => lateness.isLate).length > ended.length / 2) this.#budget.noteLate();
    this.#probed = [...lasting];
    return this.#begin(peers, lasting, (peer) =>
      peer.begin(relays, linkMtu, this.#peers.get(peer.path.hop)?.unfragmentedMtu),
    );
  }

  /** Returns the members whose `unfragmentedMtu` should be read before the next round. */
  takeMeasured(): MeshPeer[] {
    const peers = [...this.#measured];
    this.#measured.clear();
    return peers;
  }

  #begin(
    peers: readonly MeshPeer[],
    lasting: ReadonlySet<MeshPeer>,
    pingsOf: (peer: MeshPeer) => Pings,
  ): Outgoing[] {
    const schedule = this.#schedule;
    const paces = new Map(peers.map((peer) => [peer, this.#paceOf(peer)]));
    schedule.beginInterval();
    for (const [peer, pace] of paces) {
      if (peer.rest.follow(pace, peer.hasSession) || pace === "quick") this.#isSteady = false;
      if (pace === "quick" || !schedule.queueOf(peer)) schedule.place(peer, "quick");
    }
    const outgoing: Outgoing[] = [];
    const probe = (peer: MeshPeer) => {
      const pace = paces.get(peer) ?? "quick";
      const rests = pace !== "quick" && schedule.queueOf(peer) === "resting" && schedule.waitOf(peer) < pace;
      if (rests || lasting.has(peer)) return 0;
      schedule.place(peer, pace === "quick" ? "quick" : "resting");
      this.#probed.push(peer);
      if (peer.rest.isIdle) this.#isSteady = false;
      for (const [{ tunnel, hop }, message] of pingsOf(peer)) {
        const next = this.#peers.get(hop);
        if (next) outgoing.push({ tunnel, to: next.member.probeAddress, message });
        if (next && message.bytes) this.#measured.add(next);
        schedule.spend(
          (message.bytes ? message.bytes + wire.tunnelBytes : wire.smallBytes) + wire.smallBytes,
        );
      }
      return 1;
    };
    schedule.serve("quick", { share: quickNodesMax, probe });
    schedule.serve("resting", { share: restingNodesMax, probe });
    return outgoing;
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

  /** Returns a new endpoint or a reset only once. Only a relay may carry the prefixes of another member. */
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
      const { isIdle } = peer.rest;
      const needsReset = peer.rest.takeReset() || peer.needsReset;
      return { publicKey, allowed, endpoint: peer.takeEndpoint(), needsReset, isIdle };
    });
  }

  #paceOf(peer: MeshPeer): Pace {
    const { member, rest, path, isSilent } = peer;
    rest.noteDown(isSilent && this.#demand.isDown(member.name));
    if (rest.isAwake || this.#demand.isWanted(member.name)) return "quick";
    const { size } = this.#peers;
    if (rest.isDown) return downRestIntervals * size;
    // A member gets no more than its share, or a relay would get the rounds that all other nodes save.
    return size * restFactor(size) * (path.hop === member.name ? 1 : relayedRestFactor(size));
  }

  #wakeAfterChanges(peers: readonly MeshPeer[], relays: readonly string[], linkMtu: number): void {
    const { hasDevice, hasRelay, isFiltered } = this.#context;
    const { publicKey, underlay } = this.#self ?? {};
    const self = [hasDevice, hasRelay, isFiltered(), publicKey, underlay, linkMtu].join();
    const seen = this.#seen;
    this.#seen = { self, relays: relays.join() };
    if (self === seen.self && this.#seen.relays === seen.relays) return;
    for (const { rest, isDirect } of peers) if (self !== seen.self || !isDirect) rest.settle(isDirect);
  }

  #forward({ isDirect, endpoint: seenAt }: MeshPeer, message: MeshMessage): Outgoing | undefined {
    const receiver = this.#peers.get(message.to);
    if (!this.#self?.isRelay || !isDirect || !seenAt || !receiver?.isDirect) return undefined;
    if (message.kind === "ping" && (message.bytes ?? 0) > receiver.unfragmentedMtu) return undefined;
    const { isSameSite: _claimed, ...rest } = message;
    const other = receiver.endpoint?.ip;
    const isSameSite = other !== undefined && (other === seenAt.ip || ![other, seenAt.ip].some(isPublicIp));
    const forwarded = { ...rest, seenAt, ...(isSameSite && { isSameSite }) };
    return { tunnel: "wireguard", to: receiver.member.probeAddress, message: forwarded };
  }
}
