/**
 * Finds the endpoints in the journal that must be detached at startup. One kind belongs to containers that ended while
 * the agent was stopped: the host link is gone, and so is the namespace. A path does not identify a namespace, so after a
 * reboot the namespace counts as gone even if its path exists. The other kind lost its lease under an earlier node lease
 * before it could be detached; its address may already belong to another node.
 *
 * It also deletes host links without an endpoint.
 */
import type { Kernel, Link } from "../../../kernel/index.ts";
import { hostInterfaceName, isHostEnd, routeProtocol, wireguardPeersLink } from "../../../overlay/index.ts";
import { type Endpoint, type EndpointRef, isNodeGateway } from "../../../plugins/index.ts";
import type { Log } from "../../process/log.ts";

export interface HostFacts {
  /** Returns true if the owner still has leases for all its addresses. */
  readonly isLeased: (endpoint: Extract<Endpoint, { phase: "attached" }>) => boolean;
  readonly isOfEarlierBoot: (endpoint: Endpoint) => boolean;
  readonly linkNames: ReadonlySet<string>;
  readonly netnsExists: (path: string) => boolean;
}

export function leftovers(endpoints: readonly Endpoint[], host: HostFacts): readonly EndpointRef[] {
  return endpoints.filter((endpoint) => isLeftover(endpoint, host)).map(({ request }) => request);
}

function isLeftover(
  endpoint: Endpoint,
  { isLeased, isOfEarlierBoot, linkNames, netnsExists }: HostFacts,
): boolean {
  const { request } = endpoint;
  // WireGuard peers and the gateways of other plugins' bridges are no containers, and keep their addresses.
  const isContainer = request.origin.plugin !== "peer" && !isNodeGateway(request);
  const hasLink = linkNames.has(hostInterfaceName(request.containerId, request.ifname));
  if (isContainer && !hasLink && isOfEarlierBoot(endpoint)) return true;
  switch (endpoint.phase) {
    // The runtime retries or deletes an unfinished attach; the endpoint service completes an unfinished detach.
    case "attaching":
    case "detaching":
      return false;
    case "attached": {
      const { link } = endpoint;
      const isGone = link !== undefined && !hasLink && !netnsExists(link.netns);
      return isGone || !isLeased(endpoint);
    }
    default:
      return endpoint satisfies never;
  }
}

/**
 * Deletes host interfaces that are not in the journal. An endpoint is journaled before its interface is created, so
 * these were to be deleted, unless the journal was lost.
 */
export async function deleteUnusedLinks(
  kernel: Kernel,
  endpoints: readonly Endpoint[],
  log: Pick<Log, "warn">,
): Promise<void> {
  const named = new Set(
    endpoints.map(({ request }) => hostInterfaceName(request.containerId, request.ifname)),
  );
  const unused = (await kernel.links()).filter((link) => isOfContainer(link) && !named.has(link.name));
  const errors = await kernel.apply(unused.map(({ index }) => ({ op: "link.delete", link: index })));
  for (const error of errors) if (error) log.warn({ error }, "delete an unused link");
}

/**
 * Returns the host interfaces of containers that the kernel shows as attached. A detached one waits a moment for its
 * deletion, but has lost its routes, or is down if it is a port of a bridge.
 */
export async function attachedLinks(kernel: Kernel): Promise<readonly Link[]> {
  const links = (await kernel.links()).filter((link) => isOfContainer(link) && link.up);
  if (links.length === 0) return [];
  const routed = new Set(
    (await kernel.routes({ protocol: routeProtocol })).map(({ linkIndex }) => linkIndex),
  );
  return links.filter(({ index, masterIndex }) => masterIndex !== undefined || routed.has(index));
}

/** The link of the peers is not in the journal. Their gateway deletes it. */
function isOfContainer(link: Link): boolean {
  return isHostEnd(link) && link.name !== wireguardPeersLink;
}
