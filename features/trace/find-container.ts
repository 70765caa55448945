/** Finds a container of this node by its id, by the start of its id, by its name, or by its address. */
import { familyOf, type Ip, isIp, parseIp } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import type { ContainerNames } from "../../daemon/agent/index.ts";
import type { AttachedEndpoint } from "../../overlay/index.ts";
import type { EndpointService } from "../../plugins/index.ts";
import type { EngineClient } from "../docker/engine/engine-client.ts";

export interface FoundContainer {
  /** The name that its runtime uses. */
  readonly name: string;
  readonly interfaces: readonly FoundInterface[];
}

export interface FoundInterface {
  readonly network: string;
  readonly addresses: readonly Ip[];
  /** Absent if another plugin created the interface. */
  readonly link?: AttachedEndpoint;
  /** Namespace of the container, for packets from inside. */
  readonly netns?: string;
  readonly peerId?: string;
}

export interface ContainerSources {
  readonly endpoints: Pick<EndpointService, "list">;
  readonly engine?: Pick<EngineClient, "inspect"> | undefined;
  readonly names?: Pick<ContainerNames, "at">;
}

/** Length from which the start of an id is accepted. */
const idLengthMin = 4;

/** @throws DAEMON_TRACE_END if several containers fit */
export async function findContainer(
  text: string,
  { endpoints, engine, names }: ContainerSources,
): Promise<FoundContainer | undefined> {
  const all = containersOf(endpoints);
  const nameOf = (own: readonly FoundInterface[]) =>
    own[0]?.addresses[0] && names?.at(own[0].addresses[0])?.name;
  if (isIp(text)) {
    const ip = parseIp(text);
    const interfaces = all.values().flatMap((own) => own.filter(({ addresses }) => addresses.includes(ip)));
    const found = interfaces.next().value;
    const [name = text] = [...all].find(([, own]) => found && own.includes(found)) ?? [];
    return found && { name: nameOf([found]) ?? name, interfaces: [found] };
  }
  const exact = all.get(text);
  if (exact) return { name: nameOf(exact) ?? text, interfaces: exact };
  const docker = engine && (await inDocker(text, [...all.values()].flat(), engine));
  if (docker) return docker;
  const named = all.values().find((own) => nameOf(own) === text);
  if (named) return { name: text, interfaces: named };
  const start = text.toLowerCase();
  const matches = text.length < idLengthMin ? [] : [...all].filter(([name]) => name.startsWith(start));
  const [first] = matches;
  if (matches.length <= 1) return first && { name: nameOf(first[1]) ?? first[0], interfaces: first[1] };
  throw new FabricError(
    "DAEMON_TRACE_END",
    `find container ${JSON.stringify(text)}: ${matches.length} ids start with it; use more of the id`,
  );
}

/** Returns the interfaces by container id. */
function containersOf(endpoints: ContainerSources["endpoints"]): Map<string, FoundInterface[]> {
  const all = new Map<string, FoundInterface[]>();
  for (const endpoint of endpoints.list()) {
    if (endpoint.phase !== "attached") continue;
    const { request, addresses, link } = endpoint;
    const { form, containerId, network } = request;
    const own = all.get(containerId) ?? [];
    all.set(containerId, own);
    own.push({
      network,
      addresses: addresses.map(({ ip }) => ip),
      ...(link && { link }),
      ...(request.origin.plugin === "peer" && { peerId: containerId }),
      ...(form.kind !== "addresses" && { netns: form.netns }),
    });
  }
  return all;
}

interface Inspection {
  readonly Name?: string;
  readonly State?: { readonly Pid?: number };
  readonly NetworkSettings?: {
    readonly Networks?: Readonly<
      Record<string, { readonly IPAddress?: string; readonly GlobalIPv6Address?: string } | null>
    >;
  };
}

/** Docker's endpoints have ids of their own, so the addresses lead to them. An unreachable engine finds no container. */
async function inDocker(
  text: string,
  all: readonly FoundInterface[],
  engine: Pick<EngineClient, "inspect">,
): Promise<FoundContainer | undefined> {
  const found = (await engine.inspect(text).catch(() => undefined)) as Inspection | undefined;
  const addresses = addressesOf(found);
  const own = all.filter((each) => each.addresses.some((ip) => addresses.includes(ip)));
  if (own.length === 0) return undefined;
  const pid = found?.State?.Pid ?? 0;
  const netns = pid > 0 ? { netns: `/proc/${pid}/ns/net` } : {};
  return {
    name: found?.Name?.replace(/^\//, "") ?? text,
    interfaces: own.map((each) => ({ ...each, ...netns })),
  };
}

/** Returns the addresses of a container of Docker in all of its networks. */
export async function addressesInDocker(text: string, engine: Pick<EngineClient, "inspect">): Promise<Ip[]> {
  return addressesOf((await engine.inspect(text).catch(() => undefined)) as Inspection | undefined);
}

function addressesOf(container: Inspection | undefined): Ip[] {
  return Object.values(container?.NetworkSettings?.Networks ?? {})
    .flatMap((network) => [network?.IPAddress ?? "", network?.GlobalIPv6Address ?? ""])
    .filter(isIp)
    .map(parseIp);
}

/** The interface and address for a peer: in its network if there is one, and of its address family. */
export function facing(
  { interfaces }: FoundContainer,
  peer: { readonly address?: Ip | undefined; readonly network?: string | undefined },
): { readonly own: FoundInterface; readonly address: Ip } | undefined {
  const family = peer.address && familyOf(peer.address);
  const suitable = interfaces.flatMap((own) =>
    own.addresses.map((address) => ({ own, address, isSuitable: familyOf(address) === (family ?? 4) })),
  );
  const inFamily = suitable.filter(({ isSuitable }) => isSuitable);
  return inFamily.find(({ own }) => own.network === peer.network) ?? inFamily[0] ?? suitable[0];
}
