/**
 * Finds out whether this host passes its containers' packets. A probe has the address of a real container, and meets
 * prerouting, conntrack, the routing rules and the host's filters like the first packet of that container's connection.
 * The node's table then logs and drops it (nft/container-probes.ts). The path monitor covers the way between the hosts.
 *
 * - `local`, `outbound` and `query` enter by the probe link, and lead to a container, to another node and to DNS.
 * - `answer` is sent by the host from the address of DNS.
 * - `inbound` comes from another node by the real backend. This node invites it by a path probe from the container's
 *   address. A node ignores the invitation if it has no containers or no running agent.
 *
 * `inbound` is judged only while it arrives, and `outbound` only while it has a route, so a cut path is never blamed on
 * this host. The caller runs the intervals.
 *
 * Cost per interval: at most `containerProbesMax` probes and as many for other nodes. Only invitations and those leave the host,
 * so an idle node invites only once in `idleInvitationIntervals`.
 */
import { type Cidr, cidrContains, familyOf, type Ip } from "../../../base/addr/index.ts";
import { type ProbeLink, refusedErrno, type SynSegment, type SynSocket } from "../../../kernel/index.ts";
import {
  containerProbeMarks,
  gateway4,
  type ProbePlaceName,
  probeMarks,
  probePorts,
  specialAcks,
} from "../../../overlay/index.ts";
import { monitorLimits } from "./limits.ts";
import type { MonitoredPath } from "./monitored-paths.ts";
import { smallProbeBytes } from "./path-check.ts";

export interface ProbedContainer {
  readonly network: string;
  readonly ip: Ip;
}

export interface ContainerProbe {
  readonly kind: "local" | "query" | "answer" | "inbound" | "outbound";
  readonly source: Ip;
  readonly destination: Ip;
  /** For `inbound` and `outbound`. */
  readonly path?: MonitoredPath;
}

/** `diverted`: the host routed a packet for a container to another link. */
export type LostProbe = ContainerProbe & { readonly cause: "dropped" | "untracked" | "diverted" };

export interface ContainerProbeOptions {
  readonly node: string;
  readonly link: Pick<ProbeLink, "enter" | "send" | "sightings">;
  readonly socket: Pick<SynSocket, "send">;
}

type Places = ReadonlySet<string | undefined>;

/**
 * Number of source ports that probes use in turn. A probe that was sent while the table was being repaired leaves a
 * conntrack entry behind, so the next probe after a miss takes another port.
 */
const sourcePorts = 256;
/** No DNS message is this short, so the server would not answer it. */
const payload = new Uint8Array(1);
const syn = { ...probePorts, bytes: smallProbeBytes, ack: 0 };
/** Consecutive intervals without an inbound probe after which another node is invited. */
const ignoredIntervalsMax = 3;

export class ContainerProbes {
  readonly #options: ContainerProbeOptions;
  readonly #ackBase: number;
  #sent: readonly ContainerProbe[] = [];
  /** The probes that have missed in consecutive intervals, by `keyOf`. */
  #missed = new Map<string, { readonly intervals: number; readonly probe: LostProbe }>();
  #portOffset = 0;
  #intervals = 0;
  /** Number of invitations after which no probe arrived, per group of paths. As it grows, other nodes are invited. */
  readonly #ignored = new Map<string, number>();

  constructor(options: ContainerProbeOptions) {
    this.#options = options;
    this.#ackBase = probeMarks(options.node).ackBase;
  }

  /** True if a probe has missed in the last interval. */
  get isSuspect(): boolean {
    return this.#missed.size > 0;
  }

  /** True if a probe has missed, but does not count as lost yet. */
  get hasNewMiss(): boolean {
    return this.#missed.size > this.lost.length;
  }

