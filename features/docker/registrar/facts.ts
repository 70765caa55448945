/**
 * Converts the engine's inspection of a container to Heddle's own terms. The input is untrusted: invalid parts
 * are omitted, because one invalid container must not hide the others.
 */
import * as z from "zod";
import { familyOf, type Ip, isIp, isLinkLocal, isLoopback, parseIp } from "../../../base/addr/index.ts";
import { composeLabels, composeName, swarmLabels } from "../../../registry/index.ts";
import { isSwarmId } from "../engine/network.ts";
import { type PortSetting, portBindings, portSettingsIn } from "../engine/port-settings.ts";
import type { RegistrarLimits } from "./limits.ts";
import { signalNumber } from "./stop-signal.ts";

/** The option of an endpoint that names its interface; Compose's `interface_name`. */
export const ifnameOption = "com.docker.network.endpoint.ifname";

export type Protocol = "tcp" | "udp";

export interface Port {
  readonly number: number;
  readonly protocol: Protocol;
}

export interface PublishedPort extends Port {
  /** Empty when it is published on every address of the node. */
  readonly hostAddress: string;
  readonly hostPort: number;
  /** On another host, `hostAddress` leads to that host itself. It is `::` for a port of IPv6 on a node of IPv4. */
  readonly isHostOnly?: true;
}

export type Health = "starting" | "healthy" | "unhealthy";

/** A container's connection to one of the fabric's networks. */
export interface Attachment {
  /** Name of the fabric network. */
  readonly network: string;
  /** Name of the network in the engine. */
  readonly dockerNetwork?: string;
  /** Its ID there, if it belongs to a Swarm. */
  readonly swarmId?: string;
  readonly addresses: readonly Ip[];
  /** Absent before Docker has connected it. */
  readonly endpointId?: string;
  /** In lower case: the container's name, its aliases, its short id, Compose's `PROJECT-SERVICE`, and Swarm's service. */
  readonly names: readonly string[];
  /** The aliases of a task's service, which are among the names. */
  readonly serviceAliases?: readonly string[];
  /** `PROJECT-SERVICE`, unless Docker knows the container by that name too. */
  readonly addedName?: string;
  /** The container has a further IPv4 address by `link_local_ips`. */
  readonly hasLinkLocalIp?: true;
  /** The name that the user has asked for its interface. */
  readonly ifname?: string;
  /** Number of names beyond the limit. */
  readonly omittedNames?: number;
  /** The names by which only this container knows others, as with `--link`; in lower case. */
  readonly links?: readonly { readonly alias: string; readonly name: string }[];
}

export interface ContainerFacts {
  readonly id: string;
  readonly name: string;
  readonly image: string;
  readonly command?: readonly string[];
  readonly paused: boolean;
  /** On the engine's wall clock, like the times of its events. */
  readonly startedMs: number;
  /** In the engine's pid namespace; 0 if there is none. */
  readonly pid: number;
  /** Number of the container's stop signal. */
  readonly stopSignal: number;
  readonly health?: { readonly status: Health; readonly output: string };
  readonly labels: Readonly<Record<string, string>>;
  readonly environment: Readonly<Record<string, string>>;
  /** The digests of the settings for services that its image brought (requests.ts). */
  readonly fromImage?: readonly string[];
  readonly exposed: readonly Port[];
  readonly published: readonly PublishedPort[];
  /** The ports of `--publish`. In the fabric's networks, Docker omits them from `published`. */
  readonly portSettings?: readonly PortSetting[];
  readonly onHostNetwork: boolean;
  /** The ID or name of the container whose network it shares, as with `--network container:NAME`. */
  readonly sharesNetworkOf?: string;
  /** That container, while it runs. */
  readonly networkOwner?: ContainerFacts;
  /** Its own name servers; absent if it has those of the engine. */
  readonly dns?: readonly string[];
  /** The file on the host that the container has as /etc/resolv.conf. */
  readonly resolvConfPath?: string;
  readonly attachments: readonly Attachment[];
  /** Its addresses in networks of other drivers, such as Docker's bridges. */
  readonly otherAddresses?: readonly Ip[];
  /** Those networks, with its names in them, in lower case. */
  readonly otherNetworks?: readonly {
    readonly id: string;
    readonly names: readonly string[];
    readonly addresses: readonly Ip[];
  }[];
  /** The endpoint ids in all its networks, including networks in which this node leases no address to it. */
  readonly endpointIds?: readonly string[];
  /** The engine's ids of all its networks. */
  readonly networkIds?: readonly string[];
  /** One of its networks, of any driver, has a gateway. */
  readonly hasGateway?: true;
  /** `extra_hosts` gives its own host a name. */
  readonly hasHostGateway?: true;
  /** Docker then forwards no name without a dot; a recent one not even with `ndots:0`. */
  readonly hasNdots?: true;
  /** For a task whose service's names Heddle answers (swarm/declared-service.ts). */
  readonly task?: {
    readonly isBalanced: boolean;
    readonly isLeaving: boolean;
    /** False while the labels of its service are unknown. */
    readonly hasLabels: boolean;
    /** The names that its stack has in its overlays. */
    readonly overlayNames: readonly string[];
  };
  /** The agent has removed an interface. Docker does not know that, and still shows its addresses. */
  readonly isCutOff?: true;
}

