/**
 * One node: successive agent processes, and the disk, kernel, containers and workloads that outlive them.
 * Acknowledged registrations must survive a restart, and so must address leases unless the node lease has
 * expired.
 */
import type { Ip } from "../../../base/addr/index.ts";
import { ipamKeys, ipamLimits, lengthOf, type NodeLease } from "../../../ipam/index.ts";
import type { AttachRequest } from "../../../plugins/index.ts";
import type { AgentDelta } from "../../../registry/index.ts";
import type { ServerAt } from "./agent-channel.ts";
import { type AgentProcess, identityOf, serviceName, startAgentProcess } from "./agent-process.ts";
import { Disk } from "./disk.ts";
import { Host } from "./host.ts";
import type { Machine } from "./life.ts";
import type { Simulation } from "./simulation-state.ts";
import { Violation } from "./violation.ts";
import { definitionOf, Workloads } from "./workloads.ts";

export interface Container {
  readonly id: string;
  readonly ips: readonly Ip[];
  /** The store's revision when ADD was called. */
  readonly revision: number;
}

const servicesMax = 4;
const detachRetryMs = 2000;
/** The clock of a machine may be fast. */
const quarantineMinMs = 0.95 * ipamLimits.quarantineMs;

export class AgentNode {
  readonly machine: Machine;
  readonly disk: Disk;
  readonly host: Host;
  readonly workloads: Workloads;
  /** Containers whose ADD succeeded and whose DEL has not been called. */
  readonly containers = new Set<Container>();
  readonly #simulation: Simulation;
  readonly #serverAt: ServerAt;
  /** Epoch of each acknowledged lease that has not been released. */
  readonly #leased = new Map<Ip, { readonly id: string; readonly epoch: number; readonly boot: number }>();
  /** Acknowledged registrations; undefined while the latest request is pending. */
  readonly #answered = new Map<string, boolean | undefined>();
  /** Sequence number of the latest request per service, because responses arrive out of order. */
  readonly #requested = new Map<string, number>();
  #process: AgentProcess | undefined;
  /** The last confirmed renewal, across restarts: its request time on the machine's clock, and the length that it gave. */
  #renewal = { atMs: Number.NEGATIVE_INFINITY, lengthMs: 0 };
  /** The running agent was last seen fenced, so its containers stay off the fabric if it dies. */
  #wasFenced = false;
  #ids = 0;
  allocated = 0;
  registered = 0;
  /** Addresses that outlived the end of a node lease. */
  regained = 0;
  /** An operator has confirmed that the machine is off, so it must stay off for now. */
  staysOff = false;

  constructor(simulation: Simulation, machine: Machine, serverAt: ServerAt) {
    const { scheduler, random, bug } = simulation;
    this.#simulation = simulation;
    this.#serverAt = serverAt;
    this.machine = machine;
    this.disk = new Disk({ scheduler, random, skipsSync: bug === "no fsync" });
    this.host = new Host(simulation, machine, identityOf(machine).underlay);
    this.workloads = new Workloads(simulation, machine);
  }

  get name(): string {
    return this.machine.name;
  }

  /** The running agent, once it has read its disk. */
  get process(): AgentProcess | undefined {
    return this.machine.isUp ? this.#process : undefined;
  }

