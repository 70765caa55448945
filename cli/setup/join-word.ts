/**
 * The argument of `heddle join`: a join token and the address of a server, as `TOKEN@HOST:PORT`. The word has no character
 * that a shell interprets, so an IPv6 address stands without brackets, and the port is always there.
 */
import type { ApiClient, ProcessStatus } from "../../api/index.ts";
import { type Ip, isIp, isLoopback, parseIp } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { type HostPort, type HostUses, hostAddress, isWildcard } from "../../daemon/index.ts";
import { serverAddress } from "../options.ts";

export interface JoinWord {
  readonly token: string;
  /** In the form of `--server`. */
  readonly server: string;
  /** The text was a whole printed command with `--docker-dns`. */
  readonly dockerDns?: true;
}

export interface ReachableServer extends HostPort {
  /** The address at the server's own site, if `ip` is outside of a NAT. */
  readonly privateIp?: Ip;
}

export function fromOutside(server: HostPort, publicIp: Ip | undefined): ReachableServer {
  return publicIp && publicIp !== server.ip ? { ...server, ip: publicIp, privateIp: server.ip } : server;
}

/** Returns a sentence for sites whose NAT has no hairpin; empty for a server without NAT. */
export function neighbourAdvice({ ip, privateIp }: ReachableServer): string {
  return privateIp
    ? `If a machine at this site does not reach ${ip}, replace that address with ${privateIp}.`
    : "";
}

export function printJoinWord(token: string, { ip, port }: HostPort): string {
  return `${token}@${ip}:${port}`;
}

/** Also accepts the whole printed command. @throws CLI_USAGE; the message does not contain the text, which is a secret */
export function parseJoinWord(text: string): JoinWord {
  const [, token, host, port, option] =
    /^(?:heddle join )?([^@\s]+)@([^@\s]+):(\d+)( +--docker-dns)?$/.exec(text.trim()) ?? [];
  try {
    if (token && host)
      return {
        token,
        server: serverAddress(`${isIpv6(host) ? `[${host}]` : host}:${port}`),
        ...(option && { dockerDns: true }),
      };
  } catch {
    // The error below names the right option.
  }
  throw new FabricError(
    "CLI_USAGE",
    "read the token: expected TOKEN@HOST:PORT, with the server's address; copy the whole line that `heddle init` or `heddle token create` prints",
  );
}

function isIpv6(host: string): boolean {
  return host.includes(":") && isIp(host);
}

/**
 * Returns the address at which other hosts reach the server of this host, which is the public one if it has any; undefined if they cannot. Never rejects,
 * because the caller must still print the token that it has created.
 */
export function reachableServer(client: ApiClient): Promise<ReachableServer | undefined> {
  return client
    .status()
    .then(addressIn)
    .catch(() => undefined);
}

async function addressIn({ components }: ProcessStatus): Promise<ReachableServer | undefined> {
  const detailsOf = (row: string) => components.find(({ name }) => name === row)?.details ?? {};
  const { address, port, advertised, publicAddress } = detailsOf("control");
  if (typeof address !== "string" || typeof port !== "number") return undefined;
  const listen = { ip: parseIp(address), port };
  const uses = detailsOf("host")["uses"] as HostUses | undefined;
  // Servers of 0.6.0 do not state their address.
  const own = typeof advertised === "string" ? parseIp(advertised) : uses?.underlay[0];
  const ip = isWildcard(listen) ? (own ?? (await hostAddress())) : listen.ip;
  if (isLoopback(ip)) return undefined;
  return typeof publicAddress === "string" ? fromOutside({ ip, port }, parseIp(publicAddress)) : { ip, port };
}
