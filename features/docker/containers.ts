/**
 * Registers the containers of this node's Docker Engine in the catalog, through the agent's own registrations. It
 * starts before the first connection to a server, so that registrations left by a crash are checked before any server
 * receives them.
 */

import { readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { type AgentBackend, type ComponentStatus, statusRow } from "../../api/index.ts";
import type { Ip } from "../../base/addr/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import type { Problem } from "../../base/problems/index.ts";
import { someOf } from "../../base/text/index.ts";
import type { ContainerNames, FabricView, TenantHooks } from "../../daemon/agent/index.ts";
import type { Log, Teardown } from "../../daemon/process/index.ts";
import type { NodeIpam } from "../../ipam/index.ts";
import type { Kernel } from "../../kernel/index.ts";
import type { EndpointService } from "../../plugins/index.ts";
import type { Store } from "../../store/index.ts";
import type { ContainerRoutes } from "../container-routes/container-routes.ts";
import { bridgeAddresses } from "./bridge-addresses.ts";
import type { differenceRows, Surroundings } from "./differences.ts";
import { endpointRef } from "./driver/network-driver.ts";
import type { EngineClient } from "./engine/engine-client.ts";
import type { NameChange } from "./engine/event.ts";
import type { EngineDns } from "./engine-dns/engine-dns.ts";
import { hasOwnDns } from "./engine-dns/other-resolvers.ts";
import { containerProblem, countedContainers } from "./problems.ts";
import type { CheckAccess } from "./registrar/check-scope.ts";
import type { DockerLabels } from "./registrar/docker-labels.ts";
import type { ContainerFacts } from "./registrar/facts.ts";
import { ImageRequests } from "./registrar/image-requests.ts";
import { seenBy } from "./registrar/owned.ts";
import { markProcess } from "./registrar/process-watch.ts";
import { type EngineChange, Registrar } from "./registrar/registrar.ts";

const problemsInRowMax = 3;

export interface ContainersOptions {
  readonly engine: EngineClient;
  readonly kernel: Kernel;
  readonly node: string;
  readonly nodeAddress: () => Ip;
  readonly registry: AgentBackend;
  readonly ipam: NodeIpam;
  readonly cutOff: EndpointService["cutOff"];
  readonly clock: Clock;
  /** Learns the labels of the containers, for network policies. */
  readonly labels: DockerLabels;
  readonly names: Pick<ContainerNames, "learn" | "hiddenAt">;
  readonly onNames: (change?: NameChange) => void;
  /** Called each time that the engine is reached. */
  readonly onEngine: () => void;
  readonly onChange: (change: EngineChange) => void;
  readonly dns: EngineDns;
  /** Returns true if Heddle answers a container before Docker. */
  readonly isDiverted: (container: ContainerFacts) => boolean;
  readonly undiverted: Surroundings["undiverted"];
  /** Returns a task with the settings of its service. */
  readonly declared: (facts: ContainerFacts) => ContainerFacts;
  readonly onFacts: (facts: ContainerFacts) => void;
  readonly onRunning: (containers: readonly ContainerFacts[]) => void;
  readonly hasEarlyRoutes: (endpointId: string) => boolean;
  readonly routes: (isNeeded: boolean) => Promise<ContainerRoutes> | undefined;
  /** Returns true if other nodes have addresses of the network, and only Heddle's DNS knows their names. */
  readonly spansHosts: (network: string) => boolean;
  readonly published: Surroundings["published"];
  readonly elsewhere: Surroundings["elsewhere"];
  readonly isInternal: (network: string) => boolean;
  readonly journal: Store;
  readonly readsVariables: boolean;
  readonly isOpen: () => boolean;
  readonly copiesTraefikLabels: boolean;
  readonly checkScopeOf: CheckAccess["scopeOf"];
  readonly view: () => FabricView;
  readonly log: Log;
}

export interface FollowedContainers
  extends Pick<Registrar, "replan" | "ignoredRequests">,
    Required<TenantHooks> {
  running(): readonly ContainerFacts[];
  isConnected(): boolean;
  rows(): readonly ComponentStatus[];
}

export async function followContainers(
  options: ContainersOptions,
  teardown: Teardown,
): Promise<FollowedContainers> {
  const { engine, node, nodeAddress, registry, ipam, cutOff, clock, labels, names, dns, log } = options;
  /** Loaded with the first container. */
  let differences: typeof differenceRows | undefined;
  const loadDifferences = async () => {
    differences ??= (await import("./differences.ts")).differenceRows;
  };
  const registrar = new Registrar({
    engine,
    registry: {
      services: () => seenBy("docker", registry.services()),
      registerService: (definition, options) => registry.registerService(definition, options),
      deregisterService: (id) => registry.deregisterService(id),
      setCheck: (id, status, output) => registry.setCheck(id, status, output),
    },
    networkOf: (ip) => ipam.leaseAt(ip)?.network,
    isCutOff: (id) => cutOff.has(endpointRef(id)),
    bridgeAddresses: (signal) => bridgeAddresses(options.kernel, engine, nodeAddress(), signal),
    node,
    get nodeAddress() {
      return nodeAddress();
    },
    clock,
    images: new ImageRequests(engine, options.journal, "docker"),
    readsVariables: options.readsVariables,
    isOpen: options.isOpen,
    copiesTraefikLabels: options.copiesTraefikLabels,
    isInternal: options.isInternal,
    known: options.view,
    checkAccess: {
      scopeOf: options.checkScopeOf,
      // Docker accepts any address in `--publish`, also that of another container.
      publishedAt: (ip) =>
        options.published().filter((each) => each.ip === ip && (!each.hostIp || isOfHost(each.hostIp))),
    },
    onNetwork(id) {
      dns.noteNetwork(id);
      if (id === undefined) options.onEngine();
    },
    onNames: options.onNames,
    onChange: options.onChange,
    hasEarlyRoutes: options.hasEarlyRoutes,
    async onRoutesNeeded(facts) {
      try {
        await (await import("./reply-routes.ts")).addRoutes(options, facts);
      } catch (error) {
        log.warn({ error, container: facts.name }, "docker: add routes to a container");
      }
    },
    declared: options.declared,
    onRunning(running) {
      labels.learnMembers("docker", running);
      for (const facts of running) if (facts.task) labels.learn(facts);
      options.onRunning(running);
    },
    onFacts: (facts) => {
      names.learn(facts);
      options.onFacts(facts);
      labels.learn(options.declared(facts));
      loadDifferences().catch((error: unknown) =>
        log.warn({ error }, "docker: load the notes on differences"),
      );
    },
    log: (level, message, details) => log[level](details, `docker: ${message}`),
  });
  teardown.add("containers", () => registrar.stop());
  teardown.add(
    "cut-off containers",
    cutOff.onAdded(({ containerId }) => registrar.noteCutOff(containerId)),
  );
  await registrar.start();
  const surroundings = {
    ...options,
    hasPublicIpv6,
    isEngineDns: dns.isServing,
    isUnnamed: dns.isUnnamed,
    optionsOf: dns.optionsOf,
    hiddenAt: (ip: Ip) => names.hiddenAt(ip),
    interfacesOf,
  };
  const rowsOf = (containers: readonly ContainerFacts[]) => [
    ...dns.rows(
      containers.filter((each) => hasOwnDns(each) || !options.isDiverted(each)),
      options.spansHosts,
    ),
    ...(differences?.(containers, surroundings) ?? []),
  ];
  return {
    ignoredRequests: () => registrar.ignoredRequests(),
    replan: () => registrar.replan(),
    async tenantProblems(owners) {
      const all = registrar.containers();
      if (all.length === 0) return [];
      const { containerProblems } = await import("./tenant-problems.ts");
      return [
        ...registrar.tenantProblems(),
        ...containerProblems(owners, all, options.copiesTraefikLabels, rowsOf),
      ];
    },
    running: () => registrar.containers(),
    isConnected: () => registrar.status().engine === "connected",
    rows: () => [containersComponent(registrar), ...rowsOf(registrar.containers())],
  };
}

function interfacesOf({ pid, id }: ContainerFacts): readonly string[] | undefined {
  try {
    return (
      markProcess(pid, id) && (readFileSync(`/proc/${pid}/net/dev`, "utf8").match(/[^\s:]+(?=:)/g) ?? [])
    );
  } catch {
    // The container has just ended.
    return undefined;
  }
}

function isOfHost(ip: Ip): boolean {
  return Object.values(networkInterfaces()).some((addresses) =>
    addresses?.some(({ address }) => address === ip),
  );
}

/** Global unicast is 2000::/3 (RFC 4291). */
function hasPublicIpv6(): boolean {
  return Object.values(networkInterfaces()).some((addresses) =>
    addresses?.some(({ address }) => /^[23][\da-f]{3}:/.test(address)),
  );
}

function containersComponent(registrar: Registrar): ComponentStatus {
  const status = registrar.status();
  const { engine, socketPath, containers, leftOut, registrations, problems, problemCount, problem } = status;
  const counted = countedContainers(status);
  const details = { engine, containers, leftOut, registrations, problems, problem };
  if (engine === "absent") return statusRow("docker", [], { ok: `no engine at ${socketPath}`, details });
  if (engine === "lost")
    return statusRow(
      "docker",
      [{ code: "docker-lost", facts: { socketPath, problem, containers, registrations } }],
      { details },
    );
  const code = "registration-unusable";
  const flaws: Problem[] = problems.slice(0, problemsInRowMax).map(containerProblem);
  const further = problemCount - flaws.length;
  if (further > 0) flaws.push({ code, facts: { kind: "further", further } });
  if (status.unrouted) flaws.push(status.unrouted);
  if (leftOut > 0) flaws.push({ code, facts: { kind: "limit", leftOut } });
  const variables =
    status.withPublicVariables.length > 0
      ? `; every node can read the SERVICE_ variables of ${someOf(status.withPublicVariables)} as metadata, which the label heddle.service=NAME prevents`
      : "";
  return statusRow("docker", flaws, {
    lead: `${socketPath}: ${counted}${variables}${status.ignored}`,
    details,
  });
}
