/**
 * Decides what the agent of a Swarm's node does for the networks with the setting `swarm`. Pure.
 *
 * Such a network has three parts in Docker: on each node a configuration-only network with its subnets, on each node the
 * managed plugin, and one network of the Swarm, which the agent of the leader creates.
 *
 * Always holds:
 * - The plugin comes after the configurations, because Swarm sends tasks to every node that has the plugin.
 * - A node keeps its parts as long as the Swarm has the network, and the Swarm keeps it as long as a service uses it.
 * - A name of the Swarm's is never given to a local network, in which the Swarm's tasks and containers would end up.
 * - Nothing is removed on the word of a view that may be out of date.
 */
import type { Cidr } from "../../../base/addr/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { tenantOfNetwork } from "../../../base/tenancy/index.ts";
import { someOf } from "../../../base/text/index.ts";
import type { SwarmNetwork } from "../../../daemon/process/index.ts";
import type { NetworkRecord } from "../../../ipam/index.ts";
import { markOption, networkOption } from "../driver/network-options.ts";
import { type EngineNetwork, swarmDriverName } from "../engine/network.ts";
import {
  containersIn,
  creationBody,
  type DesiredNetwork,
  isManaged,
  lacksFamily,
  managedLabel,
  type NetworkPlan,
  type Observed,
  overlapProblem,
} from "../managed-networks/plan.ts";
import type { PluginState } from "./engine-swarm.ts";
import type { SwarmNetworks } from "./questions.ts";

export interface SwarmDesire extends DesiredNetwork {
  /** The name of its configuration-only network. */
  readonly config: string;
  /** Docker creates a node's copy of the network with each first task, so only the configuration can tell the driver its owner. */
  readonly mark: string;
}

export interface SwarmState {
  readonly role: "worker" | "manager" | "leader";
  readonly networks: SwarmNetworks;
  /** The leader may have looked for the plugin before the agent enabled it. */
  readonly mayHaveMissedPlugin?: boolean;
}

export interface SwarmObserved extends Pick<Observed, "networks" | "containers" | "isCurrent"> {
  /** Undefined if the host is in no Swarm. */
  readonly swarm: SwarmState | undefined;
  readonly plugin: PluginState;
  /** The configurations that this agent has managed. */
  readonly ownConfigs: readonly string[];
}

export type SwarmStep =
  | { readonly kind: "create"; readonly name: string; readonly body: object }
  | { readonly kind: "remove"; readonly name: string; readonly id: string; readonly isOptional?: true }
  | { readonly kind: "install plugin" | "enable plugin" | "remove plugin" | "announce plugin" };

export interface SwarmPlan extends Pick<NetworkPlan, "problems" | "lacking" | "remarks" | "isPostponed"> {
  /** In their order. */
  readonly steps: SwarmStep[];
}

/** Docker 29 lists a configuration-only network without its subnets, so this label has them too. Released. */
const subnetsLabel = "heddle.subnets";

const missing = (facts: Problem<"docker-network-missing">["facts"]): Problem => ({
  code: "docker-network-missing",
  facts,
});

/**
 * A Swarm's network outlives its tasks, and finds its configuration by name. So that of a tenant has the time of the network's
 * creation in its name, and the services of a former tenant never get the configuration of its successor.
 */
export function configName(network: NetworkRecord): string {
  const mark = tenantOfNetwork(network) === undefined ? "" : `.${network.createdAtMs}`;
  return `heddle-config-${network.name}${mark}`;
}

export function isOwnConfig({ isConfigOnly, labels }: EngineNetwork): boolean {
  return isConfigOnly === true && labels?.[managedLabel] === "true";
}

/** Returns the name of the network that a configuration is for. */
export function configuredName({ options }: EngineNetwork): string {
  return options?.[networkOption] ?? "";
}

export interface LocalChoice extends Pick<NetworkPlan, "problems" | "lacking" | "remarks"> {
  readonly desired: DesiredNetwork[];
}

