/**
 * The table `inet heddle_conntrack`, which refuses the kinds of new connections that fill the conntrack table. It exists
 * only during a refusal. Linux keeps an entry only for a packet that has passed all filters, so a refused packet leaves none.
 *
 * - A kind is the connections from some ranges, or those to them from clients that are neither in a pool nor a node.
 * - Tracked flows pass, also one-way UDP flows, whose state stays `new`. So do the node's own connections and its probes.
 * - The node's name server stays reachable. Queries over TCP have a rate, because each leaves an entry for two minutes.
 * - The rules apply only while the elements of one set last, as in nft/fence.ts. A refusal therefore ends without an agent.
 *
 * The fast path needs no knowledge of it, because it never caches the first packet of a flow.
 */
import { type Cidr, cidrFamily, hostCidr, type Ip, outermostCidrs } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import {
  baseChain,
  containerProbeMarks,
  families,
  gateway4,
  leaseElements,
  namedSet,
  refusalChainsText,
  refusalRecording,
  refuseText,
  regularChain,
  type Table,
  TableKeeper,
  type TableKernel,
} from "../../../overlay/index.ts";
import { declared } from "../declared.ts";

const { crowded } = declared.tables;
const timedSet = "renewed";
/** After the chains of `inet heddle`, so that a connection which those refuse keeps that cause. */
const priorities = { forward: -140, input: 10 } as const;
/** IPS_CONFIRMED */
const isInTable = "0x8";
const tcpQueriesPerSecond = 20;

export interface CrowdedKind {
  /** `from`: the connections that the ranges open. `to`: those that outside clients open to the ranges. */
  readonly direction: "from" | "to";
  readonly ranges: readonly Cidr[];
}

/** The sources that are no outside clients. */
export interface FabricAddresses {
  readonly pools: readonly Cidr[];
  readonly nodes: readonly Ip[];
}

export class CrowdedTable {
  readonly #keeper: TableKeeper;

  constructor(kernel: TableKernel, clock: Clock) {
    this.#keeper = new TableKeeper({ kernel, tables: [crowded] });
    this.#keeper.follow(clock);
  }

  /** Refuses exactly these kinds for the next `forMs`. It starts a process only after a change. @throws KERNEL_REFUSED */
  async refuse(refused: readonly CrowdedKind[], fabric: FabricAddresses, forMs: number): Promise<void> {
    if (refused.length === 0) return this.#keeper.apply([]);
    await this.#keeper.apply([crowdedTable(refused, fabric)]);
    await this.#keeper.renew(crowded, timedSet, leaseElements(forMs));
  }

  /** The table stays. */
  close(): Promise<void> {
    return this.#keeper.close();
  }
}

export function crowdedTable(refused: readonly CrowdedKind[], { pools, nodes }: FabricAddresses): Table {
  const refusal = refuseText("conntrack");
  const listed = (cidrs: readonly Cidr[], family: number) =>
    outermostCidrs(cidrs.filter((cidr) => cidrFamily(cidr) === family)).join();
  const rangesOf = (wanted: CrowdedKind["direction"]) =>
    refused.flatMap(({ direction, ranges }) => (direction === wanted ? ranges : []));
  const inside = [...pools, ...nodes.map((ip) => hostCidr(ip))];
  const rules = families.flatMap(({ family, ip }) => {
    const from = listed(rangesOf("from"), family);
    const to = listed(rangesOf("to"), family);
    return [
      ...(from ? [`${ip} saddr { ${from} } ${refusal}`] : []),
      ...(to ? [`${ip} daddr { ${to} } ${ip} saddr != { ${listed(inside, family)} } ${refusal}`] : []),
    ];
  });
  // `inet heddle` drops these probes later. It tags only the forwarded ones.
  const forwardedProbes = `meta priority ${containerProbeMarks.tag} accept`;
  const probesToNode = `iifname "${containerProbeMarks.link}" accept`;
  const toNameServer = [
    `ip daddr ${gateway4} udp dport 53 accept`,
    `ip daddr ${gateway4} tcp dport { 53, 853 } limit rate ${tcpQueriesPerSecond}/second burst ${5 * tcpQueriesPerSecond} packets accept`,
  ];
  const opens = `ct state new ct status & ${isInTable} == 0 meta protocol @${timedSet}`;
  const fromRefused = families.flatMap(({ family, ip }) => {
    const own = listed(rangesOf("from"), family);
    return own ? `${opens} iif != lo ${ip} saddr { ${own} } goto to_node` : [];
  });
  const parts = [
    namedSet(timedSet, "ether_type; flags timeout"),
    ...refusalChainsText,
    regularChain("crowded", [forwardedProbes, ...rules]),
    regularChain("to_node", [probesToNode, ...toNameServer, refusal]),
    baseChain({ name: "forward", hook: "forward", priority: priorities.forward }, [`${opens} goto crowded`]),
    baseChain({ name: "input", hook: "input", priority: priorities.input }, fromRefused),
  ];
  return { ...crowded, parts, recording: refusalRecording };
}
