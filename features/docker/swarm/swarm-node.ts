/**
 * This host as a node of a Swarm: reads what plan.ts needs, and takes its steps.
 *
 * Docker sends a worker no event when its Swarm or a plugin changes, so `ManagedNetworks` repeats its pass while a network has
 * the setting `swarm`. A worker asks a manager once per set of names, and again only while its plan is not settled.
 */
import type { Problem } from "../../../base/problems/index.ts";
import type { EngineClient } from "../engine/engine-client.ts";
import { type EngineNetwork, swarmDriverName } from "../engine/network.ts";
import {
  type Manager,
  type PluginState,
  pluginPath,
  readManagers,
  readMembership,
  readPlugin,
  readSwarmNetworks,
} from "./engine-swarm.ts";
import type { SwarmDesire, SwarmState, SwarmStep } from "./plan.ts";
import { type Askable, askManagers, leaderless, type SwarmNetworks } from "./questions.ts";

export const swarmLimits = {
  /** Interval of the passes on a host with a network for Swarm, and on one that waits for its Swarm. */
  reviewMs: 10_000,
  /** Time after which a manager without the plugin is a problem. A node announces its plugins every 20 s. */
  announcementMs: 60_000,
};

export interface SwarmNodeOptions extends Askable {
  readonly engine: Pick<EngineClient, "read" | "listNetworks" | "change">;
}

export interface SwarmRequest {
  /** The names that the agent has or wants in Docker. */
  readonly names: readonly string[];
  readonly desired: readonly SwarmDesire[];
  readonly listed: readonly EngineNetwork[];
  /** True if the agent has or wants a part of a Swarm's network. */
  readonly isUsed: boolean;
  /** True if a worker must not use the last answer. */
  readonly isFresh: boolean;
}

export interface SwarmReading {
  readonly swarm: SwarmState | undefined;
  readonly plugin: PluginState;
  readonly problems: readonly Problem[];
  /** True if it rests on a manager's earlier answer. */
  readonly isRemembered?: boolean;
}

export class SwarmNode {
  readonly #options: SwarmNodeOptions;
  #hasEnabledPlugin = false;
  #answer: { readonly key: string; readonly networks: SwarmNetworks } | undefined;
  /** By the ID of a manager: since when it has lacked the plugin. */
  #lackingSinceMs = new Map<string, number>();

  constructor(options: SwarmNodeOptions) {
    this.#options = options;
  }

  /** @throws DOCKER_ENGINE_* */
  async read(request: SwarmRequest, signal: AbortSignal): Promise<SwarmReading> {
    const { engine } = this.#options;
    const { names, desired, listed, isUsed, isFresh } = request;
    const membership = await readMembership(engine, signal);
    const plugin = isUsed ? await readPlugin(engine, signal) : "absent";
    const reading = (swarm?: SwarmState, problems: readonly Problem[] = []) => ({ swarm, plugin, problems });
    if (!membership) return reading();
    if (membership.role === "leaderless") {
      const { failure } = membership;
      return reading(
        { role: "manager", networks: { kind: "silent", reason: failure ?? leaderless } },
        failure !== undefined && desired.length > 0
          ? [{ code: "docker-network-missing", facts: { kind: "swarmFailed", failure } }]
          : [],
      );
    }
    if (membership.role === "worker") {
      const key = JSON.stringify([membership, names, desired]);
      const remembered = !isFresh && this.#answer?.key === key ? this.#answer.networks : undefined;
      const networks = remembered ?? (await askManagers(this.#options, membership, names));
      this.#answer = { key, networks };
      return { ...reading({ role: "worker", networks }), isRemembered: remembered !== undefined };
    }
    const mayGo = ({ configFrom, isInternal }: EngineNetwork) =>
      !desired.some((each) => each.config === configFrom && each.isInternal === Boolean(isInternal));
    const networks = await readSwarmNetworks(engine, listed, names, mayGo, signal);
    const managers = isUsed ? await readManagers(engine, signal) : [];
    const isLeader = managers.some((each) => each.isLeader && each.nodeId === membership.nodeId);
    const mayHaveMissedPlugin = isLeader && this.#hasEnabledPlugin;
    return reading(
      { role: isLeader ? "leader" : "manager", networks: { kind: "known", networks }, mayHaveMissedPlugin },
      this.#managerProblems(desired.length > 0 && plugin === "enabled" ? managers : []),
    );
  }

  /** @throws DOCKER_ENGINE_* */
  async take(step: SwarmStep, signal: AbortSignal): Promise<unknown> {
    const { engine } = this.#options;
    switch (step.kind) {
      case "create":
        return engine.change("POST", "/networks/create", step.body, signal);
      case "remove":
        return engine.change("DELETE", `/networks/${step.id}`, undefined, signal);
      case "install plugin": {
        const archive = await (await import("../driver/swarm-plugin.ts")).swarmPluginArchive();
        return engine.change("POST", `/plugins/create?name=${swarmDriverName}`, archive, signal);
      }
      case "enable plugin":
        this.#hasEnabledPlugin = true;
        // Without a timeout, as for the legacy plugin: the driver ends its calls itself.
        return engine.change("POST", `${pluginPath}/enable?timeout=0`, {}, signal);
      case "announce plugin":
        return this.#announcePlugin(signal);
      case "remove plugin":
        return engine.change("DELETE", `${pluginPath}?force=1`, undefined, signal);
    }
  }

  /**
   * A leader that began without the plugin starts no task in its networks. It tries again after five minutes at the earliest, or
   * when anything has been removed (swarmkit, `doNetworkAlloc` in manager/allocator/network.go). So this removes an empty network.
   */
  async #announcePlugin(signal: AbortSignal): Promise<void> {
    const { engine } = this.#options;
    const body = { Name: "wake-up-by-heddle", CheckDuplicate: true, Driver: "bridge", Scope: "swarm" };
    const remove = () => engine.change("DELETE", `/networks/${body.Name}`, undefined, signal);
    // An earlier attempt may have been interrupted.
    await remove();
    await engine.change("POST", "/networks/create", body, signal);
    await remove();
    this.#hasEnabledPlugin = false;
  }

  /** The leader looks the driver up before it schedules a task, and any manager may become the leader. */
  #managerProblems(managers: readonly Manager[]): Problem[] {
    const nowMs = this.#options.clock.monotonicMs();
    const lacking = managers.filter(({ mayLead }) => !mayLead);
    const before = this.#lackingSinceMs;
    this.#lackingSinceMs = new Map(lacking.map(({ nodeId }) => [nodeId, before.get(nodeId) ?? nowMs]));
    const names = lacking
      .filter(({ nodeId }) => nowMs - (before.get(nodeId) ?? nowMs) >= swarmLimits.announcementMs)
      .map(({ hostname }) => hostname);
    if (names.length === 0) return [];
    return [{ code: "docker-network-missing", facts: { kind: "managers", names: names.sort() } }];
  }
}
