/**
 * The rules that a node's routing adds to the table `inet heddle`. Pure. They change in the same transaction as the rules that
 * they make exceptions from.
 *
 * - `routes_arrival` judges packets from the tunnels before destination NAT, so that it covers the gateway's own addresses too.
 *   The gateway trusts no client's node: it checks the network, its denied ranges and the floor of tenants again.
 * - `routes_forward` lets an admitted packet leave only into a tunnel, or on a gateway only masqueraded.
 * - `routes_nat` precedes all other source NAT, Docker's included.
 * - `routes_marks` and `routes_output` set the mark of kernel-entries.ts.
 * - A flow that begins on the node's own way gets `ownWayMark`, so that it keeps that way when the route admits its client later.
 *
 * Cost: two more base chains that every packet of a tunnel meets, and about five set lookups per forwarded packet.
 */
import { hash } from "node:crypto";
import { type Cidr, cidrFamily, type Family, type Ip } from "../../../base/addr/index.ts";
import {
  foreignSourceChain,
  hostPrefix,
  type NftObject,
  nftSyntax,
  probePorts,
  refuse,
  vxlanDevice,
  wireguardPrefix,
} from "../../../overlay/index.ts";
import { routeLimits } from "../limits.ts";
import { transitRanges } from "../transit-addresses.ts";
import {
  blockedOffset,
  gatewayLogGroup,
  gatewayProbePorts,
  inUseOffset,
  ownWayMark,
  probeSequence,
  probeWindows,
  promptSequences,
  replyMark,
} from "./marks.ts";
import type { NodeRoute, Routing } from "./routing.ts";

const { addMark, addressSet, branch, chain, cidrElement, dialled, drop, field, link, match } = nftSyntax;
const { opensConnection, pass, place, plainChain, protocols, rule, tunnelLinks } = nftSyntax;

export const arrivalChain = "routes_arrival";
/** Between conntrack and destination NAT, after destination NAT, and before source NAT. */
const priorities = { arrival: -150, output: -90, leaving: 80, nat: 90 } as const;
/** NFS and rsh take a lower port for the word of root. */
const unprivilegedPorts = { range: [1024, 65_535] };

const fromTunnel = link("iifname", "==", tunnelLinks);
const notFromTunnel = link("iifname", "!=", tunnelLinks);
const fromVxlan = link("iifname", "==", vxlanDevice);
const fromContainer = link("iifname", "==", `${hostPrefix}*`);
const toTunnel = link("oifname", "==", tunnelLinks);
const notToTunnel = link("oifname", "!=", tunnelLinks);
const wireguard = `${wireguardPrefix}*`;
const isReply = match("==", { ct: { key: "direction" } }, "reply");
const isOriginal = match("==", { ct: { key: "direction" } }, "original");
const isNew = match("in", { ct: { key: "state" } }, "new");
const hasStatus = (flag: string) => match("in", { ct: { key: "status" } }, flag);
const isLocal = (side: Side) => match("==", { fib: { result: "type", flags: [side] } }, "local");
const inTransit = (side: Side) => match("==", field("ip", side), cidrElement(transitRanges[4]));
const tcp = (name: string, value: number) => match("==", field("tcp", name), value);
const isProbe = [tcp("sport", gatewayProbePorts.sourcePort), tcp("dport", gatewayProbePorts.port)];
const isAnswer = [tcp("sport", gatewayProbePorts.port), tcp("dport", gatewayProbePorts.sourcePort)];
const isPrompt = (sequence: number) => [
  tcp("sequence", sequence),
  match("in", field("tcp", "flags"), "syn"),
  tcp("window", 0),
];
/** conntrack has missed the handshake of this connection. */
const isPickedUp = [isNew, match("in", field("tcp", "flags"), "ack")];
const flowMark = { ct: { key: "mark" } };
const hasOwnWay = match("==", { "&": [flowMark, ownWayMark] }, ownWayMark);
const keepOwnWay = { mangle: { key: flowMark, value: { "|": [flowMark, ownWayMark] } } };
const reset = { reject: { type: "tcp reset" } };
/** Nodes prove their direct paths with packets between their underlay addresses, which a range may contain. */
const isGreeting = [
  fromVxlan,
  match("==", field("udp", "sport"), probePorts.sourcePort),
  match("==", field("udp", "dport"), probePorts.port),
  isLocal("daddr"),
];

type Side = "saddr" | "daddr";
type Statements = readonly unknown[];

