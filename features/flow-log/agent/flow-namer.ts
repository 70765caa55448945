/** Adds what this node knows to a flow: names, the dialled service and the allowing policies. An instance serves one answer. */
import type { Flow, FlowEnd } from "../../../api/index.ts";
import { type Ip, parseIp } from "../../../base/addr/index.ts";
import { type Connection, hasPorts, type Traffic } from "../../../kernel/index.ts";
import { isGateway, type PublishedPort, type ServiceAddress } from "../../../overlay/index.ts";
import { composeName, isInternal, type ServiceRecord } from "../../../registry/index.ts";
import type { AddressIndex } from "../../conntrack/address-index.ts";
import type { LocalDecisions } from "../../policy/agent/local-decisions.ts";
import { flowLogLimits } from "../collector/limits.ts";
import { type AskedEnd, type EndFacts, outdatedReason, type ReportedFlow } from "../collector/questions.ts";
import type { ContainerHistory } from "./container-history.ts";
import type { FlowRecord, Refusal } from "./flow-table.ts";

export interface NodeKnowledge {
  readonly node: string;
  readonly nowMs: number;
  readonly addresses: AddressIndex;
  /** The node's own addresses that the fabric's view lacks. */
  readonly ownAddresses: readonly Ip[];
  readonly containers: Pick<ContainerHistory, "at" | "current" | "ended" | "endedAt">;
  /** Returns the names by which a container of this node found the destination. */
  readonly namesOf: (connection: Connection) => readonly string[];
  /** Returns the names under which policies admit a destination now. Unlike other lookups, they survive a restart. */
  readonly admittedNames: (source: Ip, destination: Ip) => readonly string[];
  /** Whether no name admits the address. */
  readonly isInside: (ip: Ip) => boolean;
  /** Whether this node has refused such a connection at that time or later. */
  readonly hasRefused: (connection: Connection, atMs: number) => boolean;
  readonly services: readonly ServiceRecord[];
  /** By the service's name, as encoded in a URL. */
  readonly serviceAddresses: ReadonlyMap<string, ServiceAddress>;
  readonly published: readonly PublishedPort[];
  /** Returns the gateway of the route that takes the packets of a container. */
  readonly gatewayOf?: (source: Ip, destination: Ip) => string | undefined;
  readonly decisions: LocalDecisions;
  readonly traffic: Pick<Traffic, "findConnection">;
}

export class FlowNamer {
  readonly #known: NodeKnowledge;
  /** By address; "" is the node's. */
  readonly #services = new Map<string, ServiceRecord[]>();
  readonly #balanced = new Map<string, string>();

  constructor(known: NodeKnowledge) {
    this.#known = known;
    for (const service of known.services.filter((each) => !isInternal(each))) {
      const here = this.#services.get(service.address) ?? [];
      this.#services.set(service.address, here);
      here.push(service);
    }
    for (const [name, { addresses }] of known.serviceAddresses)
      for (const ip of addresses) this.#balanced.set(ip, decodeURIComponent(name));
  }

  /** True if a client can dial this address or port and reach another one. */
  isDialled(address: string | undefined, port: number | undefined): boolean {
    const isMapped = ({ targets }: ServiceAddress) =>
      targets.some(({ ports }) => ports.some(([dialled, reached]) => dialled === port && reached !== port));
    return this.#balanced.has(address ?? "") || this.#known.serviceAddresses.values().some(isMapped);
  }

