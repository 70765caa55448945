/**
 * Carries out plan.ts on the engine of this node.
 *
 * The engine calls the agent's own driver while it creates or removes a network. So a pass runs in the background, and
 * neither a call of the driver nor the agent's start waits for it.
 *
 * Cost: one list of networks per change of the desired ones, per network event, and per session of the registrar. A timer
 * runs only after a failure, and while a removal waits for a server.
 */

import { type ComponentStatus, statusRow } from "../../../api/index.ts";
import { backoffMs, type Clock, Runner, waitAtMost } from "../../../base/clock/index.ts";
import { faultOf } from "../../../base/errors/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { count, shellWord, someOf } from "../../../base/text/index.ts";
import type { Owners, TenantEntry } from "../../../daemon/agent/index.ts";
import { type Log, reportLimits } from "../../../daemon/process/index.ts";
import type { NetworkRecord } from "../../../ipam/index.ts";
import type { EngineChange, EngineClient } from "../../../plugins/index.ts";
import type { Store } from "../../../store/index.ts";
import {
  creationBody,
  desiredNetwork,
  isManaged,
  type NetworkPlan,
  type Observed,
  planNetworks,
} from "./plan.ts";
import { readManaged, writeManaged } from "./record.ts";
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
    "socketPath" | "dockerVersion" | "id" | "listNetworks" | "allContainers" | "change"
  >;
  readonly journal: Store;
  readonly clock: Clock;
  readonly log: Pick<Log, "info" | "warn" | "debug">;
  /** Returns the networks that this node should have in Docker. */
  readonly networks: () => readonly NetworkRecord[];
  readonly hasIpv6: boolean;
  readonly isCurrent: () => boolean;
  /** True while the registrar follows the engine. It reports a lost engine, and its return. */
  readonly isConnected: () => boolean;
}

type Outcome = Pick<NetworkPlan, "problems" | "remarks" | "lacking">;

const name = "docker networks";
/** A row counts from its second reading, and then travels to the server. */
const reportedAfterMs = 2 * reportLimits.reportEveryMs + 4 * reportLimits.reportDelayMs;
const nothing: Outcome = { problems: [], remarks: [], lacking: [] };

