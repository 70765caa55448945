/**
 * The node's part in WireGuard: its key, and the mesh while the fabric needs one. That is the case when a network is
 * encrypted, or when the fabric spans sites (sites.ts). Otherwise the node only publishes its key.
 *
 * Always holds: a node gets no route before the rule for its path is known, so no packet precedes the encryption.
 */

import { isDeepStrictEqual } from "node:util";
import type { ComponentStatus } from "../../api/index.ts";
import { type Cidr, type Ip, isIp, parseIp } from "../../base/addr/index.ts";
import { type Clock, Runner, type Timer } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { type Fault, faultOf, faultOfMessage } from "../../base/errors/index.ts";
import { splitHostPort } from "../../control/index.ts";
import type { FabricView } from "../../daemon/agent/index.ts";
import type { Log, WireguardOptions } from "../../daemon/process/index.ts";
import type { Kernel, Route } from "../../kernel/index.ts";
import {
  type BudgetSource,
  containerBridges,
  type DemandSource,
  type FabricSelf,
  type Mesh,
  type MeshPath,
  type NodeDesired,
  NodeKey,
  openMesh,
  type RemoteNode,
  specificRoutes,
  wireguardLimits,
  wireguardLinkName,
} from "../../overlay/index.ts";
import { refusedWireguardKey, type WireguardIdentity } from "../../registry/index.ts";
import { FirewallWatch } from "./firewall-watch.ts";
import type { KeyChange } from "./key-change.ts";
import { Sites } from "./sites.ts";
import { refusedRelayComponent, wireguardComponents } from "./status.ts";

export interface NodeWireguardOptions {
  readonly wireguard: WireguardOptions;
  readonly identity: { readonly name: string; readonly id: string };
  /** Returns the address that has replaced a value of `--public-address`, or else that value. */
  readonly publicIp: (declared: Ip) => Ip;
  readonly kernel: Kernel;
  readonly clock: Clock;
  readonly dataDir: string;
  readonly log: Pick<Log, "info" | "warn">;
}

interface MeshEvents {
  readonly demand: DemandSource;
  readonly budget: BudgetSource;
  /** Called when `extend` has another result. */
  onChange(): void;
  /** Called when the servers need `identity` again. */
  onNewKey(): void;
  readonly keyChange: Pick<KeyChange, "isDue" | "awaited" | "close">;
  /** Returns the address of the server, while one is connected. */
  server(): string | undefined;
}

/** What the mesh carries besides the blocks. */
export interface FurtherTraffic {
  /** By node. */
  readonly prefixes: ReadonlyMap<string, readonly Cidr[]>;
  /** The nodes whose paths must not rest. */
  readonly wanted: readonly string[];
}

export class NodeWireguard {
  readonly #options: NodeWireguardOptions;
  readonly #link: string;
  readonly #key: NodeKey;
  /** Defined between `start` and `close`. */
  #events: MeshEvents | undefined;
  #opening: Promise<void> | undefined;
  #mesh: Mesh | undefined;
  #stopping: Promise<void> | undefined;
  #seen: { readonly view: FabricView; readonly isMember: boolean } | undefined;
  #isNeeded = false;
  /** Only the setting of the fabric has started the mesh, and VXLAN may still connect the nodes. */
  #isOptional = false;
  #sites: Sites | undefined;
  #routes: readonly Route[] = [];
  #areRoutesStale = false;
  #bridges: readonly number[] = [];
  readonly #routeReader: Runner;
  readonly #firewall: FirewallWatch;
  /** The other nodes of the last desired state. */
  #remotes: readonly RemoteNode[] = [];
  #networks: NodeDesired["networks"] = [];
  /** This node in the fabric view. Servers may have refused its role of a relay. */
  #published: WireguardIdentity | undefined;
  #isEphemeral = false;
  /** Another node with the published key, which a server of an earlier release has accepted. */
  #keySharedWith: string | undefined;
  #further: FurtherTraffic = { prefixes: new Map(), wanted: [] };
  /** Loaded only in a fabric that has the row `encryption`. */
  #encryptionStatus: typeof import("./encryption-status.ts") | undefined;
  #keyCheck: Timer | undefined;
  #keyProblem: Fault | undefined;

