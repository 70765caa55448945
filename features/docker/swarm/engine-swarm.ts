/** Reads the Swarm's side of this host's Docker Engine. Only a manager knows the Swarm's networks, services and nodes. */
import * as z from "zod";
import { FabricError } from "../../../base/errors/index.ts";
import type { SwarmNetwork } from "../../../daemon/process/index.ts";
import type { EngineClient } from "../engine/engine-client.ts";
import type { SwarmEvent } from "../engine/event.ts";
import { type EngineNetwork, swarmDriverName } from "../engine/network.ts";

export type SwarmEngine = Pick<EngineClient, "read" | "listNetworks">;

/** Services that a message names, per network. */
const servicesMax = 8;
const failureCharsMax = 200;

export interface Membership {
  readonly nodeId: string;
  /**
   * `leaderless`: a manager whose Swarm has lost its quorum or is locked, or a node whose Swarm has failed. Its list of networks
   * lacks those of the Swarm.
   */
  readonly role: "worker" | "manager" | "leaderless";
  /** Why Swarm does not run on this node, as with an expired certificate. Docker does not tell its role then. */
  readonly failure?: string;
  readonly managers: readonly { readonly nodeId: string; readonly address: string }[];
}

const infoShape = z.object({
  Swarm: z
    .object({
      NodeID: z.string().default(""),
      LocalNodeState: z.string(),
      ControlAvailable: z.boolean().default(false),
      Error: z.string().default(""),
      RemoteManagers: z.array(z.object({ NodeID: z.string(), Addr: z.string() })).nullish(),
    })
    .optional(),
});

/** Undefined if the host is in no Swarm. @throws DOCKER_ENGINE_* */
export async function readMembership(
  engine: SwarmEngine,
  signal?: AbortSignal,
): Promise<Membership | undefined> {
  const { Swarm: swarm } = await read(engine, "/info", infoShape, signal);
  if (!swarm || ["", "inactive"].includes(swarm.LocalNodeState)) return undefined;
  const isLeaderless = swarm.LocalNodeState === "locked" || (swarm.ControlAvailable && swarm.Error !== "");
  if (swarm.LocalNodeState === "error")
    return {
      nodeId: swarm.NodeID,
      role: "leaderless",
      failure: swarm.Error.slice(0, failureCharsMax),
      managers: [],
    };
  return {
    nodeId: swarm.NodeID,
    role: isLeaderless ? "leaderless" : swarm.ControlAvailable ? "manager" : "worker",
    managers: (swarm.RemoteManagers ?? []).map(({ NodeID, Addr }) => ({
      nodeId: NodeID,
      address: Addr.replace(/^\[|]?:\d+$/g, ""),
    })),
  };
}

const texts = z.array(z.string()).nullish();
const attachments = z.array(z.object({ Target: z.string(), Aliases: texts })).nullish();
const labelsShape = z.record(z.string(), z.string()).nullish();
const servicesShape = z.array(
  z.object({
    ID: z.string(),
    Version: z.object({ Index: z.number() }),
    UpdateStatus: z.object({ State: z.string().optional() }).nullish(),
    Spec: z.object({
      Name: z.string(),
      Labels: labelsShape,
      Networks: attachments,
      EndpointSpec: z.object({ Mode: z.string().optional() }).nullish(),
      TaskTemplate: z.object({
        Networks: attachments,
        ContainerSpec: z
          .object({
            Image: z.string().optional(),
            Labels: labelsShape,
            Command: texts,
            Args: texts,
            Env: texts,
          })
          .nullish(),
      }),
    }),
  }),
);

export interface SwarmService {
  readonly id: string;
  readonly name: string;
  readonly version: number;
  readonly isUpdating: boolean;
  /** False for the endpoint mode `dnsrr`. */
  readonly isBalanced: boolean;
  /** `deploy.labels` in a stack file. */
  readonly labels: Readonly<Record<string, string>>;
  readonly containerLabels: Readonly<Record<string, string>>;
  readonly image: string;
  /** The words of its command, and its variables. */
  readonly settings: readonly string[];
  /** Without the network `ingress`. */
  readonly networks: readonly { readonly id: string; readonly aliases: readonly string[] }[];
}

/** On a manager. It fails without a leader. @throws DOCKER_ENGINE_* */
export async function readServices(engine: SwarmEngine, signal?: AbortSignal): Promise<SwarmService[]> {
  const services = await read(engine, "/services", servicesShape, signal);
  return services.map(({ ID, Version, UpdateStatus, Spec }) => {
    const { Networks, ContainerSpec: container } = Spec.TaskTemplate;
    return {
      id: ID,
      name: Spec.Name,
      version: Version.Index,
      isUpdating: ["updating", "rollback_started"].includes(UpdateStatus?.State ?? ""),
      isBalanced: Spec.EndpointSpec?.Mode !== "dnsrr",
      labels: Spec.Labels ?? {},
      containerLabels: container?.Labels ?? {},
      image: container?.Image ?? "",
      settings: [container?.Command, container?.Args, container?.Env].flatMap((each) => each ?? []),
      networks: (Networks ?? Spec.Networks ?? []).map(({ Target, Aliases }) => ({
        id: Target,
        aliases: Aliases ?? [],
      })),
    };
  });
}

