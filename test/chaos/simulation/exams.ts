/**
 * The final phase of a run. First all faults stop and the fabric must converge. Then faults are injected one
 * at a time, and each reaction must meet its deadline. Time advances in rounds, in which every process
 * finishes its pending work.
 */
import { ipamKeys, ipamLimits, isGathering, type NodeLease } from "../../../ipam/index.ts";
import { liveKey } from "../../../registry/index.ts";
import type { AgentNode } from "./agent-node.ts";
import { agentsResolving, kernelLag, viewsLag } from "./convergence.ts";
import { type Fabric, networkName } from "./fabric.ts";
import { settle } from "./scheduler.ts";
import { storeName } from "./store-link.ts";
import { checkEveryMs, deregisterAfterMs } from "./workloads.ts";

const roundMs = 500;
const longRoundMs = 1000;
const pointsPerRoundMax = 1500;
const pointsPerWorkMax = 5000;
/**
 * Maximum time from the last fault to convergence: retries back off up to 15 s; a runtime's DEL and orphan
 * cleanup take 30 s.
 */
const convergeMs = 240_000;
/** Time from the last change until the kernel matches its plan: retries back off up to 10 s. */
const kernelMs = 12_000;
/** TTL of a node's liveness. */
const liveMs = 10_000;
/** The agent's last message may be one heartbeat late. */
const heartbeatMs = 2000;
/** Time from a lease expiry or check result until DNS reflects it on every node. */
const followMs = 3000;
const silenceMs = 6000;
/** Time that the operator gives the nodes to report in a recovery. */
const reportMs = 30_000;
/** Interval between allocations while all nodes compete for addresses. */
const allocationIntervalMs = 4000;

export class Exams {
  readonly #fabric: Fabric;
  /** Whether exited processes are restarted, as by a service manager. */
  #startsNodes = true;

  constructor(fabric: Fabric) {
    this.#fabric = fabric;
  }

  async run(): Promise<void> {
    const { simulation } = this.#fabric;
    await this.#converge();
    if (simulation.violation || simulation.pace.name === "days") return;
    const exams = [
      () => this.#drift(),
      () => this.#failingWorkload(),
      () => this.#serverWithoutStore(),
      () => this.#frozenServer(),
      () => this.#lostNode(),
      () => this.#restoredNode(),
      () => this.#restoredServers(),
    ];
    await simulation.random.pick(exams)();
    if (!simulation.violation) await this.#deadNode();
  }

