/**
 * The ports of `-p` and `-P` in Docker's format, and the search for free host ports. Docker's own bridge driver
 * reserves each port with a process; here the packet filter publishes it. A port on which a program of the host
 * listens is refused, because that program would silently lose its connections.
 */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { type AddressInfo, createServer } from "node:net";
import * as z from "zod";
import { familyOf, type Ip, ipFromBytes, parseIp } from "../../../base/addr/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { gateway4, type PublishedPort } from "../../../overlay/index.ts";
import type { PortRequest } from "../../../plugins/index.ts";
import { collides, resolvePorts } from "../../../plugins/index.ts";
import { type PortBinding, portMap } from "./messages.ts";

export const dockerPortLimits = {
  /** Published ports per container; each port of a range counts. */
  publishedPortsMax: 1024,
};

const portMapKey = "com.docker.network.portmap";
/** Names of the IP protocols that Docker publishes, by number. */
const protocols: Readonly<Record<number, PublishedPort["protocol"]>> = { 6: "tcp", 17: "udp", 132: "sctp" };
/** Maximum number of attempts to find a free port, when Docker requests any. */
const anyPortTriesMax = 16;
const dnsPort = 53;
/** DNS, and DNS over TLS. */
const gatewayPorts = [dnsPort, 853];

/** @throws DOCKER_PORT_INVALID */
export function bindingsIn(options: Readonly<Record<string, unknown>>): readonly PortBinding[] {
  const parsed = portMap.safeParse(options[portMapKey]);
  if (!parsed.success)
    throw invalid(
      "ports of a container",
      `the list from the engine is invalid: ${z.prettifyError(parsed.error)}`,
    );
  const { publishedPortsMax } = dockerPortLimits;
  if (parsed.data.length > publishedPortsMax)
    throw invalid(
      `${parsed.data.length} ports`,
      `the limit is ${publishedPortsMax} per container; publish a shorter range, or use --network host`,
    );
  return parsed.data;
}

/** Returns the host port, or undefined if a program of this host listens on it. For port 0 it returns a free one. */
export type PortProbe = (port: PublishedPort) => Promise<number | undefined>;

export interface PortSurroundings {
  /** Names the holder of a port that `probe` refuses although no socket has it. */
  readonly reserved?: ((port: PublishedPort) => string | undefined) | undefined;
  /** The container's addresses in the network. */
  readonly addresses: readonly Ip[];
  /** The host address for bindings that name none. */
  readonly defaultIp: Ip | undefined;
  /** Ports already published on this node. */
  readonly others: readonly PublishedPort[];
  readonly probe: PortProbe;
}

/** Returns one entry per binding and family. @throws DOCKER_PORT_INVALID, DOCKER_PORT_TAKEN */
export async function publish(
  bindings: readonly PortBinding[],
  { addresses, defaultIp, others, probe, reserved }: PortSurroundings,
): Promise<readonly PublishedPort[]> {
  const taken = [...others];
  // Fixed ports come first, so that the search in a range does not take one of them.
  for (const binding of bindings.toSorted((a, b) => triesOf(a) - triesOf(b))) {
    const request = requestOf(binding, defaultIp);
    const ports = resolvePorts([request], addresses);
    const { hostIp } = request;
    if (hostIp !== undefined && ports.length === 0)
      throw invalid(
        `port ${request.port} at ${familyOf(hostIp) === 6 ? `[${hostIp}]` : hostIp}`,
        `the container has no IPv${familyOf(hostIp)} address; enable IPv${familyOf(hostIp)} in its network, or remove this port`,
      );
    const hostPort = await choose(binding, ports, taken, probe);
    if (hostPort === undefined) throw portTaken(request, ports.map((port) => reserved?.(port)).find(Boolean));
    taken.push(...ports.map((port) => ({ ...port, hostPort })));
  }
  return taken.slice(others.length);
}

function requestOf({ Proto, HostIP, HostPort, Port }: PortBinding, defaultIp: Ip | undefined): PortRequest {
  const protocol = protocols[Proto];
  if (!protocol) throw invalid(`port ${Port}`, `IP protocol ${Proto} is not TCP, UDP or SCTP`);
  const hostIp = HostIP === "" ? defaultIp : parseIp(HostIP);
  return { protocol, ...(hostIp && { hostIp }), hostPort: HostPort, port: Port };
}

