/**
 * The machines of an autoscaling group, with few names and few addresses. Each gets one container. The events check what
 * must hold after them: the containers are reached, and no two machines use one container address.
 */
import { setTimeout } from "node:timers/promises";
import { expect } from "vitest";
import type { Random } from "../chaos/simulation/random.ts";
import type { AddressWitness } from "./address-witness.ts";
import { CniRuntime } from "./cni-runtime.ts";
import { tryRun, waitFor } from "./command.ts";
import { backUpDisk, fillDisk, mountSmallDisk } from "./disks.ts";
import type { LabFabric } from "./fabric.ts";
import type { Host } from "./host.ts";
import { askApi } from "./local-api.ts";
import { settleMs, talk } from "./site-traffic.ts";
import { addressesOf, ipv4Of, type Member, type TestCluster } from "./test-cluster.ts";

export interface GroupSpec {
  readonly token: string;
  readonly leaseMs: number;
  /** Containers of ordinary nodes. The first one's host has a server. */
  readonly clients: readonly [Member, ...Member[]];
  readonly witness: AddressWitness;
}

interface Machine {
  readonly node: string;
  readonly host: Host;
  readonly runtime: CniRuntime;
  member: Member;
  /** `dead`: only its agent is gone. `full`: it runs with a full disk. */
  state: "running" | "full" | "cut off" | "dead" | "vanished" | "left";
  /** Puts back the disk that the machine had after its arrival. */
  readonly restoreDisk: () => void;
  freeDisk?: () => void;
  sinceMs: number;
  /** Another machine has got an address of its container. A machine that is cut off, or whose agent is dead, waits for that. */
  isTaken?: boolean;
}

const names = ["spot-a", "spot-b", "spot-c", "spot-d", "spot-e", "spot-f"];
const addresses = ["10.77.1.201", "10.77.1.202", "10.77.2.201", "10.77.2.202"];

export class RentedMachines {
  /** One line per event, which begins with its kind. */
  readonly history: string[] = [];
  readonly #cluster: TestCluster<LabFabric>;
  readonly #spec: GroupSpec;
  readonly #machines: Machine[] = [];

  constructor(cluster: TestCluster<LabFabric>, spec: GroupSpec) {
    this.#cluster = cluster;
    this.#spec = spec;
  }

  get arrivals(): number {
    return this.#machines.length;
  }

