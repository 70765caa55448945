/** Learns from one walk through conntrack how the flows to a node's ranges fare. Pure. */
import { type Cidr, cidrContains, isLinkLocal, isWithin } from "../../../base/addr/index.ts";
import type { Flow } from "../../../kernel/index.ts";
import { type FlowOwners, isConnection, judgeFlow } from "./judge-flow.ts";
import { tupleKey } from "./prompts.ts";
import type { NodeRoute, Routing } from "./routing.ts";
import type { TakenRange } from "./taken-ranges.ts";

export interface CensusFacts {
  readonly routing: Routing;
  readonly owners: FlowOwners;
  /** The pools of the fabric. */
  readonly pools: readonly Cidr[];
  /** The ranges that a firewall seems to block, each with the flows that it had at the diagnosis, once these are known. */
  readonly suspected: ReadonlyMap<Cidr, ReadonlySet<string> | undefined>;
}

export class FlowCensus {
  readonly #facts: CensusFacts;
  /** The ranges with flows that a change of the gateway would end. */
  readonly busy = new Set<Cidr>();
  /** The suspected ranges that have answered another node since the diagnosis. Open connections get one interval to show that. */
  readonly passing = new Set<Cidr>();
  /** The flows of the newly suspected ranges. */
  readonly atDiagnosis = new Map<Cidr, Set<string>>();
  readonly diverted = new Map<Cidr, TakenRange>();

  constructor(facts: CensusFacts) {
    this.#facts = facts;
    for (const [range, older] of facts.suspected) if (!older) this.atDiagnosis.set(range, new Set());
  }

  /** Returns true if the flow takes a route. */
  add(flow: Flow): boolean {
    const { routing, owners, suspected } = this.#facts;
    const { original, reply } = flow;
    const route = routing.routes.find(({ range }) => cidrContains(range, reply.source));
    const dialled = routing.routes.find(({ range }) => cidrContains(range, original.destination));
    if (dialled && dialled !== route) this.#noteTranslation(flow, dialled);
    if (!route || judgeFlow(flow, routing, owners) !== "routed") return false;
    const { range } = route;
    if (flow.isReplied && !flow.isClosing) this.busy.add(range);
    const isOfOtherNode =
      !isWithin(owners.blocks, original.source) && !owners.hostAddresses.has(original.source);
    if (suspected.has(range) && isOfOtherNode && reply.destination !== original.source) {
      const older = suspected.get(range);
      this.atDiagnosis.get(range)?.add(tupleKey(reply));
      if (older ? flow.isReplied && !older.has(tupleKey(reply)) : isConnection(flow)) this.passing.add(range);
    }
    return true;
  }

  /** A published port, a balancer in front of the fabric's containers and Heddle's own DNS take nothing away. */
  #noteTranslation({ original, reply }: Flow, { range, pools: admitted, hosts, captured }: NodeRoute): void {
    const { owners, pools } = this.#facts;
    const { source: client, destination: address } = original;
    const target = reply.source;
    const isAdmitted = owners.hostAddresses.has(client)
      ? isWithin(captured, address)
      : isWithin(admitted, client) || isWithin(hosts, client);
    if (isAdmitted && !owners.hostAddresses.has(address) && !isWithin(pools, target) && !isLinkLocal(target))
      this.diverted.set(range, {
        code: "route-range-taken",
        facts: { kind: "translation", range, address, target },
      });
  }
}