export type FactLimits = Pick<RegistrarLimits, "namesMax" | "outputBytesMax">;

const text = z.string().catch("");
const texts = z.array(z.string()).nullish().catch(null);
const record = z.record(z.string(), z.string()).nullish().catch(null);

const inspectionSchema = z.object({
  Id: z.string().min(1),
  Name: text,
  ResolvConfPath: text,
  State: z.object({
    Running: z.boolean(),
    Paused: z.boolean().catch(false),
    Pid: z.number().catch(0),
    StartedAt: text,
    Health: z
      .object({
        Status: z.string(),
        Log: z
          .array(z.object({ Output: text }))
          .nullish()
          .catch(null),
      })
      .nullish()
      .catch(null),
  }),
  Config: z.object({
    Image: text,
    Cmd: texts,
    Labels: record,
    Env: texts,
    ExposedPorts: z.record(z.string(), z.unknown()).nullish().catch(null),
    StopSignal: z.string().nullish().catch(null),
  }),
  HostConfig: z.object({
    NetworkMode: text,
    Dns: texts,
    DnsOptions: texts,
    ExtraHosts: texts,
  }),
  NetworkSettings: z.object({
    Ports: portBindings,
    Networks: z
      .record(
        z.string(),
        z.object({
          NetworkID: text,
          EndpointID: text,
          IPAddress: text,
          GlobalIPv6Address: text,
          Gateway: text,
          Links: texts,
          Aliases: texts,
          DNSNames: texts,
          DriverOpts: record,
          IPAMConfig: z.object({ LinkLocalIPs: texts }).nullish().catch(null),
        }),
      )
      .nullish()
      .catch(null),
  }),
});

