/**
 * Selects the instances that an answer may name. Never named: instances with a critical check, on a node that is down,
 * in maintenance, unreachable from here or from the client's networks, or suppressed for flapping. Instances with warnings are named unless `onlyPassing`.
 *
 * A service with `heddle-prefer: zone` names instances of other zones only while the client's zone has none to name.
 *
 * When fewer instances than the panic threshold remain, the health data is probably wrong, for example after a network
 * partition between agents and servers. The answer then names every instance that is not in maintenance, so that all of
 * them share the load instead of the few that seem healthy. Disabled by default, as in Consul.
 */
import { type Ip, isLoopback } from "../../base/addr/index.ts";
import { type AnswerSettings, instanceKey, type ServiceInstance } from "./catalog-reader.ts";
import { answerSettings } from "./service-settings.ts";
import { stableSubset } from "./stable-subset.ts";

export interface HealthPolicy {
  readonly onlyPassing: boolean;
  /**
   * 0 to 1: below this healthy fraction of all instances, health is ignored. 0 = never. A service's metadata can
   * override it.
   */
  readonly panicThreshold: number;
}

export interface SubsetPolicy {
  /**
   * Maximum number of instances of a service in one answer, always the same for one client; 0 = all. A service's
   * metadata can override it.
   */
  readonly instancesMax: number;
  /** Replaces the address of clients on loopback, which is the same on every node. */
  readonly node: string;
  /** The zone of this node, and so of its clients. */
  readonly zone?: string;
}

/**
 * The instances that a name asks for: those with a tag, those with a port of that name, or those with either, as RFC
 * 2782 has one label for both. The answer then contains the port of that name, or the default port of an instance that
 * matches only by its tag. All in lower case.
 */
export interface InstanceSelector {
  readonly tag?: string;
  readonly port?: string;
  /** A tag or the name of a port. */
  readonly label?: string;
}

export const anyInstance: InstanceSelector = {};

/** Why an instance is or is not in an answer. */
export type Verdict =
  | "named"
  /** Unhealthy, but named because of the panic threshold. */
  | "panic"
  | "other-tag"
  | "other-port"
  | "other-zone"
  | "other-network"
  | "unreachable"
  | "maintenance"
  | "node-down"
  | "critical"
  | "warning"
  | "damped";

export interface Judgement {
  readonly verdicts: ReadonlyMap<ServiceInstance, Verdict>;
  readonly panicThreshold: number;
  readonly panic: boolean;
}

/** A choice among the instances of a service. */
export interface Choice {
  readonly judgement: Judgement;
  /** The instances in the answer. */
  readonly named: readonly ServiceInstance[];
}

export interface ChoicePolicy {
  readonly health: HealthPolicy;
  readonly subset: SubsetPolicy;
  /** Called for each choice. */
  readonly onChoice?: (choice: Choice) => void;
}

export interface ChosenInstances {
  readonly instances: readonly ServiceInstance[];
  /** True when other clients get other instances. */
  readonly isPart: boolean;
}

/** Returns the instances for one client, with the requested port. Instances with different settings are chosen apart. */
export function chooseInstances(
  { health, subset, onChoice }: ChoicePolicy,
  all: readonly ServiceInstance[],
  selector: InstanceSelector,
  client: Ip | undefined,
): ChosenInstances {
  const atPorts = all.map((instance) => atPort(instance, selector));
  const who = client === undefined || isLoopback(client) ? subset.node : client;
  const groups = atPorts[0]?.settings
    ? [...Map.groupBy(atPorts, ({ settings }) => settings).values()]
    : [atPorts];
  const chosen = groups.map((group) => {
    const settings = group[0]?.settings ?? answerSettings(group);
    const judgement = judgeInstances(group, selector, health, settings, subset.zone);
    const usable = group.filter((instance) => isNamed(judgement.verdicts.get(instance)));
    const instances = stableSubset(
      usable,
      Math.floor(settings.subset ?? subset.instancesMax),
      who,
      instanceKey,
    );
    onChoice?.({ judgement, named: instances });
    return { instances, isPart: instances.length < usable.length };
  });
  return {
    instances: chosen.flatMap(({ instances }) => instances),
    isPart: chosen.some(({ isPart }) => isPart),
  };
}