  /** Repairs all faults and waits for convergence. */
  async #converge(): Promise<void> {
    const { simulation, nodes } = this.#fabric;
    simulation.trace.add("* nothing fails any more");
    simulation.network.heal();
    for (const machine of simulation.machines) await machine.thaw();
    for (const { disk, host } of nodes) {
      disk.syncMs = 0;
      disk.isFull = false;
      disk.isCalm = true;
      host.isCalm = true;
    }
    await this.#finishRecovery();
    // An agent with a long heartbeat interval is slow to detect a silent server.
    if (simulation.pace.name === "days")
      await this.#fabric.pass(2 * (simulation.pace.server.deadAfterMs ?? 0));
    await this.#recovered();
  }

  /** Waits for convergence, and ends a recovery that begins meanwhile. From then on no exception applies. */
  async #recovered(): Promise<void> {
    const { owners } = this.#fabric.simulation;
    await this.#until("the fabric converges", convergeMs, async () => {
      await this.#finishRecovery();
      return this.#lag();
    });
    owners.isStoreOld = false;
    owners.misled.clear();
    owners.forgotten.clear();
    await this.#fabric.check();
  }

  async #finishRecovery(): Promise<void> {
    if (!(await isGathering(this.#fabric.simulation.store))) return;
    for (let ms = 0; ms < reportMs; ms += longRoundMs) await this.#round(longRoundMs);
    await this.#fabric.operator.finishRecovery();
  }

  /** Kernel drift is repaired, even if Linux refuses the first attempts. */
  async #drift(): Promise<void> {
    const { simulation, nodes } = this.#fabric;
    const node = simulation.random.pick(nodes);
    node.host.refusals = simulation.random.below(3);
    const what = await node.host.drift();
    simulation.trace.add(`* ${node.name}: ${what}; ${node.host.refusals} batches are refused in part`);
    await this.#until(`the kernel of ${node.name} is repaired`, kernelMs, () => this.#kernelLag(node));
  }

  /** A failing workload turns critical everywhere, and is deregistered if it stays critical. */
  async #failingWorkload(): Promise<void> {
    const { simulation, nodes } = this.#fabric;
    const node = simulation.random.pick(nodes);
    await this.#work(node.register());
    const [service] = node.process?.registrations.state.services() ?? [];
    if (!service) return;
    node.workloads.change(service.id, 2);
    const [check] =
      node.process?.registrations.state.checks().filter((one) => one.record.serviceId === service.id) ?? [];
    simulation.trace.add(`* ${node.name}: ${service.id} fails`);
    await this.#until("all nodes report it as critical", checkEveryMs + followMs, () => this.#viewsLag());
    if (check?.definition.deregisterCriticalServiceAfterMs === undefined) return;
    const isThere = () => (node.process?.registrations.state.service(service.id) ? "it is there" : undefined);
    await this.#until(
      "it is deregistered",
      deregisterAfterMs + 2 * checkEveryMs,
      () => isThere() ?? this.#viewsLag(),
    );
  }

  /** Agents leave a server that lost its store, so no running node is declared dead. */
  async #serverWithoutStore(): Promise<void> {
    const { simulation } = this.#fabric;
    const server = simulation.random.pick(simulation.servers);
    simulation.trace.add(`* ${server.name} loses the store`);
    this.#fabric.cutOff(server.name, [storeName]);
    await this.#allAlive(2 * liveMs);
    simulation.network.heal();
    await this.#until("the fabric converges", convergeMs, () => this.#lag());
  }

  /** Agents of a silent server fail over in time. */
  async #frozenServer(): Promise<void> {
    const { simulation, nodes } = this.#fabric;
    const server = simulation.random.pick(simulation.servers);
    simulation.trace.add(`* ${server.name}: freeze`);
    server.freeze();
    await this.#allAlive(silenceMs + heartbeatMs);
    const left = () => nodes.find(({ process }) => process?.client.state.address === server.name)?.name;
    await this.#until("no agent waits for the frozen server", followMs, left);
    await this.#allAlive(liveMs);
    await server.thaw();
    await this.#until("the fabric converges", convergeMs, () => this.#lag());
  }

  /** However a node dies, its liveness ends with its lease, and its names then stop resolving. */
  async #deadNode(): Promise<void> {
    const { simulation, nodes } = this.#fabric;
    const node = simulation.random.pick(nodes);
    const fault = simulation.random.pick(["crash", "power off", "freeze", "cut off"]);
    // A message waits for the end of its round, so the agent measures a round trip. Its server knows a recent one.
    let allowedMs = 0;
    for (let ms = 0; ms <= 2 * heartbeatMs; ms += roundMs) {
      await this.#round();
      allowedMs = Math.max(allowedMs, node.process?.client.allowanceMs ?? 0);
    }
    simulation.trace.add(`* ${node.name}: ${fault}`);
    this.#startsNodes = false;
    if (fault === "crash") node.crash();
    else if (fault === "power off") node.powerOff();
    else if (fault === "freeze") node.machine.freeze();
    else
      this.#fabric.cutOff(
        node.name,
        simulation.servers.map(({ name }) => name),
      );
    const isLive = () =>
      simulation.truth.at(liveKey(node.name), simulation.truth.revision) ? "it lives" : undefined;
    await this.#until(`the lease of ${node.name} ends`, liveMs + heartbeatMs + allowedMs, isLive);
    const others = nodes.filter((other) => other !== node);
    const seen = () => agentsResolving(node.name, others)[0];
    await this.#until(`no node resolves the dead ${node.name}`, followMs, seen);
    const own = () => (node.process?.isMarkedStale() === false ? "it does not say so" : undefined);
    if (fault === "cut off") await this.#until("its own names are marked as old", silenceMs + liveMs, own);
  }

  /**
   * A node stays away beyond its node lease. Other nodes may get its blocks, but never an address that it still
   * claims. Sometimes its machine is paused meanwhile, or its agent is dead. Another node has a full disk, and stays in the fabric.
   */
  async #lostNode(): Promise<void> {
    const { simulation, nodes } = this.#fabric;
    const lost = simulation.random.pick(nodes);
    for (let i = 0; i < 3; i++) await this.#work(lost.attach(networkName));
    simulation.trace.add(`* ${lost.name} is away`);
    this.#fabric.cutOff(
      lost.name,
      simulation.servers.map(({ name }) => name),
    );
    const stored = simulation.truth.at(ipamKeys.node(lost.name), simulation.truth.revision);
    const { reclaimAfterMs } = JSON.parse(Buffer.from(stored?.value ?? "{}").toString()) as NodeLease;
    const rivals = simulation.random.chance(0.3) ? [] : nodes;
    const fault = simulation.random.pick(["none", "pause", "crash", "crash"]);
    if (fault === "pause") lost.machine.pause();
    lost.staysOff = fault === "crash";
    if (lost.staysOff) lost.crash();
    const full = simulation.random.pick(nodes.filter((node) => node !== lost));
    full.disk.isFull = true;
    for (let ms = 0; ms < 1.5 * reclaimAfterMs && !simulation.violation; ms += allocationIntervalMs) {
      for (const node of rivals) simulation.start(node.attach(networkName));
      for (let round = 0; round < allocationIntervalMs; round += longRoundMs) {
        await this.#round(longRoundMs);
        if (!full.host.forwards) simulation.broken(`the full disk of ${full.name} has ended its lease`);
      }
    }
    full.disk.isFull = false;
    lost.staysOff = false;
    await lost.machine.thaw();
    simulation.network.heal();
    await this.#until("the fabric converges", convergeMs, () => this.#lag());
  }

  /** A node returns its addresses after a backup, and is restored when the others have had time to take them. */
  async #restoredNode(): Promise<void> {
    const { simulation, nodes } = this.#fabric;
    const restored = simulation.random.pick(nodes);
    await this.#compete([restored, restored], allocationIntervalMs);
    restored.disk.backUp();
    for (let left = restored.containers.size; left > 0; left--) await this.#work(restored.release());
    await this.#compete(
      nodes.filter((node) => node !== restored),
      2 * ipamLimits.quarantineMs,
    );
    simulation.trace.add(`* ${restored.name}: the disk is restored`);
    restored.restoreDisk();
    // The addresses of the backup's containers are in quarantine again.
    await this.#compete([restored], ipamLimits.quarantineMs + 3 * allocationIntervalMs);
    await this.#until("the fabric converges", convergeMs, () => this.#lag());
  }

  /**
   * The servers return to a backup after addresses have changed nodes. Every node that kept its disk is a witness. Sometimes
   * one node is restored with the servers, as on their own machine, and has them to itself for a while.
   */
  async #restoredServers(): Promise<void> {
    const { simulation, nodes, operator } = this.#fabric;
    const { random, owners, servers, store } = simulation;
    const [first, ...others] = nodes as readonly [AgentNode, ...AgentNode[]];
    await this.#compete([first, first], allocationIntervalMs);
    await operator.backUpServers();
    first.disk.backUp();
    // A join is a renewal.
    for (const server of servers) this.#fabric.startServer(server);
    await this.#round();
    await this.#recovered();
    for (let left = first.containers.size; left > 0; left--) await this.#work(first.release());
    await this.#compete(others, 2 * ipamLimits.quarantineMs);
    const hasOwnNode = random.chance(0.5);
    simulation.trace.add(`* the servers are restored${hasOwnNode ? ` with ${first.name}` : ""}`);
    await operator.restoreServers();
    owners.isStoreOld = false;
    if (hasOwnNode) {
      owners.misled.add(first.name);
      first.restoreDisk();
      for (const { name } of others)
        this.#fabric.cutOff(
          name,
          servers.map((server) => server.name),
        );
      await this.#compete([first, first], ipamLimits.quarantineMs + 2 * allocationIntervalMs);
      simulation.network.heal();
    }
    await this.#compete(nodes, reportMs);
    await this.#until("a recovery begins", reportMs, async () =>
      (await isGathering(store)) ? undefined : "none runs",
    );
    await this.#compete(nodes, reportMs);
    // The nodes have settled their conflicts, although the operator has done nothing yet.
    owners.misled.clear();
    await this.#fabric.check();
    await this.#recovered();
  }

  async #compete(rivals: readonly AgentNode[], forMs: number): Promise<void> {
    const { simulation } = this.#fabric;
    for (let ms = 0; ms < forMs && !simulation.violation; ms += longRoundMs) {
      if (ms % allocationIntervalMs === 0)
        for (const node of rivals) simulation.start(node.attach(networkName));
      await this.#round(longRoundMs);
    }
  }

  async #allAlive(forMs: number): Promise<void> {
    const { simulation, nodes } = this.#fabric;
    for (let ms = 0; ms < forMs && !simulation.violation; ms += roundMs) {
      await this.#round();
      for (const { name } of nodes)
        if (!simulation.truth.at(liveKey(name), simulation.truth.revision))
          simulation.broken(`${name} runs and is taken for dead`);
    }
  }

  async #until(
    what: string,
    mostMs: number,
    lag: () => string | undefined | Promise<string | undefined>,
  ): Promise<void> {
    const { simulation } = this.#fabric;
    if (simulation.violation) return;
    let last: string | undefined = "nothing was checked";
    for (let ms = 0; ms < mostMs; ms += roundMs) {
      await this.#round();
      last = await lag();
      if (last === undefined || simulation.violation) return;
    }
    simulation.broken(`not within ${mostMs} ms: ${what}: ${last}`);
  }

  async #round(ms: number = roundMs): Promise<void> {
    const { simulation, nodes } = this.#fabric;
    await simulation.advance(ms);
    await simulation.work(pointsPerRoundMax);
    await this.#fabric.check();
    if (this.#startsNodes) for (const node of nodes) this.#fabric.startNode(node);
  }

  async #lag(): Promise<string | undefined> {
    const lag = this.#viewsLag();
    if (lag !== undefined) return lag;
    for (const node of this.#fabric.nodes) {
      const behind = await this.#kernelLag(node);
      if (behind !== undefined) return behind;
    }
    return undefined;
  }

  #viewsLag(): string | undefined {
    return viewsLag(this.#fabric.nodes, this.#fabric.simulation.truth);
  }

  #kernelLag(node: AgentNode): Promise<string | undefined> {
    return kernelLag(node, this.#fabric.simulation.truth, (promise) => this.#work(promise));
  }

  /** Runs all processes without advancing time. Returns the outcome, or undefined if there is none. */
  async #work<T>(promise: Promise<T>): Promise<T | undefined> {
    const { scheduler } = this.#fabric.simulation;
    let outcome: { readonly value: T } | "failed" | undefined;
    promise.then(
      (value) => {
        outcome = { value };
      },
      () => {
        outcome = "failed";
      },
    );
    await settle();
    for (let i = 0; i < pointsPerWorkMax && outcome === undefined && (await scheduler.passOne()); i++);
    return typeof outcome === "object" ? outcome.value : undefined;
  }
}
