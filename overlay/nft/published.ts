/**
 * Published ports: destination NAT for incoming packets and for the host's own, so that localhost works without
 * a proxy process. Two cases need the host's address as source: localhost, and a container that calls its own
 * published port. Without it, that container would reply to itself directly, past the host's NAT.
 *
 * NAT precedes the kernel's check for martian addresses, so a neighbour that routes 127.0.0.1 to this host would reach
 * the ports on loopback (moby/moby#45610). Incoming packets for loopback are therefore never translated.
 */
import { cidrContains, cidrFamily, type Family, familyOf, type Ip } from "../../base/addr/index.ts";
import type { NodeDesired, PublishedPort } from "../desired.ts";
import { hostPrefix } from "../entry/ownership.ts";
import { gatewayDnsRules } from "./isolation.ts";
import { accept, chain, cidrElement, field, match, type NftObject, rule } from "./syntax.ts";

/** Hook priority by name in nft(8): dstnat. */
const dstnatPriority = -100;

type PublishedInput = Pick<NodeDesired, "published" | "publicRanges"> & {
  readonly self: Pick<NodeDesired["self"], "underlay">;
};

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
      ...published.map((port) => redirect(name, port)),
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
  const ips = [...new Set(published.map(({ ip }) => ip))];
  const families = new Set(ips.map(familyOf));
  const local = loopbacks
    .filter(([family]) => families.has(family))
    .map(([family, loopback]) =>
      rule(
        "source_nat",
        match("==", { meta: { key: "oifname" } }, `${hostPrefix}*`),
        match("==", field(protocolOf(family), "saddr"), loopback),
        { masquerade: null },
      ),
    );
  return [...ips.map(hairpin), ...local];
}

/** As sources, these must not reach a container, because its reply would not leave it. */
const loopbacks = [
  [4, { prefix: { addr: "127.0.0.0", len: 8 } }],
  [6, "::1"],
] as const;

function hairpin(ip: Ip): NftObject {
  const protocol = protocolOf(familyOf(ip));
  return rule(
    "source_nat",
    match("==", field(protocol, "saddr"), ip),
    match("==", field(protocol, "daddr"), ip),
    { masquerade: null },
  );
}

function redirect(name: string, { protocol, hostIp, hostPort, ip, port }: PublishedPort): NftObject {
  const family = protocolOf(familyOf(ip));
  const here =
    hostIp === undefined
      ? match("==", { meta: { key: "nfproto" } }, familyOf(ip) === 4 ? "ipv4" : "ipv6")
      : match("==", field(family, "daddr"), hostIp);
  // A named address may belong to another machine, whose traffic the port must not take.
  const isLocal = match("==", { fib: { result: "type", flags: ["daddr"] } }, "local");
  return rule(name, here, isLocal, match("==", field(protocol, "dport"), hostPort), {
    dnat: { family, addr: ip, port },
  });
}

function protocolOf(family: Family): "ip" | "ip6" {
  return family === 4 ? "ip" : "ip6";
}