  get lost(): LostProbe[] {
    const missed = [...this.#missed.values()];
    return missed
      .filter(({ intervals }) => intervals >= monitorLimits.containerMissesMax)
      .map(({ probe }) => probe);
  }

  /**
   * Forgets the probes that have missed but do not count as lost yet, because the rules that log them may have been
   * absent.
   */
  forgive(): void {
    this.#sent = [];
    for (const [key, { intervals }] of this.#missed)
      if (intervals < monitorLimits.containerMissesMax) this.#missed.delete(key);
  }

  /**
   * Ends the current interval and begins the next. Returns false if the link is gone.
   * @param containers one per network and family
   * @param paths those that work
   * @param blocks those of this node
   * @param isIdle true while no path carries traffic or misses answers
   */
  tick(
    containers: readonly ProbedContainer[],
    paths: Iterable<MonitoredPath>,
    blocks: readonly Cidr[],
    isIdle: boolean,
  ): boolean {
    const seen = new Map<string, Set<string | undefined>>();
    const sightings = this.#options.link.sightings();
    const invitations = sightings.filter(
      ({ prefix, destination }) =>
        prefix === "invited" && blocks.some((block) => cidrContains(block, destination)),
    );
    for (const { source, destination } of invitations.slice(0, monitorLimits.containerProbesMax))
      this.#sendSyn({ source: destination, destination: source, window: containerProbeMarks.inboundWindow });
    for (const { source, destination, prefix } of sightings) {
      const key = keyOf({ source, destination });
      seen.set(key, (seen.get(key) ?? new Set<string | undefined>()).add(prefix));
    }
    const placesOf = (key: string): Places => seen.get(key) ?? new Set();
    for (const probe of this.#sent) this.#conclude(probe, placesOf(keyOf(probe)));
    const invites =
      this.#intervals++ % monitorLimits.idleInvitationIntervals === 0 || !isIdle || this.isSuspect;
    const planned = plan(containers, invites ? paths : [], (group) => this.#choice(group)).slice(
      0,
      monitorLimits.containerProbesMax,
    );
    const keys = new Set(planned.map(keyOf));
    this.#missed = new Map([...this.#missed].filter(([key]) => keys.has(key)));
    if (this.isSuspect) this.#portOffset = (this.#portOffset + 1) % sourcePorts;
    this.#sent = planned.filter((probe) => this.#isInvited(probe));
    return this.#sent.every((probe) => this.#send(probe));
  }

  /** Returns which path of a group to probe. Each node starts at another one, so that no node gets all invitations. */
  #choice(group: string): number {
    return (
      probeMarks(this.#options.node).window +
      Math.floor((this.#ignored.get(group) ?? 0) / ignoredIntervalsMax)
    );
  }

  /** Sends the invitation for a probe to another node. Returns false if the host refuses it, as it does without a route. */
  #isInvited({ kind, source, destination, path }: ContainerProbe): boolean {
    if (kind !== "outbound" || !path) return true;
    const ack = this.#ackBase + specialAcks.invitation;
    const { window } = probeMarks(path.remote.name);
    return this.#sendSyn({ source, destination, window, ack, bytes: containerProbeMarks.invitationBytes });
  }

  #sendSyn(segment: Pick<SynSegment, "source" | "destination" | "window"> & Partial<SynSegment>): boolean {
    try {
      this.#options.socket.send({ ...syn, ...segment });
      return true;
    } catch (error) {
      if (refusedErrno(error) === undefined) throw error;
      return false;
    }
  }

  #conclude(probe: ContainerProbe, places: Places): void {
    if (probe.kind === "inbound" && probe.path) {
      const group = groupOf(probe.path);
      const ignored = this.#ignored.get(group) ?? 0;
      const hasArrived = isAt(places, "arrived");
      this.#ignored.set(group, hasArrived ? ignored - (ignored % ignoredIntervalsMax) : ignored + 1);
      // A probe that no longer arrives cannot show that the loss has ended.
      if (!hasArrived && (ignored + 1) % ignoredIntervalsMax === 0) this.#missed.delete(keyOf(probe));
      if (!hasArrived) return;
    }
    const key = keyOf(probe);
    const cause = causeOf(probe, places);
    if (cause)
      this.#missed.set(key, {
        intervals: (this.#missed.get(key)?.intervals ?? 0) + 1,
        probe: { ...probe, cause },
      });
    else this.#missed.delete(key);
  }

  #send(probe: ContainerProbe): boolean {
    const { link } = this.#options;
    const { kind, source, destination, path } = probe;
    const sourcePort = probePorts.sourcePort + this.#portOffset;
    const datagram = { source, destination, nextHop: destination, payload };
    switch (kind) {
      case "local":
      case "outbound":
        return link.enter({
          ...syn,
          source,
          destination,
          sourcePort,
          window: probeMarks(path?.remote.name ?? "").window,
        });
      case "query":
        return link.enter({ ...datagram, sourcePort, port: 53 });
      case "answer": {
        const port = containerProbeMarks.openingPort;
        // The host's firewall may let only replies out. After a miss, a query therefore opens a flow in conntrack, and
        // later answers keep that flow alive.
        if (this.#missed.has(keyOf(probe)))
          link.enter({ ...datagram, source: destination, destination: source, sourcePort: port, port: 53 });
        link.send({ ...datagram, sourcePort: 53, port });
        return true;
      }
      case "inbound":
        return true;
      default:
        return kind satisfies never;
    }
  }
}

/** Takes one path per network, family and backend: the host's rules rarely tell other nodes apart. */
function plan(
  containers: readonly ProbedContainer[],
  paths: Iterable<MonitoredPath>,
  choice: (group: string) => number,
): ContainerProbe[] {
  const client = containers.find(({ ip }) => familyOf(ip) === 4)?.ip;
  const dns: ContainerProbe[] = client
    ? [
        { kind: "query", source: client, destination: gateway4 },
        { kind: "answer", source: gateway4, destination: client },
      ]
    : [];
  const own = new Map(containers.map(({ network, ip }) => [`${network} ${familyOf(ip)}`, ip]));
  const remote = [...Map.groupBy(paths, groupOf)].flatMap(([group, candidates]): ContainerProbe[] => {
    const path = candidates[choice(group) % candidates.length];
    const ip = own.get(`${path?.ends?.network} ${path?.family}`);
    const other = path?.ends?.destinations[0];
    if (!ip || !other) return [];
    return [
      { kind: "inbound", source: other, destination: ip, path },
      { kind: "outbound", source: ip, destination: other, path },
    ];
  });
  const local = containers.map(({ ip }): ContainerProbe => ({ kind: "local", source: ip, destination: ip }));
  return [...dns, ...local, ...remote];
}

function groupOf({ ends, family, backend }: MonitoredPath): string {
  return `${ends?.network} ${family} ${backend}`;
}

/** Returns undefined for a probe that has passed. */
function causeOf({ kind }: ContainerProbe, places: Places): LostProbe["cause"] | undefined {
  // A probe of DNS has passed wherever it was logged: DNS works without conntrack, and an answer in a tracked flow
  // leaves by the probe link.
  if (kind === "query" || kind === "answer") return places.size > 0 ? undefined : "dropped";
  if (isAt(places, "delivered")) return undefined;
  if (isAt(places, "left")) return kind === "outbound" ? undefined : "diverted";
  return isAt(places, "untracked") ? "untracked" : "dropped";
}

function isAt(places: Places, name: ProbePlaceName): boolean {
  return places.has(name);
}

function keyOf({ source, destination }: Pick<ContainerProbe, "source" | "destination">): string {
  return `${source} ${destination}`;
}
