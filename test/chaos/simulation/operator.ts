/** The operator's commands that act on the address plan: changes of the lease lengths, and recoveries. */
import { ipamKeys, Recovery } from "../../../ipam/index.ts";
import { putRecord } from "../../../store/index.ts";
import type { AgentNode } from "./agent-node.ts";
import type { Machine } from "./life.ts";
import type { Simulation } from "./simulation-state.ts";

interface Fabric {
  readonly simulation: Simulation;
  readonly nodes: readonly AgentNode[];
  startServer(machine: Machine): void;
}

export class Operator {
  readonly #fabric: Fabric;
  readonly #recovery: Recovery;
  /** Finished recoveries. */
  recovered = 0;

  constructor(fabric: Fabric) {
    const { store, storeMachine } = fabric.simulation;
    this.#fabric = fabric;
    this.#recovery = new Recovery(store, storeMachine.clock);
  }

  /** Writes the record itself, because the pace of minutes is below the minimum of the command. */
  async changeLengths(): Promise<void> {
    const { random, pace, store, trace } = this.#fabric.simulation;
    const lengths = { ordinaryMs: random.pick(pace.ordinaryMs), ephemeralMs: random.pick(pace.ephemeralMs) };
    trace.add(`  ${JSON.stringify(lengths)}`);
    await store.txn({ success: [putRecord(ipamKeys.leaseLengths, lengths)] });
  }

  /** The store loses the current leases and their claims, and the servers start again with a recovery. */
  async beginRecovery(): Promise<void> {
    const { store, servers } = this.#fabric.simulation;
    for (const server of servers) server.end();
    await this.#recovery.begin();
    const lost = [ipamKeys.nodes, ipamKeys.blocks, ipamKeys.statics, ipamKeys.holds];
    await store.txn({ success: lost.map((prefix) => ({ op: "deletePrefix", prefix })) });
    for (const server of servers) this.#fabric.startServer(server);
  }

  /** Switches off the nodes that have not reported or are in a conflict, and confirms that they are gone. */
  async finishRecovery(): Promise<void> {
    const { reported, rebuilt } = await this.#recovery.status();
    if (!rebuilt) return;
    const { nodes, simulation } = this.#fabric;
    const inConflict = rebuilt.conflicts.flatMap((conflict) => conflict.nodes);
    // Only a paused machine, which does not know that its lease has ended, may report the addresses of another one.
    if (inConflict.length > 0 && !nodes.some(({ machine }) => machine.pausedSince(0) > 0))
      simulation.broken(`the recovery has a conflict: ${rebuilt.conflicts[0]?.why}`);
    const gone = nodes.filter(
      ({ name }) => inConflict.includes(name) || !reported.some(({ node }) => node === name),
    );
    for (const node of gone) node.powerOff();
    await this.#recovery.finish(
      gone.map(({ name }) => name),
      async () => undefined,
    );
    if (gone.length < nodes.length) this.recovered++;
  }
}