function triesOf({ HostPort, HostPortEnd }: PortBinding): number {
  return HostPort === 0 ? anyPortTriesMax : Math.max(HostPortEnd - HostPort, 0) + 1;
}

/** Returns a host port that is free in the families of all `ports`. */
async function choose(
  binding: PortBinding,
  ports: readonly PublishedPort[],
  taken: readonly PublishedPort[],
  probe: PortProbe,
): Promise<number | undefined> {
  const tryPort = async (wanted: number) => {
    let hostPort = wanted;
    for (const port of ports) {
      const bound = await probe({ ...port, hostPort });
      if (bound === undefined) return undefined;
      const found = { ...port, hostPort: bound };
      if (taken.some((other) => collides(other, found))) return undefined;
      hostPort = bound;
    }
    return hostPort;
  };
  for (let tries = 0; tries < triesOf(binding); tries++) {
    const hostPort = await tryPort(binding.HostPort === 0 ? 0 : binding.HostPort + tries);
    if (hostPort !== undefined) return hostPort;
  }
  return undefined;
}

/**
 * Checks a port by binding it briefly. Node does not support SCTP, so TCP checks only the address of such a port.
 * @throws DOCKER_PORT_INVALID for an address that the host lacks
 */
export const probePort: PortProbe = async ({ protocol, hostIp, hostPort, ip, port: containerPort }) => {
  const ipv6Only = familyOf(ip) === 6;
  const host = hostIp ?? (ipv6Only ? "::" : "0.0.0.0");
  const port = protocol === "sctp" ? 0 : hostPort;
  const socket =
    protocol === "udp"
      ? createSocket({ type: ipv6Only ? "udp6" : "udp4", ipv6Only }).bind({
          port,
          address: host,
          exclusive: true,
        })
      : createServer((client) => client.destroy()).listen({ port, host, ipv6Only, exclusive: true });
  try {
    await once(socket, "listening");
    return hostPort || (socket.address() as AddressInfo).port;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "EADDRINUSE" && host === "0.0.0.0" && (await isOnlyAtGateway(protocol, hostPort)))
      return hostPort;
    if (code !== "EADDRNOTAVAIL") return undefined;
    throw invalid(
      `port ${containerPort} at ${host}`,
      "this host does not have that address; name one of its addresses",
    );
  } finally {
    await new Promise<void>((resolve) => socket.close(() => resolve()));
  }
};

/**
 * Returns true if the agent's DNS for containers is the only listener on the port. The packet filter exempts that address
 * from published ports, so both can work. A listener of IPv6 on all addresses would have kept the agent from its port.
 */
async function isOnlyAtGateway(protocol: PublishedPort["protocol"], port: number): Promise<boolean> {
  if (!gatewayPorts.includes(port)) return false;
  // proc_net(5): the address is in the host's byte order, and a listening socket has no remote address.
  const table = await readFile(`/proc/self/net/${protocol}`, "latin1");
  const listeners = [...table.matchAll(/^ *\d+: (\w{8}):(\w{4}) 0{8}:0{4} /gm)]
    .filter(([, , number = ""]) => Number.parseInt(number, 16) === port)
    .map(([, address = ""]) => ipFromBytes(Buffer.from(address, "hex").reverse()));
  return listeners.length > 0 && listeners.every((ip) => ip === gateway4);
}

function portTaken(
  { protocol, hostIp = parseIp("0.0.0.0"), hostPort }: PortRequest,
  holder?: string,
): FabricError {
  const cause = holder
    ? `the port is in use by ${holder}; choose another`
    : hostPort === dnsPort && hostIp === "0.0.0.0"
      ? "another container or a name server such as systemd-resolved has it; name a free address, as in HOST_ADDRESS:53:53"
      : "the port is already allocated by another container or program on this host; choose another";
  return new FabricError(
    "DOCKER_PORT_TAKEN",
    `publish ${protocol} port ${hostPort === 0 ? "of any number" : hostPort}: ${cause}`,
    { details: { port: hostPort, protocol } },
  );
}

function invalid(what: string, why: string): FabricError {
  return new FabricError("DOCKER_PORT_INVALID", `publish ${what}: ${why}`);
}
