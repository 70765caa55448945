/**
 * The node's part in the WireGuard mesh: the I/O around mesh-prober.ts. A pass reads the device, applies the difference
 * to the desired peers and sends the probes that are due. Passes run one at a time: every `intervalMs`, and after a
 * change of members or hops. The device keeps working while no agent runs. Without a device, the probes through VXLAN go on.
 *
 * Cost: while all paths rest, most passes only send their probes, so that an idle node reads `peersReadPerInterval` peers per
 * interval on average.
 */
import { isDeepStrictEqual } from "node:util";
import { type Clock, nextPassMs, type Timer } from "../../base/clock/index.ts";
import type { Kernel, Link, WireguardDevice } from "../../kernel/index.ts";
import type { FabricSelf, RemoteTunnel, SelfTunnel } from "../desired.ts";
import { vxlanDevice } from "../entry/ownership.ts";
import type { DemandSource } from "../path/path-demand.ts";
import type { BudgetSource } from "../path/probe-budget.ts";
import { ProbePorts } from "../path/probe-ports.ts";
import { type KernelFailure, problemOf } from "../problem.ts";
import { UnderlayMtu } from "../underlay-mtu.ts";
import { Contacts } from "./contacts.ts";
import { type InheritedPaths, newPath, readInheritedPaths } from "./inherited-paths.ts";
import { wireguardLimits } from "./limits.ts";
import { meshProbePort, wireguardMtu } from "./link.ts";
import { type MeshNode, membersOf } from "./members.ts";
import { ensureLink, type LinkSettings, type MeshLink } from "./mesh-link.ts";
import { decodeMessage, encodeMessage, type MeshMessage } from "./mesh-message.ts";
import type { MeshPath } from "./mesh-peer.ts";
import { MeshProber, type Outgoing } from "./mesh-prober.ts";
import { planPeers } from "./plan-peers.ts";
import { paddedProbeEcn, unfragmentedMtu } from "./unfragmented-mtu.ts";

const { intervalMs, deviceRetryMs, peersReadPerInterval, readIntervalsMax } = wireguardLimits;
/** Both nodes send between the same two ports, so a stateful host firewall accepts the other's probes as replies. */
const protocol = {
  sourcePort: meshProbePort,
  port: meshProbePort,
  encode: encodeMessage,
  decode: decodeMessage,
};

export interface MeshOptions {
  readonly kernel: Kernel;
  readonly clock: Clock;
  readonly node: string;
  /** Holds the contacts. Without it, they end with the process. */
  readonly dataDir?: string;
  readonly link: Omit<LinkSettings, "mtu" | "privateKey">;
  /** True if the host may not forward the packets of containers from WireGuard. Paths on VXLAN then stay there. */
  readonly isFiltered?: () => boolean;
  /** Without it, no path rests. */
  readonly demand?: DemandSource;
  /** Without it, the mesh has a whole budget of its own. */
  readonly budget?: BudgetSource;
  /** Called when `tunnels` has changed. */
  readonly onChange: () => void;
  readonly onPath: (path: MeshPath) => void;
  readonly onProblem: (problem: KernelFailure) => void;
}

export interface MeshDesired {
  readonly self: FabricSelf;
  readonly privateKey: string;
  /** All members, this node included. */
  readonly nodes: readonly MeshNode[];
}

/** The input of the plan. */
export interface MeshTunnels {
  readonly self: SelfTunnel;
  readonly remotes: ReadonlyMap<string, RemoteTunnel>;
}

export class Mesh {
  readonly #options: MeshOptions;
  readonly #prober: MeshProber;
  readonly #contacts: Contacts;
  readonly #ports: ProbePorts<MeshMessage>;
  readonly #underlayMtu: UnderlayMtu;
  #startOf: InheritedPaths;
  #desired: MeshDesired | undefined;
  #engine: WireguardDevice["engine"] | undefined;
  #problem: KernelFailure | undefined;
  /** Monotonic time before which a device that has failed is not tried again. */
  #retryAtMs = 0;
  /** The link and the tunnels at the last `onChange`. */
  #notified: unknown;
  #passes: Promise<void> = Promise.resolve();
  #isPassQueued = false;
  /** The MTU of the link at the last reading, and the number of rounds for which that reading is still used. */
  #read = { mtu: 0, roundsLeft: 0 };
  #timer: Timer | undefined;

  static async open(options: MeshOptions): Promise<Mesh> {
    return new Mesh(options, await readInheritedPaths(options.kernel, options.link.name));
  }