/** The matches of one address family. */
interface Terms {
  readonly family: Family;
  readonly ip: "ip" | "ip6";
  readonly routes: readonly NodeRoute[];
  readonly retired: readonly { readonly range: Cidr; readonly pool: Cidr }[];
  inSet(side: Side, set: string): NftObject;
  inRange(side: Side, range: Cidr): NftObject;
  /** Matches the packets of the route's admitted networks and hosts. */
  admittedBy(route: NodeRoute): NftObject[];
}

/** Returns the table with the rules of the routing. */
export function withRouteRules(routing: Routing, table: readonly NftObject[]): NftObject[] {
  const chains = new Set(table.map(chainName));
  const all = protocols.map(([family, ip]) => termsOf(routing, family, ip));
  const used = all.filter(({ family }) =>
    guardedRanges(routing).some((range) => cidrFamily(range) === family),
  );
  const objects = [
    ...used.flatMap((terms) => sets(routing, terms)),
    ...arrivalRules(routing, used, chains),
    ...publishedPortRules(routing, used),
    ...forwardRules(used),
    ...used.flatMap(errorRules),
    ...markRules(used),
    ...natRules(routing, used),
    ...hostRules(used),
    rule(foreignSourceChain, inTransit("saddr"), inTransit("daddr"), ...isProbe, pass),
    ...[isProbe, isPrompt(promptSequences.toClient)].map((each) =>
      rule("probes_output", ...each, { notrack: null }),
    ),
    ...used.flatMap(exceptions),
  ];
  // A rule for a chain of the node goes to its start. Such a chain is absent where it would refuse nothing.
  const own = new Set(objects.map(chainName));
  const rules = Map.groupBy(objects, (object) => (object["rule"] as { chain?: string } | undefined)?.chain);
  const isOwn = (name: string | undefined) => name !== undefined && own.has(name);
  const [head = {}, ...rest] = table;
  return [
    head,
    ...(rules.get(undefined) ?? []),
    ...rest.flatMap((object) => [object, ...(rules.get(chainName(object) ?? "") ?? [])]),
    ...[...rules].flatMap(([name, ofChain]) => (isOwn(name) ? ofChain : [])),
  ];
}

function termsOf(routing: Routing, family: Family, ip: Terms["ip"]): Terms {
  const inSet = (side: Side, set: string) => match("==", field(ip, side), `@${set}${family}`);
  const inRange = (side: Side, range: Cidr) => match("==", field(ip, side), cidrElement(range));
  return {
    family,
    ip,
    routes: routing.routes.filter(({ range }) => cidrFamily(range) === family),
    retired: routing.retired
      .filter(({ range }) => cidrFamily(range) === family)
      .flatMap(({ range, pools }) => pools.map((pool) => ({ range, pool }))),
    inSet,
    inRange,
    admittedBy: (route) => [inRange("daddr", route.range), inSet("saddr", clientsSet(route))],
  };
}

function sets(routing: Routing, { family, routes }: Terms): NftObject[] {
  const { publishing } = routing;
  const set = (name: string, cidrs: readonly Cidr[]) => addressSet(`${name}${family}`, family, cidrs);
  return [
    set("routes_ranges", guardedRanges(routing)),
    set(
      "routes_captured",
      routes.flatMap(({ captured }) => captured),
    ),
    ...routes.map((route) => set(clientsSet(route), [...route.pools, ...route.hosts])),
    ...(publishing
      ? [set("routes_own", publishing.addresses), set("routes_guests", publishing.subnets)]
      : []),
  ];
}

function arrivalRules(routing: Routing, used: readonly Terms[], chains: ReadonlySet<unknown>): NftObject[] {
  const name = "routes_tunnel";
  const admission = "routes_admission";
  return [
    chain(arrivalChain, "filter", "prerouting", priorities.arrival),
    plainChain(name),
    plainChain(admission),
    rule(arrivalChain, fromTunnel, { goto: { target: name } }),
    ...probeRules(name, routing),
    ...used.map(({ inSet }) =>
      rule(
        name,
        fromVxlan,
        inSet("saddr", "routes_ranges"),
        inSet("daddr", "encrypted"),
        isReply,
        ...refuse("unencrypted"),
      ),
    ),
    rule(name, isReply, pass),
    rule(name, ...isGreeting, pass),
    ...used.flatMap((terms) => [
      ...inboundRefusals(name, terms),
      rule(name, terms.inSet("daddr", "routes_ranges"), { goto: { target: admission } }),
    ]),
    ...transitRefusals(name),
    ...branch(admission, [opensConnection], "routes_opening", (target) => [
      ...(chains.has("denied") ? [rule(target, { jump: { target: "denied" } })] : []),
      ...used.flatMap((terms) =>
        closedDestinations(target, terms, chains.has(`tenant_floor${terms.family}`)),
      ),
    ]),
    ...used.flatMap(({ inSet, routes, admittedBy }) => [
      rule(admission, fromVxlan, inSet("saddr", "encrypted"), ...refuse("unencrypted")),
      ...routes
        .filter(({ role }) => role !== "client")
        .map((route) =>
          rule(admission, ...admittedBy(route), ...(isDetoured(route) ? [addMark(replyMark)] : []), pass),
        ),
    ]),
    rule(admission, ...refuse("route")),
  ];
}