  constructor(options: NodeWireguardOptions) {
    this.#options = options;
    this.#link = wireguardLinkName(options.identity.id);
    this.#key = new NodeKey(options.dataDir, options.identity.id, options.clock.wallMs());
    this.#firewall = new FirewallWatch(this.#link, options.clock);
    const action = "read the routes of the host";
    this.#routeReader = new Runner({
      action,
      clock: options.clock,
      pass: () => this.#readRoutes(),
      onFailure: (error) => options.log.warn({ error }, action),
    });
  }

  get identity(): WireguardIdentity {
    const { port, publicAddress: declared, isRelay } = this.#options.wireguard;
    const publicAddress = declared && { ...declared, ip: this.#options.publicIp(declared.ip) };
    return { publicKey: this.#key.publicKey, port, isRelay, ...(publicAddress && { publicAddress }) };
  }

  /** True if any network's packets may need WireGuard, because the fabric spans sites. */
  get spansNetworks(): boolean {
    return this.#sites?.areSeveral ?? false;
  }

  /** The link and the port that a firewall must allow; undefined while the fabric needs no WireGuard. */
  get uses(): { readonly link: string; readonly port: number; readonly isRelay: boolean } | undefined {
    const { port, isRelay } = this.#options.wireguard;
    return this.#isNeeded && !(this.#isOptional && this.#seen?.view.encryption === "off")
      ? { link: this.#link, port, isRelay }
      : undefined;
  }

  /** True if there are other nodes, and none of them may send VXLAN. */
  get isVxlanClosed(): boolean {
    const { nodes = [], segmentNodes = [] } = this.#sites?.senders(this.#remotes, this.#networks) ?? {};
    return this.#remotes.length > 0 && nodes.length + segmentNodes.length === 0;
  }

  get paths(): readonly MeshPath[] {
    return this.#isNeeded && this.#mesh ? this.#mesh.paths : [];
  }

  /** The nodes whose plain paths the finish of the upgrade closes. */
  get closingPaths(): readonly string[] {
    const sites = this.#sites;
    if (!sites?.hasPublicAddress || sites.view.isRaised || !this.#encryptionStatus) return [];
    return this.#encryptionStatus.closingPaths({
      sites,
      remotes: this.#remotes,
      networks: this.#networks,
      paths: this.paths,
      ownFault: undefined,
    });
  }

  pathTo(node: string): MeshPath | undefined {
    return this.#isNeeded ? this.#mesh?.pathTo(node) : undefined;
  }

  /**
   * Allows changes of the kernel. Must precede the reconciler's first pass, which would delete the link of the previous
   * process.
   */
  async start(events: MeshEvents): Promise<void> {
    await this.#readRoutes();
    this.#events = events;
    this.#changeKey(() => this.#key.settle(undefined));
    if (await this.#options.kernel.link(this.#link)) await this.#open();
    else events.onChange();
    await this.#opening;
  }

  /** Follows a pass of the reconciler, which a change of the host's routes causes too. A local pass has seen none. */
  applied(isLocal = false): void {
    this.#areRoutesStale ||= !isLocal;
    if (!this.#areRoutesStale || !this.#sites?.hasPublicAddress) return;
    this.#areRoutesStale = false;
    this.#routeReader.request();
  }

  /** Follows the view, and returns the desired state with the tunnels. A node without a valid lease has no peers. */
  extend(desired: NodeDesired, view: FabricView, isMember: boolean): NodeDesired {
    if (
      this.#events &&
      (this.#seen?.view !== view ||
        this.#seen.isMember !== isMember ||
        this.#sites?.self.underlay !== desired.self.underlay)
    )
      this.#follow(desired.self, view, isMember);
    const sites = this.#sites;
    if (!sites) return desired;
    this.#networks = desired.networks;
    const tunnels = this.#isNeeded ? this.#mesh?.tunnels : undefined;
    // The mesh takes a moment to load, and the paths stay as they are until then.
    if (tunnels) this.#remotes = sites.withTunnels(desired.remotes, tunnels.remotes);
    else if (!sites.areSeveral) this.#remotes = desired.remotes;
    const wireguard = tunnels && { ...tunnels.self, ...(this.#isOptional && { isOptional: true as const }) };
    return {
      ...desired,
      ...(wireguard && { self: { ...desired.self, wireguard } }),
      remotes: this.#remotes,
      vxlanSenders: sites.senders(this.#remotes, desired.networks),
    };
  }

  carry(further: FurtherTraffic): void {
    if (isDeepStrictEqual(further, this.#further)) return;
    this.#further = further;
    this.#seen = undefined;
    this.#events?.onChange();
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

  async components(): Promise<readonly ComponentStatus[]> {
    await this.#loadEncryptionStatus();
    const refusal = this.#published?.isRelayRefused
      ? [refusedRelayComponent(this.#options.identity.name, this.#isEphemeral)]
      : [];
    const { engine, problem } = this.#mesh?.status ?? {};
    const fault = problem && faultOfMessage(problem);
    const encryption =
      this.#sites && this.#encryptionStatus
        ? this.#encryptionStatus.encryptionComponents({
            sites: this.#sites,
            remotes: this.#remotes,
            networks: this.#networks,
            paths: this.paths,
            ownFault:
              engine === undefined ? fault : this.#firewall.verdict === "drops" ? filtered : undefined,
          })
        : [];
    // A host that VXLAN connects is ready without WireGuard; the row `encryption` has its problem.
    if (!this.#isNeeded || this.#managesWithout) return [...encryption, ...refusal];
    const components = wireguardComponents({
      identity: this.#permitted,
      engine,
      link: this.#link,
      keyCreatedAtMs: this.#key.createdAtMs,
      keyWaitsFor: this.#events?.keyChange.awaited ?? [],
      problem: fault ?? this.#keyProblem ?? this.#publicationProblem,
    });
    return [...components, ...encryption, ...refusal];
  }

  /** Resolves when the device has the peers of the present view, or with the reason why it does not. */
  async settled(): Promise<string | undefined> {
    if (!this.#isNeeded) return undefined;
    await this.#opening;
    await this.#mesh?.settled();
    return this.#managesWithout ? undefined : this.#mesh?.status.problem?.message;
  }

  /** Leaves the device working. */
  async close(): Promise<void> {
    this.#events = undefined;
    this.#keyCheck?.cancel();
    await this.#routeReader.close();
    await this.#firewall.close();
    await this.#opening;
    await this.#stopping;
    await this.#mesh?.stop();
  }

  get #managesWithout(): boolean {
    const lacksDevice = this.#mesh?.status.engine === undefined;
    return this.#isOptional && lacksDevice && !this.#remotes.some(({ tunnel }) => tunnel?.avoidsVxlan);
  }

  async #loadEncryptionStatus(): Promise<void> {
    if (this.#sites?.hasPublicAddress || this.#sites?.areSeveral)
      this.#encryptionStatus ??= await import("./encryption-status.ts");
  }

  async #readRoutes(): Promise<void> {
    const routes = specificRoutes(await this.#options.kernel.routes());
    const isSame = isDeepStrictEqual(routes, this.#routes);
    // A bridge may get its uplink after its route. Only one that hides a node is worth a list of all links.
    if (isSame && !this.#sites?.others.values().some(({ reach }) => reach === "own")) return;
    const bridges = containerBridges(await this.#options.kernel.links());
    if (isSame && isDeepStrictEqual(bridges, this.#bridges)) return;
    this.#bridges = bridges;
    this.#routes = routes;
    this.#seen = undefined;
    this.#events?.onChange();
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
    this.#isEphemeral = view.nodes.get(self.name)?.fabric?.isEphemeral === true;
    const key = this.#published?.publicKey;
    this.#keySharedWith =
      key &&
      view.nodes
        .values()
        .find(({ name, fabric }) => name !== self.name && fabric?.wireguard?.publicKey === key)?.name;
    const { host } = splitHostPort(this.#events?.server() ?? "");
    const server = isIp(host) ? parseIp(host) : undefined;
    const sites = new Sites(
      view,
      { ...self, wireguard: this.#permitted },
      { routes: this.#routes, bridges: this.#bridges, server },
    );
    const isAskedFor = sites.hasEdge || sites.hasEncryptedNetwork;
    this.#sites = sites;
    detach("load the status of encryption", this.#loadEncryptionStatus());
    this.#isNeeded = isAskedFor || sites.areSeveral;
    this.#isOptional = !isAskedFor;
    this.#firewall.follow(sites.areSeveral && view.encryption === "on" ? view.pools : undefined);
    if (!this.#isNeeded) this.#stop();
    else if (!this.#mesh) detach("open the WireGuard mesh", this.#open());
    else
      this.#mesh.follow({
        self,
        privateKey: this.#key.privateKeyFor(key),
        nodes: isMember ? sites.meshNodes(this.#further.prefixes) : [],
      });
  }

  /** A later mesh starts from the paths that the kernel has then. */
  #stop(): void {
    if (!this.#mesh) return;
    this.#stopping = this.#mesh.stop();
    this.#keyCheck?.cancel();
    this.#events?.keyChange.close();
    this.#mesh = undefined;
    this.#opening = undefined;
  }

  #open(): Promise<void> {
    const { kernel, clock, identity, wireguard, dataDir, log } = this.#options;
    this.#opening ??= openMesh({
      kernel,
      clock,
      node: identity.name,
      dataDir,
      link: { name: this.#link, port: wireguard.port, allowsWireguardGo: wireguard.allowsWireguardGo },
      demand: {
        isWanted: (node) =>
          this.#further.wanted.includes(node) || (this.#events?.demand.isWanted(node) ?? false),
        isDown: (node) => this.#events?.demand.isDown(node) ?? false,
      },
      budget: {
        begin: (prober) => this.#events?.budget.begin(prober) ?? 0,
        spend: (prober, bytes) => this.#events?.budget.spend(prober, bytes),
        noteLate: () => this.#events?.budget.noteLate(),
      },
      isFiltered: () => this.#firewall.verdict !== "passes",
      onChange: () => this.#events?.onChange(),
      onPath: ({ node, way, relay, reason }) =>
        log.info({ node, way, relay, reason }, "the path to a node changed"),
      onProblem: ({ code, message }) => log.warn({ code }, message),
    }).then((mesh) => {
      this.#mesh = mesh;
      this.#seen = undefined;
      if (this.#events) this.#checkKey();
      this.#events?.onChange();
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
      const ageMs = Math.abs(clock.wallMs() - this.#key.createdAtMs);
      const isOld =
        this.#seen && this.#events?.keyChange.isDue(this.#seen.view, ageMs, wireguard.keyLifetimeMs);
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

const filtered = {
  summary: "the firewall of this host would drop the containers' packets from WireGuard",
  fix: "apply the fix of `heddle doctor`",
};

const unpublished = {
  summary: "no server has published this node's key",
  fix: "check the connection to the servers",
};