  private constructor(options: MeshOptions, inherited: InheritedPaths) {
    this.#options = options;
    this.#startOf = inherited;
    this.#underlayMtu = new UnderlayMtu(options.kernel);
    this.#contacts = new Contacts(options.dataDir);
    this.#prober = new MeshProber(
      options.node,
      options.clock,
      () => this.#queuePass(),
      {
        contacts: this.#contacts,
        isFiltered: options.isFiltered ?? (() => false),
      },
      options.demand,
      options.budget,
    );
    this.#ports = new ProbePorts(options.kernel, protocol, (message, { link }, source) => {
      const reply = this.#prober.receive(link === vxlanDevice ? "vxlan" : "wireguard", source, message);
      if (reply) this.#send(reply);
    });
  }

  get tunnels(): MeshTunnels {
    const { self, peers } = this.#prober;
    return {
      self: { link: this.#options.link.name, ...(self && { probeAddress: self.probeAddress }) },
      remotes: new Map([...peers].map(([name, { tunnel }]) => [name, tunnel])),
    };
  }

  /** The engine is undefined until the device works. */
  get status(): {
    readonly engine: WireguardDevice["engine"] | undefined;
    readonly problem: KernelFailure | undefined;
  } {
    return { engine: this.#engine, problem: this.#problem };
  }

  get paths(): MeshPath[] {
    return [...this.#prober.peers.values()].map(({ report }) => report);
  }

  pathTo(node: string): MeshPath | undefined {
    return this.#prober.peers.get(node)?.report;
  }

  /** Replaces the desired state, and starts the passes if they are stopped. */
  follow(desired: MeshDesired): void {
    this.#desired = desired;
    this.#prober.follow(membersOf(desired.nodes), this.#startOf);
    this.#startOf = newPath;
    if (this.#timer) this.#queuePass();
    else this.#scheduleRound(0);
  }

  /** Resolves when the device has the peers of the present desired state, or has refused them. */
  settled(): Promise<void> {
    this.#queuePass();
    return this.#passes;
  }

  /** Stops after the current pass, and leaves the device as it is. */
  stop(): Promise<void> {
    this.#desired = undefined;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#ports.close();
    return this.#passes;
  }

  #scheduleRound(delayMs: number): void {
    const timer = this.#options.clock.setTimer(delayMs, () => {
      this.#passes = this.#passes.then(async () => {
        await this.#round();
        if (this.#timer === timer) this.#scheduleRound(nextPassMs(this.#options.clock, intervalMs));
      });
    });
    this.#timer = timer;
  }

  async #round(): Promise<void> {
    const prober = this.#prober;
    await this.#readPathMtus().catch((error) => this.#fail(error, 0));
    if (!this.#desired || this.#problem || !prober.isSteady || --this.#read.roundsLeft <= 0)
      return this.#pass(true);
    for (const ping of prober.round(this.#read.mtu)) this.#send(ping);
    if (!prober.isSteady) await this.#pass(false);
  }

  /** The padded probes of the last round may have taught the kernel a smaller MTU. */
  async #readPathMtus(): Promise<void> {
    for (const peer of this.#prober.takeMeasured())
      if (peer.endpoint)
        peer.unfragmentedMtu = await unfragmentedMtu(this.#options.kernel, peer.endpoint.ip, this.#read.mtu);
  }

  #queuePass(): void {
    if (this.#isPassQueued || this.#problem) return;
    this.#isPassQueued = true;
    this.#passes = this.#passes.then(() => {
      this.#isPassQueued = false;
      return this.#pass(false);
    });
  }

  async #pass(isRound: boolean): Promise<void> {
    const desired = this.#desired;
    if (!desired) return;
    const { kernel, clock, link: settings } = this.#options;
    try {
      const mtu = wireguardMtu(await this.#underlayMtu.read(desired.self));
      const opened =
        clock.monotonicMs() < this.#retryAtMs
          ? undefined
          : await ensureLink(kernel, { ...settings, mtu, privateKey: desired.privateKey }).catch((error) =>
              this.#fail(error, deviceRetryMs),
            );
      await this.#reconcile(opened, mtu, isRound);
      this.#read = {
        mtu,
        roundsLeft: Math.min(readIntervalsMax, this.#prober.peers.size / peersReadPerInterval),
      };
      this.#contacts.save();
      if (opened) this.#problem = undefined;
    } catch (error) {
      this.#fail(error, 0);
    }
  }

  #fail(error: unknown, retryMs: number): undefined {
    const { clock, link, onProblem } = this.#options;
    const problem = problemOf(`link ${link.name}`, error);
    if (problem.message !== this.#problem?.message) onProblem(problem);
    this.#problem = problem;
    this.#retryAtMs = Math.max(this.#retryAtMs, clock.monotonicMs() + retryMs);
  }

  async #reconcile(opened: MeshLink | undefined, mtu: number, isRound: boolean): Promise<void> {
    const { kernel, onChange } = this.#options;
    const { device, link, peers } = opened ?? {};
    const vxlan = await kernel.link(vxlanDevice);
    if (!this.#desired) return;
    this.#engine = device?.engine;
    this.#listen([link, vxlan].filter((each) => each !== undefined));
    this.#prober.observe(peers);
    const pings = isRound ? this.#prober.round(mtu) : [];
    const changes = peers ? planPeers(this.#prober.desiredPeers(), peers) : [];
    if (changes.length > 0) await device?.change({ peers: changes });
    for (const ping of pings) this.#send(ping);
    for (const peer of this.#prober.peers.values()) if (peer.takeChange()) this.#options.onPath(peer.report);
    const state = [link?.index, link?.up, this.tunnels];
    if (!this.#desired || isDeepStrictEqual(state, this.#notified)) return;
    this.#notified = state;
    onChange();
  }

  #listen(links: readonly Link[]): void {
    const ip = this.#prober.self?.probeAddress;
    this.#ports.follow(ip === undefined ? [] : links.map(({ name }) => ({ link: name, ip })), links);
  }

  /** A probe that cannot be sent counts as lost. */
  #send({ tunnel, to, message }: Outgoing): void {
    const ip = this.#prober.self?.probeAddress;
    const link = tunnel === "vxlan" ? vxlanDevice : this.#options.link.name;
    const ecn = message.kind === "ping" && message.bytes ? paddedProbeEcn : 0;
    if (ip !== undefined)
      this.#ports.send({ link, ip }, { source: ip, destination: to, nextHop: to, ecn }, message);
  }
}