  /** Undefined for a tracked connection whose packets a new policy refuses, and for an audit record of a refused one. */
  flow(record: FlowRecord): ReportedFlow | undefined {
    const { connection, query, share, atMs, count, open, isUnreplied } = record;
    const refusal = record.refusal?.isAudit ? undefined : record.refusal;
    const { node, nowMs, hasRefused, admittedNames, isInside } = this.#known;
    const { protocol, source, sourcePort, destination, destinationPort: port } = connection;
    const names = record.names?.length ? record.names : admittedNames(source, destination);
    const from = this.#end(source, atMs);
    const end = this.#end(destination, atMs, port);
    // A name admits the address that was dialled, and policies see the one that was reached.
    const isTranslated = (connection.dialled?.address ?? destination) !== destination;
    const isInternal = names.length > 0 && end.kind === "outside" && (isTranslated || isInside(destination));
    const to: FlowEnd = {
      ...end,
      ...(names.length > 0 && { names: [...names] }),
      ...(names.length >= flowLogLimits.endNamesMax && { hasMoreNames: true }),
      ...(isInternal && { isInternal }),
    };
    // An enforced policy of the destination had the last word.
    if (record.refusal?.isAudit && query === undefined && hasRefused(connection, atMs)) return undefined;
    // An enforced policy may be newer than an audit record.
    const decisions =
      refusal || query !== undefined
        ? []
        : (["ingress", "egress"] as const).map((each) => this.#decide(connection, each, names));
    const hasEnded = !record.refusal && [source, destination].some((ip) => this.#hasEnded(ip, atMs));
    const isOutdated = !hasEnded && decisions.some(({ kind }) => kind === "refused");
    if (isOutdated && isUnreplied) return undefined;
    const policies = [
      ...new Set(refusal?.policies ?? (record.refusal ? [] : decisions.flatMap(allowingPolicy))),
    ];
    const via = this.#via(connection);
    const gateway = refusal ? undefined : this.#known.gatewayOf?.(source, destination);
    return {
      atMs,
      node,
      verdict: refusal ? "refused" : "allowed",
      protocol,
      ...(hasPorts(protocol) && { port }),
      from,
      to,
      ...(via && { via }),
      ...(gateway !== undefined && { gateway }),
      ...(policies[0] !== undefined && { policy: policies[0], policies }),
      ...(refusal && { rule: refusal.rule, reason: refusal.reason }),
      ...(record.refusal?.isAudit && { audit: auditOf(record.refusal) }),
      ...(query !== undefined && { query }),
      ...(isOutdated && { reason: outdatedReason }),
      ...(connection.isPickedUp && !refusal && { isPickedUp: true }),
      count: Math.max(count, 1),
      ...(open > 0 && { open }),
      share,
      sourcePort,
      ageMs: nowMs - atMs,
    };
  }

  /** Describes this node's end of a flow that another node has reported. */
  endFacts({ side, protocol, from, sourcePort, to, port, ageMs }: AskedEnd): EndFacts {
    const { nowMs, published, traffic, namesOf, hasRefused } = this.#known;
    const sent = { protocol, source: from, sourcePort, destination: to, destinationPort: port };
    if (side === "to") {
      const end = this.#end(to, nowMs - ageMs, port);
      const takes = (each: PublishedPort) =>
        each.protocol === protocol && each.hostPort === port && (each.hostIp ?? to) === to;
      return {
        end,
        ...(this.#hasEnded(to, nowMs - ageMs) && { hasEnded: true }),
        ...(end.kind === "node" && published.some(takes) && { isPublished: true }),
        ...(hasRefused(sent, nowMs - ageMs) && { isRefused: true }),
        ...(this.#decide(sent, "ingress").kind === "refused" && { isOutdated: true }),
      };
    }
    const connection = (hasPorts(protocol) && traffic.findConnection(protocol, sent)) || sent;
    const via = this.#via(connection);
    const names = [...namesOf(connection)];
    const decision = this.#decide(sent, "egress");
    const [policy] = allowingPolicy(decision);
    return {
      end: this.#end(from, nowMs - ageMs),
      ...(this.#hasEnded(from, nowMs - ageMs) && { hasEnded: true }),
      ...(via && { via }),
      ...(policy !== undefined && { policy }),
      ...(decision.kind === "refused" && { isOutdated: true }),
      ...(names.length > 0 && { names }),
    };
  }

  /** Such a container has left its peer groups, so a refusal by the current rules says nothing about its flows. */
  #hasEnded(address: Ip, atMs: number): boolean {
    const { containers } = this.#known;
    return containers.endedAt(address, atMs) !== undefined && containers.at(address, atMs).hasEnded;
  }

  #place(address: Ip): FlowEnd {
    const { node, addresses, ownAddresses } = this.#known;
    const isOwn = ownAddresses.includes(address) || isGateway(address);
    return isOwn ? { kind: "node", address, node } : addresses.endAt(address);
  }

  #end(address: Ip, atMs: number, port?: number): FlowEnd {
    const { node, containers, decisions } = this.#known;
    const placed = this.#place(address);
    // The node may have returned the block of a container that has ended.
    const network =
      placed.kind === "outside" ? containers.endedAt(address, atMs)?.endpoint?.network : undefined;
    const end: FlowEnd = network === undefined ? placed : { kind: "container", address, node, network };
    if (end.node !== node) return end;
    const at = (ips: readonly string[]) => ips.flatMap((ip) => this.#services.get(ip) ?? []);
    const hasPort = (service: ServiceRecord) => service.port === port;
    if (end.kind === "node") return withServices(end, at([address, ""]).filter(hasPort));
    const { name, hasEnded } = containers.at(address, atMs);
    const endpoint = hasEnded ? undefined : decisions.endpoint(address);
    const services = hasEnded ? [] : at(endpoint?.ips ?? [address]);
    // A registered service takes the place of Compose's.
    const service = composeName(endpoint?.labels);
    const named = { ...end, ...(name !== undefined && { container: name }), ...(service && { service }) };
    return withServices(named, [...services.filter(hasPort), ...services]);
  }

  #via({ dialled }: Connection): Flow["via"] {
    const service = dialled && this.#balanced.get(dialled.address);
    return dialled && { ...dialled, ...(service !== undefined && { service }) };
  }

  #decide(
    { protocol, source, destination, destinationPort: port }: Connection,
    direction: "ingress" | "egress",
    names: readonly string[] = [],
  ): Decision {
    const { node, addresses, decisions } = this.#known;
    const from = this.#place(source);
    const to = this.#place(destination);
    // A container and its own node always reach each other.
    if ([from, to].some((end) => end.kind === "node" && end.node === node)) return { kind: "open" };
    const endOf = ({ address, network }: FlowEnd) => ({
      ip: parseIp(address),
      ...(network !== undefined && { network, networkLabels: addresses.view.networks.get(network)?.labels }),
    });
    const kind = hasPorts(protocol) ? protocol : "other";
    return decisions.decide(
      { from: endOf(from), to: { ...endOf(to), names }, protocol: kind, port },
      direction,
    );
  }
}

type Decision = ReturnType<LocalDecisions["decide"]>;

function allowingPolicy(decision: Decision): string[] {
  return decision.kind === "allowed" ? [`${decision.policy.network}/${decision.policy.name}`] : [];
}

function auditOf({ policies = [], rule, reason }: Refusal): NonNullable<Flow["audit"]> {
  return { policies: [...policies], rules: [rule], reason };
}

function withServices(end: FlowEnd, records: readonly ServiceRecord[]): FlowEnd {
  const services = [...new Set(records.map(({ name }) => name))].slice(0, flowLogLimits.endServicesMax);
  const [service] = services;
  return { ...end, ...(service !== undefined && { service }), ...(services.length > 1 && { services }) };
}
