/** One other member of the mesh: the answers of the current round, and the searches for its path, endpoint and MTU. */
import { randomBytes } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import type { Clock } from "../../base/clock/index.ts";
import { printEndpoint, type UdpEndpoint, type WireguardPeer } from "../../kernel/index.ts";
import type { RemoteTunnel } from "../desired.ts";
import { type PathWithHistory, recordPath } from "../path/path-history.ts";
import type { Contacts } from "./contacts.ts";
import { EndpointSearch } from "./endpoint-search.ts";
import { Lateness } from "./lateness.ts";
import { wireguardLimits } from "./limits.ts";
import { wireguardMtu } from "./link.ts";
import type { Member } from "./members.ts";
import type { MeshMessage } from "./mesh-message.ts";
import { isNarrow, MtuSearch } from "./mtu-search.ts";
import { type PathStart, PeerPath } from "./peer-path.ts";
import { PeerRest } from "./peer-rest.ts";
import { type VxlanVerdict, vxlanVerdict } from "./vxlan-verdict.ts";

/** Larger packets would pass the internet too, but as fragments. */
const internetMtu = wireguardMtu(1500);

/** The path of a probe: through VXLAN or WireGuard, to or from the member `hop`. */
export interface Channel {
  readonly tunnel: "vxlan" | "wireguard";
  readonly hop: string;
}

export type Pings = (readonly [Channel, MeshMessage])[];

export interface PeerStart extends PathStart {
  readonly mtu?: number | undefined;
}

/** The path of networks without encryption, and beside it the one through WireGuard. */
export interface MeshPath extends PathWithHistory {
  readonly node: string;
  readonly wireguard: PathWithHistory & {
    readonly endpoint?: string;
    readonly mtu?: number;
    readonly rttMs?: number;
  };
  /** Packets of at least one of the two nodes take VXLAN, or a direct route in its place. */
  readonly isPlain?: true;
  /** Only the other node still sends through WireGuard. */
  readonly isAvoidedByPeer?: true;
}

/** The facts about this node that all its peers share. */
export interface PeerContext {
  readonly self: string;
  readonly clock: Clock;
  readonly contacts: Contacts;
  /** See `MeshOptions`. */
  readonly isFiltered: () => boolean;
  /** False while this node has no WireGuard device. */
  hasDevice: boolean;
  /** True if another node of the fabric is a relay. */
  hasRelay: boolean;
}

export class MeshPeer {
  readonly path: PeerPath;
  readonly rest = new PeerRest();
  readonly lateness = new Lateness();
  /** The largest packet that this host sends to the member's endpoint in one piece (unfragmented-mtu.ts). */
  unfragmentedMtu = Number.POSITIVE_INFINITY;
  readonly #context: PeerContext;
  #member: Member;
  #rounds = 0;
  /** A relay or WireGuard itself has shown that the node's private address is of this site. */
  #isSameSite = false;
  readonly #nonce = randomBytes(8).toString("hex");
  readonly #endpoints = new EndpointSearch();
  readonly #mtus: MtuSearch;
  /** By relay. */
  readonly #seenAt = new Map<string, UdpEndpoint>();
  #answers = { byVxlan: false, rttMs: new Map<string, number>() };
  #lastPing: MeshMessage | undefined;
  #current: WireguardPeer | undefined;
  #endpoint: UdpEndpoint | undefined;
  #nextEndpoint: UdpEndpoint | undefined;
  #rttMs: number | undefined;
  #plain: PathWithHistory;
  #encrypted: PathWithHistory;
  /** `#plain` at the last `takeChange`. */
  #announced: PathWithHistory;

  constructor(context: PeerContext, member: Member, start: PeerStart) {
    this.#context = context;
    this.#member = member;
    this.path = new PeerPath(context.self, member.name, start, this.#verdict(!start.avoidsVxlan).permission);
    this.#mtus = new MtuSearch(start.mtu);
    this.#plain = recordPath(
      undefined,
      { way: "silent", reason: "no probe has been answered yet" },
      context.clock.wallMs(),
    );
    this.#encrypted = this.#plain;
    this.#announced = this.#plain;
  }

