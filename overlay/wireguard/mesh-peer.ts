/** One other member of the mesh: the answers of the current turn, and the searches for its path, endpoint and MTU. */
import { randomBytes } from "node:crypto";
import type { Clock } from "../../base/clock/index.ts";
import { printEndpoint, type UdpEndpoint, type WireguardPeer } from "../../kernel/index.ts";
import type { RemoteTunnel } from "../desired.ts";
import { type PathWithHistory, recordPath } from "../path/path-history.ts";
import { EndpointSearch } from "./endpoint-search.ts";
import { wireguardMtu } from "./link.ts";
import type { Member } from "./members.ts";
import type { MeshMessage } from "./mesh-message.ts";
import { isNarrow, MtuSearch } from "./mtu-search.ts";
import { type PathStart, PeerPath } from "./peer-path.ts";

/** Larger packets would pass the internet too, but as fragments. */
const internetMtu = wireguardMtu(1500);

/** The path of a probe: through VXLAN or WireGuard, to or from the member `hop`. */
export interface Channel {
  readonly tunnel: "vxlan" | "wireguard";
  readonly hop: string;
}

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
}

export class MeshPeer {
  member: Member;
  readonly path: PeerPath;
  readonly #self: string;
  readonly #clock: Clock;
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

  constructor(self: string, member: Member, start: PeerStart, clock: Clock) {
    this.member = member;
    this.path = new PeerPath(self, member.name, start);
    this.#self = self;
    this.#clock = clock;
    this.#mtus = new MtuSearch(start.mtu);
    this.#plain = recordPath(
      undefined,
      { way: "silent", reason: "no probe has been answered yet" },
      clock.wallMs(),
    );
    this.#encrypted = this.#plain;
    this.#announced = this.#plain;
  }

  /** True while the member answers through WireGuard without a relay. */
  get isDirect(): boolean {
    return this.path.encrypted.way === "wireguard";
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
    return {
      probeAddress: this.member.probeAddress,
      avoidsVxlan: this.path.avoidsVxlan,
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
    return { node: this.member.name, ...this.#plain, wireguard };
  }

  /** Returns true once after each change of the path. */
  takeChange(): boolean {
    const hasChanged = this.#announced !== this.#plain;
    this.#announced = this.#plain;
    return hasChanged;
  }

  /** Notes the peer as the device has it. After a new key or a new device, the last known endpoint is set again. */
  observe(current: WireguardPeer | undefined): void {
    this.#current = current;
    this.#endpoint = current?.endpoint ?? this.#endpoint;
    this.#nextEndpoint = current?.endpoint ? undefined : this.#endpoint;
  }

  /** The endpoint to set on the device, until the next `observe`. */
  get nextEndpoint(): UdpEndpoint | undefined {
    return this.#nextEndpoint;
  }

  /** Ends a turn and returns the pings of the next one. `relays` are those that this node reaches directly. */
  turn(relays: readonly string[], linkMtu: number): (readonly [Channel, MeshMessage])[] {
    const { path, member: node } = this;
    const wasNear = path.isNear;
    path.advance({ ...this.#answers, isNarrow: isNarrow(this.#mtus.mtu) });
    this.#rttMs = this.#answers.rttMs.get(path.hop);
    this.#answers = { byVxlan: false, rttMs: new Map() };
    this.#record();
    const { isNear, hop } = path;
    if (isNear !== wasNear) this.#mtus.restart();
    for (const relay of this.#seenAt.keys()) if (!relays.includes(relay)) this.#seenAt.delete(relay);
    this.#nextEndpoint ??= this.#endpoints.advance({
      node,
      isNear,
      peer: this.#current,
      seenAt: [...this.#seenAt.values()],
    });
    const bytesMax = isNear && this.isDirect ? linkMtu : Math.min(linkMtu, internetMtu);
    const sizes = this.#mtus.advance(bytesMax, this.#rttMs !== undefined);
    const ping: MeshMessage = {
      kind: "ping",
      from: this.#self,
      to: node.name,
      nonce: this.#nonce,
      sentAtMs: this.#clock.monotonicMs(),
      ...(hop !== node.name && { relay: hop }),
    };
    return [
      [{ tunnel: "vxlan", hop: node.name }, ping],
      ...[...path.hopsToProbe(relays)].map((each) => [{ tunnel: "wireguard", hop: each }, ping] as const),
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
    if (seenAt && hop !== from) this.#seenAt.set(hop, seenAt);
    if (kind === "ping") {
      if (tunnel === "wireguard") this.#follow(message);
      return { kind: "pong", from: to, to: from, nonce, sentAtMs, ...(bytes && { bytes }) };
    }
    if (nonce !== this.#nonce) return undefined;
    if (tunnel === "vxlan") this.#answers.byVxlan = true;
    else if (bytes === undefined) this.#answers.rttMs.set(hop, this.#clock.monotonicMs() - sentAtMs);
    else if (hop === this.path.hop) this.#mtus.answered(bytes);
    return undefined;
  }

  /** Ignores old pings, which WireGuard queues during a handshake. */
  #follow(ping: MeshMessage): void {
    if (ping.nonce === this.#lastPing?.nonce && ping.sentAtMs <= this.#lastPing.sentAtMs) return;
    this.#lastPing = ping;
    this.path.follow(ping.relay ?? ping.from);
    this.#record();
  }

  #record(): void {
    const nowMs = this.#clock.wallMs();
    const before = this.#encrypted;
    this.#plain = recordPath(this.#plain, this.path.plain, nowMs);
    this.#encrypted = recordPath(before, this.path.encrypted, nowMs);
    if (this.#encrypted !== before) this.#mtus.restart();
  }
}
