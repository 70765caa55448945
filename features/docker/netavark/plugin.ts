/**
 * The calls of podman's netavark backend, on top of the endpoint service. `create` binds a podman network to
 * one of the fabric, `setup` and `teardown` attach and detach a container's interface, `info` returns versions.
 * An error is a JSON object with one sentence.
 *
 * podman's own address management (`ipam_options`) and DNS server are disabled for these networks; Heddle
 * provides both. A container's labels are read before its interface exists, so its policies apply to the first packet.
 */

import type * as z from "zod";
import { cidrFamily, familyOf } from "../../../base/addr/index.ts";
import { isDefect, reportDefect } from "../../../base/defects/index.ts";
import { FabricError, messageOf } from "../../../base/errors/index.ts";
import { shellWord } from "../../../base/text/index.ts";
import { type AttachedEndpoint, prefixOf } from "../../../overlay/index.ts";
import type {
  AttachRequest,
  CniAnswer,
  EndpointForm,
  EndpointService,
  NetworkDirectory,
  NetworkView,
  PodmanSettings,
  PortRequest,
} from "../../../plugins/index.ts";
import { isLeftOver, leftOverRefusal, markOf, searchDomains } from "../../../plugins/index.ts";
import { bridgeOptionsIn, defaultHostIp, unfollowedOptions } from "../driver/bridge-options.ts";
import { installedPodman, type Podman, readSettings, withLabels } from "./container-settings.ts";
import {
  type PodmanContainer,
  type PodmanNetwork,
  podmanContainer,
  podmanNetwork,
  podmanOptions,
  type StatusBlock,
} from "./messages.ts";

/** Version of the protocol. */
const apiVersion = "1.0.0";
/** Maximum number of published ports per range. */
const rangeMax = 1024;

export interface NetavarkPluginOptions {
  readonly endpoints: Pick<EndpointService, "attach" | "detach">;
  readonly networks: NetworkDirectory;
  /** Heddle's own version. */
  readonly version: string;
  /** True until the upgrade is finished: the previous release gave Heddle's name server to a container with `--dns`. */
  readonly ignoresOwnDns?: boolean;
  /** Default: the program in PATH. */
  readonly podman?: Podman;
}

export class NetavarkPlugin {
  readonly #options: NetavarkPluginOptions;

  constructor(options: NetavarkPluginOptions) {
    this.#options = options;
  }

  /** `request`: the arguments, each terminated by NUL, one more NUL, then standard input. Never throws. */
  async answer(request: Uint8Array): Promise<CniAnswer> {
    try {
      const result = await this.#run(Buffer.from(request).toString());
      return { status: 0, stdout: result === undefined ? "" : `${JSON.stringify(result)}\n` };
    } catch (error) {
      if (isDefect(error)) reportDefect("answer a call of netavark", error);
      return errorAnswer(messageOf(error));
    }
  }

  async #run(request: string): Promise<object | undefined> {
    const end = request.indexOf("\0\0");
    const [command = "", netns = ""] = request.slice(0, Math.max(end, 0)).split("\0");
    const input = request.slice(end + 2);
    switch (command) {
      case "info":
        return infoOf(this.#options.version);
      case "create":
        return this.#create(read(podmanNetwork, input));
      case "setup":
        return this.#setup(netns, read(podmanContainer, input));
      case "teardown":
        return this.#teardown(read(podmanContainer, input));
      default:
        throw invalid(`command ${JSON.stringify(command)} is unknown; use create, setup, teardown or info`);
    }
  }

