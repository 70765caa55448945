/**
 * The ports of `-p` and `-P` in Docker's format, and the search for free host ports. Docker's own bridge driver
 * reserves each port with a process; here the packet filter publishes it. A port on which a program of the host
 * listens is refused, because that program would silently lose its connections.
 */
import { createSocket } from "node:dgram";
import { createServer } from "node:net";
import * as z from "zod";
import { familyOf, type Ip, parseIp } from "../../../base/addr/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import type { PublishedPort } from "../../../overlay/index.ts";
import { type PortBinding, portMap } from "./messages.ts";

const portMapKey = "com.docker.network.portmap";
/** Names of the IP protocols that Docker publishes, by number. */
const protocols: Readonly<Record<number, PublishedPort["protocol"]>> = { 6: "tcp", 17: "udp", 132: "sctp" };
/** Maximum number of attempts to find a free port, when Docker requests any. */
const anyPortTriesMax = 16;
const dnsPort = 53;

/** @throws DOCKER_PORT_INVALID */
export function bindingsIn(options: Readonly<Record<string, unknown>>): readonly PortBinding[] {
  const parsed = portMap.safeParse(options[portMapKey]);
  if (parsed.success) return parsed.data;
  throw new FabricError(
    "DOCKER_PORT_INVALID",
    `publish ports of a container: the list from the engine is invalid: ${z.prettifyError(parsed.error)}`,
  );
}

/** Checks whether a program of this host listens on a port. For `port` 0 it returns a free port. */
export type PortProbe = (
  protocol: PublishedPort["protocol"],
  ip: Ip | undefined,
  port: number,
) => Promise<number | undefined>;

/**
 * Returns one entry per binding and family. @throws DOCKER_PORT_INVALID, DOCKER_PORT_TAKEN `others`: ports
 * already published on this node.
 */
export async function publish(
  bindings: readonly PortBinding[],
  addresses: readonly Ip[],
  others: readonly PublishedPort[],
  probe: PortProbe,
): Promise<readonly PublishedPort[]> {
  const published: PublishedPort[] = [];
  for (const binding of bindings) {
    const protocol = protocols[binding.Proto];
    if (!protocol)
      throw new FabricError(
        "DOCKER_PORT_INVALID",
        `publish port ${binding.Port}: IP protocol ${binding.Proto} is not TCP, UDP or SCTP`,
      );
    const hostIp = specific(binding.HostIP);
    const suitable = addresses.filter((ip) => hostIp === undefined || familyOf(ip) === familyOf(hostIp));
    const requested = { protocol, ...(hostIp !== undefined && { hostIp }), port: binding.Port };
    const hostPort = await choose(binding, requested, [...others, ...published], probe);
    published.push(...suitable.map((ip) => ({ ...requested, hostPort, ip })));
  }
  return published;
}

async function choose(
  { HostPort, HostPortEnd }: PortBinding,
  requested: Pick<PublishedPort, "protocol" | "hostIp">,
  others: readonly PublishedPort[],
  probe: PortProbe,
): Promise<number> {
  const isFree = (port: number) => !others.some((other) => collides(other, requested, port));
  if (HostPort === 0) {
    for (let tries = 0; tries < anyPortTriesMax; tries++) {
      const port = await probe(requested.protocol, requested.hostIp, 0);
      if (port !== undefined && isFree(port)) return port;
    }
  }
  for (let port = HostPort; port !== 0 && port <= Math.max(HostPort, HostPortEnd); port++) {
    if (isFree(port) && (await probe(requested.protocol, requested.hostIp, port)) !== undefined) return port;
  }
  const cause =
    HostPort === dnsPort && requested.hostIp === undefined
      ? "Heddle's DNS has that port at 169.254.1.1; name an address of the host, as in HOST_ADDRESS:53:53"
      : "the port is already allocated by another container or program on this host; choose another";
  throw new FabricError(
    "DOCKER_PORT_TAKEN",
    `publish ${requested.protocol} port ${HostPort === 0 ? "of any number" : HostPort}: ${cause}`,
    { details: { port: HostPort, protocol: requested.protocol } },
  );
}

function collides(
  other: PublishedPort,
  { protocol, hostIp }: Pick<PublishedPort, "protocol" | "hostIp">,
  port: number,
): boolean {
  if (other.protocol !== protocol || other.hostPort !== port) return false;
  return other.hostIp === undefined || hostIp === undefined || other.hostIp === hostIp;
}

/** Undefined for every address of the host. */
function specific(text: string): Ip | undefined {
  if (text === "" || text === "0.0.0.0" || text === "::") return undefined;
  return parseIp(text);
}

/** Checks a port by binding it briefly. Node does not support SCTP, so its ports always count as free. */
export const probePort: PortProbe = (protocol, ip, port) => {
  if (protocol === "sctp") return Promise.resolve(port === 0 ? undefined : port);
  return new Promise((resolve) => {
    if (protocol === "tcp") {
      const server = createServer();
      server.once("error", () => resolve(undefined));
      server.listen({ port, host: ip ?? "0.0.0.0", exclusive: true }, () => {
        const address = server.address();
        server.close(() =>
          resolve(address !== null && typeof address === "object" ? address.port : undefined),
        );
      });
      return;
    }
    const socket = createSocket(ip !== undefined && familyOf(ip) === 6 ? "udp6" : "udp4");
    socket.once("error", () => resolve(undefined));
    socket.bind({ port, address: ip ?? "0.0.0.0", exclusive: true }, () => {
      const { port: bound } = socket.address();
      socket.close(() => resolve(bound));
    });
  });
};
