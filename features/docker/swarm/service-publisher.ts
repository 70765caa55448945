/**
 * On a manager: follows the Swarm's services, and finds the tasks that Swarm is about to stop.
 *
 * Docker has no events for tasks, so the publisher asks for those of a service during its update, and for a moment after any
 * other event. Without a leader or an engine, the last services stay, as outdated ones. Cost while nothing changes: one question per review.
 */
import { type Clock, Runner } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import type { NetworkRecord } from "../../../ipam/index.ts";
import { swarmLabels } from "../../../registry/index.ts";
import type { EngineClient } from "../engine/engine-client.ts";
import type { SwarmEvent } from "../engine/event.ts";
import { type DeclaredService, declare, hostNetwork } from "./declared-service.ts";
import {
  readLeavingTasks,
  readManagers,
  readMembership,
  readServices,
  type SwarmService,
} from "./engine-swarm.ts";
import { swarmServiceLimits as limits } from "./limits.ts";
import { configName } from "./plan.ts";
import { nameProblems, serviceProblems } from "./service-problems.ts";

/** Keeps the URL of a question short. */
const idsPerQuestion = 100;

export interface ServicePublisherOptions {
  readonly engine: Pick<EngineClient, "read" | "listNetworks" | "swarmEvents">;
  readonly clock: Clock;
  /** Returns the fabric's networks with the setting `swarm`. */
  readonly networks: () => readonly NetworkRecord[];
  readonly onServices: (services: readonly DeclaredService[]) => void;
  /** Called when the Swarm cannot be read. */
  readonly onOutdated: () => void;
}

export class ServicePublisher {
  problems: readonly Problem[] = [];
  readonly #options: ServicePublisherOptions;
  readonly #runner: Runner;
  readonly #closed = new AbortController();
  /** Present while events arrive. */
  #stream: AbortController | undefined;
  #isOutdated = true;
  #readAtMs = 0;
  #services: readonly SwarmService[] = [];
  #declared: readonly DeclaredService[] = [];
  #changes: (SwarmEvent & { readonly atMs: number })[] = [];
  /** By the task's ID. */
  readonly #leaving = new Map<string, { readonly serviceId: string; readonly atMs: number }>();

  constructor(options: ServicePublisherOptions) {
    this.#options = options;
    this.#runner = new Runner({
      action: "read the services of the Swarm",
      clock: options.clock,
      // The rows `docker` and `docker networks` report a silent engine and a missing leader.
      hasOwnStatus: true,
      intervalMs: limits.reviewMs,
      retryMs: 1000,
      retryMaxMs: limits.reviewMs,
      pass: () => this.#pass(),
      onFailure: options.onOutdated,
    });
  }

  /** Call it at the start, and when the networks of the fabric or the engine may have changed. */
  refresh(): void {
    this.#isOutdated = true;
    this.#runner.request();
  }

  close(): Promise<void> {
    this.#closed.abort();
    return this.#runner.close();
  }

  async #pass(): Promise<void> {
    const { engine, clock, onServices } = this.#options;
    const { signal } = this.#closed;
    const nowMs = clock.monotonicMs();
    this.#changes = this.#changes.filter(({ atMs }) => nowMs - atMs < limits.changeMs);
    if (this.#isOutdated || !this.#stream || this.#changing().length === 0) {
      const isUsed = this.#options.networks().length > 0;
      const { role, nodeId = "" } = (isUsed && (await readMembership(engine, signal))) || {};
      if (role !== "manager") this.#stream?.abort();
      if (role === "leaderless") return this.#options.onOutdated();
      if (role !== "manager") {
        this.problems = this.#services = this.#declared = [];
        return onServices([]);
      }
      if (!this.#stream) await this.#follow();
      if (this.#isOutdated || nowMs - this.#readAtMs >= limits.rereadMs) await this.#read(nodeId);
    }
    for (const [id, { atMs }] of this.#leaving)
      if (nowMs - atMs >= limits.leavingMs) this.#leaving.delete(id);
    const changing = this.#changing();
    try {
      for (const [kind, all] of Map.groupBy(changing, ({ kind }) => kind)) {
        const ids = [...new Set(all.map(({ id }) => id))];
        while (ids.length > 0)
          for (const { id, serviceId } of await readLeavingTasks(
            engine,
            kind,
            ids.splice(0, idsPerQuestion),
            signal,
          ))
            this.#leaving.set(id, { serviceId, atMs: nowMs });
      }
    } finally {
      const leaving = Map.groupBy(this.#leaving.keys(), (id) => this.#leaving.get(id)?.serviceId);
      onServices(this.#declared.map((each) => ({ ...each, leaving: leaving.get(each.id) ?? [] })));
    }
    if (changing.length > 0) this.#runner.requestIn(limits.leavingPollMs);
  }

  /** Returns the services and nodes whose tasks may be leaving. Docker refuses a question for a removed service. */
  #changing(): readonly SwarmEvent[] {
    const changed = new Set(this.#changes.map(({ id }) => id));
    const declared = new Set(this.#declared.map(({ id }) => id));
    const services = this.#services.filter(
      ({ id, isUpdating }) => declared.has(id) && (isUpdating || changed.has(id)),
    );
    return [
      ...services.map(({ id }) => ({ kind: "service", id }) as const),
      ...this.#changes.filter(({ kind }) => kind === "node"),
    ];
  }

  async #follow(): Promise<void> {
    const stream = new AbortController();
    const events = await this.#options.engine.swarmEvents(
      AbortSignal.any([stream.signal, this.#closed.signal]),
    );
    this.#stream = stream;
    this.#isOutdated = true;
    const read = async () => {
      for await (const event of events) {
        this.#changes = [
          ...this.#changes.filter(({ id }) => id !== event.id),
          { ...event, atMs: this.#options.clock.monotonicMs() },
        ];
        this.refresh();
      }
    };
    const end = () => {
      this.#stream = undefined;
    };
    // The next review opens another stream.
    detach("follow the events of the Swarm", read().then(end, end));
  }

  async #read(nodeId: string): Promise<void> {
    const { engine, networks } = this.#options;
    const { signal } = this.#closed;
    this.#isOutdated = false;
    this.#readAtMs = this.#options.clock.monotonicMs();
    try {
      // The list of networks hides the loss of the leader, which the list of services does not.
      const before = await engine.listNetworks(signal);
      const services = await readServices(engine, signal);
      const listed = [...before, ...(await engine.listNetworks(signal))].filter(({ isOfSwarm }) => isOfSwarm);
      const own = new Map(
        listed.flatMap(({ id, configFrom }) =>
          networks().flatMap((network) =>
            configFrom === configName(network) ? [[id, network] as const] : [],
          ),
        ),
      );
      const ids = new Set(listed.map(({ id }) => id));
      // Docker does not list the network `host` among those of the Swarm.
      const networkOf = (id: string) => (ids.has(id) ? own.get(id)?.name : hostNetwork);
      const stacks = Map.groupBy(services, (each) => each.containerLabels[swarmLabels.stack] ?? each);
      this.#services = services;
      this.#declared = [...stacks.values()].flatMap((all) =>
        all.flatMap((each) => declare(each, networkOf, all)),
      );
      const problems = [...serviceProblems(services, own, ids), ...nameProblems(this.#declared)];
      // One cause is one problem, so only the leader reports it.
      const managers = problems.length > 0 ? await readManagers(engine, signal) : [];
      this.problems = managers.some((each) => each.isLeader && each.nodeId === nodeId) ? problems : [];
    } catch (error) {
      this.#isOutdated = true;
      throw error;
    }
  }
}
