/**
 * The receiving node's own check of the machines of tenants, whose root may ignore their agent. Such a machine sends only from
 * its own addresses, and opens connections only to the networks that base/reach allows, and to published ports.
 *
 * WireGuard binds a peer to its addresses by itself. For VXLAN, that takes two steps, because nftables cannot look up a field of
 * the inner packet in a named set:
 * 1. The outer source address requires the machine's MAC address as the source of the inner frame.
 * 2. After the VXLAN device, that MAC address requires one of the machine's IP addresses.
 * The fast path skips the first step only for a pair of addresses that has passed it (fast-path/bpf/tunnels.h).
 *
 * The operator's nodes are not bound to their addresses, because gateways and relays send from those of others.
 *
 * Cost: per packet, at most one look-up in a map and one in a set at each step. Per machine, two chains and two sets.
 * All objects are absent while the fabric has no other machine of a tenant.
 */
import { hash } from "node:crypto";
import { type Cidr, cidrFamily, familyOf, hostCidr } from "../../base/addr/index.ts";
import { machineReaches } from "../../base/reach/index.ts";
import { bridgeOf, type DeviceLink, segmentTunnelOf } from "../backends/index.ts";
import type { NodeDesired, RemoteNode, TenantMachine } from "../desired.ts";
import { hostPrefix, vxlanDevice } from "../entry/ownership.ts";
import { probePorts } from "../path/path-prober.ts";
import { meshProbePort, probeRange } from "../wireguard/index.ts";
import { publishedPorts } from "./isolation.ts";
import { refuse } from "./refusals.ts";
import {
  addressSet,
  branch,
  cidrElement,
  field,
  jumpMap,
  link,
  match,
  type NftObject,
  opensConnection,
  pass,
  plainChain,
  plainJumpMap,
  protocols,
  rule,
  tunnelLinks,
  vniField,
} from "./syntax.ts";

export interface MachineInput
  extends Pick<NodeDesired, "tenantMachines" | "networks" | "serviceRanges" | "floor"> {
  readonly remotes?: readonly Pick<RemoteNode, "name" | "underlay" | "tunnel">[];
  /** The links of the backends. */
  readonly devices?: readonly DeviceLink[];
}

/** Gets the packets whose source is not their machine's. A feature whose probes have other sources lets them pass there. */
export const foreignSourceChain = "foreign_source";

/** Follows the UDP header, the VXLAN header and the destination of the frame. */
const innerSourceMac = { payload: { base: "th", offset: 22 * 8, len: 48 } };
const senderMac = field("ether", "saddr");
const fromVxlan = link("iifname", "==", vxlanDevice);
const fromTunnel = link("iifname", "==", tunnelLinks);
const toNode = match("==", { fib: { result: "type", flags: ["daddr"] } }, "local");
/** The probes of direct paths and of the mesh. They end at the node, and prove nothing without their nonce. */
const probes = [
  [match("==", field("udp", "dport"), probePorts.port), toNode],
  [
    match("==", field("udp", "dport"), meshProbePort),
    match("==", field("ip", "daddr"), cidrElement(probeRange)),
  ],
];

/** Step 1: rules for the outer packets of VXLAN. Frames for a layer-2 network pass only if that is the tenant's. */
export function machineTunnelRules(name: string, input: MachineInput): NftObject[] {
  const { tenantMachines = [], networks, devices = [] } = input;
  if (tenantMachines.length === 0) return [];
  const tunnels = devices.filter((device) => device.kind === "vxlan");
  const segments = Map.groupBy(networks.filter(bridgeOf), ({ tenant }) => tenant);
  const ends = tenantMachines.flatMap((machine) => machine.underlay.map((ip) => ({ ip, machine })));
  const byAddress = [...Map.groupBy(ends, ({ ip }) => ip)];
  const closed = "foreign_frame";
  const allowed = ({ vtepMac, tenant }: TenantMachine) =>
    tunnels.flatMap((tunnel) => {
      const isOnTunnel = match("==", vniField, tunnel.vni);
      if (tunnel.name === vxlanDevice)
        return [[isOnTunnel, match("==", innerSourceMac, Number(`0x${vtepMac.replaceAll(":", "")}`))]];
      return segments.get(tenant)?.some((each) => segmentTunnelOf(each) === tunnel.name)
        ? [[isOnTunnel]]
        : [];
    });
  return [
    plainChain(closed),
    ...tunnels.map(({ vni }) => rule(closed, match("==", vniField, vni), ...refuse("machine-source"))),
    ...byAddress.flatMap(([ip, holders]) => [
      plainChain(nameOf("frames", ip)),
      ...holders
        .flatMap(({ machine }) => allowed(machine))
        .map((each) => rule(nameOf("frames", ip), ...each, pass)),
      rule(nameOf("frames", ip), { goto: { target: closed } }),
    ]),
    ...protocols.flatMap(([family, protocol]) => [
      plainJumpMap(
        `machine_tunnels${family}`,
        `ipv${family}_addr`,
        byAddress.flatMap(([ip]) => (familyOf(ip) === family ? [[ip, nameOf("frames", ip)] as const] : [])),
      ),
      rule(name, { vmap: { key: field(protocol, "saddr"), data: `@machine_tunnels${family}` } }),
    ]),
  ];
}