  /** An event that appears several times is more likely. */
  possibleEvents(random: Random): (() => Promise<void>)[] {
    const existing = this.#in("running", "full", "cut off", "dead");
    const node = random.pick(names.filter((name) => !existing.some((each) => each.node === name)));
    const address = random.pick(addresses.filter((ip) => !existing.some(({ host }) => host.address === ip)));
    const arrive = () => this.#arrive(node, address);
    return [
      ...(address ? [arrive, arrive, arrive, arrive] : []),
      ...this.#in("running").flatMap((machine) => [
        () => this.#vanish(machine),
        () => this.#vanish(machine),
        ...this.#once("leave", () => this.#leave(machine)),
        ...this.#once("cut off", async () => this.#cutOff(machine)),
        ...this.#once("return", () => this.#interrupt(machine)),
        ...this.#once("agent dies", () => this.#killAgent(machine)),
        ...this.#once("disk fills", async () => this.#fill(machine)),
        ...this.#once("restore", () => this.#restore(machine)),
      ]),
      ...this.#in("full").flatMap((machine) => [
        () => this.#makeRoom(machine),
        () => this.#makeRoom(machine),
      ]),
      ...this.#in("cut off", "dead")
        .filter(({ isTaken }) => isTaken)
        .flatMap((machine) => [() => this.#return(machine), () => this.#return(machine)]),
    ];
  }

  /** The kinds of the events so far. */
  get kinds(): string[] {
    return [...new Set(this.history.map((line) => line.split(":")[0] ?? ""))].sort();
  }

  async endAll(): Promise<void> {
    for (const machine of this.#in("full")) await this.#makeRoom(machine);
    for (const machine of this.#in("cut off", "dead")) await this.#return(machine);
    for (const machine of this.#in("running")) await this.#vanish(machine);
  }

  dispose(): void {
    for (const { host } of this.#machines) tryRun(["umount", "--lazy", host.dataDir]);
  }

  /** Makes a slow event likely until it has happened. */
  #once(kind: string, event: () => Promise<void>): (() => Promise<void>)[] {
    return this.kinds.includes(kind) ? [] : [event, event];
  }

  #in(...states: readonly Machine["state"][]): Machine[] {
    return this.#machines.filter(({ state }) => states.includes(state));
  }

  #note(event: string, machine: Machine, state: Machine["state"]): void {
    machine.state = state;
    machine.sinceMs = performance.now();
    const { node, host, member } = machine;
    this.history.push(`${event}: ${node} on ${host.name} at ${host.address}, with ${member.ipv4}`);
  }

  async #arrive(node: string, address: string): Promise<void> {
    const { lab, fabric } = this.#cluster;
    const host = lab.addHost(`m${this.#machines.length}`, Number(address.split(".")[2]));
    lab.renumber(host, address);
    mountSmallDisk(host);
    await this.#startAgent({ host, node });
    await this.#cluster.connected([host]);
    const { binDir, confDir, enter } = host;
    fabric.ask(host, "cni", "install", "--network", "demo", "--bin-dir", binDir, "--conf-dir", confDir);
    const runtime = new CniRuntime({ binDirs: [binDir], conf: confDir, enter });
    const member = await this.#attach(host, runtime);
    const restoreDisk = backUpDisk(host, fabric.agent(host));
    const machine: Machine = { node, host, runtime, member, restoreDisk, state: "running", sinceMs: 0 };
    this.#machines.push(machine);
    this.#note("arrive", machine, "running");
    await this.#isReached(machine);
  }

  async #startAgent({ host, node }: Pick<Machine, "host" | "node">): Promise<void> {
    await this.#cluster.fabric.startAgent(
      host,
      "--node",
      node,
      "--join-token",
      this.#spec.token,
      "--no-docker",
    );
  }

  /** Waits while the pool is full, and checks that every earlier user of the addresses has given them up. */
  async #attach(host: Host, runtime: CniRuntime): Promise<Member> {
    const container = this.#cluster.container(host);
    const result = await waitFor("a free block", () => runtime.add(container.attachment), settleMs);
    const taken = addressesOf(result);
    const isUser = ({ member }: { member: Member }) =>
      addressesOf(member.result).some((ip) => taken.includes(ip));
    expect(this.#spec.clients.filter((member) => isUser({ member }))).toEqual([]);
    for (const earlier of this.#machines.filter((each) => each.host !== host && isUser(each))) {
      const what = `${taken} of ${earlier.host.name}`;
      earlier.isTaken = true;
      expect(["running", "full"], what).not.toContain(earlier.state);
      if (earlier.state === "cut off") expect(routesToOthers(earlier.host), what).toEqual([]);
      // The lease counts from the last renewal.
      if (earlier.state === "vanished" || earlier.state === "dead")
        expect(performance.now() - earlier.sinceMs, what).toBeGreaterThan(this.#spec.leaseMs / 2);
    }
    this.#spec.witness.add(container);
    return { host, container, result, ipv4: ipv4Of(result) };
  }

  async #isReached({ member }: Machine): Promise<void> {
    await Promise.all(this.#spec.clients.map((client) => talk(client, member)));
  }

  async #vanish(machine: Machine): Promise<void> {
    this.#cluster.lab.cable(machine.host, false);
    this.#spec.witness.delete(machine.member.container);
    this.#note("vanish", machine, "vanished");
    await this.#cluster.fabric.agent(machine.host).killHard();
  }

  async #leave(machine: Machine): Promise<void> {
    await this.#detach(machine);
    await this.#cluster.fabric.agent(machine.host).stop();
    this.#cluster.lab.cable(machine.host, false);
    this.#note("leave", machine, "left");
    const nodes = askApi<{ name: string }[]>(this.#spec.clients[0].host, "nodes");
    expect(nodes.map(({ name }) => name)).not.toContain(machine.node);
  }

  /** The machine returns before another one has its addresses. */
  async #interrupt(machine: Machine): Promise<void> {
    this.#cluster.lab.cable(machine.host, false);
    await setTimeout(this.#spec.leaseMs / 3);
    await this.#return(machine);
  }

  #cutOff(machine: Machine): void {
    this.#cluster.lab.cable(machine.host, false);
    this.#note("cut off", machine, "cut off");
  }

  /** The container keeps running and sending, until long after its addresses belong to another one. */
  async #killAgent(machine: Machine): Promise<void> {
    await this.#cluster.fabric.agent(machine.host).killHard();
    this.#note("agent dies", machine, "dead");
  }

  #fill(machine: Machine): void {
    machine.freeDisk = fillDisk(machine.host);
    this.#note("disk fills", machine, "full");
  }

  async #makeRoom(machine: Machine): Promise<void> {
    await setTimeout(Math.max(0, machine.sinceMs + 1.2 * this.#spec.leaseMs - performance.now()));
    await this.#isReached(machine);
    machine.freeDisk?.();
    this.#note("disk has room", machine, "running");
  }

  /** The restored journal has a container that is gone, and lacks the one that runs. */
  async #restore(machine: Machine): Promise<void> {
    const { host, runtime, member } = machine;
    await this.#detach(machine);
    machine.member = await this.#attach(host, runtime);
    await this.#cluster.fabric.agent(host).killHard();
    machine.restoreDisk();
    await this.#startAgent(machine);
    await this.#cluster.connected([host]);
    await this.#losesInterface(machine);
    await runtime.del(member.container.attachment);
    this.#note("restore", machine, "running");
    await this.#isReached(machine);
  }

  /** The container loses its interface only if another machine has taken one of its blocks, and still has it. */
  async #return(machine: Machine): Promise<void> {
    const { host, member, state, isTaken } = machine;
    if (state === "dead") await this.#startAgent(machine);
    else this.#cluster.lab.cable(host, true);
    await this.#cluster.connected([host]);
    const leased = (await this.#cluster.leases(host)).map(({ ip }) => ip);
    if (isTaken && !addressesOf(member.result).every((ip) => leased.includes(ip)))
      await this.#losesInterface(machine);
    const kind = state === "dead" ? "agent returns" : "return";
    this.#note(isTaken ? `${kind} too late` : kind, machine, "running");
    machine.isTaken = false;
    await this.#isReached(machine);
  }

  /** Waits for that, and replaces the container. */
  async #losesInterface(machine: Machine): Promise<void> {
    const { host, runtime, member } = machine;
    const isCutOff = () => member.container.tryRun(["ip", "link", "show", "eth0"]).status !== 0;
    await waitFor(`${host.name} to give up ${member.ipv4}`, isCutOff, settleMs);
    await this.#detach(machine);
    machine.member = await this.#attach(host, runtime);
  }

  async #detach({ runtime, member }: Machine): Promise<void> {
    this.#spec.witness.delete(member.container);
    await runtime.del(member.container.attachment);
  }
}

/** A node that has left the fabric has no route to the block of another node. */
function routesToOthers(host: Host): string[] {
  const routes = ["-4", "-6"].flatMap((family) =>
    host.run(["ip", family, "route", "show", "proto", "72"]).split("\n"),
  );
  return routes.filter((route) => / via /.test(route));
}