function judgeInstances(
  instances: readonly ServiceInstance[],
  selector: InstanceSelector,
  policy: HealthPolicy,
  settings: AnswerSettings,
  zone?: string,
): Judgement {
  const verdicts = new Map<ServiceInstance, Verdict>();
  let candidates = 0;
  let healthy = 0;
  for (const instance of instances) {
    const verdict = mismatchOf(instance, selector) ?? healthOf(instance, policy);
    verdicts.set(instance, verdict);
    if (isCandidate(verdict)) candidates++;
    if (verdict === "named") healthy++;
  }
  const panicThreshold = settings.panicThreshold ?? policy.panicThreshold;
  const panic = healthy < panicThreshold * candidates;
  if (panic) {
    for (const [instance, verdict] of verdicts)
      if (isCandidate(verdict) && verdict !== "maintenance" && verdict !== "named")
        verdicts.set(instance, "panic");
  } else if (zone !== undefined && settings.prefersZone) {
    const named = instances.filter((instance) => verdicts.get(instance) === "named");
    const far = named.filter((instance) => instance.zone !== zone);
    if (far.length < named.length) for (const instance of far) verdicts.set(instance, "other-zone");
  }
  return { verdicts, panicThreshold, panic };
}

export function usableInstances(
  instances: readonly ServiceInstance[],
  policy: HealthPolicy,
): readonly ServiceInstance[] {
  const { verdicts } = judgeInstances(instances, anyInstance, policy, answerSettings(instances));
  return instances.filter((instance) => isNamed(verdicts.get(instance)));
}

export function isNamed(verdict: Verdict | undefined): boolean {
  return verdict === "named" || verdict === "panic";
}

/** Returns whether an answer would name the instance if flapping were ignored. */
export function isHealthy({ nodeUp, status, maintenance }: ServiceInstance): boolean {
  return nodeUp && status !== "critical" && !maintenance;
}

function healthOf(instance: ServiceInstance, policy: HealthPolicy): Verdict {
  if (instance.isInOtherNetwork) return "other-network";
  if (instance.unreachable) return "unreachable";
  if (instance.maintenance) return "maintenance";
  if (!instance.nodeUp) return "node-down";
  if (instance.status === "critical") return "critical";
  if (instance.status === "warning" && policy.onlyPassing) return "warning";
  return instance.damped ? "damped" : "named";
}

/** An unreachable instance does not exist for clients here, so it does not count for the panic threshold. */
function isCandidate(verdict: Verdict): boolean {
  return (
    verdict !== "other-tag" &&
    verdict !== "other-port" &&
    verdict !== "other-network" &&
    verdict !== "unreachable"
  );
}

/** Returns why the instance does not match; undefined if it does. */
function mismatchOf(
  instance: ServiceInstance,
  { tag, port, label }: InstanceSelector,
): "other-tag" | "other-port" | undefined {
  if (tag !== undefined && !hasTag(instance, tag)) return "other-tag";
  if (port !== undefined && portNamed(instance, port) === undefined) return "other-port";
  if (label === undefined || portNamed(instance, label) !== undefined) return undefined;
  return hasTag(instance, label) ? undefined : "other-tag";
}

/** Returns the instance with the requested port, or unchanged if it has no port of that name. */
function atPort(instance: ServiceInstance, { port, label }: InstanceSelector): ServiceInstance {
  const name = port ?? label;
  const number = name === undefined ? undefined : portNamed(instance, name);
  return number === undefined ? instance : { ...instance, port: number };
}

function portNamed({ ports }: ServiceInstance, name: string): number | undefined {
  return ports?.find((each) => each.name.toLowerCase() === name)?.port;
}

function hasTag({ tags }: ServiceInstance, tag: string): boolean {
  return tags.some((own) => own.toLowerCase() === tag);
}
