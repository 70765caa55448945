/**
 * Published ports: destination NAT for incoming packets and for the host's own, so that localhost works without
 * a proxy process. Two cases need the host's address as source: localhost, and a container that calls its own
 * published port. Without it, that container would reply to itself directly, past the host's NAT.
 *
 * NAT precedes the kernel's check for martian addresses, so a neighbour that routes 127.0.0.1 to this host would reach
 * the ports on loopback (moby/moby#45610). Incoming packets for loopback are therefore never translated.
 *
 * The rules are the same for any number of ports, and a port is a few elements of maps. The JSON of nft 1.0.6 has no map to an
 * address with a port, so one map has the addresses and another the ports. A packet that finds its key in only one of them,
 * during a change, is not translated.
 */
import { cidrContains, cidrFamily, type Family, familyOf, type Ip } from "../../base/addr/index.ts";
import type { NodeDesired, PublishedPort } from "../desired.ts";
import { hostPrefix } from "../entry/ownership.ts";
import { gatewayDnsRules } from "./isolation.ts";
import { accept, chain, cidrElement, field, match, type NftObject, place, rule } from "./syntax.ts";

/** Hook priority by name in nft(8): dstnat. */
const dstnatPriority = -100;

type PublishedInput = Pick<NodeDesired, "published" | "publicRanges"> & {
  readonly self: Pick<NodeDesired["self"], "underlay">;
};

/** A port at one address of the host precedes a port at all of them. */
const scopes = ["at", "any"] as const;
type Scope = (typeof scopes)[number];

/** Only these families have rules and sets. */
export function publishedFamilies(published: readonly PublishedPort[]): Family[] {
  return ([4, 6] as const).filter((family) => published.some(({ ip }) => familyOf(ip) === family));
}

/** Each new port builds the sets again. The same objects need no new text (tables/json-notation.ts). */
const knownElements = new WeakMap<PublishedPort, Elements>();
type Elements = ReturnType<typeof elementsOf>;

function elementsOf({ hostIp, protocol, hostPort, ip, port }: PublishedPort) {
  const service = `${protocol} ${hostPort}`;
  const key = { concat: hostIp === undefined ? [protocol, hostPort] : [hostIp, protocol, hostPort] };
  const at = hostIp === undefined ? undefined : `${hostIp} ${service}`;
  return { service, at, ip: [key, ip], port: [key, port], hairpin: { concat: [ip, ip] } };
}

/** The sets that the other functions use. Of two ports that would take the same packet, the earlier one gets it. */
export function publishedSets(published: readonly PublishedPort[]): NftObject[] {
  return publishedFamilies(published).flatMap((family) => {
    const type = `ipv${family}_addr`;
    const chosen = { at: new Map<string, Elements>(), any: new Map<string, Elements>() };
    const hairpins = new Map<Ip, unknown>();
    for (const port of published.filter(({ ip }) => familyOf(ip) === family)) {
      const elements = knownElements.getOrInsertComputed(port, elementsOf);
      hairpins.getOrInsert(port.ip, elements.hairpin);
      if (chosen.any.has(elements.service)) continue;
      if (elements.at === undefined) chosen.any.set(elements.service, elements);
      else chosen.at.getOrInsert(elements.at, elements);
    }
    const maps = scopes.flatMap((scope) => {
      const keyType = [...(scope === "at" ? [type] : []), "inet_proto", "inet_service"];
      const mapTo = (target: "ip" | "port", map: string) => {
        const elem = [...chosen[scope].values()].map((elements) => elements[target]);
        const name = mapName(family, scope, target);
        return { map: { ...place, name, type: keyType, map, ...(elem.length > 0 && { elem }) } };
      };
      return [mapTo("ip", type), mapTo("port", "inet_service")];
    });
    const elem = [...hairpins.values()];
    return [...maps, { set: { ...place, name: `hairpins${family}`, type: [type, type], elem } }];
  });
}

function mapName(family: Family, scope: Scope, target: "ip" | "port"): string {
  return `published${family}_${scope}_${target}`;
}

/**
 * No chains when nothing is published. A published port takes neither the node's tunnels, nor the DNS of its containers,
 * nor the packets of a public address.
 */
export function publishedChains(input: PublishedInput): NftObject[] {
  const { published = [] } = input;
  if (published.length === 0) return [];
  return (["prerouting", "output"] as const).flatMap((hook) => {
    const name = hook === "output" ? "publish_local" : "publish";
    // The plugins refuse a tunnel port, but a container may have got it before the node needed it.
    const ownPorts = rule(name, match("==", field("udp", "dport"), "@own_ports"), accept);
    return [
      chain(name, "nat", hook, dstnatPriority),
      ownPorts,
      ...(hook === "prerouting" ? loopbacks : []).map(([family, loopback]) =>
        rule(name, match("==", field(protocolOf(family), "daddr"), loopback), accept),
      ),
      ...gatewayDnsRules(name),
      ...publicAddressRules(name, input),
      ...publishedFamilies(published).flatMap((family) =>
        scopes.map((scope) => redirect(name, family, scope)),
      ),
    ];
  });
}

/** A public address is a local one while the node serves it. A node that joined with an address in a range keeps its ports. */
function publicAddressRules(name: string, { publicRanges = [], self }: PublishedInput): NftObject[] {
  return publicRanges.map((range) => {
    const destination = field(protocolOf(cidrFamily(range)), "daddr");
    const notOwn = self.underlay
      .filter((ip) => cidrContains(range, ip))
      .map((ip) => match("!=", destination, ip));
    return rule(name, match("==", destination, cidrElement(range)), ...notOwn, accept);
  });
}

/** Rules for the chain `source_nat`. */
export function publishedSources(published: readonly PublishedPort[]): NftObject[] {
  const families = publishedFamilies(published);
  const local = loopbacks
    .filter(([family]) => families.includes(family))
    .map(([family, loopback]) =>
      rule(
        "source_nat",
        match("==", { meta: { key: "oifname" } }, `${hostPrefix}*`),
        match("==", field(protocolOf(family), "saddr"), loopback),
        { masquerade: null },
      ),
    );
  return [...families.map(hairpin), ...local];
}

/** As sources, these must not reach a container, because its reply would not leave it. */
const loopbacks = [
  [4, { prefix: { addr: "127.0.0.0", len: 8 } }],
  [6, "::1"],
] as const;

function hairpin(family: Family): NftObject {
  const ends = { concat: ["saddr", "daddr"].map((side) => field(protocolOf(family), side)) };
  return rule("source_nat", match("==", ends, `@hairpins${family}`), { masquerade: null });
}

function redirect(name: string, family: Family, scope: Scope): NftObject {
  const service = [{ meta: { key: "l4proto" } }, field("th", "dport")];
  const key = { concat: scope === "at" ? [field(protocolOf(family), "daddr"), ...service] : service };
  const lookUp = (target: "ip" | "port") => ({ map: { key, data: `@${mapName(family, scope, target)}` } });
  const ofFamily = scope === "at" ? [] : [match("==", { meta: { key: "nfproto" } }, `ipv${family}`)];
  // A named address may belong to another machine, whose traffic the port must not take.
  const isLocal = match("==", { fib: { result: "type", flags: ["daddr"] } }, "local");
  return rule(name, ...ofFamily, isLocal, {
    dnat: { family: protocolOf(family), addr: lookUp("ip"), port: lookUp("port") },
  });
}

function protocolOf(family: Family): "ip" | "ip6" {
  return family === 4 ? "ip" : "ip6";
}
