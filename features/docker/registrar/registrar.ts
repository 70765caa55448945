/**
 * Follows one Docker Engine and keeps the agent's registrations in line with its containers. Performs the I/O
 * for the pure `step`.
 *
 * A session opens the event stream, then lists the containers, then processes events, so no change between list
 * and stream is lost. It ends when the engine disconnects, when the queue is full, or after a maximum time. The
 * next session is a full resynchronisation and knows from which time on it needs events.
 *
 * Without a session, registrations stay, because their containers may still run. Only those whose process has
 * ended are removed.
 */

import { type Ip, isIp, parseIp } from "../../../base/addr/index.ts";
import { Backoff, type Clock, pause, type Timer, waitAtMost } from "../../../base/clock/index.ts";
import { describeFault, FabricError, messageOf } from "../../../base/errors/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { type EngineClient, isEngineAbsent } from "../engine/engine-client.ts";
import { type NameChange, networksChanged } from "../engine/event.ts";
import type { CheckAccess } from "./check-scope.ts";
import { type KnownNetworks, tenantsOf } from "./container-tenant.ts";
import { unroutedContainers } from "./docker-provider.ts";
import { EffectQueue } from "./effect-queue.ts";
import { type ContainerFacts, imageIdIn, markHostOnly, readFacts } from "./facts.ts";
import { publishesVariables } from "./fields.ts";
import type { ImageRequests } from "./image-requests.ts";
import { Inspections } from "./inspections.ts";
import { type RegistrarLimits, registrarLimits } from "./limits.ts";
import { ownedServices } from "./owned.ts";
import type { RegistrarLog, ServiceRegistry } from "./ports.ts";
import { findProcesses, isAlive, markProcess, type ProcessMark } from "./process-watch.ts";
import {
  asRequested,
  describeIgnored,
  type IgnoredRequests,
  ignoredRequests,
  isUndecided,
  requestDigests,
} from "./requests.ts";
import { initialState, type RegistrarEvent, type RegistrarState, step } from "./step.ts";

/** `networks`: the list of networks may have changed. `members`: a container was removed, or has joined or left a network. */
export type EngineChange = "networks" | "members";

export interface RegistrarOptions {
  readonly engine: EngineClient;
  readonly registry: ServiceRegistry;
  /** Returns the fabric's network that leased an address of this node. */
  readonly networkOf: (ip: Ip) => string | undefined;
  /** Returns true if the agent has removed this endpoint's interface without the engine. */
  readonly isCutOff: (endpointId: string) => boolean;
  /** Returns this host's addresses on the bridges of container engines, which other hosts may have too. */
  readonly bridgeAddresses: (signal: AbortSignal) => Promise<readonly Ip[]>;
  readonly node: string;
  readonly nodeAddress: Ip;
  readonly clock: Clock;
  readonly log: RegistrarLog;
  /** Called when a container was created, renamed or removed, and without a change after a gap in the events. */
  readonly onNames?: (change?: NameChange) => void;
  /** Called after each inspection of a running container. */
  readonly onFacts?: (facts: ContainerFacts) => void;
  /** Called with the running containers whenever they may have changed, while all of them are known. */
  readonly onRunning?: (containers: readonly ContainerFacts[]) => void;
  /** Returns true if Docker has given this endpoint routes that the agent removes again. */
  readonly hasEarlyRoutes?: (endpointId: string) => boolean;
  /** Awaited before a container with such routes or with several networks is registered. Its pid is valid on this host. Must not throw. */
  readonly onRoutesNeeded?: (facts: ContainerFacts) => Promise<void>;
  /** Called when a container joins a network, and without an ID when the engine is reached. */
  readonly onNetwork?: (id?: string) => void;
  /** Also called with `networks` when a session is established, because events may have been missed. */
  readonly onChange?: (change: EngineChange) => void;
  /** Returns a task with the settings of its service. Call `replan` when they have changed. */
  readonly declared?: (facts: ContainerFacts) => ContainerFacts;
  readonly images: Pick<ImageRequests, "of">;
  readonly readsVariables: boolean;
  /** Returns true while all settings count, as in the previous release. Call `replan` when it has changed. */
  readonly isOpen: () => boolean;
  readonly copiesTraefikLabels?: boolean;
  /** Returns true for a network with the isolation `internal`. */
  readonly isInternal?: (network: string) => boolean;
  readonly checkAccess?: CheckAccess;
  /** Returns the node's current view of the fabric. Call `replan` when it has changed. */
  readonly known?: () => KnownNetworks;
  readonly limits?: Partial<RegistrarLimits>;
}