/**
 * WireGuard accepts the whole range from a gateway, so only the first rule keeps its machines out of the fabric. The others refuse
 * a reply whose flow this node has forgotten. It would begin a reversed flow, whose client then bypasses both the route and NAT.
 */
function inboundRefusals(name: string, terms: Terms): NftObject[] {
  const fromRange = terms.inSet("saddr", "routes_ranges");
  return [
    [link("iifname", "==", wireguard), fromRange],
    [fromRange, ...isPickedUp],
    ...terms.retired.map(({ range, pool }) => [terms.inRange("saddr", range), terms.inRange("daddr", pool)]),
  ].map((matches) => rule(name, ...matches, ...refuse("route-inbound")));
}

/** The kernel answers for each range that it serves, so a gateway keeps its clients while its agent restarts. */
function probeRules(inChain: string, routing: Routing): NftObject[] {
  const { own, routes } = routing;
  const toSelf = match("==", field("ip", "daddr"), own[4]);
  return branch(inChain, [inTransit("daddr"), inTransit("saddr")], "routes_probes", (target) => [
    ...routes.flatMap((route) => ownAnswers(target, route, toSelf, ...isProbe)),
    rule(target, toSelf, ...isAnswer, { log: { group: gatewayLogGroup } }),
    rule(target, toSelf, drop),
    ...relayedAnswers(target, routing),
    ...(routes.length > 0 ? [isProbe, isAnswer] : []).map((each) => rule(target, ...each, nftSyntax.accept)),
  ]);
}

/** The probes of the gateway's clients keep an element in a set, from which it tells other nodes that it is in use. */
function ownAnswers(name: string, route: NodeRoute, ...isOwnProbe: readonly NftObject[]): NftObject[] {
  if (!route.answer) return [];
  const sequence = probeSequence(route.range);
  const probe = (offset: number) => [...isOwnProbe, tcp("sequence", sequence + offset)];
  const warning = { mangle: { key: field("tcp", "sequence"), value: sequence + blockedOffset } };
  const used = `${clientsSet(route)}used`;
  const key = { meta: { key: "protocol" } };
  return [
    {
      set: {
        ...place,
        name: used,
        type: "ether_type",
        size: 4,
        flags: ["timeout"],
        timeout: routeLimits.inUseSeconds,
      },
    },
    rule(name, ...probe(0), tcp("window", probeWindows.used), {
      set: { op: "update", elem: key, set: `@${used}` },
    }),
    rule(name, ...probe(inUseOffset), match("==", key, `@${used}`), reset),
    rule(name, ...probe(0), ...(route.answer === "impaired" ? [warning] : []), reset),
  ];
}

/**
 * A relay sends a range's packets to the gateway of its own choice, whichever one the client has chosen. The client's WireGuard
 * would drop that gateway's replies if they come directly, so the relay reports all other gateways as impaired.
 */
function relayedAnswers(name: string, { isRelay, routes, partners }: Routing): NftObject[] {
  return (isRelay ? routes : []).map(({ range, gateway }) => {
    const [chosen] = partners.find((partner) => partner.name === gateway)?.addresses ?? [];
    const fromOther = chosen ? [match("!=", field("ip", "saddr"), cidrElement(chosen))] : [];
    const ack = probeSequence(range) + 1;
    return rule(name, ...fromOther, ...isAnswer, tcp("ackseq", ack), {
      mangle: { key: field("tcp", "ackseq"), value: ack + blockedOffset },
    });
  });
}