  async start(): Promise<void> {
    if (this.machine.isUp || this.staysOff) return;
    const life = this.machine.begin();
    this.#process = undefined;
    const { disk, host, workloads } = this;
    const process = await startAgentProcess({
      simulation: this.#simulation,
      life,
      disk,
      host,
      workloads,
      serverAt: this.#serverAt,
      onNodeLease: ({ sentAtMs, reclaimAfterMs }) => {
        const atMs = this.machine.clock.monotonicMs() - (life.clock.monotonicMs() - sentAtMs);
        if (atMs >= this.#renewal.atMs) this.#renewal = { atMs, lengthMs: lengthOf(reclaimAfterMs) };
        this.#forgetVoid(process);
      },
    });
    if (!life.isAlive) return;
    this.#checkNothingLost(process);
    this.#process = process;
    this.#simulation.owners.follow(this.name, () => this.process?.dataplane.ipam.leases() ?? []);
    this.#watchStatuses(process);
    process.dataplane.endpoints.cutOff.onAdded(({ containerId }) => this.#checkCutOff(containerId));
  }

  /** The agent dies; its containers and their kernel state stay. */
  crash(): void {
    this.machine.end();
  }

  /** Stops the agent as a service manager would. */
  async stop(): Promise<void> {
    const { process } = this;
    const { life } = this.machine;
    this.#process = undefined;
    await process?.stop();
    life?.end();
  }

  /** Cuts the power: containers are lost, synced data survives. */
  powerOff(): void {
    this.machine.powerOff();
    this.containers.clear();
  }

  /** Replaces the disk with an empty one. */
  loseDisk(): void {
    this.powerOff();
    this.disk.lose();
    this.#leased.clear();
    this.#answered.clear();
    const { releases } = this.#simulation;
    for (const [ip, { node }] of releases) if (node === this.name) releases.delete(ip);
  }

  /** Puts the disk back to its backup. */
  restoreDisk(): void {
    this.loseDisk();
    this.disk.restore();
  }

  /** Runs ADD as a runtime does: DEL follows if it fails. */
  async attach(network: string, address?: Ip): Promise<void> {
    const { life } = this.machine;
    const { process } = this;
    if (!life || !process) return;
    const id = `${this.name}-${this.#ids++}`;
    const netns = netnsOf(id);
    const { revision } = this.#simulation.truth;
    this.host.addNetns(netns);
    const request: AttachRequest = {
      containerId: id,
      ifname: "eth0",
      network,
      origin: { plugin: "cni", name: network },
      form: { kind: "interface", netns },
      addresses: address === undefined ? [] : [address],
    };
    try {
      const { addresses } = await process.dataplane.endpoints.attach(request);
      if (!life.isAlive) return;
      const ips = addresses.map(({ ip }) => ip);
      const epoch = process.dataplane.ipam.epoch() ?? 0;
      for (const ip of ips) this.#leased.set(ip, { id, epoch, boot: this.machine.boot });
      for (const ip of ips) this.#checkQuarantine(ip, address !== undefined);
      this.containers.add({ id, ips, revision });
      this.allocated++;
    } catch (error) {
      if (life.isAlive) this.#simulation.start(this.#detach(id));
      throw error;
    }
  }

  async release(): Promise<void> {
    const [container] = this.containers;
    if (!container || !this.process) return;
    this.containers.delete(container);
    const { releases, storeMachine } = this.#simulation;
    for (const ip of container.ips) {
      const epoch = this.#leased.get(ip)?.epoch;
      if (epoch !== undefined && this.isMember)
        releases.set(ip, { node: this.name, epoch, atMs: storeMachine.nowMs });
      this.#leased.delete(ip);
    }
    await this.#detach(container.id);
  }

  async register(): Promise<void> {
    const { process } = this;
    if (!process) return;
    const { random } = this.#simulation;
    const id = `${serviceName}-${random.below(servicesMax)}`;
    const definition = definitionOf(id, random.between(1, 60_000), random);
    await this.#ask(id, true, () =>
      process.registrations.backend.registerService(definition, { replaceChecks: true }),
    );
    this.registered++;
  }

  async deregister(): Promise<void> {
    const { process } = this;
    const [service] = process?.registrations.state.services() ?? [];
    if (!process || !service) return;
    await this.#ask(service.id, false, () => process.registrations.backend.deregisterService(service.id));
  }

  async #ask(id: string, registers: boolean, act: () => Promise<void>): Promise<void> {
    const number = (this.#requested.get(id) ?? 0) + 1;
    this.#requested.set(id, number);
    this.#answered.set(id, undefined);
    await act();
    if (this.#requested.get(id) === number) this.#answered.set(id, registers);
  }

  /**
   * Whether the kernel would deliver packets of the containers to other machines, whatever the agent believes or does. The
   * manual names two exceptions: a machine that was paused beyond its lease, and rules that another program has removed.
   */
  get isOnFabric(): boolean {
    const { forwards } = this.host;
    const isExcepted = forwards === undefined || this.machine.pausedSince(this.#renewal.atMs) > 0;
    return forwards !== false && (!isExcepted || this.isMember);
  }

  /**
   * Whether the node may allocate addresses and receive traffic for them. A machine that was paused beyond its lease cannot
   * know that. The others have no route to it, so it counts again from its next contact with a server.
   */
  get isMember(): boolean {
    const { process, machine } = this;
    const { atMs, lengthMs } = this.#renewal;
    const pausedMs = machine.pausedSince(atMs);
    const hasNodeLease = machine.nowMs + pausedMs - atMs < lengthMs;
    if (!process || machine.isFrozen) return hasNodeLease && !this.#wasFenced;
    this.#wasFenced = process.dataplane.ipam.fenceStatus().kind !== "open";
    return !this.#wasFenced && (pausedMs === 0 || hasNodeLease);
  }

  /** An interface goes only when its address has another owner. */
  #checkCutOff(containerId: string): void {
    const { owners } = this.#simulation;
    const container = this.containers.values().find(({ id }) => id === containerId);
    if (!container || owners.misled.has(this.name) || owners.forgotten.has(this.name)) return;
    if (!container.ips.some((ip) => owners.hadOtherOwner(ip, this.name, container.revision)))
      this.#simulation.broken(
        `${containerId} lost its interface, although nobody else has ${container.ips.join()}`,
      );
  }

  /** A quarantine ends early only for a request on the same node, and with the lease under which the address was released. */
  #checkQuarantine(ip: Ip, isRequested: boolean): void {
    const { releases, storeMachine, truth, owners } = this.#simulation;
    const released = releases.get(ip);
    if (
      !released ||
      [this.name, released.node].some((name) => owners.misled.has(name)) ||
      (isRequested && released.node === this.name)
    )
      return;
    const stored = truth.at(ipamKeys.node(released.node), truth.revision);
    const { epoch } = JSON.parse(Buffer.from(stored?.value ?? "{}").toString()) as Partial<NodeLease>;
    const agoMs = storeMachine.nowMs - released.atMs;
    if (epoch === released.epoch && agoMs < quarantineMinMs)
      this.#simulation.broken(`${this.name} gave ${ip} away in quarantine, ${agoMs} ms after its release`);
  }

