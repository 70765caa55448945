/**
 * Decides where the cache serves, from lists of what it is known to reproduce. Pure.
 *
 * The candidates are the host ends of routed containers, the VXLAN device, and the host's Ethernet links with an address.
 * Bridges and tunnels of other software, layer-2 networks and WireGuard are none. No flow through a candidate with anything
 * unknown is offered. Such a link gets neither program, unless it is a container's: there the programs go on following the
 * connections that were cached before (bpf/connections.h).
 *
 * A cached packet passes everything below its links, such as the ports of a bond, and the queue of its outgoing link. It
 * skips the tc filters and netfilter hooks of both links, and over IPv4 the whole VXLAN device.
 */
import { familyOf, type Ip } from "../../../base/addr/index.ts";
import { type Link, type LinkWiring, type Qdisc, scopeUniverse } from "../../../kernel/index.ts";
import type { Tables } from "../../../overlay/index.ts";
import { isDevice, isHostEnd, isOurs, vxlanDevice } from "../../../overlay/index.ts";
import type { OfferedLinks } from "./table.ts";

/** `device` is a network card. The comparison test has a case for each entry of these lists. */
export const knownLinkKinds: readonly string[] = ["device", "veth", "bond", "vlan", "macvlan", "bridge"];
export const knownQdiscs: readonly string[] = [
  "noqueue",
  "pfifo_fast",
  "pfifo",
  "bfifo",
  "mq",
  "prio",
  "sfq",
  "fq",
  "fq_codel",
  "tbf",
  "htb",
  "cake",
  "netem",
];

/** Other classifiers may read a packet's route or its conntrack entry, which a cached packet lacks. */
const knownClassifiers: readonly string[] = ["u32"];
const withoutFilters: readonly string[] = ["noqueue", "pfifo_fast", "mq", "fq", "tbf"];

/** Something that the cache does not know, and the packets that therefore take the normal path. */
export interface Unknown {
  /** For example `the qdisc clsact on eth0`. */
  readonly what: string;
  /** `tunnel`: the outer packets of VXLAN. */
  readonly reach:
    | { readonly kind: "host" | "tunnel" }
    | { readonly kind: "links"; readonly names: readonly string[] };
  /** Only for a rule of a firewall. */
  readonly name?: string;
}

export interface Tunnel {
  readonly linkIndex: number;
  readonly vni: number;
  readonly port: number;
  /** The IPv4 address whose VXLAN packets the cache wraps and unwraps itself. If absent, they pass the device. */
  readonly unwrapsAt?: Ip;
}

export interface Placement {
  /** The indexes of the links that get both programs. */
  readonly served: ReadonlySet<number>;
  readonly offered: OfferedLinks;
  readonly tunnel: Tunnel | undefined;
  /** The names of the host's own links among the served ones. */
  readonly uplinks: readonly string[];
  readonly containers: number;
  /** The names of the links that a qdisc keeps out. */
  readonly shaped: readonly string[];
  /** Only those that concern a candidate. */
  readonly unknowns: readonly Unknown[];
}

export interface PlacementInput extends Tables {
  readonly qdiscs: readonly Qdisc[];
  /** The node's underlay addresses. */
  readonly underlay: readonly Ip[];
  readonly unknownRules: readonly Unknown[];
  /** Returns true if netfilter sees the frames of all bridges, and so may translate a packet before the programs get it. */
  areBridgesFiltered(): boolean;
  classifiersOf(qdisc: Qdisc): readonly string[];
  wiringOf(link: Link): LinkWiring | undefined;
  /** Returns true if the link has a tcx or XDP program of other software. */
  hasOtherPrograms(link: Link): boolean;
}

export function planPlacement(input: PlacementInput): Placement {
  const { links, unknownRules } = input;
  const containers = links.filter((link) => isHostEnd(link) && link.masterIndex === undefined);
  const uplinks = uplinksOf(input);
  const device = links.find((link) => link.name === vxlanDevice && isDevice(link));
  const others = device ? [...uplinks, device] : uplinks;
  const candidates = [...containers, ...others];

  const ofQdiscs = unknownQdiscs(candidates, input);
  const ofLinks = [
    ...ofQdiscs,
    ...uplinks.flatMap((link) => onLink(link, unknownBelow(link, input))),
    ...unknownRules.flatMap((rule) => narrowed(rule, candidates)),
  ];
  const refused = new Set(ofLinks.flatMap(namesOf));
  const isServed = ({ name }: Link) => !refused.has(name);
  const served = new Set(indexesOf([...containers, ...others.filter(isServed)]));

  const tunnel = device && isServed(device) ? tunnelOf(device) : undefined;
  const local = device && tunnel ? unwrappable(device, served, input) : undefined;
  const ofTunnel = device && local ? unknownAroundTunnel(device, uplinks, served, input) : [];
  return {
    served,
    offered: {
      others: others.filter(isServed).map(({ name }) => name),
      exceptedContainers: containers.filter((link) => !isServed(link)).map(({ name }) => name),
    },
    tunnel: tunnel && local && ofTunnel.length === 0 ? { ...tunnel, unwrapsAt: local } : tunnel,
    uplinks: uplinks.filter(isServed).map(({ name }) => name),
    containers: containers.filter(isServed).length,
    shaped: [...new Set(ofQdiscs.flatMap(namesOf))],
    unknowns: [...unknownRules.filter(({ reach }) => reach.kind === "host"), ...ofLinks, ...ofTunnel],
  };
}

