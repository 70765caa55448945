/**
 * Decides by which address an instance of another datacenter is known here: its `wan` address, else its own, else its
 * IPv6 address. An address that this datacenter also uses is never passed on, because a connection to it would succeed
 * and reach the wrong container. Pure.
 */
import {
  type Cidr,
  cidrContains,
  cidrOverlaps,
  fabricDomains,
  type Ip,
  isInDomain,
  isIp,
  parseIp,
} from "../../../base/addr/index.ts";
import type { NodeRecord, TaggedAddress } from "../../../registry/index.ts";
import type { ExportedInstance } from "../link-protocol.ts";

export interface LocalRanges {
  /** Pools of networks, and ranges of service addresses. */
  readonly pools: readonly Cidr[];
  readonly hostNetworks: readonly Cidr[];
  /** Addresses of the fabric's nodes. */
  readonly nodes: readonly Ip[];
  /** The operator's DNS domains. */
  readonly dnsDomains?: readonly string[] | undefined;
}

export class Border {
  readonly #pools: readonly Cidr[];
  readonly #hostNetworks: readonly Cidr[];
  readonly #nodes: ReadonlySet<Ip>;
  /** Host names in these would resolve to something of this datacenter. */
  readonly #domains: readonly string[];

  /** @param servers of the other datacenter; a host network that contains one is common to both datacenters */
  constructor({ pools, hostNetworks, nodes, dnsDomains }: LocalRanges, servers: readonly Ip[]) {
    const common = hostNetworks.filter((network) => servers.some((ip) => cidrContains(network, ip)));
    this.#pools = pools;
    this.#domains = ["localhost", ...fabricDomains(dnsDomains)];
    this.#hostNetworks = hostNetworks.filter((network) => !common.includes(network));
    this.#nodes = new Set(nodes.filter((ip) => !common.some((network) => cidrContains(network, ip))));
  }

  overlaps(pool: Cidr): boolean {
    return [...this.#pools, ...this.#hostNetworks].some((range) => cidrOverlaps(range, pool));
  }

  /** Returns why the address cannot be used here; undefined if it can. */
  collision(address: string): string | undefined {
    if (!isIp(address)) {
      const name = address.toLowerCase().replace(/\.$/, "");
      return this.#domains.some((domain) => isInDomain(name, domain))
        ? `${address} is a local name`
        : undefined;
    }
    const ip = parseIp(address);
    const pool = this.#pools.find((range) => cidrContains(range, ip));
    if (pool) return `${ip} is in the local pool ${pool}`;
    const network = this.#hostNetworks.find((range) => cidrContains(range, ip));
    if (network) return `${ip} is in the local network ${network}`;
    return this.#nodes.has(ip) ? `${ip} belongs to a local node` : undefined;
  }

  /** Returns the instance as clients here see it, or the reason why it is left out. */
  translate({ node, service, checks }: ExportedInstance): ExportedInstance | string {
    const translated = this.#node(node);
    const { wan, wan_ipv4, wan_ipv6, lan_ipv6 } = service.taggedAddresses;
    const ofNode = translated.address === node.address ? (node.hostName ?? node.address) : translated.address;
    const own = { address: service.address || ofNode, port: service.port };
    const isUsable = (place: TaggedAddress | undefined) => this.#isUsable(place?.address);
    const chosen = [wan, wan_ipv4, wan_ipv6, own, lan_ipv6].find(isUsable);
    if (!chosen) return this.collision(own.address) ?? "it has no address";
    // DNS prefers `lan_…` addresses to the main one, which would undo the translation.
    const keepsLan = chosen === own && (service.address !== "" || translated.address === node.address);
    const tagged = Object.entries(service.taggedAddresses).filter(
      ([tag, place]) => isUsable(place) && (keepsLan || !tag.startsWith("lan")),
    );
    const port = chosen.port || service.port;
    const ports = service.ports?.map((each) => (each.isDefault ? { ...each, port } : each));
    const address = chosen === own ? service.address : chosen.address;
    const taggedAddresses = Object.fromEntries(tagged);
    return {
      node: translated,
      service: { ...service, address, port, ...(ports && { ports }), taggedAddresses },
      checks,
    };
  }

  /** A node without a usable address keeps its own, because Consul's format requires one. */
  #node({ hostName, ...node }: NodeRecord): NodeRecord {
    const usable = Object.entries(node.taggedAddresses).filter(([, address]) => this.#isUsable(address));
    const taggedAddresses = Object.fromEntries(usable);
    const { wan, wan_ipv4, wan_ipv6, lan_ipv6 } = taggedAddresses;
    const address = [wan, wan_ipv4, node.address, wan_ipv6, lan_ipv6].find(
      (each = "") => isIp(each) && this.#isUsable(each),
    );
    const chosen = parseIp(address ?? node.address);
    const keepsName = hostName !== undefined && chosen === node.address && this.#isUsable(hostName);
    return { ...node, address: chosen, ...(keepsName && { hostName }), taggedAddresses };
  }

  #isUsable(address = ""): boolean {
    return address !== "" && this.collision(address) === undefined;
  }
}
