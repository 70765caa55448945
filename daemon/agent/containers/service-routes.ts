/**
 * Leads a container to the address of a Swarm's service through the network that they share. The address is in no pool, so it
 * would follow the default route. An internal network has none, and the service's network refuses the source address of another.
 *
 * A route is added before DNS gives the address out, and ends with its interface. Cost: one visit of the container's namespace
 * per container and address.
 */
import { familyOf, hostCidr, type Ip } from "../../../base/addr/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { applyAll, type Kernel, mainTable } from "../../../kernel/index.ts";
import type { Endpoint } from "../../../plugins/index.ts";
import type { Dataplane } from "../dataplane/dataplane.ts";
import type { ContainerNames } from "./container-names.ts";

/** rtm_protocol "boot": routes inside the container belong to the container. */
const protocol = 3;

export class ServiceRoutes {
  readonly #kernel: Kernel;
  readonly #dataplane: Pick<Dataplane, "endpoints" | "view">;
  readonly #names: Pick<ContainerNames, "inspectedAt">;
  readonly #routed = new WeakMap<Endpoint, Set<Ip>>();

  constructor(
    kernel: Kernel,
    dataplane: Pick<Dataplane, "endpoints" | "view">,
    names: Pick<ContainerNames, "inspectedAt">,
  ) {
    this.#kernel = kernel;
    this.#dataplane = dataplane;
    this.#names = names;
  }

  /** Returns false if the container can never reach the addresses. @throws DAEMON_NAME_UNAVAILABLE */
  async leadTo(addresses: readonly Ip[], network: string, client: Ip): Promise<boolean> {
    const { endpoints, view } = this.#dataplane;
    const all = endpoints.list();
    const asking = all.find((each) => hasAddress(each, client));
    const netnsOf = ({ request: { form } }: Endpoint) => ("netns" in form ? form.netns : undefined);
    const netns = asking && netnsOf(asking);
    const own = all.filter((each) => netns !== undefined && netnsOf(each) === netns);
    const endpoint = own.find(({ request }) => request.network === network);
    if (!endpoint) return false;
    const routed = this.#routed.getOrInsertComputed(endpoint, () => new Set());
    if (addresses.every((ip) => routed.has(ip))) return true;
    const pid = this.#names.inspectedAt(client)?.pid;
    if (pid && (await routeThrough(this.#kernel, pid, endpoint, addresses).catch(() => false))) {
      for (const ip of addresses) routed.add(ip);
      return true;
    }
    if (own.length === 1 && view.networks.get(network)?.policy !== "internal") return true;
    if (endpoint.request.form.kind !== "handover") return false;
    throw new FabricError(
      "DAEMON_NAME_UNAVAILABLE",
      `add a route to ${addresses.join(" and ")}: the agent cannot enter the container at ${client}; check \`heddle status\``,
    );
  }
}

function hasAddress(endpoint: Endpoint, address: Ip | undefined): boolean {
  return endpoint.phase === "attached" && endpoint.addresses.some(({ ip }) => ip === address);
}

/** Adds host routes to a Docker container. Returns false if the process does not have the endpoint. @throws KERNEL_* */
async function routeThrough(
  kernel: Kernel,
  pid: number,
  endpoint: Endpoint,
  destinations: readonly Ip[],
): Promise<boolean> {
  const { form } = endpoint.request;
  if (form.kind !== "handover") return false;
  const container = await kernel.inside(`/proc/${pid}/ns/net`);
  try {
    const addresses = await container.addresses();
    const link = addresses.find((each) => hasAddress(endpoint, each.ip))?.linkIndex;
    if (link === undefined) return false;
    const routes = form.gateways.flatMap((via) =>
      destinations
        .filter((ip) => familyOf(ip) === familyOf(via))
        .map((ip) => ({ type: "unicast", table: mainTable, to: hostCidr(ip), link, via, protocol }) as const),
    );
    await applyAll(
      container,
      routes.map((route) => ({ op: "route.put", route })),
    );
    return true;
  } finally {
    container.close();
  }
}
