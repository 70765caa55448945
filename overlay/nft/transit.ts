/**
 * Keeps a host that forwards only for Heddle (host/forwarding.ts) from routing between its own networks.
 *
 * The rules name the links that the agent has seen. So a bridge or a VPN that is set up while no agent runs works, although
 * nothing removes the rules then. They are absent once another program has turned forwarding on.
 *
 * Cost: none for established flows, and one rule for the first packet of a connection.
 */
import { cidrFamily, type Family } from "../../base/addr/index.ts";
import type { NodeDesired } from "../desired.ts";
import { hostPrefix, isHostEnd, isOurs, peerInterfaceName } from "../entry/ownership.ts";
import {
  forwardedFamilies,
  hostForwarder,
  linkForwarder,
  type ObservedSettings,
} from "../host/forwarding.ts";
import { wireguardPrefix } from "../wireguard/index.ts";
import type { HostFacts } from "./host-facts.ts";
import { refuse } from "./refusals.ts";
import {
  branch,
  cidrElement,
  field,
  isTranslated,
  link,
  match,
  type NftObject,
  pass,
  plainSet,
  protocols,
  rule,
  tunnelLinks,
} from "./syntax.ts";

export interface TransitLinks {
  /** The links whose packets the host would not forward without Heddle. */
  readonly closed: Readonly<Record<Family, readonly string[]>>;
  /** The links that are not Heddle's. */
  readonly ofHost: readonly string[];
  readonly bridges: readonly string[];
}

export type TransitInput = Pick<NodeDesired, "delegatedPools"> &
  Partial<Pick<HostFacts, "sharedLinks">> & { readonly transit?: TransitLinks };

/** Includes links on which forwarding is about to be turned on, because the rules must be there first. */
export function transitLinks(
  desired: Pick<NodeDesired, "networks">,
  { links, sysctls }: ObservedSettings,
): TransitLinks {
  const containerEnds = new Set(links.filter(isHostEnd).map(({ name }) => peerInterfaceName(name)));
  const bridges = new Set(links.flatMap(({ index, detail }) => (detail.kind === "bridge" ? index : [])));
  const ofHost = links.filter(
    (each) =>
      !isOurs(each) &&
      !containerEnds.has(each.name) &&
      !bridges.has(each.masterIndex ?? 0) &&
      each.name !== "lo",
  );
  const ipv6 = hostForwarder(6, sysctls);
  const closesIpv6 = ipv6 === "heddle" || (ipv6 === "nobody" && forwardedFamilies(desired).includes(6));
  const names = (some: typeof links) => some.map(({ name }) => name);
  return {
    closed: {
      4: names(ofHost.filter((each) => linkForwarder(4, each) !== "others")),
      6: closesIpv6 ? names(ofHost) : [],
    },
    ofHost: names(ofHost),
    bridges: names(ofHost.filter(({ index }) => bridges.has(index))),
  };
}

/** Rules for forwarded packets that open a connection, with their sets. */
export function transitRules(
  name: string,
  { transit: links, delegatedPools = [], sharedLinks = [] }: TransitInput,
): NftObject[] {
  const guarded = protocols.filter(([family]) => links?.closed[family].length);
  if (!links || guarded.length === 0) return [];
  const isTransit = [link("iifname", "!=", `${hostPrefix}*`), link("oifname", "==", "@host_links")];
  return [
    plainSet("host_links", "ifname", links.ofHost),
    ...branch(name, isTransit, "transit", (target) => [
      // A service address may lead to a program of another host, and so may a rule of kube-proxy.
      rule(target, isTranslated, pass),
      // With br_netfilter, the frames that a bridge switches pass this hook too.
      ...links.bridges.map((bridge) =>
        rule(target, link("iifname", "==", bridge), link("oifname", "==", bridge), pass),
      ),
      ...guarded.flatMap(([family, ip]) => [
        plainSet(`unforwarded${family}`, "ifname", links.closed[family]),
        // Another plugin turns forwarding on only just before its container starts.
        ...delegatedPools
          .filter((pool) => cidrFamily(pool) === family)
          .map((pool) =>
            rule(
              target,
              link("iifname", "!=", "@outer_links"),
              match("==", field(ip, "saddr"), cidrElement(pool)),
              pass,
            ),
          ),
        // A shared pool also contains machines of the host's LANs. Only its direct paths are the fabric's.
        ...sharedLinks.flatMap((shared) =>
          [shared, `${wireguardPrefix}*`].map((from) =>
            rule(
              target,
              link("iifname", "==", from),
              link("oifname", "==", shared),
              match("==", field(ip, "daddr"), `@direct${family}`),
              pass,
            ),
          ),
        ),
        // Any machine that reaches the VXLAN port can send packets out of the tunnel.
        ...[`@unforwarded${family}`, tunnelLinks].map((from) =>
          rule(
            target,
            link("iifname", "==", from),
            match("!=", field(ip, "daddr"), `@unshared${family}`),
            ...refuse("not-router"),
          ),
        ),
      ]),
    ]),
  ];
}
