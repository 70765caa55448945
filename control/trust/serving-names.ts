/**
 * The names and addresses in an HTTPS certificate: the names that Consul clients expect, and the node's addresses. The
 * authority takes them from the catalog's record of the requesting node, never from its request.
 */
import { fabricDomains, type Ip, isHostLabel, isNodeHostName } from "../../base/addr/index.ts";

/** Subject alternative names; the first one is also the subject. */
export interface ServingNames {
  readonly names: readonly string[];
  readonly addresses: readonly Ip[];
}

const loopback = ["127.0.0.1", "::1"] as readonly string[] as readonly Ip[];
/** Containers reach their own node at their gateway. Like loopback, that address never leads to another machine. */
export const ownNodeAddress = "169.254.1.1" as Ip;

/** Returns the names of a node's agent as in DNS, and its addresses from the catalog. */
export function namesOfNode(
  node: string,
  datacenter: string,
  addresses: readonly Ip[],
  dnsDomains?: readonly string[],
): ServingNames {
  const domains = fabricDomains(dnsDomains);
  const name = node.toLowerCase();
  const ofNode = isNodeHostName(name)
    ? [
        // A node chooses its name, and one with dots could be that of a server or of any other site.
        ...(isHostLabel(name) ? [name] : []),
        ...domains.flatMap((domain) => [`${name}.node.${domain}`, `${name}.node.${datacenter}.${domain}`]),
      ]
    : [];
  return { names: [...ofNode, "localhost"], addresses: [...loopback, ownNodeAddress, ...addresses] };
}

/**
 * Returns the names of a server: `server.DC.consul`, as in Consul's certificates, and those that the operator
 * configured.
 */
export function namesOfServer(
  datacenter: string,
  names: readonly string[],
  addresses: readonly Ip[],
  dnsDomains?: readonly string[],
): ServingNames {
  const ofServers = fabricDomains(dnsDomains).map((domain) => `server.${datacenter}.${domain}`);
  return { names: [...ofServers, "localhost", ...names], addresses: [...loopback, ...addresses] };
}

export function joinNames(one: ServingNames, other: ServingNames): ServingNames {
  return {
    names: [...new Set([...one.names, ...other.names])],
    addresses: [...new Set([...one.addresses, ...other.addresses])],
  };
}
