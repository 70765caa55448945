/**
 * Serves the peers of this node. Each peer is an endpoint without an interface of its own, so it has leases, a name and
 * policies like a container. The gateway adds its key to the WireGuard device, and its addresses to the router's link.
 *
 * Invariants:
 * - A key is on the device only while its peer is stored, has not expired, and has the leases of its addresses.
 * - A new key reaches the device after the packet filter has the policies of its peer.
 * - Nothing changes while the peers are unknown, so traffic continues during a restart without a server.
 *
 * Cost: a pass is linear in the peers. It reads the kernel only every `gatewayCheckMs`.
 */
import { isDeepStrictEqual } from "node:util";
import { hostCidr, type Ip } from "../../../base/addr/index.ts";
import { type Clock, Runner, waitAtMost } from "../../../base/clock/index.ts";
import { FabricError, faultOf, messageOf } from "../../../base/errors/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import type { WireguardPeer } from "../../../kernel/index.ts";
import type { AttachedEndpoint, EndpointSpec } from "../../../overlay/index.ts";
import type { Labels } from "../../../policy/index.ts";
import { wireguardPeerKeys } from "../../../registry/index.ts";
import { peerLimits } from "../limits.ts";
import { digestOf, type GatewayState, type Reservation } from "../messages.ts";
import { addressesOf, expiryMs, type GatewaySecret, type PeerRecord } from "../peer.ts";
import type { PeerRouter, Tunnel } from "./router.ts";
import type { Reach } from "./router-filter.ts";

export interface PeerEndpoints {
  /** By id. An endpoint that is being attached or detached has no addresses. */
  list(): ReadonlyMap<string, { readonly addresses: readonly Ip[]; readonly labels: Labels }>;
  /** Without `addresses`, it chooses them. A repeated call changes the labels. */
  attach(peer: Reservation & { readonly addresses?: readonly Ip[] }): Promise<readonly Ip[]>;
  detach(id: string): Promise<void>;
}

export interface Served {
  /** Undefined if the node has no peers. */
  readonly privateKey: string | undefined;
  readonly peers: readonly PeerRecord[];
}

/** `items` are those of the node's view of peers; a node that is no gateway has none. */
export function readServed(items: ReadonlyMap<string, unknown> = new Map()): Served {
  const own = items.get(wireguardPeerKeys.ownItem) as GatewaySecret | undefined;
  return {
    privateKey: own?.privateKey,
    peers: [...items.values()].filter((item) => item !== own) as PeerRecord[],
  };
}

export interface GatewayOptions {
  readonly clock: Clock;
  readonly port: number;
  readonly router: Pick<PeerRouter, "endpoint" | "repair" | "filter" | "keepOnly" | "remove">;
  readonly endpoints: PeerEndpoints;
  /** Returns undefined while the node's peers are unknown. */
  readonly served: () => Served | undefined;
  readonly reach: () => Reach;
  /** Resolves when the packet filter has the policies of an endpoint. */
  readonly admit: (endpoint: EndpointSpec) => Promise<unknown>;
  /** Called when `link` has changed. `hasMore`: further peers are being added, so the routes may wait for them. */
  readonly onLink: (hasMore: boolean) => void;
  readonly onFailure: (error: unknown) => void;
}

/** Endpoints that one pass changes. Containers share the queue of these operations, and a removal waits for the pass. */
const changesPerPass = 128;
const retryMs = 500;
/** They must fit into one answer. */
const failuresShownMax = 100;