  #create(network: PodmanNetwork): object {
    if ((network.subnets ?? []).length > 0)
      throw invalid(
        "addresses come from Heddle's network; omit --subnet, and set the network with -o network=NAME",
      );
    if ((network.routes ?? []).length > 0)
      throw invalid(
        "containers reach all destinations through their node; omit --route, and add the route there",
      );
    if ((network.network_dns_servers ?? []).length > 0)
      throw invalid("Heddle's DNS resolves names; omit --dns, and set the agent's --upstream or --forward");
    const name = fabricNetwork(network);
    const view = this.#options.networks.network(name);
    if (!view) {
      throw new FabricError(
        "IPAM_NETWORK_NOT_FOUND",
        `create podman network "${network.name}": Heddle has no network "${name}"; create it with \`heddle network create\`, or set another with -o network=NAME`,
      );
    }
    this.#assertRestricted(network);
    assertFollowed(network, view);
    return {
      ...network,
      options: { ...network.options, network: name, network_mark: markOf(view) },
      subnets: [],
      dns_enabled: false,
      ipam_options: { driver: "none" },
    };
  }

  /** Isolation belongs to the fabric's network, so that must provide what the options of podman's bridge driver ask for. */
  #assertRestricted(network: PodmanNetwork): void {
    const name = fabricNetwork(network);
    const view = this.#options.networks.network(name);
    if (!view) return;
    const { isolate = "false", vrf } = network.options ?? {};
    const refusal = (option: string, flag: string) =>
      invalid(
        `Heddle's network "${name}" does not provide ${option}; use a network with ${flag}, or create podman's network without that option`,
      );
    if (vrf) throw invalid("Heddle cannot put containers into a VRF; omit -o vrf");
    // podman's bridge driver refuses these options of Docker too.
    const ofDocker = bridgeOptionsIn(network.options ?? {});
    const [unfollowed] = unfollowedOptions(ofDocker, view);
    if (unfollowed)
      throw invalid(`Heddle cannot follow ${unfollowed.option}; create podman's network without that option`);
    if (defaultHostIp(ofDocker))
      throw invalid("host_binding_ipv4 works only with Docker; omit it, and name the address in each -p");
    if (network.internal && view.policy !== "internal") throw refusal("--internal", "--policy internal");
    if (isolate !== "false" && view.policy === "open") throw refusal("-o isolate", "--policy isolated");
    if (isolate !== "false" && !view.separate) throw refusal("-o isolate", "--separate");
  }

  async #setup(netns: string, container: PodmanContainer): Promise<StatusBlock> {
    const { container_id: containerId, network, network_options: requested } = container;
    const { mtu, network_mark: mark } = network.options ?? {};
    if (isLeftOver(mark, this.#options.networks.network(fabricNetwork(network))))
      throw leftOverRefusal("podman", network.name, fabricNetwork(network));
    this.#assertRestricted(network);
    const ports = network.internal ? [] : portRequests(container);
    const defaultRoute = defaultRouteOf(network);
    const form: EndpointForm = {
      kind: "interface",
      netns,
      ...(requested.static_mac && { mac: requested.static_mac }),
      ...(mtu !== undefined && { mtu }),
      ...(defaultRoute && { defaultRoute }),
      ...(ports.length > 0 && { ports }),
    };
    const request: AttachRequest = {
      containerId,
      ifname: requested.interface_name,
      network: fabricNetwork(network),
      origin: { plugin: "podman", name: network.name },
      addresses: requested.static_ips ?? [],
      labels: labelsOf(container),
      podman: await this.#settingsOf(container),
      ...(requested.aliases && { aliases: requested.aliases }),
      form,
    };
    const { link } = await this.#options.endpoints.attach(request);
    return statusOf(request, link, !this.#options.ignoresOwnDns && request.podman?.ownDns !== undefined);
  }

  /** Options of the network win over labels, and stand in for them if podman reports none. */
  async #settingsOf(container: PodmanContainer): Promise<PodmanSettings> {
    const { container_id: id, container_name: name = "", network_options: requested } = container;
    const { podman = installedPodman } = this.#options;
    const settings = await readSettings(podman, { id, name, aliases: requested.aliases ?? [] });
    if (!settings.labels && Object.keys(requested.options ?? {}).length === 0) return settings;
    return withLabels(settings, labelsOf(container));
  }

  async #teardown({
    container_id: containerId,
    network_options: requested,
  }: PodmanContainer): Promise<undefined> {
    await this.#options.endpoints.detach({ containerId, ifname: requested.interface_name });
  }
}

export function infoOf(version: string): object {
  return { version, api_version: apiVersion };
}

export function errorAnswer(error: string): CniAnswer {
  return { status: 1, stdout: `${JSON.stringify({ error })}\n` };
}

