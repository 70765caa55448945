/**
 * The node's part in WireGuard: its key, and the mesh while the fabric needs one. That is the case when a network is
 * encrypted, or when a node has a public address or is a relay. Otherwise the node only publishes its key.
 */

import type { ComponentStatus } from "../../api/index.ts";
import type { Clock, Timer } from "../../base/clock/index.ts";
import { type Fault, faultOf, faultOfMessage } from "../../base/errors/index.ts";
import type { FabricView } from "../../daemon/agent/index.ts";
import type { Log, WireguardOptions } from "../../daemon/process/index.ts";
import type { Kernel } from "../../kernel/index.ts";
import {
  backendOf,
  type FabricSelf,
  type Mesh,
  type MeshNode,
  type MeshPath,
  type NodeDesired,
  NodeKey,
  openMesh,
  wireguardLimits,
  wireguardLinkName,
} from "../../overlay/index.ts";
import { isPublic, refusedWireguardKey, type WireguardIdentity } from "../../registry/index.ts";
import { refusedRelayComponent, wireguardComponents } from "./status.ts";

export interface NodeWireguardOptions {
  readonly wireguard: WireguardOptions;
  readonly identity: { readonly name: string; readonly id: string };
  readonly kernel: Kernel;
  readonly clock: Clock;
  readonly dataDir: string;
  readonly log: Pick<Log, "info" | "warn">;
}

interface MeshEvents {
  /** Called when `extend` has another result. */
  onChange(): void;
  /** Called when the servers need `identity` again. */
  onNewKey(): void;
}

export class NodeWireguard {
  readonly #options: NodeWireguardOptions;
  readonly #link: string;
  readonly #key: NodeKey;
  /** Defined between `start` and `close`. */
  #events: MeshEvents | undefined;
  #opening: Promise<void> | undefined;
  #mesh: Mesh | undefined;
  #seen: { readonly view: FabricView; readonly isMember: boolean } | undefined;
  #isNeeded = false;
  #spansNetworks = false;
  /** This node in the fabric view. Servers may have refused its role of a relay. */
  #published: WireguardIdentity | undefined;
  /** Another node with the published key, which a server of an earlier release has accepted. */
  #keySharedWith: string | undefined;
  #keyCheck: Timer | undefined;
  #keyProblem: Fault | undefined;

  constructor(options: NodeWireguardOptions) {
    this.#options = options;
    this.#link = wireguardLinkName(options.identity.id);
    this.#key = new NodeKey(options.dataDir, options.identity.id, options.clock.wallMs());
  }