export class ManagedNetworks {
  readonly #options: ManagedNetworksOptions;
  readonly #runner: Runner;
  readonly #ending = new AbortController();
  /** The ID of the last network created, by name. If the driver lacks it, the engine calls another agent, and a replacement would never end. */
  readonly #created = new Map<string, string>();
  #outcome = nothing;
  #lastNewProblemMs = Number.NEGATIVE_INFINITY;
  #hasEngine = false;
  /** False once a list of containers has shown none of a removed network, until the next network is created. */
  #mayHaveStranded = true;
  #onlyWaitsForServer = false;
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
    const { problems, remarks } = this.#outcome;
    const waitsForContainers = this.#runner.isRunning || problems.length + remarks.length > 0;
    if (change === "networks" || waitsForContainers) this.#runner.request();
  }

  /**
   * For `heddle wait`. It starts a pass, because the engine's event may still be on its way. A problem holds the wait only until
   * the status of the fabric has it, where the waiting command finds it.
   */
  async pending(): Promise<string | undefined> {
    const { clock } = this.#options;
    const isUnreported = () =>
      this.#outcome.problems.length > 0 && clock.monotonicMs() < this.#lastNewProblemMs + reportedAfterMs;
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
    if (this.#attempted !== this.#requested) return [{ name, state: "starting", summary: "asking Docker" }];
    const listed = names.length > 0 ? [`${count(names.length, "network")}: ${someOf(names)}`] : [];
    const notes = this.#hasEngine ? remarks : ["no Docker Engine runs"];
    const { problemsMax } = managedNetworkLimits;
    return [
      statusRow(name, problems.slice(0, problemsMax), {
        ok: [...listed, ...notes.slice(0, problemsMax)].join("; "),
      }),
    ];
  }

  /** The causes name other networks and containers of the engine, so a tenant learns only the effect. */
  tenantProblems({ tenancy }: Owners): TenantEntry[] {
    return this.#outcome.lacking.map((name) => ({
      tenant: tenancy.ofNetwork(name),
      code: "docker-network-missing",
      name,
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
    return networks().map((network) => desiredNetwork(network, hasIpv6));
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
      if (this.#options.isConnected()) throw error;
      this.#hasEngine = false;
      this.#outcome = nothing;
    } finally {
      this.#attempted = requested;
    }
  }

  async #reconcile(): Promise<void> {
    const { engine, journal, fabricNetworkOf, isCurrent } = this.#options;
    const { signal } = this.#ending;
    const ownNames = (await readManaged(journal))?.names ?? [];
    if (ownNames.length + this.#desired().length === 0) {
      this.#outcome = nothing;
      return;
    }
    if (engine.dockerVersion === "") await engine.id(signal);
    // podman answers on Docker's socket too, but has no plugins of Docker.
    if (engine.dockerVersion === "") return;
    const networks = await engine.listNetworks(signal);
    this.#hasEngine = true;
    const planWith = (containers: Observed["containers"]) =>
      planNetworks(this.#desired(), {
        networks,
        containers,
        dockerVersion: engine.dockerVersion,
        fabricNetworkOf: (id) =>
          fabricNetworkOf(id) ?? this.#created.entries().find(([, created]) => created === id)?.[0],
        ownNames,
        isCurrent: isCurrent(),
      });
    // Only a removal needs the list of containers, which may be long.
    const first = planWith([]);
    const plan = first.remove.length > 0 ? planWith(await engine.allContainers(signal)) : first;
    const wanted = new Set(this.#desired().map((network) => network.name));
    const listed = networks.filter(isManaged).flatMap((network) => network.name ?? []);
    const names = new Set([
      ...listed.filter((each) => wanted.has(each) || ownNames.includes(each)),
      ...plan.create.map((network) => network.name),
    ]);
    if (names.size !== ownNames.length || ownNames.some((each) => !names.has(each)))
      await writeManaged(journal, { socketPath: engine.socketPath, names: [...names] });
    // A missing network comes first, because a command that follows a prune may need it. Its event starts the next pass.
    if (plan.create.length > 0) this.#mayHaveStranded = true;
    if (this.#mayHaveStranded && (plan.create.length === 0 || this.#failedPasses > 0)) {
      const own = networks.filter((each) => isManaged(each) && wanted.has(each.name ?? ""));
      const stranded = strandedProblems(own, await engine.allContainers(signal));
      plan.problems.push(...stranded);
      this.#mayHaveStranded = stranded.length + plan.create.length > 0;
    }
    await this.#apply(plan);
  }

  /** A refusal concerns one network, so the others still get their turn. */
  async #apply(plan: NetworkPlan): Promise<void> {
    const { engine, clock, log } = this.#options;
    const { signal } = this.#ending;
    const refusals: Problem[] = [];
    const lacking = [...plan.lacking];
    const attempt = async (verb: string, network: string, fix: string, step: () => Promise<unknown>) => {
      if (this.#runner.isClosed) return;
      try {
        await step();
        log.info({ network }, `docker: ${verb}d a network`);
      } catch (error) {
        const { summary } = faultOf(error);
        if (this.#desired().some((each) => each.name === network)) lacking.push(network);
        refusals.push({ code: "docker-network-refused", summary: `${verb} "${network}": ${summary}`, fix });
      }
    };
    for (const { id, name: network = id } of plan.remove)
      await attempt("remove", network, "restart Docker; the agent keeps trying", async () => {
        await engine.change("DELETE", `/networks/${id}`, undefined, signal);
        this.#created.delete(network);
      });
    const isBlocked = (network: string) =>
      refusals.length > 0 && plan.remove.some((old) => old.name === network);
    for (const network of plan.create.filter((each) => !isBlocked(each.name))) {
      const fix = `remove that cause, or run \`heddle network update ${shellWord(network.name)} --no-docker\`; the agent keeps trying`;
      await attempt("create", network.name, fix, async () => {
        const answer = await engine.change("POST", "/networks/create", creationBody(network), signal);
        this.#created.set(network.name, String(answer["Id"]));
      });
    }
    const problems = [...plan.problems, ...refusals];
    const known = new Set(this.#outcome.problems.map(({ summary }) => summary));
    if (problems.some(({ summary }) => !known.has(summary))) this.#lastNewProblemMs = clock.monotonicMs();
    this.#outcome = { ...plan, problems, lacking };
    this.#failedPasses = refusals.length > 0 ? this.#failedPasses + 1 : 0;
    const { retryMs, retryMaxMs, postponedMs } = managedNetworkLimits;
    this.#onlyWaitsForServer = plan.isPostponed && refusals.length === 0;
    if (refusals.length > 0) this.#runner.requestIn(backoffMs(retryMs, retryMaxMs, this.#failedPasses - 1));
    else if (plan.isPostponed) this.#runner.requestIn(postponedMs);
  }
}
