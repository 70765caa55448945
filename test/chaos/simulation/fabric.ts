/**
 * The simulated fabric: servers over one store, nodes with containers and services, workloads that use and watch keys. It
 * brings them up, takes them down and lets time pass; what happens next is chosen by actions.ts and simulate.ts.
 */
import { AgentNode } from "./agent-node.ts";
import { Invariants } from "./invariants.ts";
import { KeysClient } from "./keys-client.ts";
import { KeysWatch } from "./keys-watch.ts";
import type { Life, Machine } from "./life.ts";
import { Operator } from "./operator.ts";
import { settle } from "./scheduler.ts";
import { ServerProcess } from "./server-process.ts";
import type { Simulation } from "./simulation-state.ts";
import { storeName } from "./store-link.ts";

const pools = ["10.9.0.0/29", "10.9.0.0/28", "10.9.0.0/27"] as const;
export const networkName = "web";
const openRoundMs = 100;
const openRoundsMax = 100;
const pointsPerRound = 200;

export interface Done {
  /** Addresses handed out. */
  readonly allocated: number;
  /** Acknowledged key writes. */
  readonly written: number;
  /** Services registered with agents. */
  readonly registered: number;
  /** Changes delivered to watches. */
  readonly watched: number;
  /** Addresses that outlived the end of a node lease. */
  readonly regained: number;
  /** Recoveries that adopted a node. */
  readonly recovered: number;
  /** Recoveries that a node began, because the servers were restored. */
  readonly witnessed: number;
}

export class Fabric {
  readonly simulation: Simulation;
  readonly nodes: readonly AgentNode[];
  readonly keys: KeysClient;
  readonly operator: Operator;
  readonly #servers = new WeakMap<Life, ServerProcess>();
  readonly #watches: readonly KeysWatch[];
  readonly #invariants: Invariants;

  constructor(simulation: Simulation) {
    this.simulation = simulation;
    this.operator = new Operator(this);
    const registryAt = (life: Life) => this.#servers.get(life)?.keys.open;
    this.keys = new KeysClient(simulation, registryAt);
    this.#watches = simulation.nodes.map(({ name }) => new KeysWatch(simulation, name, registryAt));
    this.nodes = simulation.nodes.map(
      (machine) => new AgentNode(simulation, machine, (life) => this.#servers.get(life)),
    );
    this.#invariants = new Invariants(simulation, this.nodes, () =>
      simulation.servers.flatMap(({ life }) => (life?.isAlive ? (this.#servers.get(life) ?? []) : [])),
    );
  }

  /** Activity counters, with which a test checks that a run did enough work. */
  get done(): Done {
    return {
      allocated: sum(this.nodes.map(({ allocated }) => allocated)),
      written: this.keys.written,
      registered: sum(this.nodes.map(({ registered }) => registered)),
      watched: sum(this.#watches.map(({ received }) => received)),
      regained: sum(this.nodes.map(({ regained }) => regained)),
      recovered: this.operator.recovered,
      witnessed: this.operator.witnessed,
    };
  }

  /** Starts everything and creates one network, without faults. */
  async open(): Promise<void> {
    const { random, servers, scheduler } = this.simulation;
    if (this.simulation.ephemeral.length > 0) await this.operator.changeLengths();
    for (const server of servers) this.startServer(server);
    const spec = { cidr: random.pick(pools), blockPrefix: random.pick([30, 31, 32]) };
    let isMade = false;
    const made = this.serverOf(servers[0])?.pools.createNetwork({ name: networkName, pools: [spec] });
    this.simulation.start(
      Promise.resolve(made).then(() => {
        isMade = true;
      }),
    );
    await settle();
    while (!isMade && (await scheduler.passOne()));
    for (const node of this.nodes) this.startNode(node);
    for (let round = 0; round < openRoundsMax && !this.nodes.every(isReady); round++) {
      await this.simulation.advance(openRoundMs);
      await this.simulation.work(pointsPerRound);
    }
  }

  /** Checks all invariants. */
  check(): Promise<void> {
    return this.#invariants.check();
  }

  serverOf(machine: Machine | undefined): ServerProcess | undefined {
    return machine?.life?.isAlive ? this.#servers.get(machine.life) : undefined;
  }

  startServer(machine: Machine): void {
    const life = machine.begin();
    this.#servers.set(life, new ServerProcess(this.simulation, life));
  }

  startNode(node: AgentNode): void {
    const { machine } = node;
    if (machine.isUp) return;
    this.simulation.start(node.start());
    const watch = this.#watches[this.nodes.indexOf(node)];
    if (machine.life?.isAlive && watch) this.simulation.start(watch.run(machine.life));
  }

  /** Advances time. A short interval passes in one step; during a long one, work continues. */
  async pass(ms: number): Promise<void> {
    const { trace, pace } = this.simulation;
    trace.add(`* ${ms} ms pass`);
    for (let leftMs = ms; leftMs > 0; leftMs -= pace.strideMs) {
      await this.simulation.advance(Math.min(pace.strideMs, leftMs));
      await this.check();
      if (leftMs <= pace.strideMs || this.simulation.violation) return;
      await this.simulation.work(pace.pointsPerStride, () => this.check());
    }
  }

  /** Partitions one direction of a link to one of the machine's peers. */
  cutLink(name: string): void {
    const { random, network, servers, trace } = this.simulation;
    const peers = [storeName, ...servers.map((server) => server.name)].filter((peer) => peer !== name);
    const [from, to] = random.chance(0.5) ? [name, random.pick(peers)] : [random.pick(peers), name];
    trace.add(`* cut ${from} → ${to}`);
    network.cut(from, to);
  }

  /** Partitions the machine from all its peers, in both directions. */
  cutOff(name: string, peers: readonly string[]): void {
    for (const peer of peers) {
      this.simulation.network.cut(name, peer);
      this.simulation.network.cut(peer, name);
    }
  }

  /** With force the operator confirms that the machine is off. */
  async forget(node: AgentNode, force: boolean): Promise<void> {
    const machine = this.simulation.random.pick(this.simulation.servers);
    const server = this.serverOf(machine);
    if (!server || !machine.life) return;
    this.simulation.owners.forgotten.add(node.name);
    if (force) {
      node.powerOff();
      node.staysOff = true;
    }
    try {
      await Promise.race([server.pools.forgetNode(node.name, { force }), machine.life.ended]);
    } finally {
      node.staysOff = false;
    }
  }
}

function isReady({ process }: AgentNode): boolean {
  return process?.client.state.connected === true && process.fabric.ready;
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}
