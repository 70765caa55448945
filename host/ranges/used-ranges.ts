/**
 * The address ranges that this host uses without Heddle: the destinations of all its routing tables, and the peers of
 * its current connections. A pool in one of these ranges would cut them off. Clients behind the default route that are
 * not connected at the moment cannot be detected; the docs ask the operator about them.
 */
import { readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import {
  type Cidr,
  cidrFirst,
  cidrFromIp,
  hostCidr,
  type Ip,
  isIp,
  isLoopback,
  parseIp,
} from "../../base/addr/index.ts";
import type { UsedRange } from "../../ipam/index.ts";
import { gatewaysOf, type ListedRoute, peersOf, routesOfIpv6, routesOfTrie } from "./proc-net.ts";

export interface HostFiles {
  /** Returns the text of a file; empty if it does not exist. */
  read(path: string): string;
  /** Environment variables such as `SSH_CONNECTION`. */
  readonly env: Readonly<Record<string, string | undefined>>;
}

export const thisHost: HostFiles = {
  read: (path) => (path.startsWith("/proc/net/tcp") ? connections(path) : readOrEmpty(path)),
  env: process.env,
};

/** The kernel takes up to 10 ms for a list of connections, so the server and the agent of one process share it at startup. */
const sharedMs = 2000;
const lists = new Map<string, { readonly text: string; readonly atMs: number }>();

function connections(path: string): string {
  const nowMs = performance.now();
  const known = lists.get(path);
  if (known && nowMs - known.atMs < sharedMs) return known.text;
  const text = readOrEmpty(path);
  lists.set(path, { text, atMs: nowMs });
  return text;
}

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}

/** Returns the routes and addresses in use, including Heddle's own routes from an earlier fabric. */
export function usedRanges(host: HostFiles = thisHost): readonly UsedRange[] {
  return [...routesOf(host), ...addressesInUse(host)];
}

function routesOf({ read }: HostFiles): readonly UsedRange[] {
  const trie = [...routesOfTrie(read("/proc/net/fib_trie"))];
  const routes = [
    ...(trie.length > 0 ? trie : interfaceRoutes()),
    ...routesOfIpv6(read("/proc/net/ipv6_route")),
  ];
  const uses = new Map<Cidr, UsedRange>();
  for (const { to, isOwn } of routes) {
    if (isOwn && !uses.has(to))
      uses.set(to, { cidr: to, kind: "address", use: `this host's address ${cidrFirst(to)}` });
    else if (!uses.has(to)) uses.set(to, { cidr: to, kind: "route", use: `the route to ${to}` });
  }
  return [...uses.values()];
}

/** Returns name servers, gateways, SSH clients, and the remote ends of all other connections. */
export function addressesInUse({ read, env }: HostFiles = thisHost): readonly UsedRange[] {
  const uses = new Map<Ip, UsedRange>();
  const add = (kind: UsedRange["kind"], use: string, ips: Iterable<Ip>) => {
    for (const ip of ips)
      if (!isLoopback(ip) && !uses.has(ip)) uses.set(ip, { cidr: hostCidr(ip), kind, use: `${use} ${ip}` });
  };
  add("address", "name server", hostNameServers({ read }));
  add("address", "gateway", gatewaysOf(read("/proc/net/route")));
  const ipv6Routes = [...routesOfIpv6(read("/proc/net/ipv6_route"))];
  add(
    "address",
    "gateway",
    ipv6Routes.flatMap(({ via }) => via ?? []),
  );
  const [client = ""] = (env["SSH_CONNECTION"] ?? env["SSH_CLIENT"] ?? "").split(" ");
  const peers = ["tcp", "tcp6"].flatMap((file) => [...peersOf(read(`/proc/net/${file}`))]);
  const clients = peers.filter(({ port }) => port === sshPort).map(({ ip }) => ip);
  add("address", "SSH client", [...(isIp(client) ? [parseIp(client)] : []), ...clients]);
  add(
    "peer",
    "connected peer",
    peers.map(({ ip }) => ip),
  );
  return [...uses.values()];
}

const sshPort = 22;

/** Includes the servers behind systemd-resolved's stub at 127.0.0.53. */
export function hostNameServers({ read }: Pick<HostFiles, "read"> = thisHost): readonly Ip[] {
  const text = ["/etc/resolv.conf", "/run/systemd/resolve/resolv.conf"].map((path) => read(path)).join("\n");
  return [...text.matchAll(/^\s*nameserver\s+([^\s%]+)/gm)].flatMap(([, ip = ""]) =>
    isIp(ip) ? [parseIp(ip)] : [],
  );
}

/** Returns the networks of all interfaces, for kernels that do not list their routes. */
function interfaceRoutes(): readonly ListedRoute[] {
  return Object.values(networkInterfaces()).flatMap((entries) =>
    (entries ?? []).flatMap(({ family, address, cidr }) => {
      if (family !== "IPv4" || cidr === null) return [];
      const ip = parseIp(address);
      const to = cidrFromIp(ip, Number(cidr.split("/")[1]));
      return [
        { to: hostCidr(ip), isOwn: true },
        { to, isOwn: false },
      ];
    }),
  );
}