export interface RegistrarStatus {
  readonly socketPath: string;
  /** `absent`: nothing has served the socket since the start, and no registered container runs. */
  readonly engine: "connected" | "lost" | "absent";
  readonly problem?: string;
  readonly containers: number;
  readonly leftOut: number;
  readonly registrations: number;
  /** The first problems with registrations of containers. */
  readonly problems: readonly {
    readonly container: string;
    readonly problem: string;
    readonly fix?: string | undefined;
  }[];
  readonly problemCount: number;
  /** Containers of fabric networks whose labels no Traefik can use. */
  readonly unrouted: Problem | undefined;
  /** Containers with a service whose metadata comes from their variables. */
  readonly withPublicVariables: readonly string[];
  /** Names the containers with settings that do not count; "" if there are none. */
  readonly ignored: string;
}

export class Registrar {
  readonly #options: RegistrarOptions;
  readonly #limits: RegistrarLimits;
  readonly #stopped = new AbortController();
  readonly #effects: EffectQueue;
  readonly #inspections: Inspections<ContainerFacts | undefined>;
  readonly #processes = new Map<string, ProcessMark>();
  readonly #stopTimers = new Map<string, Timer>();
  readonly #reported = new Set<string>();
  #state: RegistrarState = initialState;
  #engineId = "";
  #lastContactMs: number;
  #session = new AbortController();
  #connected = false;
  #hasListed = false;
  /** The last attempt failed although a program has the socket. */
  #isUnreadable = false;
  #problem: string | undefined;
  #loop: Promise<void> = Promise.resolve();

