/** The ports and address ranges that a machine uses with given settings, which the set-up names before it changes anything. */
import { randomBytes, randomInt } from "node:crypto";
import type { ProcessStatus } from "../../api/index.ts";
import { type Cidr, cidrOverlaps, parseCidr } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { type HostPort, type HostUses, parseHostPort, printHostPort } from "../../daemon/index.ts";
import { isMoveFinished, spareOffset } from "../../features/index.ts";
import { containerDns, uniqueLocalBlock, usedRanges } from "../../host/index.ts";
import { defineNetwork, drawPool, usesOf } from "../../ipam/index.ts";
import { drawServiceRanges } from "../../registry/index.ts";
import { etcdPorts } from "../../store/index.ts";
import { defaultPoolOption } from "../options.ts";
import { publicPortOf } from "../wireguard-options.ts";
import type { Settings } from "./settings.ts";

export interface Resource {
  readonly kind: "port" | "range";
  readonly value: string;
  readonly purpose: string;
}

/** Returns the TCP listeners by their key in the configuration file. @throws DAEMON_OPTION_INVALID */
export function listenersOf(settings: Settings): Readonly<Record<string, HostPort>> {
  const defaults = { grpc: undefined, https: undefined, http: "127.0.0.1:8500", dns: "127.0.0.1:8600" };
  return Object.fromEntries(
    Object.entries(defaults).flatMap(([key, byDefault]) => {
      const [listener] = listenersAt(settings, key, byDefault);
      return listener ? [[key, listener]] : [];
    }),
  );
}

/** Returns spare ports while the machine moves from Consul. */
function listenersAt(settings: Settings, key: string, byDefault?: string): HostPort[] {
  const texts = (settings.value(key) ?? byDefault)?.split(/,?\s+/) ?? [];
  const isMoving =
    settings.value("beside-consul") !== undefined &&
    !isMoveFinished(settings.value("data-dir") ?? "/var/lib/heddle");
  return texts
    .map((text) => parseHostPort(key, text))
    .map(({ ip, port }) => ({ ip, port: isMoving && key !== "grpc" ? port + spareOffset : port }));
}

export function portsOf(settings: Settings): readonly Resource[] {
  const { grpc, https, http, dns } = listenersOf(settings);
  const port = (protocols: string, address: HostPort | undefined, purpose: string): Resource[] =>
    address ? [{ kind: "port", value: `${protocols} ${printHostPort(address)}`, purpose }] : [];
  // Not among the listeners that must be free, because its address may appear only when Heddle runs.
  const plainHttp = listenersAt(settings, "plain-http");
  const publicAddress = settings.value("public-address");
  const wireguardPort = publicAddress && (settings.value("wireguard-port") ?? publicPortOf(publicAddress));
  const wireguard: Resource = {
    kind: "port",
    value: `UDP ${wireguardPort}`,
    purpose: "WireGuard; open it to all nodes",
  };
  return [
    ...port("TCP", grpc, "connections of nodes, with TLS; open it to all nodes"),
    {
      kind: "port",
      value: `UDP ${settings.value("vxlan-port") ?? 4789}`,
      purpose: `VXLAN; open it between ${publicAddress ? "the nodes of this site" : "all nodes"}`,
    },
    ...(publicAddress ? [wireguard] : []),
    { kind: "port", value: "UDP 7272", purpose: "probes for direct paths between nodes; optional" },
    ...port("TCP", https, "HTTPS API"),
    ...port("TCP", http, "HTTP API and web page"),
    ...plainHttp.flatMap((each) =>
      port("TCP", each, "HTTP API without TLS, for containers and other machines"),
    ),
    ...[dns, ...listenersAt(settings, "dns").slice(1)].flatMap((each) =>
      port("UDP, TCP", each, "DNS for this host"),
    ),
    ...port("UDP, TCP", containerDns, "DNS for containers"),
  ];
}

export function memberPortsOf(): readonly Resource[] {
  const value = `TCP ${Object.values(etcdPorts).join(", ")}`;
  return [
    { kind: "port", value, purpose: "etcd, once there are several servers; open them between the servers" },
  ];
}

/** Returns the pools that a running agent routes. */
export function poolsIn(status: ProcessStatus | undefined): readonly Resource[] {
  const uses = status?.components.find(({ name }) => name === "host")?.details?.["uses"] as
    | HostUses
    | undefined;
  return (uses?.pools ?? []).map(({ cidr, network }) => range(cidr, `containers of the network ${network}`));
}

/** Returns the ranges that a new server takes with these settings. */
export function rangesOfNewFabric(settings: Settings): readonly Resource[] {
  const pools = cidrsOf(settings.value("default-pool"));
  const used = usedRanges();
  const isFree = (cidr: Cidr) =>
    !pools.some((pool) => cidrOverlaps(pool, cidr)) && usesOf(cidr, used).length === 0;
  const chosen = settings.value("service-range");
  return [
    ...pools.map((cidr) => range(cidr, "containers of the network default")),
    ...(chosen === undefined ? drawServiceRanges(isFree) : cidrsOf(chosen)).map((cidr) =>
      range(cidr, "virtual addresses of services"),
    ),
  ];
}

/**
 * Returns the value of `default-pool` for a new fabric: the chosen one, or ranges that this host does not use.
 * @throws CLI_USAGE, ADDR_INVALID_CIDR, IPAM_NETWORK_INVALID for pools with which the server would not start
 */
export function defaultPools(chosen: string | undefined): string {
  const used = usedRanges();
  if (chosen === undefined)
    return [drawPool(used, (count) => randomInt(count)) ?? [], uniqueLocalBlock(randomBytes(5))]
      .flat()
      .join(" ");
  const pools = cidrsOf(chosen);
  if (pools.length > 0) defineNetwork({ name: "default", pools: pools.map((cidr) => ({ cidr })) }, 0);
  for (const pool of pools) {
    const lost = usesOf(pool, used).find(({ kind }) => kind !== "route");
    if (lost)
      throw new FabricError(
        "CLI_USAGE",
        `read --default-pool ${pool}: the range includes ${lost.use}; choose an unused range, or omit the option`,
      );
  }
  return chosen;
}

function cidrsOf(text: string | undefined): readonly Cidr[] {
  const defaultPool = text?.split(/[\s,]+/).filter(Boolean) ?? [];
  return defaultPool.includes("none")
    ? (defaultPoolOption({ defaultPool }).defaultPool ?? [])
    : defaultPool.map(parseCidr);
}

function range(value: Cidr, purpose: string): Resource {
  return { kind: "range", value, purpose };
}