/** Returns those networks with the setting `docker` that a Swarm's node may have as local ones. */
export function chooseLocal(
  desired: readonly DesiredNetwork[],
  ofSwarm: readonly SwarmDesire[],
  { networks, swarm }: Pick<SwarmObserved, "networks" | "swarm">,
): LocalChoice {
  const choice: LocalChoice = { desired: [], problems: [], lacking: [], remarks: [] };
  for (const wanted of desired) {
    const { name } = wanted;
    const isForSwarm = ofSwarm.some((each) => each.name === name);
    const lack = (problem: Problem) => {
      // The plan for the Swarm reports on its own networks.
      if (isForSwarm) return;
      choice.problems.push(problem);
      choice.lacking.push(name);
    };
    const taken = networkNamed(swarm, name);
    const exists = networks.some((each) => each.name === name && isManaged(each));
    if (taken?.config !== undefined) {
      if (!isForSwarm) choice.remarks.push(`${name} becomes a local network when the Swarm's is gone`);
    } else if (taken) lack(missing({ kind: "swarmHas", ...taken, setting: "docker" }));
    else if (swarm?.networks.kind === "silent" && !exists)
      lack(missing({ kind: "silent", name, reason: swarm.networks.reason }));
    // A node may not know that its Swarm has the network, so it only keeps a local one that it has.
    else if (!isForSwarm || !swarm || (exists && waitsForLeader(swarm))) choice.desired.push(wanted);
  }
  return choice;
}

/** The machine of a tenant never learns when the leader has created the network. */
function waitsForLeader({ role, networks }: SwarmState): boolean {
  return role !== "leader" && networks.kind !== "forbidden";
}

export function planSwarm(all: readonly SwarmDesire[], observed: SwarmObserved): SwarmPlan {
  const { swarm, plugin } = observed;
  const plan: SwarmPlan = { steps: [], problems: [], lacking: [], remarks: [], isPostponed: false };
  const desired = swarm ? all : [];
  if (!swarm && all.length > 0) plan.remarks.push("this host is in no Swarm");
  const usable = desired.filter((wanted) =>
    reporting(plan, wanted, () => planConfig(plan, wanted, observed)),
  );
  if (usable.length > 0 && plugin === "absent") plan.steps.push({ kind: "install plugin" });
  if (usable.length > 0 && plugin !== "enabled") plan.steps.push({ kind: "enable plugin" });
  if (plugin === "enabled" && swarm?.mayHaveMissedPlugin) plan.steps.push({ kind: "announce plugin" });
  for (const wanted of usable) reporting(plan, wanted, () => planNetwork(plan, wanted, observed));
  const leftovers = observed.networks.filter(
    (each) =>
      isOwnConfig(each) &&
      observed.ownConfigs.includes(each.name ?? "") &&
      !desired.some(({ config }) => config === each.name),
  );
  const kept = leftovers.filter((config) => !planLeftover(plan, config, desired, observed));
  const isPluginUsed = observed.networks.some(({ driver }) => driver === swarmDriverName);
  if (plugin !== "absent" && desired.length + kept.length === 0 && !isPluginUsed) {
    if (observed.isCurrent) plan.steps.push({ kind: "remove plugin" });
    else plan.isPostponed = true;
  }
  return plan;
}

/** Notes the problem that `decide` returns, and returns true if there is none. */
function reporting(plan: SwarmPlan, { name }: SwarmDesire, decide: () => Problem | undefined): boolean {
  const problem = decide();
  if (!problem) return true;
  plan.problems.push(problem);
  plan.lacking.push(name);
  return false;
}

function planConfig(plan: SwarmPlan, wanted: SwarmDesire, observed: SwarmObserved): Problem | undefined {
  const { name, config } = wanted;
  const present = observed.networks.find((each) => each.name === config);
  if (present && !isOwnConfig(present)) return missing({ kind: "local", name, local: config });
  if (present) {
    const subnets = (present.labels?.[subnetsLabel] ?? "").split(",") as Cidr[];
    const isOutdated = subnets.some((cidr) => !wanted.subnets.includes(cidr));
    if (!isOutdated && !lacksFamily({ ...present, subnets }, wanted)) return undefined;
    const users = runningIn(name, observed);
    const isUsed = users.length > 0;
    if (isUsed && isOutdated) return missing({ kind: "earlier", name, of: "containers", users });
    if (isUsed) plan.remarks.push(`${name} gets its new address family after the end of ${someOf(users)}`);
    else if (!observed.isCurrent) plan.isPostponed = true;
    if (isUsed || !observed.isCurrent) return undefined;
    plan.steps.push({ kind: "remove", name: config, id: present.id });
  }
  const problem = overlapProblem(wanted, observed);
  const Labels = { [managedLabel]: "true", [subnetsLabel]: wanted.subnets.join(",") };
  const common = creationBody(wanted, { [markOption]: wanted.mark });
  // A configuration cannot be internal; the Swarm's network is.
  const body = { ...common, Name: config, ConfigOnly: true, Internal: false, Labels };
  if (!problem) plan.steps.push({ kind: "create", name: config, body });
  return problem;
}

