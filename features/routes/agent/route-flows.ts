/**
 * Keeps the tracked flows in line with a node's routing, and has the ends of lost connections prompted.
 *
 * Only a gateway knows under which port a server sees a client, and Linux forgets that with the link, the address or a reboot. So
 * the gateway keeps a list of its connections, in its journal too. A connection that is younger than the last review is not in it.
 *
 * Cost: one walk through conntrack per review, and two per change of a route or of its gateway.
 */
import { isDeepStrictEqual } from "node:util";
import { type Cidr, cidrContains, type Ip, isWithin } from "../../../base/addr/index.ts";
import { isFabricError } from "../../../base/errors/index.ts";
import { readJson, writeJson } from "../../../daemon/agent/index.ts";
import type { Flow, FlowTuple } from "../../../kernel/index.ts";
import { routeLimits } from "../limits.ts";
import { FlowCensus } from "./flow-census.ts";
import type { Sources } from "./followed-routes.ts";
import { type FlowOwners, hasOwnWay, isConnection, isMasqueraded, judgeFlow } from "./judge-flow.ts";
import { ownWayMark } from "./marks.ts";
import { connectionsKey } from "./memory.ts";
import { type End, type Prompts, tupleKey } from "./prompts.ts";
import type { Routing } from "./routing.ts";
import type { TakenRange } from "./taken-ranges.ts";

export interface RouteFlowOptions extends Pick<Sources, "kernel" | "journal" | "dataplane"> {
  readonly prompts: Pick<Prompts, "servers">;
  owners(): FlowOwners;
  prompt(end: End, tuple: FlowTuple, server: Ip): void;
}

/** The clients of a node that uses another gateway. */
export interface Departure {
  readonly range: Cidr;
  readonly clients: readonly Cidr[];
}

/** The journal has only the server's side. */
type Connection = Pick<Flow, "reply"> & Partial<Pick<Flow, "original">>;
type Stored = readonly (readonly [server: Ip, port: number, gateway: Ip, port: number])[];

export class RouteFlows {
  readonly #options: RouteFlowOptions;
  /** The connections that leave by this gateway, the oldest first. */
  readonly #open = new Map<string, Connection>();
  #stored: Stored = [];
  #diagnosed: readonly Cidr[] = [];
  /** See `CensusFacts`. */
  readonly #suspected = new Map<Cidr, ReadonlySet<string> | undefined>();
  /** The ranges that a firewall seems to block, but whose packets pass. */
  passing: readonly Cidr[] = [];
  /** The others. */
  blocked: readonly Cidr[] = [];
  diverted: readonly TakenRange[] = [];

  constructor(options: RouteFlowOptions) {
    this.#options = options;
  }

  /** Takes the connections of the previous process, and the ranges that it has seen to pass. */
  async resume(passing: readonly Cidr[]): Promise<void> {
    this.passing = passing;
    for (const range of passing) this.#suspected.set(range, new Set());
    this.#stored = (await readJson<Stored>(this.#options.journal, connectionsKey)) ?? [];
    for (const [source, sourcePort, destination, destinationPort] of this.#stored) {
      const reply = { source, sourcePort, destination, destinationPort };
      this.#open.set(tupleKey(reply), { reply });
    }
  }

  /** Takes the ranges that a firewall seems to block, and returns true if they have changed. The next review decides. */
  suspect(ranges: readonly Cidr[]): boolean {
    const before = this.#diagnosed;
    this.#diagnosed = ranges;
    for (const range of before) if (!ranges.includes(range)) this.#suspected.delete(range);
    for (const range of ranges) this.#suspected.getOrInsert(range, undefined);
    return !isDeepStrictEqual(before, ranges);
  }

