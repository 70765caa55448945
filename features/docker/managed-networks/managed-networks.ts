/**
 * Carries out plan.ts and swarm/plan.ts on the engine of this node.
 *
 * The engine calls the agent's own driver while it creates or removes a network. So a pass runs in the background, and
 * neither a call of the driver nor the agent's start waits for it.
 *
 * Cost: one list of networks per change of the desired ones, per network event, and per session of the registrar. A timer
 * runs only after a failure, while a removal waits for a server, and where swarm/swarm-node.ts says so.
 */

import { isDeepStrictEqual } from "node:util";
import { type ComponentStatus, statusRow } from "../../../api/index.ts";
import { backoffMs, type Clock, Runner, waitAtMost } from "../../../base/clock/index.ts";
import { faultOf, isFabricError } from "../../../base/errors/index.ts";
import { type OwnedProblem, type Problem, wordsOf } from "../../../base/problems/index.ts";
import { count, someOf } from "../../../base/text/index.ts";
import type { Owners } from "../../../daemon/agent/index.ts";
import { type Log, reportLimits } from "../../../daemon/process/index.ts";
import type { NetworkRecord } from "../../../ipam/index.ts";
import { markOf } from "../../../plugins/index.ts";
import type { Store } from "../../../store/index.ts";
import { type EngineClient, isEngineAbsent } from "../engine/engine-client.ts";
import { type EngineNetwork, swarmDriverName } from "../engine/network.ts";
import type { EngineChange } from "../registrar/registrar.ts";
import {
  chooseLocal,
  configName,
  configuredName,
  isOwnConfig,
  planSwarm,
  type SwarmStep,
} from "../swarm/plan.ts";
import { type SwarmNode, type SwarmReading, swarmLimits } from "../swarm/swarm-node.ts";
import {
  creationBody,
  desiredNetwork,
  isManaged,
  type NetworkPlan,
  type Observed,
  planNetworks,
} from "./plan.ts";
import { type ManagedRecord, readManaged, writeManaged } from "./record.ts";
import { strandedProblems } from "./stranded.ts";

export const managedNetworkLimits = {
  /** Delay after a failed pass; it doubles up to `retryMaxMs`. */
  retryMs: 1000,
  retryMaxMs: 60_000,
  /** Interval at which a postponed removal checks whether the view is current. */
  postponedMs: 3000,
  /** Time that `heddle wait` and the agent's stop give a running pass. */
  passWaitMs: 2000,
  /** Problems in the status; each further network with the same cause appears when these are solved. */
  problemsMax: 3,
};

export interface ManagedNetworksOptions extends Pick<Observed, "fabricNetworkOf"> {
  readonly engine: Pick<
    EngineClient,
    "socketPath" | "dockerVersion" | "id" | "listNetworks" | "containers" | "change"
  >;
  readonly swarm: Pick<SwarmNode, "read" | "take">;
  readonly journal: Store;
  readonly clock: Clock;
  readonly log: Pick<Log, "info" | "warn" | "debug">;
  /** Returns the networks that this node should have in Docker, by the setting `docker` or `swarm`. */
  readonly networks: () => readonly NetworkRecord[];
  readonly hasIpv6: boolean;
  readonly isCurrent: () => boolean;
  /** True while the registrar follows the engine. It reports a lost engine, and its return. */
  readonly isConnected: () => boolean;
}

type Outcome = Pick<NetworkPlan, "problems" | "remarks" | "lacking">;

interface Plan extends NetworkPlan {
  readonly swarmSteps: readonly SwarmStep[];
  /** True if the plan depends on a change in the Swarm, of which Docker sends no event. */
  readonly waitsForSwarm: boolean;
}

/** `heddle network create` prints this remark as a warning. */
const uncheckedNames =
  "no manager of this host's Swarm runs Heddle and answers this host, so nothing shows whether the Swarm has a network of the same name";

const name = "docker networks";
/** A problem counts from the second reading of its row, and its end from the first. The report then travels to the server. */
const reportDelayMs = (readings: number) =>
  readings * reportLimits.reportEveryMs + 4 * reportLimits.reportDelayMs;