/** Returns the refusals that the client's node has for the same destinations, or would have without the tunnel. */
function closedDestinations(name: string, { family, ip, inSet }: Terms, hasTenants: boolean): NftObject[] {
  const endpoint = (protocol: string) => ({ concat: [field(ip, "daddr"), field(protocol, "dport")] });
  // Under the gateway's address, a client could otherwise send into the tunnels of the nodes in the range.
  const tunnelPorts: readonly NftObject[][] = [
    [match("==", field("udp", "dport"), "@node_ports")],
    [match("==", endpoint("udp"), `@node_endpoints${family}`)],
    [match("==", field("udp", "dport"), "@own_ports"), isLocal("daddr")],
  ];
  const floor = (target: string) => [
    rule(target, match("==", endpoint("tcp"), `@machine_apis${family}`), pass),
    ...[inSet("daddr", "machines"), isLocal("daddr")].map((each) =>
      rule(target, each, ...refuse("tenant-node")),
    ),
  ];
  return [
    ...tunnelPorts.map((matches) => rule(name, ...matches, ...refuse("source:node-port"))),
    ...(hasTenants ? branch(name, [inSet("saddr", "tenants")], `routes_floor${family}`, floor) : []),
  ];
}

/** A transit address reaches nothing but the ranges, and nothing reaches it but replies. */
function transitRefusals(name: string, ...matches: readonly NftObject[]): NftObject[] {
  return protocols.flatMap(([family, ip]) =>
    ["saddr", "daddr"].map((side) =>
      rule(
        name,
        ...matches,
        match("==", field(ip, side), cidrElement(transitRanges[family])),
        ...refuse("route"),
      ),
    ),
  );
}

/** The policy rules follow destination NAT, and would send such a connection to the gateway's container of the same address. */
function publishedPortRules({ publishing }: Routing, used: readonly Terms[]): NftObject[] {
  return (publishing ? used : []).flatMap(({ family, ip, inSet }) => {
    const isPublished = [
      inSet("daddr", "routes_guests"),
      nftSyntax.isTranslated,
      match("==", dialled(ip), `@routes_own${family}`),
    ];
    return [
      rule("sources", ...isPublished, addMark(replyMark)),
      rule("routes_forward", ...isPublished, pass),
    ];
  });
}

/** Docker's chains accept everything from the tunnels. The kind of link decides, so a new bridge is closed from its first packet. */
function guestRefusals(name: string, { routes, inRange }: Terms): NftObject[] {
  const toBridge = match("==", { meta: { key: "oifkind" } }, "bridge");
  const exits = routes.filter(({ role }) => role === "exit");
  return exits.map(({ range, openBridges }) =>
    rule(
      name,
      toBridge,
      inRange("daddr", range),
      ...[`${hostPrefix}*`, ...openBridges].map((each) => link("oifname", "!=", each)),
      ...refuse("route"),
    ),
  );
}

function forwardRules(used: readonly Terms[]): NftObject[] {
  const name = "routes_forward";
  const sending = "routes_sending";
  const leaving = "routes_leaving";
  const toWireguard = link("oifname", "==", wireguard);
  return [
    ...[name, sending, leaving].map(plainChain),
    rule(name, isReply, pass),
    ...branch(name, [fromTunnel], "routes_guests", (target) => [
      rule(target, nftSyntax.isTranslated, pass),
      ...used.flatMap((terms) => guestRefusals(target, terms)),
    ]),
    ...used.flatMap(({ inSet, inRange, routes, retired, admittedBy }) => [
      rule("forward", inSet("daddr", "routes_ranges"), { jump: { target: name } }),
      ...routes
        .filter(isDetoured)
        .map((route) =>
          rule(name, toTunnel, fromContainer, ...admittedBy(route), { goto: { target: sending } }),
        ),
      // When a link goes down, the default route takes over before the agent can know.
      ...routes.flatMap((route) => {
        const { ranges = [], links = [] } = route.guard ?? {};
        const elsewhere = links.map((each) => link("oifname", "!=", each));
        return ranges.map((part) =>
          rule(
            name,
            inRange("daddr", part),
            inSet("saddr", clientsSet(route)),
            ...elsewhere,
            ...refuse("route-exit"),
          ),
        );
      }),
      rule(name, fromContainer, hasOwnWay, inSet("daddr", "routes_ranges"), pass),
      ...routes.flatMap(({ held }) =>
        held.map((part) => rule(name, fromContainer, inRange("daddr", part), pass)),
      ),
      ...routes.map((route) =>
        rule(name, ...admittedBy(route), { goto: { target: route.role === "exit" ? leaving : sending } }),
      ),
      ...retired.map(({ range, pool }) =>
        rule(name, inRange("daddr", range), inRange("saddr", pool), { goto: { target: leaving } }),
      ),
      rule(sending, inSet("saddr", "encrypted"), link("oifname", "!=", wireguard), ...refuse("unencrypted")),
    ]),
    rule(sending, notToTunnel, ...refuse("route-exit")),
    // The policy rules choose by source, which a neighbour of this node could forge.
    ...[fromContainer, fromTunnel].map((each) => rule(sending, each, pass)),
    rule(sending, ...refuse("route")),
    // NAT skips invalid packets, and the flows that began without it. Only a first packet has yet to meet it.
    rule(leaving, hasStatus("snat"), pass),
    rule(leaving, hasStatus("confirmed"), ...refuse("route-exit")),
    // The connection began on another way, and a firewall before its server may drop the segment without an answer.
    ...[fromContainer, fromTunnel].flatMap((each) => [
      rule(leaving, each, ...isPickedUp, reset),
      rule(leaving, each, isNew, pass),
    ]),
    rule(leaving, ...refuse("route-exit")),
    ...branch("opening", [notFromTunnel], "routes_outside", (target) => [
      ...transitRefusals(target),
      // A service address or a public one gives its client an address of this node.
      rule(target, nftSyntax.isTranslated, pass),
      ...used.map(({ inSet }) =>
        rule(target, inSet("saddr", "routes_ranges"), toWireguard, ...refuse("route-inbound")),
      ),
    ]),
  ];
}

