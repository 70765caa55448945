/**
 * A process with many lightweight agents, which `fanout.ts` forks and controls by messages:
 *
 *   fork("test/bench/fanout/crowd.ts")      answers each command once it is done
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type JoinBy, LightAgent, nowMs } from "./light-agent.ts";
import { decodeUpdatesOnce } from "./shared-work.ts";

export type CrowdCommand =
  /** Agents `first` to `first + count - 1` join and register, a few at a time. */
  | {
      readonly kind: "join";
      readonly server: string;
      readonly first: number;
      readonly count: number;
      readonly instances: number;
      readonly services: number;
      /** Absent for plain text. */
      readonly joinBy?: JoinBy;
    }
  /** All subscribe to the fabric, to `common`, and each to one service of its own choice; the first one to `own`, too. */
  | { readonly kind: "subscribe"; readonly common: string; readonly own?: string; readonly services: number }
  /** Collects all garbage now. A collection during a measurement would delay thousands of agents, and not one. */
  | { readonly kind: "collect" }
  /** Starts recording when each agent receives the item. */
  | { readonly kind: "listen"; readonly view: string; readonly key: string }
  /** Returns the arrival time at each agent that received the item before the timeout. */
  | { readonly kind: "arrivals"; readonly timeoutMs: number }
  /** Agent `index` of this process registers; returns the start time. */
  | { readonly kind: "register"; readonly index: number; readonly id: string; readonly name: string }
  /**
   * Returns when each agent was connected and in sync, once all are or on timeout. Counts only connections
   * made after the given time.
   */
  | { readonly kind: "settled"; readonly afterMs: number; readonly timeoutMs: number };

/** Times of the agents that have reconnected. */
export interface Settled {
  readonly connectedMs: readonly number[];
  readonly inStepMs: readonly number[];
  /** Status of an agent that has not reconnected. */
  readonly missing: string | undefined;
}

const joinsAtOnce = 8;
const agents: LightAgent[] = [];
let sought: { readonly view: string; readonly key: string } | undefined;
let arrivalsMs: number[] = [];
decodeUpdatesOnce();

function onPut(view: string, key: string): void {
  if (sought?.key === key && sought.view === view) arrivalsMs.push(nowMs());
}

async function until(condition: () => boolean, timeoutMs: number): Promise<void> {
  const endMs = nowMs() + timeoutMs;
  while (!condition() && nowMs() < endMs) await sleep(5);
}

async function join({ server, first, count, instances, services, joinBy }: CrowdCommand & { kind: "join" }) {
  let next = first;
  const line = async () => {
    while (next < first + count) {
      const index = next++;
      const agent = new LightAgent(index, server, onPut, joinBy);
      agents.push(agent);
      agent.start();
      await until(() => agent.connectedAtMs !== undefined, 60_000);
      const ids = Array.from({ length: instances }, (_, i) => index * instances + i);
      await agent.register(ids.map((id) => ({ id: `i-${id}`, name: `svc-${id % services}` })));
    }
  };
  await Promise.all(Array.from({ length: joinsAtOnce }, line));
}

/** The first agent reads the fabric view. The others start from its state, as returning agents do. */
async function subscribe({ common, own, services }: CrowdCommand & { kind: "subscribe" }): Promise<void> {
  const [first] = agents;
  first?.subscribe("fabric");
  if (own !== undefined) first?.subscribe(own);
  await until(() => first?.currentView("fabric") !== undefined, 120_000);
  for (const [i, agent] of agents.entries()) {
    if (agent !== first) agent.subscribe("fabric", first?.currentView("fabric"));
    agent.subscribe(common);
    agent.subscribe(`service/svc-${i % services}`);
    if (i % joinsAtOnce === 0) await until(() => agent.inStepAtMs !== undefined, 60_000);
  }
  await until(() => agents.every(({ inStepAtMs }) => inStepAtMs !== undefined), 120_000);
}

async function obey(command: CrowdCommand): Promise<unknown> {
  switch (command.kind) {
    case "join":
      return join(command);
    case "subscribe":
      return subscribe(command);
    case "collect":
      return globalThis.gc?.();
    case "listen":
      sought = command;
      arrivalsMs = [];
      return undefined;
    case "arrivals": {
      const followers = agents.filter((agent) => sought && agent.follows(sought.view)).length;
      await until(() => arrivalsMs.length >= followers, command.timeoutMs);
      return arrivalsMs;
    }
    case "register": {
      const startMs = nowMs();
      await agents[command.index]?.register([command]);
      return startMs;
    }
    case "settled": {
      const { afterMs, timeoutMs } = command;
      const since = (atMs: number | undefined) => atMs !== undefined && atMs > afterMs;
      await until(() => agents.every((a) => since(a.connectedAtMs) && since(a.inStepAtMs)), timeoutMs);
      const back = agents.filter((agent) => since(agent.inStepAtMs));
      const connectedMs = agents.flatMap(({ connectedAtMs: atMs }) => (atMs && since(atMs) ? [atMs] : []));
      const inStepMs = back.flatMap(({ inStepAtMs }) => inStepAtMs ?? []);
      const missing = agents.find((agent) => !since(agent.inStepAtMs))?.state;
      return { connectedMs, inStepMs, missing } satisfies Settled;
    }
    default:
      return command satisfies never;
  }
}

process.on("message", ({ id, command }: { readonly id: number; readonly command: CrowdCommand }) => {
  obey(command).then(
    (value) => process.send?.({ id, value }),
    (error: unknown) => process.send?.({ id, error: String(error) }),
  );
});
process.once("disconnect", () => process.exit());
