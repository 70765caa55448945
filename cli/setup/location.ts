/** The options of `heddle init` and `heddle join` that describe where a machine is, as settings and as advice. Pure. */
import { familyOf, type Ip, parseIp } from "../../base/addr/index.ts";
import { publicIpOption } from "../wireguard-options.ts";
import type { Settings, SettingValues, SetupCommand } from "./settings.ts";

export interface LocationOptions {
  readonly publicAddress?: string;
  readonly zone?: string;
  /** Undefined without `--relay` and `--no-relay`. */
  readonly relay?: boolean;
  readonly wireguardGo?: boolean;
}

/**
 * A server that gets a public address becomes a relay, unless the operator has decided otherwise. It has all keys of the
 * fabric anyway. @throws CLI_USAGE
 */
export function locationSettings(
  command: SetupCommand,
  current: Settings,
  options: LocationOptions,
): SettingValues {
  const isPublic = publicIpOption(options).publicIp !== undefined;
  const relaysByDefault = command !== "join" && isPublic && current.value("relay") === undefined;
  return {
    "public-address": options.publicAddress,
    zone: options.zone,
    relay: (options.relay ?? (relaysByDefault || undefined))?.toString(),
    "wireguard-go": options.wireguardGo?.toString(),
  };
}

/**
 * Returns the address on which a server listens. It is the host's only if the operator has chosen one, and no public one
 * that may be on another link. A new server gets both families, and an existing one opens no further family.
 * @param current the address on which it has listened so far
 */
export function listenIp(
  settings: Settings,
  options: LocationOptions & { readonly advertise?: string },
  address: Ip,
  current: Ip | undefined,
): Ip {
  const isPublic = (options.publicAddress ?? settings.value("public-address")) !== undefined;
  if (!isPublic && (options.advertise ?? settings.value("advertise")) !== undefined) return address;
  return parseIp(current === undefined || current === "::" || familyOf(address) === 6 ? "::" : "0.0.0.0");
}

/** @throws CLI_USAGE */
export function publicIpIn(settings: Settings): Ip | undefined {
  const publicAddress = settings.value("public-address");
  return publicAddress === undefined ? undefined : publicIpOption({ publicAddress }).publicIp;
}

/** Returns the sentences about the machine's addresses. `others` begins them, for example `Other nodes`. */
export function addressNotes(others: string, settings: Settings, address: Ip): readonly string[] {
  const publicIp = publicIpIn(settings);
  if (publicIp === undefined)
    return [
      `${others} reach this one at ${address}; \`--advertise\` chooses another address.`,
      "If machines at other sites must reach it, give its address there as `--public-address`.",
    ];
  const isRelay = /^(?:true|yes|on)$/i.test(settings.value("relay") ?? "");
  return [
    `${others} reach this one at ${publicIp} from other sites, and at ${address} from its own. Open the ports at its provider too.`,
    ...(isRelay
      ? ["It relays the packets of nodes that cannot reach each other; `--no-relay` declines that."]
      : []),
  ];
}
