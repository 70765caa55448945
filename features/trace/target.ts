/** Resolves the target of a trace to the places that a connection to it may reach. */
import { type Cidr, cidrContains, familyOf, type Ip, isIp, parseIp } from "../../base/addr/index.ts";
import type { FabricView } from "../../daemon/agent/index.ts";
import type { ExplainQuestion, Explanation } from "../../dns/index.ts";
import type { Kernel } from "../../kernel/index.ts";
import { everyPort, type ServiceAddress } from "../../overlay/index.ts";
import { readServiceTargets } from "../addresses/kernel/service/read-targets.ts";
import { endAt, nodeEnd } from "./ends.ts";
import type { InstanceFacts, ServiceFacts, SideFacts } from "./facts.ts";
import { type ContainerSources, facing, findContainer } from "./find-container.ts";
import { readName, targetsOf } from "./name.ts";

interface ServiceSources {
  readonly kernel: Pick<Kernel, "nftTable">;
  readonly services: {
    /** The ranges that this node balances. */
    readonly ranges: readonly Cidr[];
    readonly byName: ReadonlyMap<string, ServiceAddress>;
  };
}

export interface TargetSources extends ContainerSources, ServiceSources {
  readonly node: string;
  readonly view: () => FabricView;
  readonly explain: (question: ExplainQuestion) => Promise<Explanation>;
  /** Present on a node of a Kubernetes cluster. Returns undefined unless the address is a ClusterIP. */
  readonly clusterService?:
    | ((address: Ip, port: number | undefined) => Promise<ServiceFacts | undefined>)
    | undefined;
}

export interface Target extends Pick<SideFacts, "name" | "service"> {
  /** Empty if the name has no address, or the service no instance. */
  readonly places: readonly Pick<InstanceFacts, "end" | "port">[];
}

/**
 * Replaces a service address with its instances, and chooses the ports.
 * @param network that of the client, if it is a container
 * @throws DNS_INVALID_NAME
 */
export async function findTarget(
  sources: TargetSources,
  client: Ip,
  to: string,
  requestedPort: number | undefined,
  network?: string,
): Promise<Target> {
  const target = await resolve(sources, client, to);
  const [first] = target.places;
  const own = first && (await readService(sources, first.end.address, requestedPort, network));
  const service =
    own ??
    (first?.end.kind === "outside"
      ? await sources.clusterService?.(first.end.address, requestedPort)
      : undefined);
  const places = service
    ? service.instances.map(({ ip, port }) => ({ end: endAt(ip, sources.view()), port }))
    : target.places.map(({ end, port }) => ({ end, port: requestedPort ?? port }));
  const distinct = new Map(places.map((place) => [`${place.end.address} ${place.port}`, place]));
  return { ...target, ...(service && { service }), places: [...distinct.values()] };
}

/** Finds a container of this node, another node, an address, or a name as DNS answers it to the sender. */
async function resolve(sources: TargetSources, client: Ip, to: string): Promise<Target> {
  const { node, view, explain } = sources;
  const container = await findContainer(to, sources);
  const found = container && facing(container, { address: client, network: endAt(client, view()).network });
  if (container && found) {
    const { address, own } = found;
    const end = {
      kind: "container",
      address,
      node,
      container: container.name,
      network: own.network,
    } as const;
    return { places: [{ end, port: undefined }] };
  }
  const end = nodeEnd(to, view()) ?? (isIp(to) ? endAt(parseIp(to), view()) : undefined);
  if (end) return { places: [{ end, port: undefined }] };
  const name = await readName(to, client, explain);
  return { name, places: targetsOf(name).map(({ ip, port }) => ({ end: endAt(ip, view()), port })) };
}

/**
 * Reads what is behind a service address: its healthy instances, beside those in the kernel's table.
 * Returns undefined for an address outside of the service ranges. The default port is the service's lowest.
 */
async function readService(
  { kernel, services }: ServiceSources,
  address: Ip,
  requestedPort: number | undefined,
  network: string | undefined,
): Promise<ServiceFacts | undefined> {
  if (!services.ranges.some((range) => cidrContains(range, address))) return undefined;
  const [name, service] =
    services.byName.entries().find(([, { addresses }]) => addresses.includes(address)) ?? [];
  const choices = service ? [service, ...(service.byNetwork ?? [])] : [];
  const { targets = [] } = service?.byNetwork?.find((each) => each.network === network) ?? service ?? {};
  const ipsOf = (all: typeof targets): readonly string[] => all.flatMap(({ addresses }) => addresses);
  // The kernel's table also has the instances for the other networks.
  const ofOthers = new Set(ipsOf(choices.flatMap((each) => each.targets)));
  for (const ip of ipsOf(targets)) ofOthers.delete(ip);
  const offers = targets.flatMap((target) => {
    const ip = target.addresses.find((each) => familyOf(each) === familyOf(address));
    const dialled = (port: number) => (port === everyPort ? (requestedPort ?? anyPort) : port);
    return ip === undefined
      ? []
      : target.ports.map(([front, port]) => ({ front: dialled(front), ip, port: dialled(port) }));
  });
  const ports = [...new Set(offers.map(({ front }) => front))].toSorted((a, b) => a - b);
  const port = requestedPort ?? ports[0];
  const balanced = port === undefined ? [] : await readServiceTargets(kernel, address, port);
  return {
    address,
    name: name && decodeURIComponent(name),
    port,
    ports,
    instances: offers.filter(({ front }) => front === port),
    balanced: balanced.filter((ip) => !ofOthers.has(ip)),
  };
}

/** The port to trace if the user names none, and the address forwards all. */
const anyPort = 80;
