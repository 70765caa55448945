/** A network as the engine reports it: its endpoints and its reserved addresses. */
import * as z from "zod";
import {
  type Cidr,
  cidrFromIp,
  type Ip,
  isIp,
  parseIp,
  parseIpWithPrefix,
} from "../../../base/addr/index.ts";

/** The name under which Swarm knows Heddle's driver (driver/swarm-plugin.ts). Released. */
export const swarmDriverName = "heddle-swarm:latest";

/** Swarm's IDs have 25 characters, and Docker's 64. */
export function isSwarmId(networkId: string): boolean {
  return networkId.length === 25;
}

export interface EngineNetwork {
  readonly id: string;
  readonly name?: string;
  readonly driver: string;
  /** Set for a network whose containers are on a LAN, and cannot reach their own host. */
  readonly lanName?: string;
  readonly ipamDriver: string;
  /** Set for a network of Docker's bridge driver whose interface has a chosen name. */
  readonly bridgeName?: string;
  readonly isDefaultBridge?: true;
  readonly isInternal?: true;
  /** A manager lists all networks of its Swarm, and a worker those in which it has containers. */
  readonly isOfSwarm?: true;
  /** It has no containers, and only holds the settings of networks that name it in `configFrom`. */
  readonly isConfigOnly?: true;
  readonly configFrom?: string;
  readonly subnets?: readonly Cidr[];
  readonly labels?: Readonly<Record<string, string>>;
  /** The values of `-o`. */
  readonly options?: Readonly<Record<string, string>>;
  /** Set for a network that Compose has created: its `-o` and `--ipam-opt` together. */
  readonly composeOptions?: Readonly<Record<string, string>>;
  readonly endpoints: readonly string[];
  /** The id of each endpoint's container. */
  readonly containers?: Readonly<Record<string, string>>;
  /** The name of each endpoint's container. */
  readonly endpointNames?: Readonly<Record<string, string>>;
  /** Addresses of containers, and those reserved by `--aux-address` and `--gateway`. */
  readonly addresses: readonly Ip[];
}

const text = z
  .string()
  .nullish()
  .transform((value) => value ?? "");
const texts = z.record(z.string(), z.string()).nullish().catch(null);
const networkSchema = z.object({
  Id: z.string().min(1),
  Name: text,
  Driver: z.string(),
  Internal: z.boolean().nullish(),
  Scope: text,
  ConfigOnly: z.boolean().nullish(),
  ConfigFrom: z.object({ Network: text }).nullish(),
  Options: texts,
  Labels: texts,
  IPAM: z.object({
    Options: texts,
    Driver: z.string(),
    Config: z
      .array(
        z.object({
          Subnet: text,
          Gateway: text,
          AuxiliaryAddresses: z.record(z.string(), z.string()).nullish(),
        }),
      )
      .nullish(),
  }),
  Containers: z
    .record(
      z.string(),
      z.object({ EndpointID: z.string(), Name: text, IPv4Address: text, IPv6Address: text }),
    )
    .nullish(),
});

/** Parses an inspection, or an entry of the list, which has no endpoints. Undefined if it is not a network. */
export function parseNetwork(inspection: unknown): EngineNetwork | undefined {
  const parsed = networkSchema.safeParse(inspection);
  if (!parsed.success) return undefined;
  const { Id: id, Driver: driver, IPAM, Options, Labels, Containers, ConfigFrom } = parsed.data;
  const members = Object.values(Containers ?? {});
  const aside = (IPAM.Config ?? []).flatMap(({ Gateway, AuxiliaryAddresses }) => [
    Gateway,
    ...Object.values(AuxiliaryAddresses ?? {}),
  ]);
  const own = members.flatMap(({ IPv4Address, IPv6Address }) => [IPv4Address, IPv6Address]);
  const subnets = (IPAM.Config ?? []).flatMap(({ Subnet }) => subnetIn(Subnet));
  const bridgeName = driver === "bridge" ? Options?.["com.docker.network.bridge.name"] : undefined;
  return {
    id,
    ...(parsed.data.Name && { name: parsed.data.Name }),
    ...(members.some(({ Name }) => Name) && {
      endpointNames: Object.fromEntries(members.map(({ EndpointID, Name }) => [EndpointID, Name])),
    }),
    driver,
    ipamDriver: IPAM.Driver,
    ...(bridgeName && { bridgeName }),
    ...(Options?.["com.docker.network.bridge.default_bridge"] === "true" && { isDefaultBridge: true }),
    ...(["macvlan", "ipvlan"].includes(driver) && { lanName: parsed.data.Name }),
    ...(parsed.data.Internal && { isInternal: true }),
    ...(parsed.data.Scope === "swarm" && { isOfSwarm: true }),
    ...(parsed.data.ConfigOnly && { isConfigOnly: true }),
    ...(ConfigFrom?.Network && { configFrom: ConfigFrom.Network }),
    ...(subnets.length > 0 && { subnets }),
    ...(Labels && { labels: Labels }),
    ...(Options && { options: Options }),
    ...(Labels?.["com.docker.compose.network"] && { composeOptions: { ...IPAM.Options, ...Options } }),
    ...(Containers && {
      containers: Object.fromEntries(
        Object.entries(Containers).map(([key, { EndpointID }]) => [EndpointID, key]),
      ),
    }),
    endpoints: members.map(({ EndpointID }) => EndpointID),
    addresses: [...aside, ...own].map(withoutPrefix).filter(isIp).map(parseIp),
  };
}

/** Docker returns the user's text, which may have bits set beyond the prefix. Empty if it is no subnet. */
function subnetIn(text: string): Cidr[] {
  try {
    const { ip, prefix } = parseIpWithPrefix(text);
    return [cidrFromIp(ip, prefix)];
  } catch {
    return [];
  }
}

function withoutPrefix(address: string): string {
  return address.split("/")[0] ?? "";
}
