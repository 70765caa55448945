/**
 * The registrar's core: takes events of the engine and returns effects. Pure and total.
 *
 * Services and names have different lifetimes. A container's services are withdrawn when Docker begins to stop
 * it (a stop signal, a pause), because they accept requests. Its names stay until it has ended, because they
 * only locate it. The names of a Swarm's service count as services, and a task leaves as soon as its manager has decided to stop it.
 *
 * Events contain their time and inspections the container's start, both by the engine's clock. An event older
 * than the start belongs to a previous run and is ignored. So events may be repeated, replayed after a
 * reconnection, or overtaken by an inspection, in any order.
 *
 * A container's registrations always match its plan, and a service id belongs to one container.
 */

import { type Fault, prefixed } from "../../../base/errors/index.ts";
import { shownName } from "../../../base/text/index.ts";
import { type CheckStatus, primaryNameTag } from "../../../registry/index.ts";
import type { EngineEvent } from "../engine/event.ts";
import type { ContainerFacts, Health } from "./facts.ts";
import { type PlanOptions, planContainer, type Registration } from "./plan.ts";
import { isStopSignal } from "./stop-signal.ts";

export interface StepOptions extends PlanOptions {
  readonly containersMax: number;
  /** Returns a task with the settings of its service. */
  readonly declared?: ((facts: ContainerFacts) => ContainerFacts) | undefined;
}

/** A registered service with the registrar's marks. */
export interface OwnedService {
  readonly serviceId: string;
  readonly containerId: string;
  readonly digest: string;
}

interface Tracked {
  readonly facts: ContainerFacts | undefined;
  /** Time of the last stop signal. */
  readonly stoppingMs: number;
  /** Time of its last end. */
  readonly endedMs: number;
  readonly problems: readonly Fault[];
}

export interface RegistrarState {
  readonly containers: ReadonlyMap<string, Tracked>;
  readonly registered: ReadonlyMap<string, OwnedService>;
  /** Number of containers omitted because of the limit. */
  readonly leftOut: number;
}

export const initialState: RegistrarState = { containers: new Map(), registered: new Map(), leftOut: 0 };

export type RegistrarEvent =
  /**
   * All running containers and all of the registrar's registrations: after a gap in the events, both may have
   * changed.
   */
  | { readonly kind: "listed"; readonly ids: readonly string[]; readonly owned: readonly OwnedService[] }
  /** Like `listed`, but found without the engine, so that nothing can be inspected. */
  | { readonly kind: "found"; readonly ids: readonly string[]; readonly owned: readonly OwnedService[] }
  | { readonly kind: "inspected"; readonly id: string; readonly facts: ContainerFacts | undefined }
  | { readonly kind: "happened"; readonly event: EngineEvent }
  /** The process of a container has ended while the engine is unreachable. */
  | { readonly kind: "vanished"; readonly id: string }
  /** The time after its stop signal has expired. */
  | { readonly kind: "overdue"; readonly id: string }
  /** The networks or the tenants of the fabric have changed. */
  | { readonly kind: "replanned" }
  /** The agent refused a registration, or with `isKept` only one of its checks. */
  | {
      readonly kind: "refused";
      readonly registration: Registration;
      readonly why: Fault;
      readonly isKept?: boolean;
    };

export type RegistrarEffect =
  | { readonly kind: "deregister"; readonly serviceId: string }
  | { readonly kind: "register"; readonly registration: Registration }
  | {
      readonly kind: "status";
      readonly checkId: string;
      readonly status: CheckStatus;
      readonly output: string;
    }
  | { readonly kind: "inspect"; readonly id: string }
  /** Requests an `overdue` event for the time when it should have ended. */
  | { readonly kind: "expectEnd"; readonly id: string };

export interface RegistrarStep {
  readonly state: RegistrarState;
  readonly effects: readonly RegistrarEffect[];
}