export class PeerGateway {
  readonly #options: GatewayOptions;
  readonly #runner: Runner;
  readonly #passed = new Listeners();
  /** Ids of new peers that the servers have yet to store, with the monotonic time at which they are given up. */
  readonly #reserved = new Map<string, number>();
  /** By id: why the endpoint could not be attached or detached, and the time of the next attempt. */
  readonly #failures = new Map<
    string,
    { readonly why: string; readonly fix: string | undefined; readonly retryAtMs: number }
  >();
  #link: AttachedEndpoint | undefined;
  #tunnel: Omit<Tunnel, "peers"> | undefined;
  /** The device's peers by public key. */
  #onDevice = new Map<string, Pick<WireguardPeer, "allowed" | "lastHandshakeMs">>();
  #checkAtMs = 0;
  /** The peers of the last complete pass, by id. */
  #applied: ReadonlyMap<string, PeerRecord> | undefined;
  #problem: string | undefined;
  #fix: string | undefined;

  /** `hasLink`: the kernel has the router's link from an earlier run, whose routes must stay. */
  constructor(options: GatewayOptions, hasLink: boolean) {
    this.#options = options;
    const known = options.endpoints.list().values();
    if (hasLink) this.#link = options.router.endpoint([...known.flatMap(({ addresses }) => addresses)]);
    this.#runner = new Runner({
      action: "serve the peers",
      clock: options.clock,
      pass: () => this.#pass(),
      retryMs,
      retryMaxMs: peerLimits.gatewayCheckMs,
      hasOwnStatus: true,
      onFailure: (error) => {
        if (this.#problem !== messageOf(error)) options.onFailure(error);
        this.#problem = messageOf(error);
        this.#fix = faultOf(error).fix;
        this.#tunnel = undefined;
        this.#passed.notify();
      },
    });
  }

  /** The router's link for the node's desired state; undefined while there is none. */
  get link(): AttachedEndpoint | undefined {
    return this.#link;
  }

  /** Returns the fix for the failure of a peer in `state`, or without an id for its problem. */
  readonly fixOf = (id?: string) => (id === undefined ? this.#fix : this.#failures.get(id)?.fix);

  /** As of the last check. */
  get state(): GatewayState {
    const handshakes = [...(this.#applied?.values() ?? [])].flatMap(({ id, spec }) => {
      const onDevice = this.#onDevice.get(spec.publicKey);
      return onDevice ? [[id, onDevice.lastHandshakeMs ?? 0] as const] : [];
    });
    return {
      port: this.#options.port,
      problem: this.#problem,
      handshakes: Object.fromEntries(handshakes),
      failures: Object.fromEntries(
        this.#failures
          .entries()
          .take(failuresShownMax)
          .map(([id, { why }]) => [id, why]),
      ),
    };
  }

  /** Call it after each change of the options' results. */
  update(): void {
    this.#runner.requestIn(0);
  }

  /** Resolves when the kernel has the present peers, or with the reason why it does not. */
  async settled(): Promise<string | undefined> {
    this.#runner.request();
    await this.#runner.caughtUp();
    if (!this.#options.served()) return "no server has sent this node's peers";
    const isBehind = this.#changes(this.#applied ?? new Map()).size > 0;
    return (
      this.#problem ??
      this.#failures.values().next().value?.why ??
      (isBehind ? "some lack their addresses" : undefined)
    );
  }

  /** Reads the kernel now, and returns the state. */
  async check(): Promise<GatewayState> {
    this.#checkAtMs = 0;
    await waitAtMost(this.#options.clock, peerLimits.peerChangeWaitMs, this.settled());
    return this.state;
  }

  /** Leases the addresses of new peers. It fails if they could not connect. @throws the errors of a pass and of `attach` */
  async reserve(peers: readonly Reservation[]): Promise<readonly (readonly Ip[])[]> {
    const { clock, endpoints } = this.#options;
    const known = endpoints.list();
    if (
      this.#reserved.size + peers.length > peerLimits.gatewayPeersMax ||
      peers.some(({ id }) => known.has(id))
    )
      throw new FabricError(
        "PEER_LIMIT",
        "reserve addresses for peers: too many are reserved; try again in a minute",
      );
    for (const { id } of peers) this.#reserved.set(id, clock.monotonicMs() + peerLimits.peerReservationMs);
    const attaching: Promise<readonly Ip[]>[] = [];
    try {
      if (!this.#tunnel) await this.settled();
      if (this.#problem !== undefined) throw new FabricError("PEER_GATEWAY_FAILED", this.#problem);
      attaching.push(...peers.map((peer) => endpoints.attach(peer)));
      return await Promise.all(attaching);
    } catch (error) {
      await Promise.allSettled(attaching);
      for (const { id } of peers) this.#reserved.delete(id);
      this.update();
      throw error;
    }
  }

  /** Resolves when a pass has applied this definition, or without `digest` the removal; or with the reason why none has. */
  async applies(id: string, digest: string | undefined): Promise<string | undefined> {
    const done = Promise.withResolvers<true>();
    const look = () => {
      const peer = this.#applied?.get(id);
      if (this.#applied && (peer && digestOf(peer.spec)) === digest) done.resolve(true);
    };
    const stop = this.#passed.add(look);
    look();
    const isDone = await waitAtMost(this.#options.clock, peerLimits.peerChangeWaitMs, done.promise);
    stop();
    if (isDone) return this.#failures.get(id)?.why;
    return this.#problem ?? "it has not received the change; see `heddle status` there";
  }

  /** Leaves the peers connected. */
  close(): Promise<void> {
    return this.#runner.close();
  }

  async #pass(): Promise<void> {
    const { clock, served } = this.#options;
    const { privateKey, peers } = served() ?? {};
    if (!peers) return;
    const stored = new Map(peers.map((peer) => [peer.id, peer]));
    const nowMs = clock.monotonicMs();
    for (const [id, untilMs] of this.#reserved)
      if (stored.has(id) || untilMs <= nowMs) this.#reserved.delete(id);
    const isNeeded = peers.length > 0 || this.#reserved.size > 0;
    if (isNeeded) await this.#serve(privateKey, peers);
    else await this.#stop();
    this.#problem = undefined;
    const hasChanged = await this.#changeEndpoints(stored);
    this.#applied = stored;
    this.#passed.notify();
    if (hasChanged) this.update();
    else if (isNeeded || this.#failures.size > 0) this.#runner.requestIn(this.#nextPassMs(peers));
  }

  async #serve(privateKey: string | undefined, peers: readonly PeerRecord[]): Promise<void> {
    const { clock, router, endpoints, admit } = this.#options;
    const attached = endpoints.list();
    const active = peers.filter((peer) => {
      const leased = attached.get(peer.id)?.addresses ?? [];
      return expiryMs(peer.spec) > clock.wallMs() && addressesOf(peer).every((ip) => leased.includes(ip));
    });
    const keys = new Set(active.map(({ spec }) => spec.publicKey));
    const { device, privateKey: present } = await this.#open().catch(async (error: unknown) => {
      // A fault elsewhere must not keep a removed peer connected.
      await router.keepOnly(keys).catch(() => undefined);
      throw error;
    });
    const allowedOf = (peer: PeerRecord) => addressesOf(peer).map((ip) => hostCidr(ip));
    const added = active.filter(
      (peer) =>
        this.#onDevice.get(peer.spec.publicKey)?.allowed.toSorted().join() !==
        allowedOf(peer).toSorted().join(),
    );
    // A key that was removed and added again in between has other addresses, and its session ends too.
    for (const { spec } of added) keys.delete(spec.publicKey);
    const removed = [...this.#onDevice.keys()].filter((publicKey) => !keys.has(publicKey));
    if (removed.length > 0)
      await device.change({ peers: removed.map((publicKey) => ({ publicKey, isRemoved: true })) });
    for (const publicKey of removed) this.#onDevice.delete(publicKey);
    const expiries = active.map((peer) => ({ addresses: addressesOf(peer), atMs: expiryMs(peer.spec) }));
    await router.filter(this.#options.reach(), expiries);
    const link = router.endpoint(active.flatMap(addressesOf));
    await Promise.all(
      added.map((peer) => admit({ ...link, containerId: peer.id, addresses: addressesOf(peer) })),
    );
    this.#setLink(link);
    const isNewKey = privateKey !== undefined && privateKey !== present;
    if (added.length === 0 && !isNewKey) return;
    const changes = added.map((peer) => ({ publicKey: peer.spec.publicKey, allowed: allowedOf(peer) }));
    await device.change({ ...(isNewKey && { privateKey }), peers: changes });
    for (const { publicKey, allowed } of changes) this.#onDevice.set(publicKey, { allowed });
    this.#tunnel = { device, privateKey: privateKey ?? present };
  }

  async #open(): Promise<Omit<Tunnel, "peers">> {
    const { clock, router, reach } = this.#options;
    if (this.#tunnel && clock.monotonicMs() < this.#checkAtMs) return this.#tunnel;
    const { peers, ...tunnel } = await router.repair(reach());
    this.#tunnel = tunnel;
    this.#onDevice = new Map(peers.map((peer) => [peer.publicKey, peer]));
    this.#checkAtMs = clock.monotonicMs() + peerLimits.gatewayCheckMs;
    return tunnel;
  }

  async #stop(): Promise<void> {
    this.#setLink(undefined);
    this.#tunnel = undefined;
    this.#onDevice.clear();
    this.#checkAtMs = this.#options.clock.monotonicMs() + peerLimits.gatewayCheckMs;
    await this.#options.router.remove();
  }

  /** Returns false if no change was due. */
  async #changeEndpoints(stored: ReadonlyMap<string, PeerRecord>): Promise<boolean> {
    const { clock } = this.#options;
    const changes = this.#changes(stored);
    for (const id of this.#failures.keys()) if (!changes.has(id)) this.#failures.delete(id);
    const due = [...changes].filter(
      ([id]) => (this.#failures.get(id)?.retryAtMs ?? 0) <= clock.monotonicMs(),
    );
    const attempts = due.slice(0, changesPerPass).map(([id, change]) =>
      change().then(
        () => this.#failures.delete(id),
        (error) =>
          this.#failures.set(id, {
            why: messageOf(error),
            fix: faultOf(error).fix,
            retryAtMs: clock.monotonicMs() + peerLimits.gatewayCheckMs,
          }),
      ),
    );
    return (await Promise.all(attempts)).length > 0;
  }

  /** Returns the attachments and detachments that the stored peers need, by id. */
  #changes(stored: ReadonlyMap<string, PeerRecord>): ReadonlyMap<string, () => Promise<unknown>> {
    const { endpoints } = this.#options;
    const attached = endpoints.list();
    const unused = attached.keys().filter((id) => !stored.has(id) && !this.#reserved.has(id));
    const wrong = stored.values().filter(({ id, spec }) => {
      const { addresses = [], labels } = attached.get(id) ?? {};
      return addresses.length === 0 || !isDeepStrictEqual(labels, spec.labels ?? {});
    });
    const attach = (peer: PeerRecord) => {
      const { name, network, labels = {} } = peer.spec;
      return endpoints.attach({ id: peer.id, name, network, labels, addresses: addressesOf(peer) });
    };
    return new Map<string, () => Promise<unknown>>([
      ...unused.map((id) => [id, () => endpoints.detach(id)] as const),
      ...wrong.map((peer) => [peer.id, () => attach(peer)] as const),
    ]);
  }

  #nextPassMs(peers: readonly PeerRecord[]): number {
    const { clock } = this.#options;
    const expiries = peers.map(({ spec }) => expiryMs(spec) - clock.wallMs()).filter((ms) => ms > -retryMs);
    return Math.max(10, Math.min(this.#checkAtMs - clock.monotonicMs(), ...expiries));
  }

  #setLink(link: AttachedEndpoint | undefined): void {
    if (link?.addresses.join() === this.#link?.addresses.join()) return;
    this.#link = link;
    this.#options.onLink(this.#reserved.size > 0);
  }
}