  /** Reads the flows, and returns the ranges that are in use. @throws KERNEL_REFUSED */
  async review(routing: Routing | undefined): Promise<ReadonlySet<Cidr>> {
    const { kernel, dataplane, owners } = this.#options;
    const suspected = new Map(this.#suspected);
    const census =
      routing && new FlowCensus({ routing, owners: owners(), pools: dataplane.view.pools, suspected });
    const missing = new Map(this.#open);
    const livingSources = new Set<Ip>();
    if (census || missing.size > 0)
      await kernel.forEachFlow?.((flow) => {
        const isRouted = census?.add(flow);
        if ((!isRouted && missing.size === 0) || !isMasqueraded(flow)) return;
        const key = tupleKey(flow.reply);
        const isKnown = missing.delete(key);
        if (isKnown) livingSources.add(flow.reply.destination);
        if (!isConnection(flow)) this.#open.delete(key);
        else if (isKnown || (isRouted && this.#open.size < routeLimits.promptedFlowsMax))
          this.#open.set(key, flow);
      });
    // Linux forgets all flows of an address at once. A single one has been closed.
    for (const [key, connection] of missing) {
      const isLost = !connection.original || !livingSources.has(connection.reply.destination);
      if (this.#open.delete(key) && isLost) this.#lose(connection, true);
    }
    if (census) this.#learn(census);
    await this.#store();
    return census?.busy ?? new Set();
  }

  /** Marks the flows on the node's own way, and ends the stale ones, while `isCurrent` holds. @throws KERNEL_REFUSED */
  async sweep(routing: Routing, isCurrent: () => boolean): Promise<void> {
    const owners = this.#options.owners();
    const verdictOf = (flow: Flow) => isCurrent() && judgeFlow(flow, routing, owners);
    await this.#options.kernel.markFlows?.(
      (flow) => !hasOwnWay(flow) && verdictOf(flow) === "own way",
      ownWayMark,
    );
    await this.#end((flow) => verdictOf(flow) === "stale");
  }

  /** Returns the departures that leave connections behind on this gateway. */
  withConnections(departures: readonly Departure[]): Departure[] {
    if (departures.length === 0) return [];
    const ends = this.#open
      .values()
      .map((each) => [`${each.original?.source} ${each.reply.source}`, each] as const);
    const distinct = [...new Map(ends).values()];
    return departures.filter((departure) => distinct.some((each) => hasLeft(each, departure)));
  }

  /** @throws KERNEL_REFUSED */
  async endDeparted(departures: readonly Departure[]): Promise<void> {
    await this.#end((flow) => isMasqueraded(flow) && departures.some((each) => hasLeft(flow, each)));
  }

  /** Prompts this node's clients of the ranges, so that their gateway resets the connections that it does not know. @throws KERNEL_REFUSED */
  async promptClients(routing: Routing, ranges: readonly Cidr[]): Promise<void> {
    const { kernel, prompt } = this.#options;
    const owners = this.#options.owners();
    await kernel.forEachFlow?.((flow) => {
      const { original, reply } = flow;
      if (!isConnection(flow) || !isWithin(ranges, reply.source)) return;
      const isOwn = owners.hostAddresses.has(original.source) || isWithin(owners.blocks, original.source);
      if (isOwn && judgeFlow(flow, routing, owners) === "routed") prompt("toClient", original, reply.source);
    });
  }

  #learn({ atDiagnosis, passing, diverted }: FlowCensus): void {
    for (const [range, flows] of atDiagnosis)
      if (this.#suspected.has(range)) this.#suspected.set(range, flows);
    for (const range of this.passing)
      if (!passing.has(range) && !this.#diagnosed.includes(range)) this.#suspected.delete(range);
    this.passing = [...passing].toSorted();
    this.blocked = this.#diagnosed.filter((range) => this.#suspected.get(range) && !passing.has(range));
    this.diverted = [...diverted.values()];
  }

  async #store(): Promise<void> {
    const { prompts, journal } = this.#options;
    const stored = [...prompts.servers, ...this.#open.values().map(({ reply }) => reply)]
      .slice(0, routeLimits.storedFlowsMax)
      .map((each) => [each.source, each.sourcePort, each.destination, each.destinationPort] as const);
    if (isDeepStrictEqual(stored, this.#stored)) return;
    await writeJson(journal, connectionsKey, stored);
    this.#stored = stored;
  }

  #lose({ original, reply }: Connection, leavesHere: boolean): void {
    const { prompt } = this.#options;
    if (original) prompt("toClient", original, reply.source);
    if (leavesHere) prompt("toServer", reply, reply.source);
  }

  async #end(isLost: (flow: Flow) => boolean): Promise<void> {
    const { kernel, owners } = this.#options;
    const ended: Flow[] = [];
    await kernel.deleteFlows((flow) => {
      if (!isLost(flow)) return false;
      if (isConnection(flow) && ended.length < routeLimits.promptedFlowsMax) ended.push(flow);
      return true;
    });
    const { hostAddresses } = owners();
    const { ofHost = [], others = [] } = Object.groupBy(ended, ({ original }) =>
      hostAddresses.has(original.source) ? "ofHost" : "others",
    );
    for (const flow of others) {
      this.#open.delete(tupleKey(flow.reply));
      this.#lose(flow, isMasqueraded(flow));
    }
    if (ofHost.length > 0) await this.#resetOwn(ofHost);
  }

  /** The host's own ACKs would leave by its own routes, and meet no reset. */
  async #resetOwn(flows: readonly Flow[]): Promise<void> {
    const keys = new Set(
      flows.map(({ original: each }) => `${each.source} ${each.sourcePort} ${each.destination}`),
    );
    try {
      await this.#options.kernel.resetConnections?.(({ local, remoteIp }) =>
        keys.has(`${local.ip} ${local.port} ${remoteIp}`),
      );
    } catch (error) {
      // Not every kernel can do this.
      if (!isFabricError(error, "KERNEL_REFUSED")) throw error;
    }
  }
}

function hasLeft({ original, reply }: Connection, { range, clients }: Departure): boolean {
  return original !== undefined && isWithin(clients, original.source) && cidrContains(range, reply.source);
}
