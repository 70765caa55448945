/**
 * The options of Docker's own drivers that restrict access. A Compose file keeps them when its driver changes, so Heddle
 * follows or refuses each one. It also follows those that open a network to routed clients. Pure.
 *
 * Source: https://docs.docker.com/engine/network/port-publishing/
 */
import { type Family, type Ip, isIp, parseIp } from "../../../base/addr/index.ts";
import type { PlannedNetwork } from "./fabric-plan.ts";

export type BridgeOptions = Readonly<Record<string, string>>;

type Network = Partial<Pick<PlannedNetwork, "backend" | "masquerade" | "policy">>;

interface Restriction {
  readonly key: string;
  readonly isFollowed: (value: string, network: Network) => boolean;
  /** Continues the sentence "create the network …". */
  readonly cure: string;
}

const prefix = "com.docker.network.bridge.";
const bindingKey = `${prefix}host_binding_ipv4`;
const masqueradeKey = `${prefix}enable_ip_masquerade`;
const trustedKey = `${prefix}trusted_host_interfaces`;
/** Each trusted interface costs one rule per published port. */
const trustedMax = 16;
/** The spellings of Go's strconv.ParseBool. */
const isTrue = (value = "") => /^(1|t|T|true|True|TRUE)$/.test(value);
const isFalse = (value = "") => /^(0|f|F|false|False|FALSE)$/.test(value);

const restrictions: readonly Restriction[] = [
  { key: bindingKey, isFollowed: isIp, cure: "with an IP address as the value" },
  {
    key: masqueradeKey,
    isFollowed: (value, { masquerade, policy }) => isTrue(value) || !masquerade || policy === "internal",
    cure: "with the value true, or with false in a Heddle network that does not masquerade",
  },
  {
    key: `${prefix}enable_icc`,
    isFollowed: isTrue,
    cure: "with the value true, and keep its containers apart with a network policy",
  },
  {
    key: `${prefix}inhibit_ipv4`,
    isFollowed: isFalse,
    cure: "with the value false, and with --internal to close it to the outside",
  },
  ...["ipv4", "ipv6"].map((family) => ({
    key: `${prefix}gateway_mode_${family}`,
    isFollowed: (value: string) => value === "nat" || value === "nat-unprotected",
    cure: "with the value nat, and restrict access with --internal or a network policy",
  })),
  // A firewall or a partner may rely on this source address of outgoing packets.
  ...["ipv4", "ipv6"].map((family) => ({
    key: `com.docker.network.host_${family}`,
    isFollowed: (value: string) => value === "",
    cure: "with an empty value, and use `heddle route add` for a fixed outgoing address",
  })),
  {
    key: trustedKey,
    isFollowed: (value) => trustedInterfaces({ [trustedKey]: value }).join(":") === value,
    cure: `with at most ${trustedMax} interface names, separated by colons`,
  },
  {
    key: "encrypted",
    isFollowed: (value, { backend }) => isFalse(value) || backend === "wireguard",
    cure: "with -o heddle.backend=wireguard",
  },
];

export const bridgeKeys: readonly string[] = restrictions.map(({ key }) => key);

/** Returns only the options that can change access. */
export function bridgeOptionsIn(options: Readonly<Record<string, unknown>>): BridgeOptions {
  return Object.fromEntries(
    bridgeKeys.flatMap((key) => (options[key] === undefined ? [] : [[key, String(options[key])]])),
  );
}

/** Returns the options that Heddle cannot follow in this fabric network. */
export function unfollowedOptions(options: BridgeOptions, network: Network) {
  return restrictions.flatMap(({ key, isFollowed, cure }) => {
    const value = options[key];
    if (value === undefined || isFollowed(value, network)) return [];
    return [{ key, option: `${key}=${JSON.stringify(value.slice(0, 64))}`, cure }];
  });
}

/** Returns the address for ports that name none. It may be of IPv6, and 0.0.0.0 means both families here. */
export function defaultHostIp(options: BridgeOptions = {}): Ip | undefined {
  const text = options[bindingKey] ?? "";
  return isIp(text) && text !== "0.0.0.0" ? parseIp(text) : undefined;
}

/** True if routed clients may reach all ports of the containers. */
export function isUnprotected(options: BridgeOptions, family: Family): boolean {
  return options[`${prefix}gateway_mode_ipv${family}`] === "nat-unprotected";
}

/** Returns the interfaces whose routed clients may reach published ports at a container's own address. */
export function trustedInterfaces(options: BridgeOptions): string[] {
  // nft would refuse the whole table for a name that no interface can have.
  const names = (options[trustedKey] ?? "").split(":").filter((name) => /^\w[\w.-]{0,14}$/.test(name));
  return names.slice(0, trustedMax);
}

export function allowsMasquerade(options: BridgeOptions): boolean {
  return !isFalse(options[masqueradeKey]);
}