const tasksShape = z
  .array(
    z.object({ ID: z.string(), ServiceID: z.string().default(""), Status: z.object({ State: z.string() }) }),
  )
  .default([]);

/** On a manager: returns the running tasks of these services or nodes that Swarm has decided to stop. @throws DOCKER_ENGINE_* */
export async function readLeavingTasks(
  engine: SwarmEngine,
  kind: SwarmEvent["kind"],
  ids: readonly string[],
  signal: AbortSignal,
): Promise<{ readonly id: string; readonly serviceId: string }[]> {
  const path = filtered("/tasks", { [kind]: ids, "desired-state": ["shutdown", "remove"] });
  const tasks = await read(engine, path, tasksShape, signal);
  return tasks.flatMap(({ ID, ServiceID, Status }) =>
    Status.State === "running" ? { id: ID, serviceId: ServiceID } : [],
  );
}

/**
 * On a manager: returns the Swarm's networks of these names. The list of all services may be long, so it is read only for
 * the networks in `withServices`.
 *
 * Without a leader, Docker leaves the Swarm's networks out of its list, and reports no error. So a name is missing only if both
 * a list before and a list after the proof of a leader lack it.
 * @param listed was read before `readMembership` returned `manager`
 * @throws DOCKER_ENGINE_*
 */
export async function readSwarmNetworks(
  engine: SwarmEngine,
  listed: readonly EngineNetwork[],
  names: readonly string[],
  withServices: (network: EngineNetwork) => boolean,
  signal?: AbortSignal,
): Promise<SwarmNetwork[]> {
  const among = (all: readonly EngineNetwork[]) =>
    all.filter(({ name = "", isOfSwarm }) => isOfSwarm && names.includes(name));
  const found = among(listed);
  const isMissing = (name: string | undefined) => !found.some((each) => each.name === name);
  if (names.some(isMissing))
    found.push(...among(await engine.listNetworks(signal)).filter(({ name }) => isMissing(name)));
  // Docker lists no driver until the leader has allocated the network (`BasicNetworkFromGRPC` in moby's daemon/cluster/convert).
  const isOwn = ({ driver, name, configFrom = "" }: EngineNetwork) =>
    driver === "" ? configFrom.split(".")[0] === `heddle-config-${name}` : driver === swarmDriverName;
  const needsServices = found.some((each) => isOwn(each) && withServices(each));
  const services = needsServices ? await readServices(engine, signal) : [];
  return found.map((network) => ({
    id: network.id,
    name: network.name ?? "",
    driver: network.driver,
    isInternal: network.isInternal ?? false,
    ...(isOwn(network) && { config: network.configFrom ?? "" }),
    services: services
      .filter(({ networks }) => networks.some(({ id }) => id === network.id))
      .map(({ name }) => name)
      .sort()
      .slice(0, servicesMax),
  }));
}

export interface Manager {
  readonly nodeId: string;
  readonly hostname: string;
  readonly isLeader: boolean;
  /** False if it is reachable, and has not announced the plugin. */
  readonly mayLead: boolean;
}

const nodesShape = z.array(
  z.object({
    ID: z.string(),
    Description: z.object({
      Hostname: z.string().default(""),
      Engine: z.object({ Plugins: z.array(z.object({ Name: z.string() })).nullish() }),
    }),
    ManagerStatus: z.object({ Leader: z.boolean().optional(), Reachability: z.string() }).optional(),
  }),
);

/** On a manager. @throws DOCKER_ENGINE_* */
export async function readManagers(engine: SwarmEngine, signal: AbortSignal): Promise<Manager[]> {
  const nodes = await read(engine, filtered("/nodes", { role: ["manager"] }), nodesShape, signal);
  return nodes.map(({ ID, Description: { Hostname, Engine }, ManagerStatus }) => ({
    nodeId: ID,
    hostname: Hostname,
    isLeader: ManagerStatus?.Leader ?? false,
    mayLead:
      ManagerStatus?.Reachability !== "reachable" ||
      (Engine.Plugins ?? []).some(({ Name }) => Name === swarmDriverName),
  }));
}

export type PluginState = "absent" | "disabled" | "enabled";

export const pluginPath = `/plugins/${swarmDriverName}`;

/** @throws DOCKER_ENGINE_* */
export async function readPlugin(engine: SwarmEngine, signal?: AbortSignal): Promise<PluginState> {
  const plugin = await read(
    engine,
    `${pluginPath}/json`,
    z.object({ Enabled: z.boolean() }).optional(),
    signal,
  );
  return plugin ? (plugin.Enabled ? "enabled" : "disabled") : "absent";
}

function filtered(path: string, filters: Readonly<Record<string, readonly string[]>>): string {
  return `${path}?filters=${encodeURIComponent(JSON.stringify(filters))}`;
}

async function read<T>(engine: SwarmEngine, path: string, shape: z.ZodType<T>, signal?: AbortSignal) {
  const parsed = shape.safeParse(await engine.read(path, signal));
  if (parsed.success) return parsed.data;
  throw new FabricError(
    "DOCKER_ENGINE_ANSWER",
    `ask the Docker Engine for ${path.split("?")[0]}: the answer has an unknown format; check the engine's log`,
    { cause: parsed.error },
  );
}
