/** Invariants that must hold at every step, under any fault. agent-node.ts checks each loss of an interface. */
import type { Ip } from "../../../base/addr/index.ts";
import type { AgentNode } from "./agent-node.ts";
import type { ServerProcess } from "./server-process.ts";
import type { Simulation } from "./simulation-state.ts";

export class Invariants {
  readonly #simulation: Simulation;
  readonly #nodes: readonly AgentNode[];
  readonly #serverAt: () => Iterable<ServerProcess>;

  constructor(simulation: Simulation, nodes: readonly AgentNode[], servers: () => Iterable<ServerProcess>) {
    this.#simulation = simulation;
    this.#nodes = nodes;
    this.#serverAt = servers;
  }

  async check(): Promise<void> {
    this.#leases();
    await this.#kernels();
    for (const { keys } of this.#serverAt()) keys.check();
  }

  /** No two nodes that may allocate hold the same lease. */
  #leases(): void {
    const { owners } = this.#simulation;
    owners.noteLeases();
    const holders = new Map<Ip, string>();
    for (const { process, name, isMember } of this.#nodes) {
      for (const { ip } of process?.dataplane.ipam.leases() ?? []) {
        if (!isMember || owners.misled.has(name)) continue;
        const other = holders.get(ip);
        if (other) this.#simulation.broken(`${ip} is leased by ${name} and by ${other}`);
        holders.set(ip, name);
      }
    }
  }

  /** No two kernels would deliver packets from containers with the same address. */
  async #kernels(): Promise<void> {
    const holders = new Map<string, string>();
    for (const { host, name, isOnFabric } of this.#nodes) {
      if (!isOnFabric || this.#simulation.owners.misled.has(name)) continue;
      for (const ip of await host.localAddresses()) {
        const other = holders.get(ip);
        if (other) this.#simulation.broken(`the kernels of ${name} and of ${other} have ${ip}`);
        holders.set(ip, name);
      }
    }
  }
}