export function step(state: RegistrarState, event: RegistrarEvent, options: StepOptions): RegistrarStep {
  const draft = new Draft(state, options);
  switch (event.kind) {
    case "listed":
      draft.inspect(draft.relist(event.ids, event.owned));
      break;
    case "found":
      draft.relist(event.ids, event.owned);
      break;
    case "inspected":
      draft.know(event.id, event.facts);
      break;
    case "happened":
      draft.note(event.event);
      break;
    case "vanished":
      draft.forget(event.id);
      break;
    case "overdue":
      draft.overdue(event.id);
      break;
    case "replanned":
      draft.replan();
      break;
    case "refused":
      draft.refuse(event.registration, event.why, event.isKept);
      break;
    default:
      event satisfies never;
  }
  return draft.finish();
}

const cutOff = { summary: "its interface was removed", fix: "recreate the container" };
const never = Number.NEGATIVE_INFINITY;
const unknown: Tracked = { facts: undefined, stoppingMs: never, endedMs: never, problems: [] };

class Draft {
  readonly #options: StepOptions;
  readonly #containers: Map<string, Tracked>;
  readonly #registered: Map<string, OwnedService>;
  #leftOut: number;
  /** Withdrawals are first, so that clients stop receiving removed services as soon as possible. */
  readonly #withdrawals: RegistrarEffect[] = [];
  readonly #effects: RegistrarEffect[] = [];
  #freed = false;

  constructor(state: RegistrarState, options: StepOptions) {
    this.#options = options;
    this.#containers = new Map(state.containers);
    this.#registered = new Map(state.registered);
    this.#leftOut = state.leftOut;
  }

