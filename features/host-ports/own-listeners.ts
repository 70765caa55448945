/**
 * The addresses and ports at which Heddle or another program listens on this machine. A published port is translated before any socket gets the
 * packet, so a container would receive the requests that are meant for Heddle, with their tokens.
 *
 * There are two sources. The kernel knows the open sockets of all of Heddle's programs, also those of a server in another
 * process. The settings name the listeners that are closed for a moment, as during a start or an upgrade.
 * The UDP ports of tunnels and probes belong to the kernel, and the reconciler knows them.
 */
import { type Ip, isIp, isLoopback, parseIp } from "../../base/addr/index.ts";
import { printable } from "../../base/files/index.ts";
import { bgpPort, birdPid, isBgpPeerOf } from "../../bgp/index.ts";
import type { AgentContext } from "../../daemon/agent/index.ts";
import { gateway4, type PublishedPort } from "../../overlay/index.ts";
import { collides, type ReservedPorts } from "../../plugins/index.ts";
import { etcdPorts } from "../../store/index.ts";
import type { Listener } from "./host-listeners.ts";
import { isProgram, portAt } from "./port-conflicts.ts";

export interface MachineFacts {
  readonly options: Pick<
    AgentContext["options"],
    "http" | "plainHttp" | "https" | "dns" | "furtherDns" | "dnsTls" | "runDir" | "zone"
  >;
  readonly self: { readonly name: string; readonly underlay: readonly Ip[] };
  /** The control addresses of the fabric's servers, as `HOST:PORT` or `unix:PATH`. */
  readonly servers: readonly string[];
  readonly bgpPeers: readonly Parameters<typeof isBgpPeerOf>[0][];
}

export interface OwnListener extends Listener {
  readonly purpose: string;
}

const anyIpv4 = parseIp("0.0.0.0");
const anyIpv6 = parseIp("::");
const dnsPort = 53;
const dnsTlsPort = 853;
const bfdPort = 3784;

export interface Claim {
  readonly isOfTenant: boolean;
  /** The container's runtime binds the ports too, so a socket of an unknown program may be the runtime's. */
  readonly isReservedByRuntime: boolean;
}

/** @param sockets the open sockets at the requested ports */
export function ownListeners(
  facts: MachineFacts,
  sockets: readonly Listener[],
  { isOfTenant, isReservedByRuntime }: Claim,
): ReservedPorts {
  const open = sockets.flatMap((listener) => {
    const { program } = listener;
    const counts = program === undefined ? !isReservedByRuntime : isProgram(listener);
    const name =
      program === undefined || isOfTenant ? "a program of the host" : `the program ${printable(program)}`;
    const purpose = purposeOf(listener, facts) ?? (counts ? name : undefined);
    return purpose === undefined ? [] : { ...listener, purpose };
  });
  // The address of a server may be that of a load balancer, which the operator can run as a container here.
  const all = [...configuredListeners(isOfTenant ? facts : { ...facts, servers: [] }), ...open];
  return (port) => all.find((listener) => takes(port, listener))?.purpose;
}

/** Pure. */
export function configuredListeners({ options, self, servers, bgpPeers }: MachineFacts): OwnListener[] {
  const { http, plainHttp = [], https, dns, furtherDns = [], dnsTls, zone } = options;
  const at = (purpose: string, { ip, port }: Pick<Listener, "ip" | "port">, hasUdp = false) =>
    (ip === anyIpv6 ? [ip, anyIpv4] : [ip]).flatMap((each) =>
      (hasUdp ? (["tcp", "udp"] as const) : (["tcp"] as const)).map(
        (protocol): OwnListener => ({ protocol, ip: each, port, purpose }),
      ),
    );
  const remote = servers.flatMap((address) => {
    const [, host = "", port] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? [];
    return isIp(host) ? { ip: parseIp(host), port: Number(port) } : [];
  });
  const local = remote.filter(({ ip }) => isLoopback(ip) || self.underlay.includes(ip));
  const replicated = local.length < remote.length ? local : [];
  const peers = bgpPeers.filter((peer) => isBgpPeerOf(peer, { name: self.name, zone }));
  const hasBfd = peers.some(({ bfd }) => bfd);
  return [
    ...[http, ...plainHttp].flatMap((each) => at("Heddle's HTTP API", each)),
    ...(https ? at("Heddle's HTTPS API", https.listen) : []),
    ...[dns, ...furtherDns, { ip: gateway4, port: dnsPort }].flatMap((each) =>
      at("Heddle's DNS", each, true),
    ),
    ...(dnsTls ? [dns.ip, gateway4] : []).flatMap((ip) =>
      at("Heddle's DNS over TLS", { ip, port: dnsTls?.port ?? dnsTlsPort }),
    ),
    ...local.flatMap((each) => at("Heddle's server", each)),
    ...replicated.flatMap(({ ip }) =>
      Object.values(etcdPorts).flatMap((port) => at("Heddle's etcd", { ip, port })),
    ),
    ...(peers.length > 0 ? at("Heddle's BGP", { ip: anyIpv6, port: bgpPort }) : []),
    ...(hasBfd ? at("Heddle's BFD", { ip: anyIpv6, port: bfdPort }, true) : []).filter(
      ({ protocol }) => protocol === "udp",
    ),
  ];
}

/** Returns the ports that the agent may hold: a socket at one of the others would keep Heddle's own listener from opening. */
export function withoutOwn(facts: MachineFacts, ports: readonly PublishedPort[]): readonly PublishedPort[] {
  const own = Map.groupBy(configuredListeners(facts).map(portAt), ({ hostPort }) => hostPort);
  return ports.filter((port) => !own.get(port.hostPort)?.some((each) => collides(each, port)));
}

/** The packet filter exempts the containers' DNS from published ports, so only a port that names its address takes it. */
export function takes(port: PublishedPort, listener: Listener): boolean {
  const isExempt = listener.ip === gateway4 && [dnsPort, dnsTlsPort].includes(listener.port);
  return collides(portAt(listener), port) && !(isExempt && port.hostIp === undefined);
}

/** Returns undefined for a socket of another program. etcd and BIRD outlive the process that has started them. */
function purposeOf({ program = "", port }: Listener, { options }: MachineFacts): string | undefined {
  if (/^heddle( |$)/.test(program)) return "Heddle";
  if (program.includes("etcd") && Object.values<number>(etcdPorts).includes(port)) return "Heddle's etcd";
  return program === "bird" && birdPid(options.runDir) !== undefined ? "Heddle's BGP" : undefined;
}
