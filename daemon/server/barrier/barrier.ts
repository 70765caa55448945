/**
 * `heddle wait` on the server that gets the request (docs/internals/invariants.md#barrier). In one round, every living
 * node applies the store's present content, and stores what it publishes in reaction. Between rounds, the servers give
 * out the addresses that services lack, and their loops end the passes that are due.
 *
 * The number of rounds is fixed, because a busy fabric has no moment without a change. The longest chain needs three: a
 * node learns of a network or a peer and claims a block for its own address; it publishes that address as the member of
 * a selector; the other nodes admit it.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import type { BarrierRequest, BarrierResult } from "../../../api/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { FabricError, messageOf } from "../../../base/errors/index.ts";
import { Shares } from "../../../base/queue/index.ts";
import { MachineView } from "../../../base/tenancy/index.ts";
import { lacksAddress, type RegistryReads } from "../../../registry/index.ts";
import type { Store, StoreItem } from "../../../store/index.ts";
import { barrierLimits, pendingWork, pollUntil, workAfter } from "../../process/barrier.ts";
import type { Log } from "../../process/log.ts";
import type { ServerHooks } from "../server-part.ts";
import { OtherServers } from "./other-servers.ts";
import { type NodeProgress, notConnected, OwnAgents, type Progress } from "./own-agents.ts";

const rounds = 3;
const servicesPerTurn = 256;
/** A timeout can end during any request to the store, so only a request of this age counts against the store. */
const storeSlowMs = 1000;

export interface BarrierOptions {
  /** Undefined if no other server uses the store. It is read at each use, because the store can move. */
  readonly store: Store | undefined;
  readonly registry: RegistryReads;
  readonly clock: Clock;
  readonly log?: Pick<Log, "info">;
  readonly parts: readonly ServerHooks[];
  /** Aborts when the server stops. */
  readonly ending: AbortSignal;
}

/** The state of one request. */
interface Waiting {
  /** Present for a tenant, which neither waits for the machines and services of other tenants nor learns of them. */
  readonly view: MachineView | undefined;
  readonly includesDown: boolean;
  readonly endMs: number;
  readonly signal: AbortSignal;
  /** Of the latest round, by the node's name in lower case. */
  nodes: ReadonlyMap<string, NodeProgress>;
  /** What the servers wait for, while it is their turn. */
  servers: string | undefined;
}

export class Barrier {
  readonly #options: BarrierOptions;
  readonly #agents: OwnAgents;
  #otherServers: OtherServers | undefined;
  readonly #requests = new Shares({ max: barrierLimits.barriersMax });

  constructor(options: BarrierOptions) {
    const { clock, parts } = options;
    const sessions = parts.find((hooks) => hooks.sessions)?.sessions;
    if (!sessions) throw stopped();
    this.#options = options;
    this.#agents = new OwnAgents(sessions, clock);
  }

