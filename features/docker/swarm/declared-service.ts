/**
 * The settings of a Swarm's service that only managers know, as records of the catalog, and their effect on a task. Pure.
 *
 * Every manager publishes one record per service and network, so that a new leader causes no gap. It also claims the service's
 * names. That keeps them for the stack while it has no task, and reserves the service address before the first task asks for it.
 */
import * as z from "zod";
import { parseJson } from "../../../base/text/index.ts";
import { containerNameCharsMax } from "../../../plugins/index.ts";
import {
  addressRequest,
  containerServiceName,
  internalRecord,
  isInternal,
  nameClaim,
  type ServiceRecord,
  swarmLabels,
  swarmServicesList,
} from "../../../registry/index.ts";
import type { ContainerFacts } from "../registrar/facts.ts";
import { registrarLimits } from "../registrar/limits.ts";
import { requestDigests } from "../registrar/requests.ts";
import type { SwarmService } from "./engine-swarm.ts";
import { swarmServiceLimits } from "./limits.ts";

const declaredShape = z.object({
  id: z.string(),
  name: z.string(),
  network: z.string(),
  /** Grows with each change in the Swarm. */
  version: z.number(),
  stack: z.string().optional(),
  /** In lower case. */
  aliases: z.array(z.string()),
  /** Absent if they exceed their limit. */
  labels: z.record(z.string(), z.string()).optional(),
  /** The aliases that its stack has in its overlays, in lower case. */
  overlayNames: z.array(z.string()),
  isBalanced: z.boolean(),
  /** The IDs of the tasks that are about to get their stop signal. */
  leaving: z.array(z.string()),
  /** The manager cannot read its Swarm, or has not done so since the start of its agent. */
  isOutdated: z.boolean().optional(),
});

/** A service in one network. */
export type DeclaredService = z.infer<typeof declaredShape>;

const meta = "heddle-swarm-service";
/** Stands for the network `host`. No network can have this name, so no tenant reads its list. */
export const hostNetwork = "*";

/** Returns undefined if the labels exceed their limit. Policies trust Docker's labels, so a service cannot set them. */
export function publishedLabels({ labels }: SwarmService): SwarmService["labels"] | undefined {
  const own = Object.fromEntries(Object.entries(labels).filter(([key]) => !key.startsWith("com.docker.")));
  return Buffer.byteLength(JSON.stringify(own)) <= swarmServiceLimits.labelBytesMax ? own : undefined;
}

/**
 * @param networkOf returns the name of a network of the fabric or `hostNetwork` by its ID in the Swarm, and undefined for an overlay
 * @param ofStack all services of the same stack
 */
export function declare(
  service: SwarmService,
  networkOf: (id: string) => string | undefined,
  ofStack: readonly SwarmService[],
): DeclaredService[] {
  const { id, name, version, isBalanced } = service;
  const stack = service.containerLabels[swarmLabels.stack]?.slice(0, containerNameCharsMax);
  const labels = publishedLabels(service);
  const overlays = service.networks.flatMap((each) => (networkOf(each.id) ? [] : each.id));
  const overlayNames = ofStack
    .flatMap(({ networks }) => networks.flatMap((each) => (overlays.includes(each.id) ? each.aliases : [])))
    .map((alias) => alias.slice(0, containerNameCharsMax).toLowerCase())
    .sort()
    .slice(0, swarmServiceLimits.overlayNamesMax);
  const common = { id, name, version, ...(stack && { stack }), ...(labels && { labels }), overlayNames };
  return service.networks.flatMap((joined) => {
    const network = networkOf(joined.id);
    const aliases = joined.aliases
      .filter((alias) => alias.length <= containerNameCharsMax && !alias.startsWith("*"))
      .slice(0, registrarLimits.namesMax)
      .map((alias) => alias.toLowerCase());
    return network ? { ...common, network, aliases, isBalanced, leaving: [] } : [];
  });
}

export function recordsOf(node: string, services: readonly DeclaredService[]): ServiceRecord[] {
  const records = services.flatMap((service) => {
    const { id, name, network, stack: project, aliases, isBalanced } = service;
    const list = containerServiceName(swarmServicesList, network);
    const record = internalRecord(node, `container:000000000000:${id}:${list}`, list, {
      meta: { [meta]: JSON.stringify(service) },
    });
    if (network === hostNetwork) return [record];
    return [
      record,
      ...(project ? aliases : []).map((alias) => nameClaim(node, { name: alias, network, project })),
      nameClaim(node, { name, network, project }, isBalanced ? addressRequest : {}),
    ];
  });
  // Services of one stack may share an alias.
  return [...new Map(records.map((record) => [record.id, record])).values()];
}

/** Returns the service of a record in the list of a network. Its writer may have written anything. */
export function readDeclared(record: ServiceRecord, network: string): DeclaredService | undefined {
  const service = declaredShape.safeParse(parseJson(record.meta[meta] ?? "")).data;
  return isInternal(record) && service?.network === network ? service : undefined;
}

/**
 * Returns a task with the settings of its service. The container's own labels win. Until a manager has told them, a service has
 * Swarm's defaults.
 */
export function withService(facts: ContainerFacts, declared: readonly DeclaredService[]): ContainerFacts {
  const [first] = declared;
  const isBrought = (key: string, value: string) =>
    requestDigests({ labels: { [key]: value }, environment: {} }).some((each) =>
      facts.fromImage?.includes(each),
    );
  const own = Object.entries(facts.labels).filter(
    // Compose's labels come from the image, and would give the services of two stacks one name.
    ([key, value]) =>
      !key.startsWith("com.docker.compose.") &&
      !(first?.labels && key in first.labels && isBrought(key, value)),
  );
  const repeated = requestDigests({ labels: first?.labels ?? {}, environment: {} });
  return {
    ...facts,
    labels: { ...first?.labels, ...Object.fromEntries(own) },
    ...(facts.fromImage && { fromImage: facts.fromImage.filter((each) => !repeated.includes(each)) }),
    attachments: facts.attachments.map((attachment) => {
      const { aliases = [] } = declared.find(({ network }) => network === attachment.network) ?? {};
      const serviceAliases = aliases.slice(0, registrarLimits.namesMax);
      return { ...attachment, names: [...new Set([...attachment.names, ...serviceAliases])], serviceAliases };
    }),
    task: {
      isBalanced: first?.isBalanced ?? true,
      hasLabels: first?.labels !== undefined,
      overlayNames: first?.overlayNames ?? [],
      isLeaving: declared.some(({ leaving }) => leaving.includes(facts.labels[swarmLabels.taskId] ?? "")),
    },
  };
}