  get identity(): WireguardIdentity {
    const { port, publicAddress, isRelay } = this.#options.wireguard;
    return { publicKey: this.#key.publicKey, port, isRelay, ...(publicAddress && { publicAddress }) };
  }

  /** True if any network's packets may need WireGuard, because a node has a public address or is a relay. */
  get spansNetworks(): boolean {
    return this.#spansNetworks;
  }

  /** The link and the port that a firewall must allow; undefined while the fabric needs no WireGuard. */
  get uses(): { readonly link: string; readonly port: number; readonly isRelay: boolean } | undefined {
    const { port, isRelay } = this.#options.wireguard;
    return this.#isNeeded ? { link: this.#link, port, isRelay } : undefined;
  }

  get paths(): readonly MeshPath[] {
    return this.#isNeeded && this.#mesh ? this.#mesh.paths : [];
  }

  /**
   * Allows changes of the kernel. Must precede the reconciler's first pass, which would delete the link of the previous
   * process.
   */
  async start(events: MeshEvents): Promise<void> {
    this.#events = events;
    this.#changeKey(() => this.#key.settle(undefined));
    if (await this.#options.kernel.link(this.#link)) await this.#open();
    else events.onChange();
  }

  /** Follows the view, and returns the desired state with the tunnels. A node without a valid lease has no peers. */
  extend(desired: NodeDesired, view: FabricView, isMember: boolean): NodeDesired {
    if (this.#events && (this.#seen?.view !== view || this.#seen.isMember !== isMember))
      this.#follow(desired.self, view, isMember);
    if (!this.#isNeeded || !this.#mesh) return desired;
    const { self, remotes: tunnels } = this.#mesh.tunnels;
    const remotes = new Map(desired.remotes.map((remote) => [remote.name, remote]));
    for (const [name, tunnel] of tunnels) {
      const fabric = view.nodes.get(name)?.fabric;
      if (fabric) remotes.set(name, { ...(remotes.get(name) ?? { ...fabric, name, prefixes: [] }), tunnel });
    }
    return { ...desired, self: { ...desired.self, wireguard: self }, remotes: [...remotes.values()] };
  }

  /** Handles a server's refusal of the hello. If another node has the key, the next hello has a new one. */
  refused(error: unknown): void {
    if (refusedWireguardKey(error) !== this.#key.publicKey) return;
    const { clock, log } = this.#options;
    this.#changeKey(() => {
      this.#key.discard(clock.wallMs());
      this.#seen = undefined;
      log.warn(
        { publicKey: this.#key.publicKey },
        "another node has this node's WireGuard key; it was replaced",
      );
    });
  }

  components(): readonly ComponentStatus[] {
    const refusal = this.#published?.isRelayRefused
      ? [refusedRelayComponent(this.#options.identity.name)]
      : [];
    if (!this.#isNeeded) return refusal;
    const { engine, problem } = this.#mesh?.status ?? {};
    const components = wireguardComponents({
      identity: this.#permitted,
      engine,
      link: this.#link,
      keyCreatedAtMs: this.#key.createdAtMs,
      problem: (problem && faultOfMessage(problem)) ?? this.#keyProblem ?? this.#publicationProblem,
    });
    return [...components, ...refusal];
  }

  /** Resolves when the device has the peers of the present view, or with the reason why it does not. */
  async settled(): Promise<string | undefined> {
    if (!this.#isNeeded) return undefined;
    await this.#opening;
    await this.#mesh?.settled();
    return this.#mesh?.status.problem?.message;
  }

  /** Leaves the device working. */
  async close(): Promise<void> {
    this.#events = undefined;
    this.#keyCheck?.cancel();
    await this.#opening;
    await this.#mesh?.stop();
  }

  get #permitted(): WireguardIdentity {
    return this.#published?.isRelayRefused ? { ...this.identity, isRelay: false } : this.identity;
  }

  get #publicationProblem(): Fault | undefined {
    if (!this.#published) return unpublished;
    if (!this.#keySharedWith) return undefined;
    return { summary: `node ${this.#keySharedWith} has the same key; this node replaces its own` };
  }

  #follow(self: FabricSelf, view: FabricView, isMember: boolean): void {
    this.#seen = { view, isMember };
    this.#published = view.nodes.get(self.name)?.fabric?.wireguard;
    const key = this.#published?.publicKey;
    this.#keySharedWith =
      key &&
      view.nodes
        .values()
        .find(({ name, fabric }) => name !== self.name && fabric?.wireguard?.publicKey === key)?.name;
    this.#spansNetworks =
      isPublic(this.#permitted) || view.nodes.values().some(({ fabric }) => isPublic(fabric?.wireguard));
    this.#isNeeded =
      this.#spansNetworks || view.networks.values().some((network) => backendOf(network)?.encrypts);
    if (!this.#isNeeded) void this.#mesh?.stop();
    else if (!this.#mesh) void this.#open();
    else
      this.#mesh.follow({
        self,
        privateKey: this.#key.privateKeyFor(key),
        nodes: isMember ? meshNodes(view) : [],
      });
  }

  #open(): Promise<void> {
    const { kernel, clock, identity, wireguard, log } = this.#options;
    this.#opening ??= openMesh({
      kernel,
      clock,
      node: identity.name,
      link: { name: this.#link, port: wireguard.port, allowsWireguardGo: wireguard.allowsWireguardGo },
      onChange: () => this.#events?.onChange(),
      onPath: ({ node, way, relay, reason }) =>
        log.info({ node, way, relay, reason }, "the path to a node changed"),
      onProblem: ({ code, message }) => log.warn({ code }, message),
    }).then((mesh) => {
      this.#mesh = mesh;
      this.#seen = undefined;
      this.#events?.onChange();
      if (this.#events) this.#checkKey();
    });
    return this.#opening;
  }

  /** A key is rotated only after the previous rotation has reached the servers. */
  #checkKey(): void {
    const { clock, wireguard, log } = this.#options;
    this.#keyCheck = clock.setTimer(wireguardLimits.keyCheckMs, () => this.#checkKey());
    this.#changeKey(() => {
      const published = this.#published?.publicKey;
      this.#key.settle(published);
      const isOld = Math.abs(clock.wallMs() - this.#key.createdAtMs) >= wireguard.keyLifetimeMs;
      const isDue = isOld || this.#keySharedWith !== undefined;
      if (!isDue || !this.#isNeeded || published !== this.#key.publicKey) return;
      this.#key.rotate(clock.wallMs());
      log.info({ publicKey: this.#key.publicKey }, "the WireGuard key was rotated");
      this.#events?.onNewKey();
    });
  }

  /** A full disk must not stop the agent: the key in memory keeps working, and the status names the problem. */
  #changeKey(change: () => void): void {
    try {
      change();
      this.#keyProblem = undefined;
    } catch (error) {
      this.#keyProblem = faultOf(error);
    }
  }
}

const unpublished = {
  summary: "no server has published this node's key",
  fix: "check the connection, and upgrade the servers",
};

function meshNodes(view: FabricView): MeshNode[] {
  return [...view.nodes.values()].flatMap(({ name, fabric }) => {
    if (!fabric?.wireguard) return [];
    const prefixes = (view.prefixes.get(name) ?? []).map(({ cidr }) => cidr);
    return [{ ...fabric.wireguard, name, epoch: fabric.epoch, underlay: fabric.underlay, prefixes }];
  });
}