/** `routes_admission` has judged these packets. The node's other rules would take them for an attempt to use it as a router. */
function exceptions({ family, ip }: Terms): NftObject[] {
  const isRouted = match("==", dialled(ip), `@routes_ranges${family}`);
  return ["sources_opening_tunnels", "transit", "outside_clients"].map((name) =>
    rule(name, fromTunnel, isRouted, pass),
  );
}

/**
 * A client's WireGuard accepts from a gateway only the range and the gateway's addresses in the fabric. It would drop the ICMP errors
 * of the routers before the range, which path MTU discovery needs, so they get the address that the client has dialled.
 */
function errorRules({ family, ip, routes }: Terms): NftObject[] {
  if (!routes.some(({ role }) => role === "exit")) return [];
  const isError =
    family === 4
      ? match("==", field("icmp", "type"), "destination-unreachable")
      : match("==", field("icmpv6", "type"), { set: ["destination-unreachable", "packet-too-big"] });
  return ["forward", "output"].map((name) =>
    rule(
      name,
      isError,
      isReply,
      link("oifname", "==", wireguard),
      match("==", dialled(ip), `@routes_ranges${family}`),
      { mangle: { key: field(ip, "saddr"), value: dialled(ip) } },
    ),
  );
}

/** The chain `sources` follows destination NAT, so a reply has its client's address there. */
function markRules(used: readonly Terms[]): NftObject[] {
  const toOtherNode = match("!=", { fib: { result: "oifname", flags: ["daddr"] } }, `${hostPrefix}*`);
  const ofOwnWay = branch("sources", [hasOwnWay], "routes_own_way", (name) =>
    used.map(({ inSet }) => rule(name, fromContainer, inSet("daddr", "routes_ranges"), addMark(replyMark))),
  );
  const ofReplies = branch("sources", [isReply], "routes_marks", (name) =>
    used.flatMap(({ inSet, inRange, routes }) => [
      rule(name, inSet("daddr", "routes_ranges"), inSet("saddr", "pools"), addMark(replyMark)),
      ...routes
        .filter(({ role, directNetworks }) => role === "exit" && directNetworks.length > 0)
        .map(({ range }) =>
          rule(
            name,
            inRange("saddr", range),
            hasStatus("snat"),
            inSet("daddr", "direct"),
            toOtherNode,
            addMark(replyMark),
          ),
        ),
    ]),
  );
  return [...ofOwnWay, ...ofReplies];
}

/** Returns the statement of source NAT with these ports and flags. */
type Translate = (options?: object) => NftObject;

const masquerading: Translate = (options) => ({ masquerade: options ?? null });

function translationsOf({ translations }: NodeRoute, { ip, inRange }: Pick<Terms, "ip" | "inRange">) {
  const from =
    (addr: Ip): Translate =>
    (options) => ({ snat: { family: ip, addr, ...options } });
  return translations.map(({ to, link: name, source, isPinned }) => ({
    matches: [inRange("daddr", to), link("oifname", "==", name)],
    translate: isPinned && source ? from(source) : masquerading,
  }));
}

