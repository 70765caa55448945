/**
 * Internal records are the service records that agents write for themselves: names of containers, members of the
 * selectors of network policies, and the facts of node-facts.ts. Two rules protect them:
 *
 * - Readers trust the kind, which no client of any release can set. So a record that a client wrote through an earlier
 *   release has no effect.
 * - Writers refuse the reserved names and IDs, so that a client can neither replace a record nor take its place.
 */
import { FabricError } from "../base/errors/index.ts";
import type { ServiceDefinition } from "./agent/definition.ts";
import { containerNameKind, containerServiceName, type ServiceRecord } from "./model.ts";

type Identity = Pick<ServiceRecord, "id" | "name" | "kind">;

const peerGroupName = /^[0-9a-f]{16}\.policy-peers$/i;
const reservedId = /^(policy-peers:[0-9a-f]{16}|container:[0-9a-f]{12}|heddle-released):/;

/** Metadata that marks the registrations of Docker containers and of Kubernetes Services. */
export const registrarMeta = {
  source: "heddle-source",
  container: "heddle-container",
  digest: "heddle-digest",
} as const;

/** Metadata of a container's name: its Compose project or its stack. */
export const projectMeta = "heddle-project";
/** Metadata of a name that the tasks of a Swarm's service share: the name whose service address stands for them. */
export const balancedAsMeta = "heddle-balanced-as";
/** Tag of a name that the tasks of a Swarm's service share. */
export const taskNameTag = "task";
/** The container name under which managers list the services of a network. No container can have it. */
export const swarmServicesList = "*services";

export const swarmLabels = {
  service: "com.docker.swarm.service.name",
  serviceId: "com.docker.swarm.service.id",
  taskId: "com.docker.swarm.task.id",
  stack: "com.docker.stack.namespace",
} as const;

export const composeLabels = {
  project: "com.docker.compose.project",
  service: "com.docker.compose.service",
  number: "com.docker.compose.container-number",
  oneOff: "com.docker.compose.oneoff",
} as const;

/** Returns `PROJECT-SERVICE` for a container of Compose. */
export function composeName(labels: Readonly<Record<string, string>> = {}): string | undefined {
  const { [composeLabels.project]: project, [composeLabels.service]: service } = labels;
  return project && service ? `${project}-${service}` : undefined;
}

/** Returns the stack of a task, or else the Compose project. A task inherits Compose's labels from an image that Compose has built. */
export function projectOf(labels: Readonly<Record<string, string>> = {}): string | undefined {
  return labels[labels[swarmLabels.service] ? swarmLabels.stack : composeLabels.project];
}

/** The service whose instances are the members of a peer group. Its dot keeps it apart from names that DNS can query. */
export function peerGroupService(group: string): string {
  return `${group}.policy-peers`;
}

/** Returns the group whose members are the instances of this service; undefined for any other service. */
export function peerGroupOf(service: string): string | undefined {
  return peerGroupName.test(service) ? service.slice(0, service.indexOf(".")) : undefined;
}

export type InternalContent = Partial<Pick<ServiceRecord, "tags" | "address" | "port" | "meta">>;

export function internalRecord(
  node: string,
  id: string,
  name: string,
  { tags = [], address = "", port = 0, meta = {} }: InternalContent,
): ServiceRecord {
  return {
    node,
    id,
    name,
    kind: containerNameKind,
    tags,
    address,
    port,
    meta,
    weights: { passing: 1, warning: 1 },
    enableTagOverride: false,
    taggedAddresses: {},
  };
}

/**
 * Returns a claim: a container's name without an address. It keeps the name for a project that has no running container of that
 * name, so that the project's clients never get the container of another one.
 */
export function nameClaim(
  node: string,
  {
    name,
    network,
    project,
  }: { readonly name: string; readonly network: string; readonly project?: string | undefined },
  meta: ServiceRecord["meta"] = {},
): ServiceRecord {
  const service = containerServiceName(name, network);
  return internalRecord(node, `container:000000000000:claim:${project ?? ""}:${service}`, service, {
    meta: { ...meta, ...(project && { [projectMeta]: project }) },
  });
}

/** Such a record has the labels of a service, which may be secrets. */
export function isSwarmServicesList(service: string): boolean {
  return service.startsWith(`${swarmServicesList}.`);
}

export function isInternal(service: Pick<ServiceRecord, "kind"> | undefined): boolean {
  return service?.kind === containerNameKind;
}

export function isReservedId(id: string): boolean {
  return reservedId.test(id);
}

/** Returns why a client's service cannot have this name or ID; undefined if it can, and for an internal record. */
export function reservedUse(service: Identity): string | undefined {
  if (isInternal(service)) return undefined;
  if (peerGroupName.test(service.name))
    return "its name is reserved for network policies; choose another name";
  return isReservedId(service.id)
    ? "its ID is reserved for Heddle's own records; choose another ID"
    : undefined;
}

/** Returns the refusal of a client's change to an internal record. */
export function internalRefusal(action: string, id: string): string {
  return `${action} ${JSON.stringify(id)}: it is an internal record that only its agent changes; name another service`;
}

/** @throws REGISTRY_INVALID if the ID is that of an internal record */
export function assertNotReserved(action: string, id: string): void {
  if (isReservedId(id)) throw new FabricError("REGISTRY_INVALID", internalRefusal(action, id));
}

/**
 * Refuses the registrar's marks in a registration that is not the registrar's. A client may repeat those of the service
 * that it replaces, as when it reads a service and writes it back. @throws REGISTRY_INVALID
 */
export function assertNoRegistrarMeta(
  { name, id = name, meta = {} }: ServiceDefinition,
  replaced: (id: string) => ServiceRecord | undefined = () => undefined,
): void {
  const key = Object.values(registrarMeta).find(
    (each) => meta[each] !== undefined && meta[each] !== replaced(id)?.meta[each],
  );
  if (key === undefined) return;
  throw new FabricError(
    "REGISTRY_INVALID",
    `register service ${JSON.stringify(name.slice(0, 64))}: meta key ${key} is reserved for the Docker registrar; remove it`,
  );
}