  get #others(): OtherServers | undefined {
    const { store, clock, log } = this.#options;
    this.#otherServers ??= store && new OtherServers(store, clock, log);
    return this.#otherServers;
  }

  /** Receives a key of another server's barrier, or its deletion. */
  asked(key: string, item: StoreItem | undefined): void {
    detach(
      "wait for the nodes to apply a change",
      this.#others?.asked(key, item, this.#agents, this.#options.ending),
    );
  }

  /** @throws CONTROL_LIMIT, CONTROL_UNAVAILABLE if the server stops */
  async wait({ timeoutMs, includesDown, signal: cancelled, tenant }: BarrierRequest): Promise<BarrierResult> {
    const { clock, ending, registry } = this.#options;
    const { barriersMax: max } = barrierLimits;
    if (!this.#requests.enter(tenant ?? ""))
      throw new FabricError("CONTROL_LIMIT", `wait for the nodes: ${max} requests already wait; try again`, {
        details: { limit: "barriersMax", max },
      });
    const startMs = clock.monotonicMs();
    const late = new AbortController();
    const timer = clock.setTimer(timeoutMs, () => late.abort());
    const signal = AbortSignal.any([late.signal, ending, ...(cancelled ? [cancelled] : [])]);
    const endMs = startMs + timeoutMs;
    const view = tenant === undefined ? undefined : new MachineView(tenant, registry.tenancy);
    const waiting: Waiting = { view, includesDown, endMs, signal, nodes: new Map(), servers: undefined };
    const aborted = Promise.withResolvers<false>();
    signal.addEventListener("abort", () => aborted.resolve(false), { once: true });
    try {
      // A request to a store that does not answer cannot be aborted.
      const isOver = await Promise.race([this.#run(waiting), aborted.promise]);
      if (ending.aborted) throw stopped();
      return this.#resultOf(waiting, isOver, Math.round(clock.monotonicMs() - startMs));
    } finally {
      this.#requests.leave(tenant ?? "");
      timer.cancel();
      late.abort();
    }
  }

  /** Waits only for this server's loops. Returns the one that is still due after `waitMs`. */
  settle(waitMs: number): Promise<string | undefined> {
    const { clock, log, ending } = this.#options;
    return workAfter(clock, waitMs, ending, log);
  }

  async #run(waiting: Waiting): Promise<boolean> {
    for (let round = 0; round < rounds; round++) {
      if (round > 0 && !(await this.#serversReacted(waiting))) return false;
      if (!(await this.#round(waiting))) return false;
    }
    return true;
  }

  async #round(waiting: Waiting): Promise<boolean> {
    const { registry, clock } = this.#options;
    const over = new AbortController();
    const signal = AbortSignal.any([waiting.signal, over.signal]);
    const nodes = new Map<string, NodeProgress>();
    const note = (progress: Progress) => {
      // The previous server of a node may report later than its new one.
      for (const [node, each] of progress) if (nodes.get(node)?.kind !== "applied") nodes.set(node, each);
    };
    try {
      let revision = 0;
      const hasBegun = await this.#withStore(waiting, async () => {
        await registry.barrier();
        const leftMs = waiting.endMs - clock.monotonicMs();
        revision = (await this.#others?.begin(leftMs, signal, note)) ?? registry.index;
      });
      if (!hasBegun) return false;
      waiting.nodes = nodes;
      detach(
        "wait for the nodes to apply a change",
        this.#agents.follow(revision, signal, async (progress) => note(progress)),
      );
      return await pollUntil(clock, signal, () => !this.#states(waiting).some(isLagging));
    } finally {
      over.abort();
    }
  }

  async #serversReacted(waiting: Waiting): Promise<boolean> {
    const { registry, clock, log } = this.#options;
    if (!(await this.#withStore(waiting, () => registry.barrier()))) return false;
    let lacking: string[] = [];
    for (const [index, name] of [...registry.serviceNames().keys()].entries()) {
      if (!waiting.view?.hidesName(name) && lacksAddress(registry, name)) lacking.push(name);
      if (index % servicesPerTurn === servicesPerTurn - 1) await nextTurn();
    }
    let work: (() => string | undefined) | undefined;
    return pollUntil(clock, waiting.signal, () => {
      lacking = lacking.filter((name) => lacksAddress(registry, name));
      // A new address gives work to the loops.
      if (lacking.length === 0) work ??= pendingWork(clock, log);
      waiting.servers = work ? work() : "the address of a service";
      return waiting.servers === undefined;
    });
  }

  /** Repeats the work until the store has done it. */
  #withStore(waiting: Waiting, work: () => Promise<void>): Promise<boolean> {
    const { clock } = this.#options;
    const isTimeShort = waiting.endMs - clock.monotonicMs() < storeSlowMs;
    waiting.servers = isTimeShort ? "a step that had only just begun; try a longer timeout" : "their store";
    return pollUntil(clock, waiting.signal, async () => {
      try {
        await work();
        waiting.servers = undefined;
      } catch (error) {
        waiting.servers = `their store: ${messageOf(error)}`;
      }
      return waiting.servers === undefined;
    });
  }

  #states({ nodes, includesDown, view }: Waiting): readonly NodeState[] {
    const { registry } = this.#options;
    return registry.nodes().flatMap(({ name: node, fabric }): NodeState[] => {
      if (!fabric || view?.hidesOwner(fabric.tenant)) return [];
      const progress = nodes.get(node.toLowerCase());
      if (progress?.kind !== "applied" && !registry.isLive(node))
        return [
          includesDown
            ? { node, kind: "pending", reason: "its agent, which is down" }
            : { node, kind: "down" },
        ];
      return [{ node, ...(progress ?? { kind: "pending", reason: notConnected }) }];
    });
  }

  #resultOf(waiting: Waiting, isOver: boolean, waitedMs: number): BarrierResult {
    const { servers } = waiting;
    const states = this.#states(waiting);
    const named = (kind: NodeState["kind"]) =>
      states.flatMap((each) => (each.kind === kind ? each.node : []));
    // No node is to blame while it is the servers' turn.
    const lagging = isOver || servers !== undefined ? [] : states.filter(isLagging);
    return {
      complete: isOver,
      waitedMs,
      applied: isOver ? named("applied").length : 0,
      lagging: lagging.map(({ node, reason }) => ({ node, waitsFor: reason })),
      down: named("down"),
      tooOld: [],
      ...(servers !== undefined && { serversWaitFor: servers }),
    };
  }
}

type NodeState = { readonly node: string } & (NodeProgress | { readonly kind: "down" });

function isLagging(state: NodeState): state is Extract<NodeState, { kind: "pending" }> {
  return state.kind === "pending";
}

function stopped(): FabricError {
  return new FabricError(
    "CONTROL_UNAVAILABLE",
    "wait for the nodes: the server is starting or stopping; try again",
  );
}