  get member(): Member {
    return this.#member;
  }

  set member(member: Member) {
    if (!isDeepStrictEqual({ ...member, prefixes: [] }, { ...this.#member, prefixes: [] }))
      this.rest.search();
    this.#member = member;
    this.path.vxlan.permit(this.#verdict().permission);
  }

  /** True while the member answers through WireGuard without a relay. */
  get isDirect(): boolean {
    return this.path.encrypted.way === "wireguard";
  }

  /** True while the member answers through neither tunnel. */
  get isSilent(): boolean {
    return this.path.encrypted.way === "silent" && !this.path.vxlan.isNear;
  }

  /** True if the device has received a packet from the member since the peer was created. */
  get hasSession(): boolean {
    return (this.#current?.receivedBytes ?? 0) > 0;
  }

  get endpoint(): UdpEndpoint | undefined {
    return this.#endpoint;
  }

  /** True once per loss of contact, because a recreated peer has received nothing. */
  get needsReset(): boolean {
    return this.#endpoints.hasFallenSilent(this.#current);
  }

  get tunnel(): RemoteTunnel {
    const { mtu } = this.#mtus;
    const { isAvoided, isAccepted } = this.path.vxlan;
    return {
      probeAddress: this.member.probeAddress,
      avoidsVxlan: isAvoided,
      ...(!isAccepted && { isVxlanClosed: true }),
      ...(mtu && { mtu }),
    };
  }

  get report(): MeshPath {
    const { mtu } = this.#mtus;
    const wireguard = {
      ...this.#encrypted,
      ...(this.isDirect && this.#endpoint && { endpoint: printEndpoint(this.#endpoint) }),
      ...(mtu && { mtu }),
      ...(this.#rttMs !== undefined && { rttMs: Math.round(this.#rttMs * 10) / 10 }),
    };
    const { isAvoided, isUsedByPeer } = this.path.vxlan;
    const isPlain = !isAvoided || isUsedByPeer;
    const isAvoidedByPeer = !isAvoided && !isUsedByPeer && wireguard.way !== "silent";
    const uses = { ...(isPlain && { isPlain }), ...(isAvoidedByPeer && { isAvoidedByPeer }) };
    return { node: this.member.name, ...this.#plain, wireguard, ...uses };
  }

  /** Returns true once after each change of the path. */
  takeChange(): boolean {
    const hasChanged = this.#announced !== this.#plain;
    this.#announced = this.#plain;
    return hasChanged;
  }

  /** Notes the peer as the device has it. After a new key or a new device, the last known endpoint is set again. */
  observe(current: WireguardPeer | undefined): void {
    const before = this.#current;
    if (before && !current) this.rest.search();
    else if (current && before?.receivedBytes === 0 && current.receivedBytes > 0) this.rest.suspect();
    this.#current = current;
    this.#endpoint = current?.endpoint ?? this.#endpoint;
    this.#nextEndpoint ??= current?.endpoint ? undefined : this.#endpoint;
  }

  /** Returns `nextEndpoint` once. */
  takeEndpoint(): UdpEndpoint | undefined {
    const next = this.#nextEndpoint;
    this.#nextEndpoint = undefined;
    return next;
  }

  /** The endpoint to set on the device. */
  get nextEndpoint(): UdpEndpoint | undefined {
    return this.#nextEndpoint;
  }

  /** Ends a round. `relays` are those that this node reaches directly. */
  end(relays: readonly string[]): void {
    const { path, member: node } = this;
    const { contacts } = this.#context;
    const { vxlan } = path;
    const wasNear = vxlan.isNear;
    const address = node.far?.address;
    if (address && this.#answers.byVxlan) contacts.note(node.name, { answeredAt: address });
    if (this.isDirect && this.#current?.endpoint?.ip === address) this.#isSameSite = true;
    this.#rounds++;
    this.lateness.end();
    vxlan.permit(this.#verdict().permission);
    path.advance({ ...this.#answers, isNarrow: isNarrow(this.#mtus.mtu) });
    this.#rttMs = this.#answers.rttMs.get(path.hop);
    const { byVxlan, rttMs } = this.#answers;
    this.#answers = { byVxlan: false, rttMs: new Map() };
    this.#record();
    const { isNear } = vxlan;
    if (isNear !== wasNear) this.#mtus.restart();
    for (const relay of this.#seenAt.keys()) if (!relays.includes(relay)) this.#seenAt.delete(relay);
    this.#nextEndpoint ??= this.#endpoints.advance({
      node,
      isNear,
      isForeign: !vxlan.isProbed && node.far?.reach !== "public" && !this.#isGuardedNeighbour,
      peer: this.#current,
      seenAt: [...this.#seenAt.values()],
    });
    this.rest.end({
      answers: [byVxlan, rttMs.has(node.name), rttMs.has(path.hop)].join(),
      state: [
        this.#encrypted.way,
        path.hop,
        isNear,
        vxlan.isAvoided,
        vxlan.isUsed,
        vxlan.isAccepted,
        this.#verdict().permission,
        this.#mtus.mtu,
      ].join(),
      isDirect: this.isDirect,
      isUnfinished:
        vxlan.isExpiring || (rttMs.has(node.name) && (!this.isDirect || this.#nextEndpoint !== undefined)),
    });
  }

  /** Begins a round, and returns its pings. `hopMtu` is the `unfragmentedMtu` of the member that carries the path. */
  begin(relays: readonly string[], linkMtu: number, hopMtu = linkMtu): Pings {
    const { path, member: node } = this;
    const { self, clock, contacts, hasDevice } = this.#context;
    const { vxlan, hop } = path;
    this.#answers = { byVxlan: false, rttMs: new Map() };
    const { isLate } = this.lateness;
    if (this.rest.begin()) this.#mtus.restart();
    const bytesMax = Math.min(hopMtu, linkMtu, vxlan.isNear && this.isDirect ? linkMtu : internetMtu);
    const sizes = isLate ? this.#mtus.pause() : this.#mtus.advance(bytesMax, this.#rttMs !== undefined);
    const ping: MeshMessage = {
      kind: "ping",
      from: self,
      to: node.name,
      nonce: this.#nonce,
      sentAtMs: clock.monotonicMs(),
      ...(hop !== node.name && { relay: hop }),
      ...(vxlan.isUsed && { usesVxlan: true }),
      ...((path.isSuspect || vxlan.isSuspect) && !isLate && { isUrgent: true }),
    };
    const pings = (channel: Channel, isSuspect: boolean) =>
      Array.from(
        { length: isSuspect && !isLate ? wireguardLimits.suspectProbes : 1 },
        () => [channel, ping] as const,
      );
    // An address that has never answered may be a stranger's, or lead to the Internet.
    const isGuess = node.far?.rule !== "open" && node.far?.address !== contacts.of(node.name).answeredAt;
    const byVxlan =
      vxlan.isProbed && !(isGuess && vxlan.isBackingOff)
        ? pings({ tunnel: "vxlan", hop: node.name }, vxlan.isSuspect)
        : [];
    if (!hasDevice || this.#verdict().holdsBackWireguard) return byVxlan;
    return [
      ...byVxlan,
      ...[...path.hopsToProbe(relays)].flatMap((each) =>
        pings({ tunnel: "wireguard", hop: each }, each === hop && path.isSuspect),
      ),
      ...sizes.map(
        (bytes) =>
          [
            { tunnel: "wireguard", hop },
            { ...ping, bytes },
          ] as const,
      ),
    ];
  }

  /** Handles a message of the member. Returns the reply, if any. VXLAN is not authenticated, so it never sets the hop. */
  receive({ tunnel, hop }: Channel, message: MeshMessage): MeshMessage | undefined {
    const { kind, from, to, nonce, sentAtMs, bytes, seenAt } = message;
    if (tunnel === "wireguard" && this.#verdict().holdsBackWireguard) return undefined;
    if (seenAt && hop !== from) this.#seenAt.set(hop, seenAt);
    if (hop !== from && message.isSameSite) this.#isSameSite = true;
    if (tunnel === "wireguard") this.#context.contacts.note(from, { hasMet: true });
    if (kind === "ping") {
      if (tunnel === "wireguard") this.#follow(message, hop);
      else if (!this.path.vxlan.isAccepted) return undefined;
      if (message.isUrgent) this.rest.suspect();
      return { kind: "pong", from: to, to: from, nonce, sentAtMs, ...(bytes && { bytes }) };
    }
    if (nonce !== this.#nonce) return undefined;
    const rttMs = this.#context.clock.monotonicMs() - sentAtMs;
    this.lateness.answered(rttMs);
    if (tunnel === "vxlan") this.#answers.byVxlan = true;
    else if (bytes === undefined) this.#answers.rttMs.set(hop, rttMs);
    else if (hop === this.path.hop) this.#mtus.answered(bytes);
    return undefined;
  }

  #verdict(usesVxlan = !this.path.vxlan.isAvoided): VxlanVerdict {
    const { contacts, hasDevice, hasRelay, isFiltered } = this.#context;
    const { name, far, isGuarded } = this.#member;
    const { hasMet = false, answeredAt } = contacts.of(name);
    return vxlanVerdict(far?.rule ?? "open", far?.reach ?? "link", {
      hasMet,
      hasAnswered: answeredAt !== undefined && answeredAt === far?.address,
      isSameSite: this.#isSameSite,
      hasWaited: this.#rounds >= wireguardLimits.fallbackRounds,
      hasDevice,
      hasRelay,
      usesVxlan,
      isFiltered: isFiltered(),
      isGuarded,
    });
  }

  /** True if VXLAN would reach the member, and is closed only because of a tenant's machine. */
  get #isGuardedNeighbour(): boolean {
    const { name, far, isGuarded = false } = this.#member;
    const { rule = "open", address } = far ?? {};
    return (
      isGuarded &&
      (rule === "open" || rule === "proof" || address === this.#context.contacts.of(name).answeredAt)
    );
  }

  get #whyNotVxlan(): string {
    if (this.path.vxlan.isProbed) return "VXLAN does not pass";
    if (this.#isGuardedNeighbour) return "a tenant's machine could forge VXLAN";
    return this.#member.far?.reach === "public"
      ? "VXLAN between public addresses would be readable"
      : "its private address is of another site";
  }

  /** Ignores old pings, which WireGuard queues during a handshake. */
  #follow(ping: MeshMessage, hop: string): void {
    if (ping.nonce === this.#lastPing?.nonce && ping.sentAtMs <= this.#lastPing.sentAtMs) return;
    const last = this.#lastPing;
    if (ping.nonce !== last?.nonce || ping.relay !== last.relay || ping.usesVxlan !== last.usesVxlan)
      this.rest.settle(this.isDirect);
    // The member looks for another path, which this node may have to choose.
    else if (hop !== this.path.hop || this.#encrypted.way === "silent") this.rest.probeOnce();
    this.#lastPing = ping;
    this.path.vxlan.hear(ping.usesVxlan === true);
    this.path.follow(ping.relay ?? ping.from);
    this.#record();
  }

  #record(): void {
    const nowMs = this.#context.clock.wallMs();
    const before = this.#encrypted;
    this.#plain = recordPath(this.#plain, this.path.plain(this.#whyNotVxlan), nowMs);
    this.#encrypted = recordPath(before, this.path.encrypted, nowMs);
    if (this.#encrypted !== before) this.#mtus.restart();
  }
}