  finish(): RegistrarStep {
    // Another container may be waiting for a released service id.
    if (this.#freed)
      for (const [id, { problems }] of this.#containers) if (problems.length > 0) this.#reconcile(id);
    return {
      state: { containers: this.#containers, registered: this.#registered, leftOut: this.#leftOut },
      effects: [...this.#withdrawals, ...this.#effects],
    };
  }

  /** Returns the containers that are within the limit. */
  relist(ids: readonly string[], owned: readonly OwnedService[]): readonly string[] {
    this.#registered.clear();
    for (const each of owned) this.#registered.set(each.serviceId, each);
    const taken = ids.slice(0, this.#options.containersMax);
    this.#leftOut = ids.length - taken.length;
    const running = new Set(taken);
    for (const id of [...this.#containers.keys()]) if (!running.has(id)) this.#containers.delete(id);
    for (const { serviceId, containerId } of owned) if (!running.has(containerId)) this.#withdraw(serviceId);
    return taken;
  }

  inspect(ids: readonly string[]): void {
    for (const id of ids) this.#effects.push({ kind: "inspect", id });
  }

  know(id: string, facts: ContainerFacts | undefined): void {
    const known = this.#containers.get(id) ?? unknown;
    if (!facts || known.endedMs >= facts.startedMs) {
      this.forget(id);
      return;
    }
    if (!this.#containers.has(id) && this.#containers.size >= this.#options.containersMax) {
      this.#leftOut++;
      return;
    }
    const before = known.facts?.health;
    this.#containers.set(id, { ...known, facts });
    this.#reconcile(id);
    if (before?.status !== facts.health?.status || before?.output !== facts.health?.output)
      this.#reportHealth(id);
  }

  note({ containerId: id, action, signal, atMs }: EngineEvent): void {
    // Always inspects again: an event contains little, and a running inspection may be older.
    this.#effects.push({ kind: "inspect", id });
    for (const [other, { facts }] of this.#containers)
      if (facts?.sharesNetworkOf && (facts.networkOwner?.id ?? id) === id) this.inspect([other]);
    if (!this.#containers.has(id) && this.#containers.size >= this.#options.containersMax) return;
    const known = this.#containers.get(id) ?? unknown;
    const { facts } = known;
    if (facts && atMs < facts.startedMs) return;
    const [verb = "", health] = action.split(": ");
    if (verb === "kill" && isStopSignal(signal, facts?.stopSignal)) {
      this.#containers.set(id, { ...known, stoppingMs: atMs });
      this.#effects.push({ kind: "expectEnd", id });
    } else if (verb === "die" || verb === "destroy")
      this.#containers.set(id, { ...known, endedMs: atMs, facts: undefined });
    else if (verb === "pause" && facts)
      this.#containers.set(id, { ...known, facts: { ...facts, paused: true } });
    else if (verb === "health_status" && facts && isHealth(health)) {
      this.#containers.set(id, { ...known, facts: { ...facts, health: { status: health, output: "" } } });
      this.#reportHealth(id);
    }
    this.#reconcile(id);
  }

  forget(id: string): void {
    this.#containers.delete(id);
    for (const { serviceId, containerId } of this.#registered.values())
      if (containerId === id) this.#withdraw(serviceId);
  }

  replan(): void {
    for (const [id, { facts }] of this.#containers) if (facts) this.#reconcile(id);
  }

  overdue(id: string): void {
    const known = this.#containers.get(id);
    if (!known) return;
    this.#containers.set(id, { ...known, stoppingMs: never });
    this.#effects.push({ kind: "inspect", id });
  }

  refuse({ serviceId, definition }: Registration, why: Fault, isKept = false): void {
    const owner = this.#registered.get(serviceId);
    if (!isKept) this.#registered.delete(serviceId);
    const known = owner && this.#containers.get(owner.containerId);
    if (!known) return;
    const problem = prefixed(`${shownName(definition.name)}: `, why);
    this.#containers.set(owner.containerId, {
      ...known,
      problems: [...known.problems.filter((each) => each.summary !== problem.summary), problem],
    });
  }

  #reconcile(id: string): void {
    const tracked = this.#containers.get(id);
    if (!tracked) return;
    const { registrations, problems } = this.#desired(tracked);
    const desired = new Map(registrations.map((each) => [each.serviceId, each]));
    for (const { serviceId, containerId } of [...this.#registered.values()])
      if (containerId === id && !desired.has(serviceId)) this.#withdraw(serviceId);
    const found = [...problems];
    // The container's own name is last, so that a node that has its reverse name can resolve all its other names.
    for (const registration of registrations.toSorted(
      (a, b) => Number(isOwnName(a)) - Number(isOwnName(b)),
    )) {
      const { serviceId, digest } = registration;
      const owner = this.#registered.get(serviceId);
      if (owner && owner.containerId !== id)
        found.push({
          summary: `service ID ${JSON.stringify(serviceId)} belongs to container ${owner.containerId.slice(0, 12)}`,
        });
      else if (owner?.digest !== digest) {
        this.#registered.set(serviceId, { serviceId, containerId: id, digest });
        this.#effects.push({ kind: "register", registration });
        this.#reportHealthOf(registration, tracked.facts);
      }
    }
    this.#containers.set(id, { ...tracked, problems: found });
  }

  #desired({ facts, stoppingMs }: Tracked): ReturnType<typeof planContainer> {
    if (!facts) return { registrations: [], problems: [] };
    if (facts.isCutOff) return { registrations: [], problems: [cutOff] };
    const declared = this.#options.declared?.(facts) ?? facts;
    const plan = planContainer(declared, this.#options);
    if (!facts.paused && !declared.task?.isLeaving && stoppingMs < facts.startedMs) return plan;
    const staying = plan.registrations.filter(
      ({ kind, isOfSwarmService }) => kind === "name" && !isOfSwarmService,
    );
    return { ...plan, registrations: staying };
  }

  #reportHealth(id: string): void {
    const tracked = this.#containers.get(id);
    if (!tracked) return;
    for (const registration of this.#desired(tracked).registrations)
      if (this.#registered.get(registration.serviceId)?.containerId === id)
        this.#reportHealthOf(registration, tracked.facts);
  }

  #reportHealthOf({ healthCheck, hidesOutput }: Registration, facts: ContainerFacts | undefined): void {
    if (healthCheck === undefined || !facts?.health) return;
    const { status, output } = facts.health;
    this.#effects.push({
      kind: "status",
      checkId: healthCheck,
      status: status === "healthy" ? "passing" : "critical",
      output: output === "" || hidesOutput ? `Docker says: ${status}` : output,
    });
  }

  #withdraw(serviceId: string): void {
    this.#registered.delete(serviceId);
    this.#withdrawals.push({ kind: "deregister", serviceId });
    this.#freed = true;
  }
}

function isOwnName({ kind, definition }: Registration): boolean {
  return kind === "name" && definition.tags?.includes(primaryNameTag) === true;
}

function isHealth(text: string | undefined): text is Health {
  return text === "starting" || text === "healthy" || text === "unhealthy";
}