function planNetwork(plan: SwarmPlan, wanted: SwarmDesire, observed: SwarmObserved): Problem | undefined {
  const { name, config, isInternal } = wanted;
  const { swarm } = observed;
  const present = networkNamed(swarm, name);
  if (present && present.config === undefined)
    return missing({ kind: "swarmHas", ...present, setting: "swarm" });
  const hasLocal = observed.networks.some((each) => each.name === name && !each.isOfSwarm);
  if (hasLocal && (present || (swarm && !waitsForLeader(swarm))))
    return missing({ kind: "local", name, local: name });
  if (swarm?.networks.kind === "unmanaged") return missing({ kind: "unmanaged", name });
  if (swarm?.networks.kind === "forbidden") return undefined;
  if (present?.config === config && present.isInternal === isInternal) return undefined;
  if (present?.services.length)
    return missing({ kind: "earlier", name, of: "services", users: present.services });
  if (swarm?.networks.kind === "silent") plan.remarks.push(`no manager answers (${swarm.networks.reason})`);
  else if (swarm?.role !== "leader") plan.remarks.push(`${name} waits for the Swarm's leader`);
  else if (present && !observed.isCurrent) plan.isPostponed = true;
  else {
    if (present) plan.steps.push({ kind: "remove", name, id: present.id });
    const body = {
      Name: name,
      CheckDuplicate: true,
      Driver: swarmDriverName,
      Scope: "swarm",
      Attachable: true,
      Internal: isInternal,
      ConfigFrom: { Network: config },
    };
    plan.steps.push({ kind: "create", name, body });
  }
  return undefined;
}

/** Returns true if the configuration goes now. */
function planLeftover(
  plan: SwarmPlan,
  config: EngineNetwork,
  desired: readonly SwarmDesire[],
  observed: SwarmObserved,
): boolean {
  const { swarm } = observed;
  const name = configuredName(config);
  const stays = (why: string) => {
    plan.remarks.push(`${name} stays until ${why}`);
    return false;
  };
  if (!observed.isCurrent) {
    plan.isPostponed = true;
    return false;
  }
  if (swarm?.networks.kind === "silent") return stays("a manager answers");
  const network = networkNamed(swarm, name);
  if (network && network.config === config.name) {
    if (network.services.length > 0) return stays(`the removal of the services ${someOf(network.services)}`);
    const isReplaced = desired.some((each) => each.name === name);
    if (swarm?.role === "leader" && !isReplaced) plan.steps.push({ kind: "remove", name, id: network.id });
    return stays("the Swarm's leader has removed it");
  }
  if (observed.networks.some(({ configFrom }) => configFrom === config.name))
    return stays("Docker has removed its last task");
  // After a crash, older engines count a configuration as used for good. It harms nothing.
  plan.steps.push({ kind: "remove", name: config.name ?? "", id: config.id, isOptional: true });
  return true;
}

function networkNamed(swarm: SwarmState | undefined, name: string): SwarmNetwork | undefined {
  return swarm?.networks.kind === "known"
    ? swarm.networks.networks.find((each) => each.name === name)
    : undefined;
}

function runningIn(name: string, { networks, containers }: SwarmObserved): readonly string[] {
  const running = containers.filter(({ isRunning }) => isRunning);
  const users = networks.flatMap((each) =>
    each.name === name && each.isOfSwarm ? containersIn(each, running) : [],
  );
  return users.map((each) => each.name).sort();
}