const pluginVerbs = {
  "install plugin": "create",
  "enable plugin": "enable",
  "announce plugin": "announce",
  "remove plugin": "remove",
};
const nothing: Outcome = { problems: [], remarks: [], lacking: [] };

export class ManagedNetworks {
  readonly #options: ManagedNetworksOptions;
  readonly #runner: Runner;
  readonly #ending = new AbortController();
  /** The ID of the last network created, by name. If the driver lacks it, the engine calls another agent, and a replacement would never end. */
  readonly #created = new Map<string, string>();
  #outcome = nothing;
  /** When the status of the fabric will have the current problems. */
  #reportedAtMs = Number.NEGATIVE_INFINITY;
  #hasEngine = false;
  /** False once a list of containers has shown none of a removed network, until the next network is created. */
  #mayHaveStranded = true;
  /** The IDs of Heddle's networks in the Swarm at the last pass. */
  #swarmIds = "";
  #onlyWaitsForServer = false;
  /** True if a request has not reached the engine since its last event. */
  #hasMissedEngine = false;
  /** Consecutive passes in which the engine has refused a step. */
  #failedPasses = 0;
  /** The desired networks as JSON, at the last request and at the last pass that has ended. */
  #requested: string | undefined;
  #attempted: string | undefined;

  constructor(options: ManagedNetworksOptions) {
    const { clock, log } = options;
    const { retryMs, retryMaxMs } = managedNetworkLimits;
    this.#options = options;
    this.#runner = new Runner({
      action: "manage the Docker networks",
      clock,
      pass: (isScheduled) => this.#pass(isScheduled),
      retryMs,
      retryMaxMs,
      onFailure: (error, failures) =>
        log[failures === 1 ? "warn" : "debug"]({ error }, "docker: manage the networks"),
    });
  }

  /** Call it after each change of the view. */
  noteView(): void {
    const desired = JSON.stringify(this.#desired());
    if (desired === this.#requested) return;
    this.#requested = desired;
    this.#runner.request();
  }

  noteEngine(change: EngineChange): void {
    // The engine is back, as after the restart by `heddle join`, which must wait for the next pass before it judges the networks.
    if (change === "networks" && this.#hasMissedEngine) {
      this.#hasMissedEngine = false;
      this.#attempted = undefined;
      this.#note(nothing);
    }
    const { problems, remarks } = this.#outcome;
    const waitsForContainers = this.#runner.isRunning || problems.length + remarks.length > 0;
    if (change === "networks" || waitsForContainers) this.#runner.request();
  }

  /**
   * For `heddle wait`. It starts a pass, because the engine's event may still be on its way. A problem that has begun or
   * ended holds the wait until the status of the fabric shows that, because the waiting command prints the problems of that status.
   */
  async pending(): Promise<string | undefined> {
    const { clock } = this.#options;
    const isUnreported = () => clock.monotonicMs() < this.#reportedAtMs;
    if (!this.#runner.isRunning && !isUnreported()) this.#runner.request();
    const ended = this.#runner.caughtUp().then(() => true);
    const isDone = await waitAtMost(clock, managedNetworkLimits.passWaitMs, ended);
    return isDone && !isUnreported() ? undefined : "Docker to create or remove a network";
  }

  /** The state `starting` makes `heddle join` and `heddle status --ready` wait for the networks. */
  rows(): readonly ComponentStatus[] {
    const names = this.#desired().map((network) => network.name);
    const { problems, remarks } = this.#outcome;
    if (names.length + remarks.length + problems.length === 0) return [];
    const more = remarks.includes(uncheckedNames) && { details: { warning: uncheckedNames } };
    // A known problem stays during a pass. The status of the fabric would otherwise show a lasting one without its fix.
    if (this.#attempted !== this.#requested && problems.length === 0)
      return [{ name, state: "starting", summary: "asking Docker", ...more }];
    const listed = names.length > 0 ? [`${count(names.length, "network")}: ${someOf(names)}`] : [];
    const notes = this.#hasEngine ? remarks : ["no Docker Engine runs"];
    const { problemsMax } = managedNetworkLimits;
    return [
      statusRow(name, problems.slice(0, problemsMax), {
        ok: [...listed, ...notes.slice(0, problemsMax)].join("; "),
        ...more,
      }),
    ];
  }

  /** The causes name other networks and containers of the engine, so a tenant learns only the effect. */
  tenantProblems({ tenancy }: Owners): OwnedProblem[] {
    return this.#outcome.lacking.map((name) => ({
      tenant: tenancy.ofNetwork(name),
      code: "docker-network-missing",
      entry: name,
    }));
  }

  async close(): Promise<void> {
    const closed = this.#runner.close();
    await waitAtMost(this.#options.clock, managedNetworkLimits.passWaitMs, closed);
    this.#ending.abort();
    await closed;
  }

  #desired() {
    const { networks, hasIpv6 } = this.#options;
    return networks().map((network) => ({
      ...desiredNetwork(network, hasIpv6),
      isLocal: network.docker === true,
      config: network.swarm ? configName(network) : "",
      mark: markOf(network),
    }));
  }

  async #pass(isScheduled: boolean): Promise<void> {
    // An agent without a server does not ask the engine again and again.
    if (isScheduled && this.#onlyWaitsForServer && !this.#options.isCurrent())
      return this.#runner.requestIn(managedNetworkLimits.postponedMs);
    this.#onlyWaitsForServer = false;
    const requested = this.#requested;
    try {
      await this.#reconcile();
    } catch (error) {
      this.#hasMissedEngine ||= isFabricError(error, "DOCKER_ENGINE_UNREACHABLE");
      if (this.#options.isConnected()) throw error;
      this.#hasEngine = !isEngineAbsent(error);
      this.#outcome = nothing;
    } finally {
      this.#attempted = requested;
    }
  }

  async #reconcile(): Promise<void> {
    const { engine, journal, swarm } = this.#options;
    const { signal } = this.#ending;
    const { names = [], ofSwarm = [] } = (await readManaged(journal)) ?? {};
    const own = { names, ofSwarm };
    const desired = this.#desired();
    if (names.length + ofSwarm.length + desired.length === 0) return this.#note(nothing);
    if (engine.dockerVersion === "") await engine.id(signal);
    // podman answers on Docker's socket too, but has no plugins of Docker.
    if (engine.dockerVersion === "") return;
    const listed = await engine.listNetworks(signal);
    this.#hasEngine = true;
    const request = {
      names: [
        ...new Set([...desired.map(({ name }) => name), ...listed.filter(isOwnConfig).map(configuredName)]),
      ],
      desired: desired.filter(({ config }) => config),
      listed,
      isUsed: ofSwarm.length > 0 || desired.some(({ config }) => config),
    };
    let reading = await swarm.read({ ...request, isFresh: false }, signal);
    let plan = this.#plan(listed, [], reading, own);
    const isSettled =
      plan.create.length + plan.remove.length + plan.swarmSteps.length === 0 && !plan.waitsForSwarm;
    if ((!isSettled || (request.isUsed && this.#mayHaveStranded)) && reading.isRemembered) {
      reading = await swarm.read({ ...request, isFresh: true }, signal);
      plan = this.#plan(listed, [], reading, own);
    }
    // Only a removal needs the list of containers, which may be long.
    if (plan.remove.length > 0 || plan.swarmSteps.some(({ kind }) => kind === "remove"))
      plan = this.#plan(listed, await this.#containers(), reading, own);
    await this.#remember(own, listed, plan, reading);
    // A missing network comes first, because a command that follows a prune may need it. Its event starts the next pass.
    if (plan.create.length > 0) this.#mayHaveStranded = true;
    const inSwarm = ownInSwarm(reading, listed);
    const swarmIds = inSwarm
      .map(({ id }) => id)
      .toSorted()
      .join();
    if (swarmIds !== this.#swarmIds) this.#mayHaveStranded = true;
    this.#swarmIds = swarmIds;
    if (this.#mayHaveStranded && (plan.create.length === 0 || this.#failedPasses > 0)) {
      const kept = listed.filter((each) => isManaged(each) && desired.some(({ name }) => name === each.name));
      const stranded = strandedProblems([...kept, ...inSwarm], await this.#containers());
      plan.problems.push(...stranded);
      this.#mayHaveStranded = stranded.length + plan.create.length > 0;
    }
    await this.#apply(plan, plan.waitsForSwarm || request.isUsed);
  }

  #note(outcome: Outcome): void {
    const summariesOf = ({ problems }: Outcome) => new Set(problems.map((each) => wordsOf(each).summary));
    if (!isDeepStrictEqual(summariesOf(outcome), summariesOf(this.#outcome)))
      this.#reportedAtMs =
        this.#options.clock.monotonicMs() + reportDelayMs(outcome.problems.length > 0 ? 2 : 1);
    this.#outcome = outcome;
  }

  /** Swarm keeps the containers of its ended tasks, which need no network. */
  async #containers(): Promise<Observed["containers"]> {
    const all = await this.#options.engine.containers({}, this.#ending.signal);
    return all.filter(({ isTask, isRunning }) => isRunning || !isTask);
  }

  #plan(
    networks: readonly EngineNetwork[],
    containers: Observed["containers"],
    { swarm, plugin, problems }: SwarmReading,
    own: Required<Omit<ManagedRecord, "socketPath">>,
  ): Plan {
    const { engine, fabricNetworkOf } = this.#options;
    const isCurrent = this.#options.isCurrent();
    const desired = this.#desired();
    const forSwarm = desired.filter(({ config }) => config);
    const choice = chooseLocal(
      desired.filter(({ isLocal }) => isLocal),
      forSwarm,
      { networks, swarm },
    );
    const local = planNetworks(choice.desired, {
      networks,
      containers,
      dockerVersion: engine.dockerVersion,
      fabricNetworkOf: (id) =>
        fabricNetworkOf(id) ?? this.#created.entries().find(([, created]) => created === id)?.[0],
      ownNames: own.names,
      isCurrent,
    });
    const ofSwarm = planSwarm(forSwarm, {
      networks: networks.filter((each) => !local.remove.includes(each)),
      containers,
      isCurrent,
      swarm,
      plugin,
      ownConfigs: own.ofSwarm,
    });
    const isUnchecked =
      ["unmanaged", "forbidden"].includes(swarm?.networks.kind ?? "") && choice.desired.length > 0;
    const parts = [choice, local, ofSwarm];
    return {
      ...local,
      swarmSteps: ofSwarm.steps,
      problems: [...parts.flatMap((each) => each.problems), ...problems],
      lacking: parts.flatMap((each) => each.lacking),
      remarks: [...new Set(parts.flatMap((each) => each.remarks)), ...(isUnchecked ? [uncheckedNames] : [])],
      isPostponed: local.isPostponed || ofSwarm.isPostponed,
      waitsForSwarm: [choice, ofSwarm].some((each) => each.problems.length + each.remarks.length > 0),
    };
  }

  /** Stores each name before its creation. */
  async #remember(
    own: Required<Omit<ManagedRecord, "socketPath">>,
    listed: readonly EngineNetwork[],
    { create }: Plan,
    { swarm, plugin }: SwarmReading,
  ): Promise<void> {
    const { engine, journal } = this.#options;
    const desired = this.#desired();
    const namesOf = (networks: readonly EngineNetwork[]) => networks.flatMap(({ name }) => name ?? []);
    const isOwn = (each: string) => own.names.includes(each) || desired.some(({ name }) => name === each);
    const configs = swarm ? desired.flatMap(({ config }) => config || []) : [];
    const sorted = (all: readonly string[]) => [...new Set(all)].sort();
    const next = {
      names: sorted([...namesOf(listed.filter(isManaged)).filter(isOwn), ...create.map(({ name }) => name)]),
      ofSwarm: sorted([
        ...namesOf(listed.filter(isOwnConfig)).filter((each) => own.ofSwarm.includes(each)),
        ...configs,
        ...(plugin !== "absent" || configs.length > 0 ? [swarmDriverName] : []),
      ]),
    };
    if (!isDeepStrictEqual(next, own))
      await writeManaged(journal, { socketPath: engine.socketPath, ...next });
  }

  /** A refusal concerns one network, so the others still get their turn. */
  async #apply(plan: Plan, followsSwarm: boolean): Promise<void> {
    const { engine, swarm, log } = this.#options;
    const { signal } = this.#ending;
    const refusals: Problem[] = [];
    const lacking = [...plan.lacking];
    const attempt = async (
      verb: string,
      network: string,
      part: "local" | "swarm" | "plugin",
      step: () => Promise<unknown>,
    ) => {
      if (this.#runner.isClosed) return;
      try {
        await step();
        log.info({ network }, `docker: ${verb}d ${network === swarmDriverName ? "the plugin" : "a network"}`);
      } catch (error) {
        this.#hasMissedEngine ||= isFabricError(error, "DOCKER_ENGINE_UNREACHABLE");
        const { summary } = faultOf(error);
        if (this.#desired().some((each) => each.name === network)) lacking.push(network);
        refusals.push({
          code: "docker-network-refused",
          facts: { verb, network, part, error: summary },
        });
      }
    };
    for (const { id, name: network = id } of plan.remove)
      await attempt("remove", network, "local", async () => {
        await engine.change("DELETE", `/networks/${id}`, undefined, signal);
        this.#created.delete(network);
      });
    const isBlocked = (network: string) =>
      refusals.length > 0 && plan.remove.some((old) => old.name === network);
    for (const network of plan.create.filter((each) => !isBlocked(each.name))) {
      await attempt("create", network.name, "local", async () => {
        const answer = await engine.change("POST", "/networks/create", creationBody(network), signal);
        this.#created.set(network.name, String(answer["Id"]));
      });
    }
    let stepsTaken = 0;
    for (const step of plan.swarmSteps) {
      const [verb, object] =
        "name" in step ? [step.kind, step.name] : [pluginVerbs[step.kind], swarmDriverName];
      const refusalsBefore = refusals.length;
      await attempt(verb, object, "name" in step ? "swarm" : "plugin", () => swarm.take(step, signal));
      if (refusals.length === refusalsBefore) stepsTaken++;
      else if (step.kind === "remove" && step.isOptional) refusals.pop();
      // The further steps need the plugin.
      else if (object === swarmDriverName) break;
    }
    const problems = [...plan.problems, ...refusals];
    this.#note({ ...plan, problems, lacking });
    this.#failedPasses = refusals.length > 0 ? this.#failedPasses + 1 : 0;
    const { retryMs, retryMaxMs, postponedMs } = managedNetworkLimits;
    this.#onlyWaitsForServer = plan.isPostponed && refusals.length === 0 && !followsSwarm;
    // The end of a container on another node causes no event here.
    const delayMaxMs = followsSwarm ? swarmLimits.reviewMs : retryMaxMs;
    if (refusals.length > 0) this.#runner.requestIn(backoffMs(retryMs, delayMaxMs, this.#failedPasses - 1));
    else if (plan.isPostponed) this.#runner.requestIn(postponedMs);
    // Most of these steps cause no event, and the next ones depend on them.
    else if (stepsTaken > 0) this.#runner.requestIn(retryMs);
    else if (followsSwarm) this.#runner.requestIn(swarmLimits.reviewMs);
  }
}

/** Leaves out a network whose name a local one has, because the stopped containers of that one can start. */
function ownInSwarm({ swarm }: SwarmReading, listed: readonly EngineNetwork[]) {
  const isLocal = (name: string) => listed.some((each) => each.name === name && !each.isOfSwarm);
  const all = swarm?.networks.kind === "known" ? swarm.networks.networks : [];
  return all.filter(({ name, config }) => config !== undefined && !isLocal(name));
}