  constructor(options: RegistrarOptions) {
    this.#options = options;
    this.#limits = { ...registrarLimits, ...options.limits };
    this.#lastContactMs = options.clock.wallMs() - this.#limits.stopPatienceMs;
    this.#effects = new EffectQueue(options.registry, options.log, (registration, why, isKept = false) =>
      this.#dispatch({ kind: "refused", registration, why, isKept }),
    );
    this.#inspections = new Inspections({
      concurrency: this.#limits.inspectionsMax,
      pendingMax: this.#limits.pendingMax,
      inspect: (id) => this.#read(id),
      onResult: (id, facts) => this.#inspected(id, facts),
      onFailure: (error) => this.#session.abort(error),
    });
  }

  /**
   * Resolves when all previous registrations are confirmed or withdrawn. The engine confirms them if it
   * replies in time, and otherwise the processes of their containers do. Then continues in the background.
   */
  async start(): Promise<void> {
    const { clock } = this.#options;
    const first = Promise.withResolvers<void>();
    this.#loop = this.#run(first.resolve);
    await waitAtMost(clock, this.#limits.startMs, first.promise);
    if (!this.#hasListed) this.#keepRunning();
    await this.#effects.idle();
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    this.#session.abort();
    for (const timer of this.#stopTimers.values()) timer.cancel();
    await this.#loop;
    await this.#inspections.idle();
    await this.#effects.idle();
  }

  /** Withdraws the container of an endpoint that was just cut off. The engine sends no event for that. */
  noteCutOff(endpointId: string): void {
    // Without the engine's word, it may be any container.
    if (!this.#hasListed) this.#keep(new Map());
    for (const [id, { facts }] of this.#state.containers)
      if (facts && endpointsOf(facts).includes(endpointId))
        this.#dispatch({ kind: "inspected", id, facts: cutOff(facts) });
  }

  replan(): void {
    if (!this.#stopped.signal.aborted) this.#dispatch({ kind: "replanned" });
  }

  /** Returns the problems of the containers of tenants. */
  tenantProblems(): Problem[] {
    const tenancy = this.#options.known?.().tenancy;
    return [...this.#state.containers.values()].flatMap(({ facts, problems }) => {
      const [tenant, another] = facts && problems.length > 0 ? tenantsOf(facts, tenancy) : [];
      if (!facts || !tenant || another) return [];
      return problems.map(({ summary, fix }) => ({
        tenant,
        code: "registration-unusable",
        facts: { kind: "ownContainer", name: facts.name, summary, fix },
      }));
    });
  }

  /** Returns the running containers. */
  containers(): readonly ContainerFacts[] {
    return [...this.#state.containers.values()].flatMap(({ facts }) =>
      facts ? (this.#options.declared?.(facts) ?? facts) : [],
    );
  }

  /** Returns the containers with settings that count only while `isOpen`. */
  ignoredRequests(): IgnoredRequests {
    return ignoredRequests(this.containers(), this.#rules);
  }

  get #rules() {
    const { readsVariables, copiesTraefikLabels: readsTraefik = false } = this.#options;
    return { readsVariables, readsTraefik };
  }

  #requested(facts: ContainerFacts): ContainerFacts {
    return this.#options.isOpen() ? facts : asRequested(facts, this.#options.readsVariables);
  }

  status(): RegistrarStatus {
    const requested = this.containers().map((facts) => this.#requested(facts));
    const all = [...this.#state.containers].flatMap(([id, { facts, problems }]) =>
      problems.map((fault) => ({
        container: facts?.name ?? id.slice(0, 12),
        problem: describeFault(fault),
        fix: fault.fix,
      })),
    );
    // podman's service runs only on request.
    const isIdle = this.#engineId?.startsWith("podman:") && this.#state.containers.size === 0;
    const isMissed = (!isIdle && (this.#hasListed || this.#isUnreadable)) || this.#processes.size > 0;
    return {
      socketPath: this.#options.engine.socketPath,
      engine: this.#connected ? "connected" : isMissed ? "lost" : "absent",
      ...(this.#problem !== undefined && { problem: this.#problem }),
      containers: this.#hasListed ? this.#state.containers.size : this.#processes.size,
      leftOut: this.#state.leftOut,
      registrations: this.#state.registered.size,
      problems: all.slice(0, this.#limits.problemsShownMax),
      problemCount: all.length,
      unrouted: unroutedContainers(requested, this.#options.copiesTraefikLabels ?? false),
      ignored: this.#options.isOpen() ? "" : describeIgnored(this.ignoredRequests()),
      withPublicVariables: requested
        .filter(({ labels, environment }) => publishesVariables(labels, environment))
        .map(({ name }) => name),
    };
  }

  /** @param tried called after the first attempt, whatever its result */
  async #run(tried: () => void): Promise<void> {
    const { log } = this.#options;
    const backoff = new Backoff(this.#limits.backoffMinMs, this.#limits.backoffMaxMs);
    while (!this.#stopped.signal.aborted) {
      try {
        await this.#follow(() => {
          backoff.reset();
          tried();
        });
      } catch (error) {
        if (this.#stopped.signal.aborted) break;
        this.#problem = messageOf(error);
        this.#isUnreadable = !isEngineAbsent(error);
        if (this.#connected)
          log("warn", "connection to the Docker Engine lost; its containers stay registered", { error });
        this.#connected = false;
        tried();
        await this.#wait(backoff.nextMs());
      }
    }
    tried();
  }

  async #wait(delayMs: number): Promise<void> {
    for (let leftMs = delayMs; leftMs > 0 && !this.#stopped.signal.aborted; leftMs -= this.#limits.watchMs) {
      this.#watchProcesses();
      const sliceMs = Math.min(leftMs, this.#limits.watchMs);
      await pause(this.#options.clock, sliceMs, this.#stopped.signal);
    }
  }

  /** Runs one session. Returns when it has reached its maximum time; throws when the engine failed. */
  async #follow(established: () => void): Promise<void> {
    const { clock, engine, log } = this.#options;
    const session = new AbortController();
    this.#session = session;
    const signal = AbortSignal.any([session.signal, this.#stopped.signal]);
    const sinceMs = this.#lastContactMs;
    this.#engineId = await engine.id(signal);
    const events = await engine.events(sinceMs, signal);
    this.#options.onNetwork?.();
    this.#options.onNames?.();
    try {
      const ids = await engine.running(signal);
      await this.#effects.idle();
      this.#hasListed = true;
      this.#dispatch({ kind: "listed", ids, owned: this.#owned() });
      await this.#inspections.idle();
      signal.throwIfAborted();
      await this.#effects.idle();
      if (!this.#connected)
        log("info", "connected to the Docker Engine", { engine: this.#engineId, containers: ids.length });
      this.#connected = true;
      this.#problem = undefined;
      this.#options.onRunning?.(this.containers());
      established();
      this.#options.onChange?.("networks");
    } catch (error) {
      session.abort();
      await events.return(undefined);
      throw session.signal.reason instanceof FabricError ? session.signal.reason : error;
    }
    const old = clock.setTimer(this.#limits.resyncMs, () => session.abort());
    try {
      for await (const event of events) {
        this.#lastContactMs = Math.max(this.#lastContactMs, event.atMs);
        if (event.action === networksChanged) {
          this.#options.onChange?.("networks");
          continue;
        }
        if (["destroy", "connect", "disconnect"].includes(event.action)) this.#options.onChange?.("members");
        if (event.networkId !== undefined) this.#options.onNetwork?.(event.networkId);
        if (["create", "rename", "destroy"].includes(event.action))
          this.#options.onNames?.({ id: event.containerId, isRemoved: event.action === "destroy" });
        if (event.action !== "create") this.#dispatch({ kind: "happened", event });
      }
    } finally {
      old.cancel();
    }
    if (session.signal.reason instanceof FabricError) throw session.signal.reason;
  }

  async #read(id: string, hops = this.#limits.sharedNetworkHopsMax): Promise<ContainerFacts | undefined> {
    const { engine, networkOf, bridgeAddresses } = this.#options;
    const { signal } = this.#stopped;
    const inspection = await engine.inspect(id, signal);
    const read = readFacts(inspection, networkOf, this.#limits);
    const facts = read && (await this.#withImage(read, imageIdIn(inspection)));
    if (facts && this.#needsRoutes(facts) && markProcess(facts.pid, facts.id))
      await this.#options.onRoutesNeeded?.(facts);
    if (!facts?.sharesNetworkOf || hops === 0)
      return facts && markHostOnly(facts, this.#options.nodeAddress, () => bridgeAddresses(signal));
    const next = await this.#read(facts.sharesNetworkOf, hops - 1);
    return next ? { ...facts, networkOwner: next.networkOwner ?? next } : facts;
  }

  #needsRoutes(facts: ContainerFacts): boolean {
    const [first] = facts.attachments;
    if (!first) return false;
    return endpointsOf(facts).length > 1 || this.#options.hasEarlyRoutes?.(first.endpointId ?? "") === true;
  }

  /** Without the image, nothing shows which settings are the user's. A container that has a service keeps it then. */
  async #withImage(facts: ContainerFacts, image: string): Promise<ContainerFacts> {
    const own = requestDigests(facts);
    if (own.length === 0) return facts;
    const { images, registry } = this.#options;
    const services = () => ownedServices(registry.services().filter(({ kind }) => kind === ""));
    const fromImage =
      (await images.of(image, this.#stopped.signal)) ??
      (services().some(({ containerId }) => containerId === facts.id) ? [] : own);
    return { ...facts, fromImage };
  }

  #inspected(id: string, read: ContainerFacts | undefined): void {
    const facts = read && endpointsOf(read).some(this.#options.isCutOff) ? cutOff(read) : read;
    if (facts) this.#options.onFacts?.(facts);
    const mark = facts && markProcess(facts.pid, id);
    if (mark) this.#processes.set(id, mark);
    else this.#processes.delete(id);
    this.#dispatch({ kind: "inspected", id, facts });
  }

  #dispatch(event: RegistrarEvent): void {
    const { node, nodeAddress, copiesTraefikLabels, isInternal, checkAccess } = this.#options;
    const { containersMax, servicesMax } = this.#limits;
    const { state, effects } = step(this.#state, event, {
      node,
      nodeAddress,
      engineId: this.#engineId,
      containersMax,
      servicesMax,
      declared: this.#options.declared,
      requested: (facts) => this.#requested(facts),
      isOpen: this.#options.isOpen(),
      isUndecided: (facts) => isUndecided(facts, this.#rules),
      copiesTraefikLabels,
      isInternal,
      checkAccess,
      known: this.#options.known?.(),
    });
    this.#state = state;
    for (const effect of effects) {
      switch (effect.kind) {
        case "register":
        case "deregister":
        case "status":
          this.#effects.push(effect);
          break;
        case "inspect":
          if (!this.#inspections.enqueue(effect.id)) this.#session.abort();
          break;
        case "expectEnd":
          this.#expectEnd(effect.id);
          break;
        default:
          effect satisfies never;
      }
    }
    if (this.#connected) this.#options.onRunning?.(this.containers());
    this.#report();
  }

  #expectEnd(id: string): void {
    this.#stopTimers.get(id)?.cancel();
    const timer = this.#options.clock.setTimer(this.#limits.stopPatienceMs, () => {
      this.#stopTimers.delete(id);
      this.#dispatch({ kind: "overdue", id });
    });
    this.#stopTimers.set(id, timer);
  }

  /** An address of one of Docker's own networks may belong to another container by now, so those are not kept. */
  #keepRunning(): void {
    const { registry, networkOf, nodeAddress } = this.#options;
    const isOfThisNode = (address: string) =>
      address === "" ||
      (isIp(address) && (address === nodeAddress || networkOf(parseIp(address)) !== undefined));
    const containers = new Set(this.#owned().map(({ containerId }) => containerId));
    const doubtful = registry.services().filter(({ address }) => !isOfThisNode(address));
    for (const { containerId } of ownedServices(doubtful)) containers.delete(containerId);
    this.#keep(findProcesses(containers));
  }

  /** Withdraws the registrations of all other containers. */
  #keep(processes: ReadonlyMap<string, ProcessMark>): void {
    this.#processes.clear();
    for (const [id, mark] of processes) this.#processes.set(id, mark);
    this.#dispatch({ kind: "found", ids: [...processes.keys()], owned: this.#owned() });
  }

  /** Finds containers whose process ended while the engine was unreachable. */
  #watchProcesses(): void {
    for (const [id, mark] of this.#processes) {
      if (isAlive(mark)) continue;
      this.#processes.delete(id);
      this.#dispatch({ kind: "vanished", id });
    }
  }

  #owned() {
    return ownedServices(this.#options.registry.services());
  }

  /** Logs each problem once while it persists. */
  #report(): void {
    const now = new Set<string>();
    for (const [id, { facts, problems }] of this.#state.containers)
      for (const problem of problems.map(describeFault)) {
        const key = `${id} ${problem}`;
        now.add(key);
        if (this.#reported.has(key)) continue;
        this.#reported.add(key);
        this.#options.log("warn", "container not registered as requested", {
          container: facts?.name ?? id,
          problem,
        });
      }
    for (const key of this.#reported) if (!now.has(key)) this.#reported.delete(key);
  }
}

function endpointsOf(facts: ContainerFacts): readonly string[] {
  return (facts.networkOwner ?? facts).endpointIds ?? [];
}

/** Another container may hold its addresses by now. */
function cutOff(facts: ContainerFacts): ContainerFacts {
  return { ...facts, attachments: [], isCutOff: true };
}