function natRules({ own }: Routing, used: readonly Terms[]): NftObject[] {
  const name = "routes_nat";
  const masquerade = "routes_masquerade";
  const random = { flags: "fully-random" };
  const protocol = (each: string) => match("==", { meta: { key: "l4proto" } }, each);
  // For the choice of random ports, see overlay/nft/ruleset.ts.
  const ways = (translate: Translate): Statements[] => [
    [protocol("tcp"), translate({ port: unprivilegedPorts, ...random })],
    [match("==", field("udp", "sport"), "@own_ports"), translate({ port: unprivilegedPorts, ...random })],
    ...["udp", "sctp"].map((each) => [protocol(each), translate({ port: unprivilegedPorts })]),
    [translate()],
  ];
  const toMasquerade = { goto: { target: masquerade } };
  return [
    chain(name, "nat", "postrouting", priorities.nat),
    plainChain(masquerade),
    ...used.flatMap((terms) =>
      terms.routes
        .flatMap((route) => translationsOf(route, terms))
        .flatMap(({ matches, translate }) =>
          ways(translate).map((way) => rule(masquerade, ...matches, ...way)),
        ),
    ),
    ...ways(masquerading).map((way) => rule(masquerade, ...way)),
    ...used.flatMap(({ family, ip, inSet, inRange, routes, admittedBy }) => [
      rule(name, inSet("daddr", "routes_captured"), toTunnel, isLocal("saddr"), {
        snat: { family: ip, addr: own[family] },
      }),
      // A translation to the same address keeps all later chains from masquerading the packet.
      rule(name, inSet("daddr", "routes_ranges"), toTunnel, {
        snat: { family: ip, addr: field(ip, "saddr") },
      }),
      ...routes
        .filter(({ role }) => role === "exit")
        .flatMap((route) => [
          ...[...translationsOf(route, { ip, inRange }), { matches: [], translate: masquerading }].map(
            ({ matches, translate }) =>
              rule(
                name,
                ...admittedBy(route),
                inRange("saddr", transitRanges[family]),
                ...matches,
                translate(),
              ),
          ),
          rule(name, ...admittedBy(route), toMasquerade),
        ]),
      rule(name, inSet("daddr", "routes_ranges"), keepOwnWay),
      // The gateway's other containers share its address, and must not pass for its root either.
      ...routes
        .filter(({ role }) => role === "exit")
        .map(({ range }) =>
          rule(name, inRange("daddr", range), fromContainer, inSet("saddr", "masquerade"), toMasquerade),
        ),
    ]),
  ];
}

/** The host's own packets take a route only if it captures them, even if they have the node's address in a pool. */
function hostRules(used: readonly Terms[]): NftObject[] {
  const output = "routes_output";
  const leaving = "routes_host";
  const capturing = used.filter(({ routes }) => routes.some(({ captured }) => captured.length > 0));
  return [
    chain(output, "route", "output", priorities.output),
    rule(output, ...isPrompt(promptSequences.toServer), keepOwnWay),
    ...used.flatMap(({ inSet }) => [
      ...[isReply, hasOwnWay].map((each) =>
        rule(output, inSet("daddr", "routes_captured"), each, addMark(replyMark)),
      ),
      rule(output, inSet("daddr", "routes_captured"), pass),
      rule(output, inSet("daddr", "routes_ranges"), inSet("saddr", "pools"), addMark(replyMark)),
    ]),
    ...(capturing.length > 0
      ? [chain(leaving, "filter", "postrouting", priorities.leaving), rule(leaving, hasOwnWay, pass)]
      : []),
    ...capturing.map(({ inSet }) =>
      rule(
        leaving,
        inSet("daddr", "routes_captured"),
        notToTunnel,
        isOriginal,
        isLocal("saddr"),
        ...refuse("route-exit"),
      ),
    ),
  ];
}

/** True on an exit whose own containers use another gateway. */
function isDetoured({ role, gateway }: NodeRoute): boolean {
  return role === "exit" && gateway !== undefined;
}

function guardedRanges({ routes, retired }: Routing): Cidr[] {
  return [...routes, ...retired].map(({ range }) => range);
}

function clientsSet({ range }: NodeRoute): string {
  return `routes_${hash("sha256", range).slice(0, 12)}_`;
}

function chainName(object: NftObject): string | undefined {
  return (object["chain"] as { readonly name: string } | undefined)?.name;
}
