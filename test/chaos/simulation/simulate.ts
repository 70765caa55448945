/**
 * Runs the simulation for one seed and a number of steps, and reports the first violation. A step either
 * releases a scheduling point or starts a new action. All invariants are checked after each step.
 */
import { actionsOf } from "./actions.ts";
import { Exams } from "./exams.ts";
import { type Done, Fabric } from "./fabric.ts";
import type { Random } from "./random.ts";
import { settle } from "./scheduler.ts";
import { type Action, type Pace, type PlantedBug, Simulation } from "./simulation-state.ts";

export interface RunOptions {
  readonly seed: number;
  readonly steps: number;
  readonly bug?: PlantedBug;
  /** Chosen by the seed by default. */
  readonly pace?: Pace["name"];
}

export interface RunResult {
  readonly seed: number;
  /** Number of events until the end or the violation. */
  readonly steps: number;
  /** Digest of the whole trace; equal for identical runs. */
  readonly digest: string;
  readonly violation?: string;
  /** The last lines of the trace. */
  readonly trace: readonly string[];
  readonly done: Done;
}

/** Probability that a step releases a point, if one is waiting. */
const passChance = 0.9;

export async function simulate({ seed, steps, bug, pace }: RunOptions): Promise<RunResult> {
  const simulation = new Simulation(seed, bug, pace);
  const fabric = new Fabric(simulation);
  await fabric.open();
  const actions = withSwarmWeights(simulation.random, actionsOf(fabric));
  const weight = actions.reduce((sum, action) => sum + action.weight, 0);
  // The start takes more than 300 steps, which would leave a short run hardly any action.
  const end = simulation.trace.length + steps;
  while (simulation.trace.length < end && !simulation.violation) {
    const passed = simulation.random.chance(passChance) && (await simulation.scheduler.passOne());
    if (!passed) await perform(simulation, chosen(actions, simulation.random.below(weight)));
    await fabric.check();
  }
  if (!simulation.violation) await new Exams(fabric).run();
  return {
    seed,
    steps: simulation.trace.length,
    digest: simulation.trace.digest,
    ...(simulation.violation ? { violation: simulation.violation.message } : {}),
    trace: simulation.trace.lines,
    done: fabric.done,
  };
}

/**
 * Gives each seed its own mix of actions and faults: some are frequent, others disabled (A. Groce et al.,
 * "Swarm Testing", 2012).
 */
function withSwarmWeights(random: Random, actions: readonly Action[]): readonly Action[] {
  const addresses = random.pick([0, 1, 1, 2]);
  const faults = random.pick([0, 1, 1, 2]);
  const services = random.pick([0, 1, 1, 2]);
  const keys = addresses + services === 0 ? 1 : random.pick([0, 1, 1, 2]);
  const factors = {
    addresses: () => addresses,
    services: () => services,
    keys: () => keys,
    fault: () => faults * random.pick([0, 0, 0, 1, 3]),
    repair: () => 1,
    time: () => 1,
  };
  return actions.map((action) => ({ ...action, weight: action.weight * factors[action.kind]() }));
}

async function perform(simulation: Simulation, { run, kind }: Action): Promise<void> {
  const work = run();
  if (kind === "time") await work;
  else if (work) simulation.start(work);
  await settle();
}

function chosen(actions: readonly Action[], ticket: number): Action {
  let left = ticket;
  for (const action of actions) {
    left -= action.weight;
    if (left < 0) return action;
  }
  return actions[0] as Action;
}
