/** Reads the Swarm's side of this host's Docker Engine. Only a manager knows the Swarm's networks, services and nodes. */
import * as z from "zod";
import { FabricError } from "../../../base/errors/index.ts";
import type { SwarmNetwork } from "../../../daemon/process/index.ts";
import type { EngineClient } from "../engine/engine-client.ts";
import { type EngineNetwork, swarmDriverName } from "../engine/network.ts";

export type SwarmEngine = Pick<EngineClient, "read">;

/** Services that a message names, per network. */
const servicesMax = 8;

export interface Membership {
  readonly nodeId: string;
  /** `leaderless`: a manager whose Swarm has lost its quorum, or is locked. Its list of networks lacks those of the Swarm. */
  readonly role: "worker" | "manager" | "leaderless";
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
  return {
    nodeId: swarm.NodeID,
    role: isLeaderless ? "leaderless" : swarm.ControlAvailable ? "manager" : "worker",
    managers: (swarm.RemoteManagers ?? []).map(({ NodeID, Addr }) => ({
      nodeId: NodeID,
      address: Addr.replace(/^\[|]?:\d+$/g, ""),
    })),
  };
}

const attachments = z.array(z.object({ Target: z.string() })).nullish();
const labelsShape = z.record(z.string(), z.string()).nullish();
const servicesShape = z.array(
  z.object({
    Spec: z.object({
      Name: z.string(),
      Labels: labelsShape,
      Networks: attachments,
      TaskTemplate: z.object({
        Networks: attachments,
        ContainerSpec: z.object({ Labels: labelsShape }).nullish(),
      }),
    }),
  }),
);

/**
 * On a manager: returns the Swarm's networks of these names. The list of all services may be long, so it is read only for
 * the networks in `withServices`. @throws DOCKER_ENGINE_*
 */
export async function readSwarmNetworks(
  engine: SwarmEngine,
  listed: readonly EngineNetwork[],
  names: readonly string[],
  withServices: (network: EngineNetwork) => boolean,
  signal?: AbortSignal,
): Promise<SwarmNetwork[]> {
  const found = listed.filter(({ name = "", isOfSwarm }) => isOfSwarm && names.includes(name));
  // Docker lists no driver until the leader has allocated the network (`BasicNetworkFromGRPC` in moby's daemon/cluster/convert).
  const isOwn = ({ driver, name, configFrom = "" }: EngineNetwork) =>
    driver === "" ? configFrom.split(".")[0] === `heddle-config-${name}` : driver === swarmDriverName;
  const needsServices = found.some((each) => isOwn(each) && withServices(each));
  const services = needsServices ? await read(engine, "/services", servicesShape, signal) : [];
  return found.map((network) => ({
    id: network.id,
    name: network.name ?? "",
    driver: network.driver,
    isInternal: network.isInternal ?? false,
    ...(isOwn(network) && { config: network.configFrom ?? "" }),
    services: services
      .filter(({ Spec }) =>
        (Spec.TaskTemplate.Networks ?? Spec.Networks)?.some(({ Target }) => Target === network.id),
      )
      .map(({ Spec }) => Spec.Name)
      .sort()
      .slice(0, servicesMax),
  }));
}

export interface LabelledService {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly containerLabels: Readonly<Record<string, string>>;
  /** Without the network `ingress`. */
  readonly networkIds: readonly string[];
}

/** On a manager: returns the services that have the label. @throws DOCKER_ENGINE_* */
export async function readServicesLabelled(
  engine: SwarmEngine,
  label: string,
  signal: AbortSignal,
): Promise<LabelledService[]> {
  const services = await read(engine, filtered("/services", { label: [label] }), servicesShape, signal);
  return services.map(({ Spec }) => ({
    name: Spec.Name,
    labels: Spec.Labels ?? {},
    containerLabels: Spec.TaskTemplate.ContainerSpec?.Labels ?? {},
    networkIds: (Spec.TaskTemplate.Networks ?? Spec.Networks ?? []).map(({ Target }) => Target),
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
