/**
 * The operator's floor: what the containers and peers of a tenant reach, whatever their policies say. isolation.ts calls these
 * rules after it has accepted the traffic within a network, and to the published ports of the same tenant.
 *
 * The client's node decides, because other nodes see only a masqueraded source. It refuses every address of the fabric's
 * machines, apart from their HTTPS API. It translates a tenant's published port on another node itself, straight to the
 * container. So an outdated list of ports can lead a client only to a container that the rules judge, and never to the next
 * owner of the port.
 *
 * Cost: one element per pool, and no rule per tenant. All objects are absent without a tenant's network.
 */
import { hash } from "node:crypto";
import { familyOf, hostCidr } from "../../base/addr/index.ts";
import type { NodeDesired } from "../desired.ts";
import { flushGuard, hostPrefix } from "../entry/ownership.ts";
import { refuse } from "./refusals.ts";
import { type SiteInput, siteRules } from "./site-ranges.ts";
import {
  addMark,
  addressSet,
  branch,
  chain,
  dialled,
  field,
  isTranslated,
  jumpMap,
  link,
  match,
  type NftObject,
  opensConnection,
  pass,
  plainChain,
  plainSet,
  protocols,
  rule,
} from "./syntax.ts";

export type FloorInput = Pick<NodeDesired, "networks" | "serviceRanges" | "publicRanges" | "floor"> &
  SiteInput;

/** Hook priority by name in nft(8): dstnat. */
const dstnatPriority = -100;

export function hasTenants({ networks }: Pick<NodeDesired, "networks">): boolean {
  return networks.some(({ tenant }) => tenant !== undefined);
}

/** The sets that the other functions use. */
export function floorSets(input: FloorInput): NftObject[] {
  if (!hasTenants(input)) return [];
  const { networks, serviceRanges = [], publicRanges = [], floor } = input;
  const { machines = [], apis = [] } = floor ?? {};
  const pools = networks.flatMap(({ tenant, pools: own }) => (tenant === undefined ? [] : own));
  return protocols.flatMap(([family]) => [
    addressSet(`tenants${family}`, family, pools),
    addressSet(`balanced${family}`, family, [...serviceRanges, ...publicRanges]),
    // A public address that this node has not translated leads to the node that serves it.
    addressSet(`machines${family}`, family, [...machines.map(hostCidr), ...publicRanges]),
    plainSet(
      `machine_apis${family}`,
      [`ipv${family}_addr`, "inet_service"],
      apis.filter(({ ip }) => familyOf(ip) === family).map(({ ip, port }) => ({ concat: [ip, port] })),
    ),
  ]);
}

/** Marks the packets that the rules of plan/flush-guard.ts would take from this table, or removes the mark after routing. */
export function flushGuardRules(name: string, input: FloorInput, isRouted = false): NftObject[] {
  if (!hasTenants(input)) return [];
  const mark = { meta: { key: "mark" } };
  const cleared = { mangle: { key: mark, value: { "&": [mark, ~flushGuard.mark >>> 0] } } };
  return protocols.map(([family, ip]) =>
    rule(
      name,
      opensConnection,
      link("iifname", "==", `${hostPrefix}*`),
      match("==", field(ip, "daddr"), `@tenants${family}`),
      isRouted ? cleared : addMark(flushGuard.mark),
    ),
  );
}

/** Rules for forwarded packets of containers that open a connection. */
export function floorForwardRules(name: string, input: FloorInput): NftObject[] {
  if (!hasTenants(input)) return [];
  return protocols.flatMap(([family, ip]) => {
    const to = (set: string) => match("==", field(ip, "daddr"), `@${set}${family}`);
    const endpoint = { concat: [field(ip, "daddr"), field("tcp", "dport")] };
    const fromTenant = match("==", field(ip, "saddr"), `@tenants${family}`);
    return branch(name, [fromTenant], `tenant_floor${family}`, (target) => [
      // A published port of others gets the same refusal as a closed one, so that it stays unknown.
      rule(target, isTranslated, match("!=", dialled(ip), `@balanced${family}`), ...refuse("tenant-node")),
      rule(target, to("tenants"), ...refuse("tenant")),
      rule(target, match("==", endpoint, `@machine_apis${family}`), pass),
      rule(target, to("machines"), ...refuse("tenant-node")),
      ...siteRules(target, family, input),
    ]);
  });
}

/** Rules for packets of containers that open a connection to their node, and are neither DNS nor ICMP to the gateway. */
export function floorInputRules(name: string, input: FloorInput): NftObject[] {
  if (!hasTenants(input)) return [];
  const api = input.floor?.ownApi;
  return protocols.flatMap(([family, ip]) => {
    const fromTenant = match("==", field(ip, "saddr"), `@tenants${family}`);
    const isServed = api !== undefined && (api.ip === undefined || familyOf(api.ip) === family);
    const at = api?.ip === undefined ? [] : [match("==", field(ip, "daddr"), api.ip)];
    return [
      ...(isServed
        ? [rule(name, fromTenant, ...at, match("==", field("tcp", "dport"), api.port), pass)]
        : []),
      rule(name, fromTenant, ...refuse("tenant-node")),
    ];
  });
}

/** Translates the tenants' published ports on other nodes: a map from address to node, and per node a chain with its ports. */
export function remotePortChains(input: FloorInput): NftObject[] {
  const nodes = input.floor?.remotePorts ?? [];
  if (nodes.length === 0 || !hasTenants(input)) return [];
  const name = "publish_remote";
  const ofFamilies = protocols.flatMap(([family, ip]) => {
    const targets = nodes.map(({ node, addresses, ports }) => ({
      target: `remote${family}_${hash("sha256", node).slice(0, 12)}`,
      addresses: addresses.filter((address) => familyOf(address) === family),
      ports: ports.filter((port) => familyOf(port.ip) === family),
    }));
    return [
      ...targets.flatMap(({ target, ports }) => [
        plainChain(target),
        ...ports.map(({ protocol, hostIp, hostPort, ip: addr, port }) =>
          rule(
            target,
            ...(hostIp ? [match("==", field(ip, "daddr"), hostIp)] : []),
            match("==", field(protocol, "dport"), hostPort),
            { dnat: { family: ip, addr, port } },
          ),
        ),
      ]),
      jumpMap(
        `remote_nodes${family}`,
        family,
        targets.flatMap(({ target, addresses }) =>
          addresses.map((each) => [hostCidr(each), target] as const),
        ),
      ),
      rule(
        name,
        link("iifname", "==", `${hostPrefix}*`),
        match("==", field(ip, "saddr"), `@tenants${family}`),
        {
          vmap: { key: field(ip, "daddr"), data: `@remote_nodes${family}` },
        },
      ),
    ];
  });
  return [chain(name, "nat", "prerouting", dstnatPriority), ...ofFamilies];
}
