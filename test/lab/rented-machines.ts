/**
 * The machines of an autoscaling group, with few names and few addresses. Each gets one container. The events check what
 * must hold after them: the containers are reached, and no two machines use one container address.
 */
import { expect } from "vitest";
import type { Random } from "../chaos/simulation/random.ts";
import { CniRuntime } from "./cni-runtime.ts";
import { waitFor } from "./command.ts";
import type { Host } from "./host.ts";
import { askApi } from "./local-api.ts";
import { settleMs, talk } from "./site-traffic.ts";
import { addressesOf, ipv4Of, type Member, type TestCluster } from "./test-cluster.ts";

export interface GroupSpec {
  readonly token: string;
  readonly leaseMs: number;
  /** Containers of ordinary nodes. The first one's host has the server. */
  readonly clients: readonly [Member, ...Member[]];
}

interface Machine {
  readonly node: string;
  readonly host: Host;
  readonly runtime: CniRuntime;
  member: Member;
  state: "running" | "cut off" | "vanished" | "left";
  sinceMs: number;
  /** Another machine has got an address of its container. */
  isTaken?: boolean;
  /** It returns only after that. */
  staysAway?: boolean;
}

const names = ["spot-a", "spot-b", "spot-c", "spot-d", "spot-e", "spot-f"];
const addresses = ["10.77.1.201", "10.77.1.202", "10.77.2.201", "10.77.2.202"];

export class RentedMachines {
  /** One line per event, which begins with its kind. */
  readonly history: string[] = [];
  readonly #cluster: TestCluster;
  readonly #spec: GroupSpec;
  readonly #machines: Machine[] = [];

  constructor(cluster: TestCluster, spec: GroupSpec) {
    this.#cluster = cluster;
    this.#spec = spec;
  }

  get arrivals(): number {
    return this.#machines.length;
  }

  /** An event that appears several times is more likely. */
  possibleEvents(random: Random): (() => Promise<void>)[] {
    const existing = [...this.#in("running"), ...this.#in("cut off")];
    const node = random.pick(names.filter((name) => !existing.some((each) => each.node === name)));
    const address = random.pick(addresses.filter((ip) => !existing.some(({ host }) => host.address === ip)));
    const arrive = () => this.#arrive(node, address);
    return [
      ...(address ? [arrive, arrive, arrive, arrive] : []),
      ...this.#in("running").flatMap((machine) => [
        () => this.#vanish(machine),
        () => this.#vanish(machine),
        () => this.#leave(machine),
        async () => this.#cutOff(machine),
      ]),
      ...this.#in("cut off")
        .filter(({ staysAway, isTaken }) => isTaken || !staysAway)
        .map((machine) => () => this.#return(machine)),
    ];
  }

  async endAll(): Promise<void> {
    for (const machine of this.#in("cut off")) await this.#return(machine);
    for (const machine of this.#in("running")) await this.#vanish(machine);
  }

  #in(state: Machine["state"]): Machine[] {
    return this.#machines.filter((machine) => machine.state === state);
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
    await fabric.startAgent(host, "--node", node, "--join-token", this.#spec.token, "--no-docker");
    await this.#cluster.connected([host]);
    const { binDir, confDir, enter } = host;
    fabric.ask(host, "cni", "install", "--network", "demo", "--bin-dir", binDir, "--conf-dir", confDir);
    const runtime = new CniRuntime({ binDirs: [binDir], conf: confDir, enter });
    const member = await this.#attach(host, runtime);
    const machine: Machine = { node, host, runtime, member, state: "running", sinceMs: 0 };
    this.#machines.push(machine);
    this.#note("arrive", machine, "running");
    await this.#isReached(machine);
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
      expect(earlier.state, what).not.toBe("running");
      if (earlier.state === "cut off") expect(routesToOthers(earlier.host), what).toEqual([]);
      // The lease counts from the last renewal.
      if (earlier.state === "vanished")
        expect(performance.now() - earlier.sinceMs, what).toBeGreaterThan(this.#spec.leaseMs / 2);
    }
    return { host, container, result, ipv4: ipv4Of(result) };
  }

  async #isReached({ member }: Machine): Promise<void> {
    await Promise.all(this.#spec.clients.map((client) => talk(client, member)));
  }

  async #vanish(machine: Machine): Promise<void> {
    this.#cluster.lab.cable(machine.host, false);
    this.#note("vanish", machine, "vanished");
    await this.#cluster.fabric.agent(machine.host).killHard();
  }

  async #leave(machine: Machine): Promise<void> {
    await machine.runtime.del(machine.member.container.attachment);
    await this.#cluster.fabric.agent(machine.host).stop();
    this.#cluster.lab.cable(machine.host, false);
    this.#note("leave", machine, "left");
    const nodes = askApi<{ name: string }[]>(this.#spec.clients[0].host, "nodes");
    expect(nodes.map(({ name }) => name)).not.toContain(machine.node);
  }

  #cutOff(machine: Machine): void {
    this.#cluster.lab.cable(machine.host, false);
    machine.staysAway = !this.history.some((line) => line.startsWith("cut off"));
    this.#note("cut off", machine, "cut off");
  }

  /** The container loses its interface only if another machine has taken one of its blocks meanwhile. */
  async #return(machine: Machine): Promise<void> {
    const { host, runtime, member } = machine;
    const own = addressesOf(member.result);
    this.#cluster.lab.cable(host, true);
    await this.#cluster.connected([host]);
    if (machine.isTaken) {
      const isCutOff = () => member.container.tryRun(["ip", "link", "show", "eth0"]).status !== 0;
      await waitFor(`${host.name} to give up ${own}`, isCutOff, settleMs);
      await runtime.del(member.container.attachment);
      machine.member = await this.#attach(host, runtime);
    }
    this.#note(machine.isTaken ? "return too late" : "return", machine, "running");
    machine.isTaken = false;
    await this.#isReached(machine);
  }
}

/** A node that has left the fabric has no route to the block of another node. */
function routesToOthers(host: Host): string[] {
  const routes = ["-4", "-6"].flatMap((family) =>
    host.run(["ip", family, "route", "show", "proto", "72"]).split("\n"),
  );
  return routes.filter((route) => / via /.test(route));
}