function uplinksOf({ links, addresses, underlay }: PlacementInput): Link[] {
  const holders = (chosen: typeof addresses) => new Set(chosen.map(({ linkIndex }) => linkIndex));
  const addressed = holders(addresses.filter(({ scope }) => scope === scopeUniverse));
  const ofUnderlay = holders(addresses.filter(({ ip }) => underlay.includes(ip)));
  const isInternal = (link: Link) => ["bridge", "vxlan"].includes(kindOf(link));
  return links.filter(
    (link) =>
      link.mac !== undefined &&
      link.name !== "lo" &&
      kindOf(link) !== "dummy" &&
      !isOurs(link) &&
      link.masterIndex === undefined &&
      (isInternal(link) ? ofUnderlay : addressed).has(link.index),
  );
}

/** Lists the links with one kind of qdisc together, because the `bandwidth` plugin gives each container one. */
function unknownQdiscs(candidates: readonly Link[], { qdiscs, classifiersOf }: PlacementInput): Unknown[] {
  const nameOf = new Map(candidates.map(({ index, name }) => [index, name]));
  const unknownOf = (qdisc: Qdisc) => {
    if (!knownQdiscs.includes(qdisc.kind)) return [`the qdisc ${qdisc.kind}`];
    const kinds = withoutFilters.includes(qdisc.kind) ? [] : classifiersOf(qdisc);
    return kinds.filter((kind) => !knownClassifiers.includes(kind)).map((kind) => `the tc filter ${kind}`);
  };
  const found = qdiscs.flatMap((qdisc) => {
    const name = nameOf.get(qdisc.linkIndex);
    return name === undefined ? [] : unknownOf(qdisc).map((what) => ({ what, name }));
  });
  return [...Map.groupBy(found, ({ what }) => what)].map(([what, all]) => ({
    what,
    reach: { kind: "links", names: [...new Set(all.map(({ name }) => name))] },
  }));
}

/** Examines the link and those below it. Linux allows no loop among them. */
function unknownBelow(link: Link, input: PlacementInput): string | undefined {
  const kind = kindOf(link);
  const { lowerIndex, callsNetfilter = false } = input.wiringOf(link) ?? {};
  // nft has no way to quote these characters.
  if (/["*\\]/.test(link.name)) return `the name ${link.name}`;
  if (!knownLinkKinds.includes(kind)) return `the ${kind} link ${link.name}`;
  if (kind === "bridge" && (callsNetfilter || input.areBridgesFiltered()))
    return `netfilter on the bridge ${link.name}`;
  const isStacked = kind === "vlan" || kind === "macvlan";
  const lower = isStacked ? input.links.find(({ index }) => index === lowerIndex) : undefined;
  return lower && unknownBelow(lower, input);
}

function onLink({ name }: Link, what: string | undefined): Unknown[] {
  return what === undefined ? [] : [{ what, reach: { kind: "links", names: [name] } }];
}

/** Returns a rule on links with the names of the candidates among them. A name may end in a wildcard. */
function narrowed(rule: Unknown, candidates: readonly Link[]): Unknown[] {
  const matches = (name: string) =>
    namesOf(rule).some((each) => (each.endsWith("*") ? name.startsWith(each.slice(0, -1)) : name === each));
  const names = candidates.map(({ name }) => name).filter(matches);
  return names.length > 0 ? [{ ...rule, reach: { kind: "links", names } }] : [];
}

function tunnelOf({ index, detail }: Link): Tunnel | undefined {
  return detail.kind === "vxlan" ? { linkIndex: index, vni: detail.vni, port: detail.port } : undefined;
}

/** Returns the device's IPv4 address if its packets arrive on a served link. */
function unwrappable(
  { detail }: Link,
  served: ReadonlySet<number>,
  { links, addresses }: Tables,
): Ip | undefined {
  const local = detail.kind === "vxlan" ? detail.local : undefined;
  const holder = links.find(({ index }) => index === addresses.find(({ ip }) => ip === local)?.linkIndex);
  // Packets for an address on loopback arrive on any uplink.
  const isSeen = holder && (served.has(holder.index) || holder.name === "lo");
  return local && familyOf(local) === 4 && isSeen ? local : undefined;
}

/** Returns what packets would miss if they skipped the VXLAN device. */
function unknownAroundTunnel(
  device: Link,
  uplinks: readonly Link[],
  served: ReadonlySet<number>,
  input: PlacementInput,
): Unknown[] {
  const queues = input.qdiscs.filter(
    ({ linkIndex, kind }) => linkIndex === device.index && kind !== "noqueue",
  );
  // An outer packet that leaves by such a link reaches the served one below it, unless it has a VLAN's tag by then.
  const above = uplinks.filter(
    (link) =>
      !served.has(link.index) && kindOf(link) !== "vlan" && served.has(input.wiringOf(link)?.lowerIndex ?? 0),
  );
  const things = [
    ...queues.slice(0, 1).map(({ kind }) => `the qdisc ${kind} on ${device.name}`),
    ...(input.hasOtherPrograms(device) ? [`a BPF program on ${device.name}`] : []),
    ...above.map(({ name }) => `the way through ${name}`),
  ];
  return [
    ...things.map((what): Unknown => ({ what, reach: { kind: "tunnel" } })),
    ...input.unknownRules.filter(({ reach }) => reach.kind === "tunnel"),
  ];
}

function kindOf({ detail }: Link): string {
  return detail.kind === "other" ? detail.type : detail.kind;
}

function namesOf({ reach }: Unknown): readonly string[] {
  return reach.kind === "links" ? reach.names : [];
}

function indexesOf(links: readonly Link[]): number[] {
  return links.map(({ index }) => index);
}