  /** Retries DEL until it succeeds, across restarts. */
  async #detach(id: string): Promise<void> {
    const { process } = this;
    const { life } = this.machine;
    if (!process || !life) return;
    try {
      await process.dataplane.endpoints.detach({ containerId: id, ifname: "eth0" });
      if (life.isAlive) this.host.removeNetns(netnsOf(id));
    } catch {
      await life.clock.sleep(detachRetryMs);
      if (life.isAlive) await this.#detach(id);
    }
  }

  /** A node with a new node lease has given up those addresses of the previous one that it did not regain. */
  #forgetVoid({ dataplane }: AgentProcess): void {
    const epoch = dataplane.ipam.epoch() ?? 0;
    for (const [ip, lease] of this.#leased) {
      if (lease.epoch === epoch) continue;
      this.#leased.delete(ip);
      const kept = dataplane.ipam.leaseAt(ip);
      if (kept?.owner.containerId !== lease.id || kept.epoch !== epoch) continue;
      this.#leased.set(ip, { ...lease, epoch });
      this.regained++;
    }
    for (const container of this.containers)
      if (container.ips.some((ip) => dataplane.ipam.leaseAt(ip)?.owner.containerId !== container.id))
        this.containers.delete(container);
  }

  #checkNothingLost({ dataplane, registrations }: AgentProcess): void {
    const { ipam } = dataplane;
    const epoch = ipam.epoch() ?? 0;
    for (const [ip, lease] of this.#leased) {
      // Addresses from before a power loss are released once the agent has inspected the host.
      if (lease.epoch !== epoch || lease.boot !== this.machine.boot) this.#leased.delete(ip);
      if (lease.epoch !== epoch) continue;
      if (ipam.leaseAt(ip)?.owner.containerId !== lease.id)
        throw new Violation(
          `the restart of ${this.name} lost the lease of ${ip} that it had answered in epoch ${lease.epoch}; its journal is in epoch ${epoch}`,
        );
    }
    for (const [id, isRegistered] of this.#answered) {
      const isThere = registrations.state.service(id) !== undefined;
      if (isRegistered === undefined || isRegistered === isThere) continue;
      const was = isRegistered ? "registration" : "deregistration";
      throw new Violation(`the restart of ${this.name} lost the ${was} of ${id} that it had answered`);
    }
  }

  #watchStatuses({ registrations: { state } }: AgentProcess): void {
    const said = new Map(state.checks().map(({ record }) => [record.id, record.status]));
    state.onChange(({ sync, stopped }: AgentDelta) => {
      for (const id of stopped) said.delete(id);
      for (const { id, serviceId, status } of sync.checks) {
        const before = said.get(id);
        said.set(id, status);
        if (before === undefined || before === status) continue;
        const against = this.workloads.against(serviceId, status);
        if (against !== undefined) this.#simulation.broken(`${serviceId} of ${this.name}: ${against}`);
      }
      for (const id of sync.removedServices ?? []) this.#checkRemoval(id);
    });
  }

  /** Checks that a removal was requested, or that the service was critical for long enough. */
  #checkRemoval(id: string): void {
    if (this.#answered.get(id) !== true) return;
    if (this.workloads.isLongCritical(id)) this.#answered.set(id, undefined);
    else this.#simulation.broken(`${this.name} took ${id} away, which nobody asked for`);
  }
}

function netnsOf(id: string): string {
  return `/run/netns/${id}`;
}