/** Only a new network is refused for these, so that the containers of an existing one still start. */
function assertFollowed(network: PodmanNetwork, { pools }: NetworkView): void {
  const name = fabricNetwork(network);
  const known = Object.keys(podmanOptions.shape);
  const unknown = Object.keys(network.options ?? {}).find((key) => !known.includes(key));
  if (unknown !== undefined) throw invalid(`-o ${JSON.stringify(unknown)} has no effect in Heddle; omit it`);
  if ((network.options?.isolate ?? "false") !== "false" && network.name !== name)
    throw invalid(
      `-o isolate cannot keep this network apart from the rest of Heddle's network "${name}"; omit it, or create a Heddle network "${network.name}"`,
    );
  if (network.network_interface) throw invalid("Heddle creates no bridge; omit --interface-name");
  if (!["", "none", "host-local"].includes(network.ipam_options?.driver ?? ""))
    throw invalid("addresses come from Heddle's network; omit --ipam-driver");
  if (network.ipv6_enabled && pools.every(({ cidr }) => cidrFamily(cidr) === 4))
    throw invalid(
      `Heddle's network "${name}" has no IPv6; omit --ipv6, or run \`heddle network update ${shellWord(name)} --ipv6\``,
    );
}

/** Name of the fabric's network: from an option, else the name of podman's network. */
function fabricNetwork({ name, options }: PodmanNetwork): string {
  return options?.network ?? name;
}

function defaultRouteOf({ internal, options }: PodmanNetwork): "always" | "never" | undefined {
  if (internal || options?.no_default_route === "true" || options?.isDefaultGateway === "false")
    return "never";
  return options?.isDefaultGateway === "true" ? "always" : undefined;
}

/** The labels that netavark passes. podman's CNI backend passes the container's name under the same key. */
function labelsOf({
  container_name: name,
  network_options: { options },
}: PodmanContainer): Readonly<Record<string, string>> {
  return { ...(name !== undefined && { K8S_POD_NAME: name }), ...options };
}

/** @throws CNI_CONFIG_INVALID for a protocol without ports and a range that is too long */
function portRequests({ port_mappings: mappings }: PodmanContainer): readonly PortRequest[] {
  return (mappings ?? []).flatMap(({ container_port, host_port, host_ip, protocol, range }) => {
    if (range > rangeMax)
      throw invalid(`a range of ${range} published ports is too long; use ${rangeMax} or fewer`);
    return protocol.split(",").flatMap((name) => {
      const known = (["tcp", "udp", "sctp"] as const).find((each) => each === name);
      if (!known)
        throw invalid(`protocol ${JSON.stringify(name)} of a published port is not tcp, udp or sctp`);
      return Array.from({ length: Math.max(1, range) }, (_, i) => ({
        protocol: known,
        ...(host_ip && { hostIp: host_ip }),
        hostPort: host_port + i,
        port: container_port + i,
      }));
    });
  });
}

function statusOf(
  { ifname, network, podman }: AttachRequest,
  link: AttachedEndpoint | undefined,
  usesOwnDns: boolean,
): StatusBlock {
  const { addresses = [], gateways = [], mac = "" } = link ?? {};
  const subnets = addresses.map((ip) => {
    const gateway = gateways.find((each) => familyOf(each) === familyOf(ip));
    return { ipnet: `${ip}/${prefixOf(ip, link ?? {})}`, ...(gateway && { gateway }) };
  });
  // podman lists the servers in no fixed order, and only aardvark-dns can then resolve the names of both networks. Its queries
  // come from the host, so a container's name needs the network's domain.
  const isForwarded = podman?.aardvark?.upstream === "heddle";
  return {
    dns_search_domains: isForwarded ? searchDomains(network) : [],
    // podman writes the servers of `--dns` only if no network names one.
    dns_server_ips: isForwarded || usesOwnDns ? [] : gateways.slice(0, 1),
    interfaces: { [ifname]: { mac_address: mac, subnets } },
  };
}

function read<T>(schema: z.ZodType<T>, input: string): T {
  let value: unknown;
  try {
    value = JSON.parse(input);
  } catch (cause) {
    throw new FabricError("CNI_UNDECODABLE", "read podman's call: standard input is not JSON", { cause });
  }
  const result = schema.safeParse(value);
  if (result.success) return result.data;
  const problems = result.error.issues.map(({ path, message }) => `${path.join(".") || "it"}: ${message}`);
  throw invalid(problems.join("; "));
}

function invalid(why: string): FabricError {
  return new FabricError("CNI_CONFIG_INVALID", `read podman's call: ${why}`);
}