/** Step 2: rules for all arriving packets. */
export function machineSourceRules(name: string, { tenantMachines = [] }: MachineInput): NftObject[] {
  if (tenantMachines.length === 0) return [];
  const byMac = [...Map.groupBy(tenantMachines, ({ vtepMac }) => vtepMac)];
  return [
    plainChain(foreignSourceChain),
    ...probes.map((each) => rule(foreignSourceChain, ...each, pass)),
    // The kernel answers a probe this way while no agent listens. `machines_input` refuses an error that belongs to no flow.
    rule(foreignSourceChain, match("==", field("icmp", "type"), "destination-unreachable"), toNode, pass),
    rule(foreignSourceChain, ...refuse("machine-source")),
    ...byMac.flatMap(([mac, machines]) => {
      const target = nameOf("machine", mac);
      const prefixes = machines.flatMap((machine) => machine.prefixes);
      return [
        plainChain(target),
        ...protocols.flatMap(([family, ip]) => [
          addressSet(`${target}_${family}`, family, prefixes),
          rule(target, match("==", field(ip, "saddr"), `@${target}_${family}`), pass),
          // The machine has chosen this address itself, so it must not count at the gateway of a route.
          ...machines
            .flatMap(({ hostAddresses }) => hostAddresses.filter((each) => familyOf(each) === family))
            .map((address) =>
              rule(
                target,
                match("==", field(ip, "saddr"), address),
                match("==", field(ip, "daddr"), `@pools${family}`),
                pass,
              ),
            ),
        ]),
        rule(target, { goto: { target: foreignSourceChain } }),
      ];
    }),
    plainJumpMap(
      "machine_sources",
      "ether_addr",
      byMac.map(([mac]) => [mac, nameOf("machine", mac)]),
    ),
    rule(name, fromVxlan, { vmap: { key: senderMac, data: "@machine_sources" } }),
  ];
}

/** Returns the chain `from_machines`, which judges the packets that open a connection. It must precede the next two functions' rules. */
export function machineReachChains(input: MachineInput): NftObject[] {
  const { tenantMachines = [], networks, remotes = [] } = input;
  if (tenantMachines.length === 0) return [];
  const probeAddresses = new Map(
    remotes.map(({ name, tunnel }) => [name, tunnel ? [hostCidr(tunnel.probeAddress)] : []]),
  );
  const name = "from_machines";
  const closed = "beyond_tenant";
  const chainOf = (tenant: string) => nameOf("reach", tenant);
  const tenants = new Set(tenantMachines.map(({ tenant }) => tenant));
  const sourceMap = (
    map: string,
    way: readonly NftObject[],
    of: (machine: TenantMachine) => readonly Cidr[],
  ) =>
    protocols.flatMap(([family, ip]) => [
      jumpMap(
        `${map}${family}`,
        family,
        tenantMachines.flatMap((machine) =>
          of(machine).flatMap((cidr) =>
            cidrFamily(cidr) === family ? [[cidr, chainOf(machine.tenant)] as const] : [],
          ),
        ),
      ),
      rule(name, ...way, { vmap: { key: field(ip, "saddr"), data: `@${map}${family}` } }),
    ]);
  return [
    ...beyondTenantChain(closed, input),
    ...[...tenants].flatMap((tenant) => {
      const target = chainOf(tenant);
      const pools = networks.flatMap((network) => (machineReaches(tenant, network) ? network.pools : []));
      return [
        plainChain(target),
        ...protocols.flatMap(([family, ip]) => [
          addressSet(`${target}_${family}`, family, pools),
          rule(target, match("==", field(ip, "daddr"), `@${target}_${family}`), pass),
        ]),
        rule(target, { goto: { target: closed } }),
      ];
    }),
    plainChain(name),
    ...sourceMap("machine_blocks", [], (machine) => [
      ...machine.prefixes,
      ...(probeAddresses.get(machine.name) ?? []),
    ]),
    // From a tunnel, this source may also be the client of a public address that a node of the operator has forwarded.
    ...sourceMap("machine_hosts", [link("iifname", "!=", tunnelLinks)], ({ hostAddresses }) =>
      hostAddresses.map(hostCidr),
    ),
    plainJumpMap(
      "machine_tenants",
      "ether_addr",
      tenantMachines.map(({ vtepMac, tenant }) => [vtepMac, chainOf(tenant)]),
    ),
    rule(name, fromVxlan, { vmap: { key: senderMac, data: "@machine_tenants" } }),
  ];
}

/** Rules for forwarded packets that open a connection. */
export function machineForwardRules(name: string, { tenantMachines = [] }: MachineInput): NftObject[] {
  if (tenantMachines.length === 0) return [];
  return [rule(name, link("iifname", "!=", `${hostPrefix}*`), { jump: { target: "from_machines" } })];
}

/** Rules for packets to the node. Outside of the tunnels, its firewall decides as for any other machine. */
export function machineInputRules(name: string, { tenantMachines = [], floor }: MachineInput): NftObject[] {
  if (tenantMachines.length === 0) return [];
  const api = floor?.ownApi;
  return branch(name, [fromTunnel, opensConnection], "machines_input", (target) => [
    ...probes.map((each) => rule(target, ...each, pass)),
    ...(api ? [rule(target, match("==", field("tcp", "dport"), api.port), pass)] : []),
    rule(target, { jump: { target: "from_machines" } }),
  ]);
}

/** Gets the connections to other destinations than the tenant's networks and shared ones. */
function beyondTenantChain(name: string, { serviceRanges = [] }: MachineInput): NftObject[] {
  const toPools = protocols.map(([family, ip]) => match("==", field(ip, "daddr"), `@pools${family}`));
  return [
    plainChain(name),
    // A tunnel would also lead to the ports on the private addresses of another site.
    ...[toNode, ...toPools].map((each) => rule(name, fromTunnel, each, ...refuse("machine"))),
    ...publishedPorts(name, serviceRanges, pass),
    ...toPools.map((each) => rule(name, each, ...refuse("machine"))),
  ];
}

/** A packet that meets a change of the table finds the old rules by the new map, so a name keeps its meaning. */
function nameOf(kind: string, owner: string): string {
  return `${kind}_${hash("sha256", owner).slice(0, 12)}`;
}
