/**
 * The messages between netavark or podman and a network driver. Source: plugin-API.md of netavark 1.x. Keys
 * that Heddle does not use are ignored.
 */
import * as z from "zod";
import { type Ip, parseIp, parseMac } from "../../../base/addr/index.ts";

const parsed = <T>(what: string, parse: (text: string) => T) =>
  z.string().transform((text, context): T => {
    try {
      return parse(text);
    } catch {
      context.addIssue(`${JSON.stringify(text)} is not ${what}`);
      return z.NEVER;
    }
  });

const ip = parsed("an IP address", parseIp);
const port = z.int().min(0).max(65_535);

const flag = z.enum(["true", "false"]);

/** The options of `podman network create -o`. A new network is refused for any other. */
export const podmanOptions = z.looseObject({
  network: z.string().min(1).optional(),
  /** The driver adds it (endpoint/network-mark.ts). */
  network_mark: z.string().optional(),
  mtu: z.coerce.number().int().min(68).max(65_535).optional(),
  isDefaultGateway: flag.optional(),
  /** Same meaning as in podman's own drivers. */
  no_default_route: flag.optional(),
  isolate: z.string().optional(),
  vrf: z.string().optional(),
});

export const podmanNetwork = z.looseObject({
  name: z.string().min(1),
  internal: z.boolean().default(false),
  subnets: z.array(z.unknown()).nullish(),
  routes: z.array(z.unknown()).nullish(),
  network_dns_servers: z.array(z.unknown()).nullish(),
  network_interface: z.string().nullish(),
  ipv6_enabled: z.boolean().nullish(),
  ipam_options: z.looseObject({ driver: z.string().optional() }).nullish(),
  options: podmanOptions.nullish(),
});

export type PodmanNetwork = z.infer<typeof podmanNetwork>;

export const podmanContainer = z.looseObject({
  container_id: z.string().min(1),
  container_name: z.string().optional(),
  network: podmanNetwork,
  network_options: z.looseObject({
    interface_name: z.string().min(1),
    aliases: z.array(z.string()).nullish(),
    static_ips: z.array(ip).nullish(),
    static_mac: z.union([z.literal(""), parsed("a MAC", parseMac)]).nullish(),
    /** Those of `podman run --network NAME:OPTION=VALUE` that podman does not know. */
    options: z.record(z.string(), z.string()).nullish(),
  }),
  port_mappings: z
    .array(
      z.looseObject({
        container_port: port,
        host_port: port,
        host_ip: z.union([z.literal(""), ip]).nullish(),
        protocol: z.string(),
        range: z.int().min(0).default(1),
      }),
    )
    .nullish(),
});

export type PodmanContainer = z.infer<typeof podmanContainer>;

export interface StatusBlock {
  readonly dns_search_domains: readonly string[];
  readonly dns_server_ips: readonly Ip[];
  readonly interfaces: Readonly<
    Record<
      string,
      {
        readonly mac_address: string;
        readonly subnets: readonly { readonly ipnet: string; readonly gateway?: Ip }[];
      }
    >
  >;
}
