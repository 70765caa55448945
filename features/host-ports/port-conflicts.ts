/** The row `published ports`: Heddle's ports that a container on one of Docker's bridges, or a program, has too. Pure. */

import { type ComponentStatus, problemRows } from "../../api/index.ts";
import { familyOf, type Ip, isIp, parseIp } from "../../base/addr/index.ts";
import { printable } from "../../base/files/index.ts";
import type { OwnedProblem, Problem } from "../../base/problems/index.ts";
import type { Owners } from "../../daemon/agent/index.ts";
import { gateway4, type PublishedPort } from "../../overlay/index.ts";
import { collides, containerName, type Endpoint } from "../../plugins/index.ts";
import type { ContainerFacts } from "../docker/registrar/facts.ts";
import type { Listener } from "./host-listeners.ts";

export interface PortFacts {
  /** The ports of Heddle's Docker driver. */
  readonly ofDocker: readonly PublishedPort[];
  /** The ports of CNI and netavark. */
  readonly ofOthers: readonly PublishedPort[];
  readonly endpoints: readonly Endpoint[];
  /** Docker's running containers. */
  readonly containers: readonly ContainerFacts[];
  readonly listeners: readonly Listener[];
}

interface Rival {
  readonly name: string;
  readonly port: PublishedPort;
  /** The socket may be the one with which a runtime reserves the port for its container in Heddle's network. */
  readonly mayBeReservation?: boolean;
}

const conflictsShownMax = 5;
/** These hold a socket for each port that they ask a plugin to publish. nerdctl leaves its sockets to `sleep`. */
const reservingPrograms = [
  "conmon",
  "conmonrs",
  "podman",
  "crio",
  "kubelet",
  "cri-dockerd",
  "nerdctl",
  "sleep",
];

function conflictsIn(facts: PortFacts) {
  const rivals = Map.groupBy(
    [...facts.containers.flatMap(bridgeRivals), ...facts.listeners.flatMap(programRival)],
    ({ port }) => port.hostPort,
  );
  const conflictsOf = (ports: readonly PublishedPort[], mayBeReserved: boolean) =>
    ports.flatMap((port) => {
      const rival = rivals
        .get(port.hostPort)
        ?.find((each) => collides(each.port, port) && !(mayBeReserved && each.mayBeReservation));
      if (!rival) return [];
      const owner = `container ${ownerOf(port.ip, facts)}`;
      // Docker may let two networks of one container publish its port.
      if (owner === rival.name) return [];
      return {
        ip: port.ip,
        owner,
        owners: `${owner} and ${rival.name}`,
        port: `${port.hostPort}/${port.protocol}`,
      };
    });
  return [...conflictsOf(facts.ofDocker, false), ...conflictsOf(facts.ofOthers, true)];
}

/** Names only the tenant's side of each conflict. */
export function tenantPortConflicts({ tenancy }: Owners, facts: PortFacts): OwnedProblem[] {
  return conflictsIn(facts).map(({ ip, owner, port }) => ({
    tenant: tenancy.ofAddress(ip),
    code: "port-published-twice",
    entry: `${port} of ${owner}`,
  }));
}

export function portConflictRows(facts: PortFacts): ComponentStatus[] {
  const problems = [...Map.groupBy(conflictsIn(facts), ({ owners }) => owners)].map(
    ([owners, all]): Problem => {
      const ports = [...new Set(all.map(({ port }) => port))];
      return { code: "port-published-twice", facts: { kind: "rivals", owners, ports } };
    },
  );
  return problemRows("published ports", problems.slice(0, conflictsShownMax));
}

/** Docker lists only the ports of its own drivers. Without its proxy, their sockets may not listen. */
function bridgeRivals({ name, published, portSettings = [] }: ContainerFacts): readonly Rival[] {
  return published.map(({ number, protocol, hostAddress, hostPort }) => {
    // On a node with an IPv6 address, the facts show :: like 0.0.0.0.
    const settings = portSettings.filter(({ port }) => port === `${number}/${protocol}`);
    const any = settings.length > 0 && settings.every(({ hostIp }) => hostIp === "::") ? "::" : "0.0.0.0";
    const ip = parseIp(isIp(hostAddress) ? hostAddress : any);
    return { name: `container ${name}`, port: portAt({ protocol, ip, port: hostPort }) };
  });
}

/** False if the socket may only reserve a port that its runtime is about to publish. */
export function isProgram({ program }: Listener): boolean {
  return program !== undefined && !reservingPrograms.includes(program);
}

function programRival(listener: Listener): readonly Rival[] {
  const { ip, program } = listener;
  // The packet filter exempts the agent's name server from published ports.
  if (ip === gateway4) return [];
  const name = program === undefined ? "a program of the host" : `the program ${printable(program)}`;
  const mayBeReservation = !isProgram(listener);
  return [{ name, port: portAt(listener), mayBeReservation }];
}

export function portAt({ protocol, ip, port }: Listener): PublishedPort {
  const isAny = ip === (familyOf(ip) === 4 ? "0.0.0.0" : "::");
  return { protocol, hostPort: port, ip, port, ...(!isAny && { hostIp: ip }) };
}

/** Returns the socket that would get the packets of the port. */
export function listenerAt({ protocol, hostIp, hostPort, ip }: PublishedPort): Listener {
  return { protocol, ip: hostIp ?? parseIp(familyOf(ip) === 4 ? "0.0.0.0" : "::"), port: hostPort };
}

function ownerOf(ip: Ip, { containers, endpoints }: PortFacts): string {
  const container = containers.find(({ attachments }) =>
    attachments.some(({ addresses }) => addresses.includes(ip)),
  );
  if (container) return container.name;
  const { request } =
    endpoints.find(
      (each) => each.phase === "attached" && each.addresses.some((address) => address.ip === ip),
    ) ?? {};
  return request && request.origin.plugin !== "docker" ? containerName(request) : ip;
}