/** Undefined for a stopped or missing container. @param networkOf the fabric's network that leased the address */
export function readFacts(
  inspection: unknown,
  networkOf: (ip: Ip) => string | undefined,
  limits: FactLimits,
): ContainerFacts | undefined {
  const parsed = inspectionSchema.safeParse(inspection);
  if (!parsed.success || !parsed.data.State.Running) return undefined;
  const { Id: id, Name, ResolvConfPath, State, Config, HostConfig, NetworkSettings } = parsed.data;
  const name = Name.replace(/^\//, "");
  // Compose gives the container of `run` the name of its service only with `--use-aliases`.
  const isOneOff = Config.Labels?.[composeLabels.oneOff] === "True";
  const service = Config.Labels?.[composeLabels.service] ?? "";
  const ofCompose = composeName(Config.Labels ?? {}) ?? "";
  const [, sharesNetworkOf] = /^container:(.+)/.exec(HostConfig.NetworkMode) ?? [];
  const networkIds = Object.values(NetworkSettings.Networks ?? {}).flatMap(
    ({ NetworkID }) => NetworkID || [],
  );
  const portSettings = portSettingsIn(inspection) ?? [];
  const status = State.Health?.Status;
  const output = State.Health?.Log?.at(-1)?.Output ?? "";
  const attachments = Object.entries(NetworkSettings.Networks ?? {}).flatMap(
    ([dockerNetwork, joined]): Attachment[] => {
      const addresses = addressesIn(joined);
      const network = addresses.map(networkOf).find((found) => found !== undefined);
      const aliases = [...(joined.Aliases ?? []), ...(joined.DNSNames ?? [])];
      const ofDocker = [name, ...aliases, id.slice(0, 12), ...swarmNames(Config.Labels ?? {})].map((each) =>
        each.toLowerCase(),
      );
      const added = isOneOff && !aliases.includes(service) ? "" : ofCompose.toLowerCase();
      const names = new Set([...ofDocker, added].filter(Boolean));
      const links = (joined.Links ?? []).flatMap(linkOf).slice(0, limits.namesMax);
      const ifname = joined.DriverOpts?.[ifnameOption];
      return network === undefined
        ? []
        : [
            {
              network,
              dockerNetwork,
              ...(isSwarmId(joined.NetworkID) && { swarmId: joined.NetworkID }),
              addresses,
              ...(joined.EndpointID !== "" && { endpointId: joined.EndpointID }),
              names: [...names].slice(0, limits.namesMax),
              ...(added !== "" && !ofDocker.includes(added) && { addedName: added }),
              ...(names.size > limits.namesMax && { omittedNames: names.size - limits.namesMax }),
              ...(ifname && { ifname }),
              ...(links.length > 0 && { links }),
              ...(joined.IPAMConfig?.LinkLocalIPs?.some((ip) => ip.includes(".")) && {
                hasLinkLocalIp: true,
              }),
            },
          ];
    },
  );
  const others = Object.entries(NetworkSettings.Networks ?? {}).filter(
    ([key]) => !attachments.some(({ dockerNetwork }) => dockerNetwork === key),
  );
  const otherAddresses = others.flatMap(([, joined]) => addressesIn(joined));
  // Docker has no names in its default bridge.
  const otherNetworks = others.flatMap(([key, joined]) => {
    const { NetworkID, Aliases } = joined;
    const names = [name, ...(Aliases ?? [])].slice(0, limits.namesMax).map((each) => each.toLowerCase());
    return NetworkID && key !== "bridge" ? { id: NetworkID, names, addresses: addressesIn(joined) } : [];
  });
  return {
    id,
    name,
    image: Config.Image,
    ...(Config.Cmd && { command: Config.Cmd }),
    paused: State.Paused,
    startedMs: Date.parse(State.StartedAt) || 0,
    pid: State.Pid,
    stopSignal: signalNumber(Config.StopSignal ?? ""),
    ...(isHealth(status) && { health: { status, output: output.slice(0, limits.outputBytesMax) } }),
    labels: Config.Labels ?? {},
    environment: environmentOf(Config.Env ?? []),
    exposed: Object.keys(Config.ExposedPorts ?? {}).flatMap(portOf),
    published: Object.entries(NetworkSettings.Ports ?? {}).flatMap(([spec, bindings]) =>
      portOf(spec).flatMap((port) => (bindings ?? []).flatMap((at) => publishedPort(port, at))),
    ),
    ...(portSettings.length > 0 && { portSettings }),
    onHostNetwork: HostConfig.NetworkMode === "host",
    ...(sharesNetworkOf && { sharesNetworkOf }),
    ...(HostConfig.Dns?.length && { dns: HostConfig.Dns }),
    ...(ResolvConfPath && { resolvConfPath: ResolvConfPath }),
    attachments,
    ...(otherAddresses.length > 0 && { otherAddresses }),
    ...(otherNetworks.length > 0 && { otherNetworks }),
    ...(networkIds.length > 0 && { networkIds }),
    ...(Object.values(NetworkSettings.Networks ?? {}).some(({ Gateway }) => Gateway !== "") && {
      hasGateway: true,
    }),
    ...(HostConfig.ExtraHosts?.some((each) => each.endsWith(":host-gateway")) && { hasHostGateway: true }),
    ...(HostConfig.DnsOptions?.some((each) => each.startsWith("ndots:")) && { hasNdots: true }),
    endpointIds: Object.values(NetworkSettings.Networks ?? {}).flatMap(({ EndpointID }) => EndpointID || []),
  };
}

function addressesIn(joined: { readonly IPAddress: string; readonly GlobalIPv6Address: string }): Ip[] {
  return [joined.IPAddress, joined.GlobalIPv6Address].filter(isIp).map(parseIp);
}

/** Returns true if the container is in networks of the fabric, but cannot reach their name server, which has only IPv4. */
export function isIpv6Only({ attachments }: Pick<ContainerFacts, "attachments">): boolean {
  const addresses = attachments.flatMap((each) => each.addresses);
  return addresses.length > 0 && addresses.every((ip) => familyOf(ip) === 6);
}

/** Returns the ID of a container's image. */
export function imageIdIn(inspection: unknown): string {
  return z.object({ Image: text }).safeParse(inspection).data?.Image ?? "";
}

/**
 * Marks the published ports that other hosts cannot reach.
 * @param bridgeAddresses is called only if a port is published on a single address
 */
export async function markHostOnly(
  facts: ContainerFacts,
  nodeAddress: string,
  bridgeAddresses: () => Promise<readonly Ip[]>,
): Promise<ContainerFacts> {
  const hasSingle = facts.published.some(({ hostAddress }) => hostAddress !== "" && hostAddress !== "::");
  const bridges = hasSingle ? await bridgeAddresses() : [];
  const isShared = (ip: Ip) => ip !== "::" && !isLoopback(ip) && !isLinkLocal(ip) && !bridges.includes(ip);
  const published = facts.published.map((each) => {
    if (each.hostAddress === "::" && nodeAddress.includes(":")) return { ...each, hostAddress: "" };
    return each.hostAddress === "" || (isIp(each.hostAddress) && isShared(parseIp(each.hostAddress)))
      ? each
      : { ...each, isHostOnly: true as const };
  });
  return { ...facts, published };
}

/** Parses `80`, `80/tcp` or `53/udp`; services do not support other protocols. */
export function portOf(spec: string): readonly Port[] {
  const [, digits = "", protocol = "tcp"] = /^(\d{1,5})(?:\/(tcp|udp))?$/.exec(spec) ?? [];
  const number = Number(digits);
  return number >= 1 && number <= 65_535 ? [{ number, protocol: protocol as Protocol }] : [];
}

function publishedPort(
  port: Port,
  { HostIp, HostPort }: { readonly HostIp: string; readonly HostPort: string },
): PublishedPort[] {
  const hostAddress = HostIp === "0.0.0.0" ? "" : HostIp;
  return portOf(HostPort).map(({ number }) => ({ ...port, hostAddress, hostPort: number }));
}

/** A task's inspection has no aliases. In a stack, the service `STACK_web` also has the alias `web`. */
export function swarmNames(labels: Readonly<Record<string, string>>): string[] {
  const service = labels[swarmLabels.service] ?? "";
  const prefix = `${labels[swarmLabels.stack] ?? ""}_`;
  return service.startsWith(prefix) ? [service, service.slice(prefix.length)] : [service];
}

/** Parses `NAME:ALIAS`. */
function linkOf(link: string): NonNullable<Attachment["links"]> {
  const [name, alias] = link.toLowerCase().split(":");
  return name && alias && alias !== name ? [{ alias, name }] : [];
}

export function environmentOf(variables: readonly string[]): Record<string, string> {
  return Object.fromEntries(
    variables.flatMap((each) => {
      const at = each.indexOf("=");
      return at > 0 ? [[each.slice(0, at), each.slice(at + 1)]] : [];
    }),
  );
}

function isHealth(status: string | undefined): status is Health {
  return status === "starting" || status === "healthy" || status === "unhealthy";
}
