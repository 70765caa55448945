/** The operator's commands that act on the address plan: changes of the lease lengths, restores of the servers, and recoveries. */
import { ipamKeys, isGathering, Recovery, runningRecovery } from "../../../ipam/index.ts";
import { nodesPrefix } from "../../../registry/index.ts";
import { putRecord, readAll, type StoreItem } from "../../../store/index.ts";
import type { AgentNode } from "./agent-node.ts";
import type { Machine } from "./life.ts";
import type { Simulation } from "./simulation-state.ts";

const planPrefix = "ipam/";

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
  /** Finished recoveries that a node had begun. */
  witnessed = 0;
  #backup: readonly StoreItem[] | undefined;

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

  async backUpServers(): Promise<void> {
    const { store } = this.#fabric.simulation;
    if (!(await isGathering(store))) this.#backup = (await readAll(store, [planPrefix, nodesPrefix])).items;
  }

  /**
   * The servers return to their backup, and start without a recovery. Only the address plan and the nodes go back.
   * The revision stays, as in a copy that has caught up, which is the harder case to detect.
   */
  async restoreServers(): Promise<void> {
    const { store, servers, owners } = this.#fabric.simulation;
    if (!this.#backup) return;
    for (const server of servers) server.end();
    owners.isStoreOld = true;
    const puts = this.#backup.map(({ key, value }) => ({ op: "put", key, value }) as const);
    const { revision } = await store.txn({ success: [{ op: "deletePrefix", prefix: planPrefix }, ...puts] });
    owners.restores.add(revision);
    for (const server of servers) this.#fabric.startServer(server);
  }

  /** Switches off the nodes that have not reported or are in a conflict, and confirms that they are gone. */
  async finishRecovery(): Promise<void> {
    const { nodes, simulation } = this.#fabric;
    const mark = await runningRecovery(simulation.store);
    const { reported, rebuilt } = await this.#recovery.status();
    if (!rebuilt) return;
    const inConflict = rebuilt.conflicts.flatMap((conflict) => conflict.nodes);
    // Only a misled node, or a paused one that does not know the end of its lease, may report the addresses of another one.
    if (
      inConflict.length > 0 &&
      simulation.owners.misled.size === 0 &&
      !nodes.some(({ machine }) => machine.pausedSince(0) > 0)
    )
      simulation.broken(`the recovery has a conflict: ${rebuilt.conflicts[0]?.why}`);
    const gone = nodes.filter(
      ({ name }) => inConflict.includes(name) || !reported.some(({ node }) => node === name),
    );
    for (const node of gone) node.powerOff();
    await this.#recovery.finish(
      gone.map(({ name }) => name),
      async () => undefined,
    );
    simulation.owners.isStoreOld = false;
    if (mark?.witness !== undefined) this.witnessed++;
    if (gone.length < nodes.length) this.recovered++;
  }
}
